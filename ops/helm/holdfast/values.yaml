# See docs/guides/kubernetes.md.

# Required. Each node's SMTP host name is POD_NAME.domain.
domain: ""

# The initial policy. Once the cluster exists, change the policy with `holdfast policy apply`.
policy:
  # Required. Receives mail to postmaster.
  postmaster: ""
  # Further lines of the policy, such as routes and relay_domains.
  extra: ""

# Further lines of the node file, such as `log { format: JSON }`.
nodeConfig: ""

image:
  # Where you have pushed the image.
  repository: localhost/holdfast
  # Default: the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
  # Names of Secrets.
  pullSecrets: []

# 3, 5 or 7.
replicas: 3
# To lower replicas, run `holdfast cluster remove` first, and then set this to the new number too.
confirmScaleDownTo: 0
# The name of the surviving pod after a loss of quorum. Stops ALL nodes, and mounts its volume in a recovery pod.
recoverFrom: ""

persistence:
  # Cannot be disabled: the volumes hold the queue.
  enabled: true
  size: 50Gi
  # Default: the default storage class.
  storageClass: ""

# Without existingSecret, each of these three Secrets is generated once and then kept. Tools that only render the chart
# cannot see an existing Secret and would generate new keys, so they need existingSecret.
authority:
  # The cluster's CA, with the keys ca.pem and ca.key.
  existingSecret: ""
secretsKey:
  # With the key secrets.key.
  existingSecret: ""
tls:
  # The certificate for SMTP and HTTPS, with the keys tls.crt and tls.key. The generated one is self-signed.
  existingSecret: ""

smtp:
  # The Service's ports; 0 disables one.
  ports:
    # Mail for relay domains and hosted domains, and from authenticated clients.
    smtp: 25
    # Authenticated clients, with STARTTLS.
    submission: 587
    # Authenticated clients, with implicit TLS.
    submissions: 0
  # Whether the policy's trusted_networks and clients apply. With false, only authenticated clients may relay.
  useTrustedNetworks: false
  # The networks of load balancers that send the PROXY protocol. Other clients are then refused.
  proxyFrom: []
  service:
    type: ClusterIP
    # For LoadBalancer and NodePort. Cluster hides the clients' addresses, so it requires proxyFrom.
    externalTrafficPolicy: Local
    loadBalancerSourceRanges: []
    annotations: {}

# The HTTP API, over HTTPS.
api:
  enabled: false
  port: 443
  proxyFrom: []
  service:
    type: ClusterIP
    externalTrafficPolicy: Local
    loadBalancerSourceRanges: []
    annotations: {}

# A Service for the web console, over HTTPS. `kubectl port-forward` to port 7080 works without it.
console:
  enabled: false
  # The URL that people open, such as https://relay.example.com/. Required if enabled.
  url: ""
  port: 443
  proxyFrom: []
  # The networks of HTTP proxies, such as an ingress controller, whose X-Forwarded-For is trusted.
  forwardedFrom: []
  service:
    type: ClusterIP
    externalTrafficPolicy: Local
    loadBalancerSourceRanges: []
    annotations: {}

# A Service for the dashboard, over plain HTTP. Its data needs page_login in the policy.
dashboard:
  enabled: false
  port: 80
  service:
    type: ClusterIP
    externalTrafficPolicy: Local
    loadBalancerSourceRanges: []
    annotations: {}

# Remote administration: one Service for each pod, POD_NAME-admin, on port 7027.
admin:
  enabled: false
  # The content of admin-ca.pem, which `holdfast cert admin` creates. Required if enabled.
  authority: ""
  # Further names in the nodes' certificates, such as "$(POD_NAME).admin.example.com".
  hosts: []
  service:
    type: ClusterIP
    externalTrafficPolicy: Local
    loadBalancerSourceRanges: []
    annotations: {}

metrics:
  # Serves /metrics on the pods' port 7080, and adds the prometheus.io annotations.
  enabled: false
  # For the Prometheus Operator. Requires metrics.enabled.
  podMonitor:
    enabled: false
    interval: 30s
    labels: {}

spread:
  # Whether two nodes may never share a machine. Disable it only for trials.
  onePerMachine: true
  # DoNotSchedule enforces an even spread over zones, and needs a zone label on the machines.
  zones: ScheduleAnyway

resources:
  requests:
    cpu: 500m
    memory: 1536Mi
# RollingUpdate or OnDelete.
updateStrategy: RollingUpdate
clusterDomain: cluster.local
# IPv4 or IPv6: the cluster's only or primary address family, on which the nodes listen.
ipFamily: IPv4
nodeSelector: {}
tolerations: []
priorityClassName: ""
podAnnotations: {}
podLabels: {}

# How long a terminating pod keeps serving, so that Services and load balancers stop using it first. 0 disables it.
shutdownDelaySeconds: 10
# Uses the machine's network and addresses, as IP pools require. All of the node's ports are then open on the machine.
hostNetwork: false

# These lists have the format of a pod's specification. Variables and mounts apply to Holdfast's own containers.
extraEnv: []
extraVolumes: []
extraVolumeMounts: []
extraContainers: []
# They start after enrollment. One with `restartPolicy: Always` is a sidecar, which stops only after the node.
extraInitContainers: []
