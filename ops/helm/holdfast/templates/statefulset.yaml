{{- $name := include "holdfast.name" . }}
{{- $replicas := int .Values.replicas }}
{{- $slots := lookup "apps/v1" "StatefulSet" .Release.Namespace $name | dig "metadata" "annotations" "holdfast/slots" "0" | int }}
{{- if and (lt $replicas $slots) (ne $replicas (int .Values.confirmScaleDownTo)) }}
{{- fail (printf "lowering replicas removes no member; run `holdfast cluster remove` for the nodes of %s-%d and above, then set confirmScaleDownTo=%d" $name $replicas $replicas) }}
{{- end }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "holdfast.metadata" (list . "") | nindent 2 }}
  annotations:
    holdfast/slots: {{ quote $replicas }}
spec:
  replicas: {{ if .Values.recoverFrom }}0{{ else }}{{ $replicas }}{{ end }}
  serviceName: {{ $name }}-peers
  # No pod becomes ready without a quorum, so an ordered start would never get past the first.
  podManagementPolicy: Parallel
  updateStrategy:
    type: {{ .Values.updateStrategy }}
  selector:
    matchLabels: {{- include "holdfast.selector" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- merge (include "holdfast.selector" . | fromYaml) .Values.podLabels | toYaml | nindent 8 }}
      annotations:
        kubectl.kubernetes.io/default-container: holdfast
        checksum/node-file: {{ print (include "holdfast.nodeFile" .) .Values.admin.authority | sha256sum | quote }}
        {{- if .Values.metrics.enabled }}
        prometheus.io/scrape: "true"
        prometheus.io/port: "7080"
        prometheus.io/path: /metrics
        {{- end }}
        {{- with .Values.podAnnotations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    spec:
      {{- include "holdfast.pod" . | nindent 6 }}
        - name: ca
          secret:
            secretName: {{ .Values.authority.existingSecret | default (printf "%s-ca" $name) | quote }}
            defaultMode: 0440
      terminationGracePeriodSeconds: {{ add 90 (int .Values.shutdownDelaySeconds) }}
      {{- if .Values.hostNetwork }}
      hostNetwork: true
      # The nodes find each other by the cluster's DNS.
      dnsPolicy: ClusterFirstWithHostNet
      {{- end }}
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: {{ .Values.spread.zones }}
          labelSelector:
            matchLabels: {{- include "holdfast.selector" . | nindent 14 }}
      {{- if .Values.spread.onePerMachine }}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {{- include "holdfast.selector" . | nindent 18 }}
      {{- end }}
      initContainers:
        - name: enroll
          {{- include "holdfast.container" . | nindent 10 }}
            - {name: ca, mountPath: /etc/holdfast/ca, readOnly: true}
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
            {{- with .Values.extraEnv }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          args:
            - holdfast
            - enroll
            - --slot=$(POD_NAME)
            - --peers={{ include "holdfast.peers" . }}
            - --hostname=$(POD_NAME).{{ .Values.domain }}
            - --ca=/etc/holdfast/ca
            - --template=/etc/holdfast/config/node.textproto
            {{- if .Values.admin.enabled }}
            {{- $service := printf "$(POD_NAME)-admin.%s.svc.%s" .Release.Namespace .Values.clusterDomain }}
            - {{ prepend .Values.admin.hosts $service | join "," | print "--host=" | quote }}
            {{- end }}
        {{- with .Values.extraInitContainers }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      containers:
        - name: holdfast
          {{- include "holdfast.container" . | nindent 10 }}
          env:
            - {name: HOLDFAST_SUPERVISED, value: "1"}
            {{- with .Values.extraEnv }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          args: [holdfastd, --config, /var/lib/holdfast/enrollment/node.textproto]
          ports:
            {{- range $kind, $port := .Values.smtp.ports }}
            {{- if int $port }}
            - {name: {{ $kind }}, containerPort: {{ include "holdfast.smtpPort" $kind }}}
            {{- end }}
            {{- end }}
            {{- if .Values.api.enabled }}
            - {name: api, containerPort: 8443}
            {{- end }}
            {{- if (.Values.console).enabled }}
            - {name: console, containerPort: 7443}
            {{- end }}
            - {name: peers, containerPort: 7026}
            - {name: admin, containerPort: 7027}
            - {name: http, containerPort: 7080}
            - {name: health, containerPort: 7081}
          {{- with int .Values.shutdownDelaySeconds }}
          lifecycle:
            preStop:
              exec: {command: [sleep, {{ quote . }}]}
          {{- end }}
          startupProbe:
            httpGet: {path: /healthz, port: health}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 300
          livenessProbe:
            httpGet: {path: /healthz, port: health}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /readyz/caught-up, port: health}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 3
        {{- with .Values.extraContainers }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.persistence.storageClass }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.persistence.size }}
