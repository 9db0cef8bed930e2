# Three Holdfast nodes on one machine. See docs/guides/containers.md.
name: holdfast

x-container: &container
  image: ${HOLDFAST_IMAGE:-localhost/holdfast:0.8.0-dev}
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  tmpfs: [/tmp]
  logging:
    driver: json-file
    options: {max-size: 100m, max-file: "10"}

x-enroll: &enroll
  <<: *container
  depends_on:
    keys: {condition: service_completed_successfully}

x-node: &node
  <<: *container
  restart: unless-stopped
  stop_grace_period: 90s
  environment:
    HOLDFAST_SUPERVISED: "1"
  healthcheck:
    test: [CMD, holdfast-ready]
    interval: 5s
    timeout: 5s
    start_period: 5m

x-peers: &peers --peers=mx-0.holdfast.internal,mx-1.holdfast.internal,mx-2.holdfast.internal

services:
  keys:
    <<: *container
    command: [holdfast-create-keys, "${HOLDFAST_DOMAIN:-example.com}"]
    network_mode: none
    volumes:
      - ca:/etc/holdfast/ca
      - keys:/etc/holdfast/keys

  enroll-0:
    <<: *enroll
    command:
      - holdfast
      - enroll
      - --slot=mx-0
      - *peers
      - --hostname=mx-0.${HOLDFAST_DOMAIN:-example.com}
      - --ca=/etc/holdfast/ca
      - --template=/etc/holdfast/config/node.textproto
    networks: &slot-0
      default: {aliases: [mx-0.holdfast.internal]}
    volumes:
      - data-0:/var/lib/holdfast
      - ./config:/etc/holdfast/config:ro
      - keys:/etc/holdfast/keys:ro
      - ca:/etc/holdfast/ca:ro
  mx-0:
    <<: *node
    depends_on:
      enroll-0: {condition: service_completed_successfully}
    networks: *slot-0
    ports:
      - ${HOLDFAST_SMTP_ADDRESS:-127.0.0.1}:2525:2525
      - ${HOLDFAST_API_ADDRESS:-127.0.0.1}:8443:8443
      - ${HOLDFAST_CONSOLE_ADDRESS:-127.0.0.1}:7443:7443
      - 127.0.0.1:7080:7080
    volumes:
      - data-0:/var/lib/holdfast
      - ./config:/etc/holdfast/config:ro
      - keys:/etc/holdfast/keys:ro

  enroll-1:
    <<: *enroll
    command:
      - holdfast
      - enroll
      - --slot=mx-1
      - *peers
      - --hostname=mx-1.${HOLDFAST_DOMAIN:-example.com}
      - --ca=/etc/holdfast/ca
      - --template=/etc/holdfast/config/node.textproto
    networks: &slot-1
      default: {aliases: [mx-1.holdfast.internal]}
    volumes:
      - data-1:/var/lib/holdfast
      - ./config:/etc/holdfast/config:ro
      - keys:/etc/holdfast/keys:ro
      - ca:/etc/holdfast/ca:ro
  mx-1:
    <<: *node
    depends_on:
      enroll-1: {condition: service_completed_successfully}
    networks: *slot-1
    ports:
      - ${HOLDFAST_SMTP_ADDRESS:-127.0.0.1}:2526:2525
      - ${HOLDFAST_API_ADDRESS:-127.0.0.1}:8444:8443
      - ${HOLDFAST_CONSOLE_ADDRESS:-127.0.0.1}:7444:7443
      - 127.0.0.1:7081:7080
    volumes:
      - data-1:/var/lib/holdfast
      - ./config:/etc/holdfast/config:ro
      - keys:/etc/holdfast/keys:ro

  enroll-2:
    <<: *enroll
    command:
      - holdfast
      - enroll
      - --slot=mx-2
      - *peers
      - --hostname=mx-2.${HOLDFAST_DOMAIN:-example.com}
      - --ca=/etc/holdfast/ca
      - --template=/etc/holdfast/config/node.textproto
    networks: &slot-2
      default: {aliases: [mx-2.holdfast.internal]}
    volumes:
      - data-2:/var/lib/holdfast
      - ./config:/etc/holdfast/config:ro
      - keys:/etc/holdfast/keys:ro
      - ca:/etc/holdfast/ca:ro
  mx-2:
    <<: *node
    depends_on:
      enroll-2: {condition: service_completed_successfully}
    networks: *slot-2
    ports:
      - ${HOLDFAST_SMTP_ADDRESS:-127.0.0.1}:2527:2525
      - ${HOLDFAST_API_ADDRESS:-127.0.0.1}:8445:8443
      - ${HOLDFAST_CONSOLE_ADDRESS:-127.0.0.1}:7445:7443
      - 127.0.0.1:7082:7080
    volumes:
      - data-2:/var/lib/holdfast
      - ./config:/etc/holdfast/config:ro
      - keys:/etc/holdfast/keys:ro

volumes:
  ca:
  keys:
  data-0:
  data-1:
  data-2:
