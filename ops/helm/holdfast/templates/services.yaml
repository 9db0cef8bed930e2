apiVersion: v1
kind: Service
metadata:
  {{- include "holdfast.metadata" (list . "-peers") | nindent 2 }}
spec:
  clusterIP: None
  # The pods must resolve each other's names before any of them can become ready.
  publishNotReadyAddresses: true
  selector: {{- include "holdfast.selector" . | nindent 4 }}
  ports:
    - {name: peers, port: 7026}
    - {name: admin, port: 7027}
---
{{ include "holdfast.service" (list . "-smtp" .Values.smtp.service) }}
  ports:
    {{- range $kind, $port := .Values.smtp.ports }}
    {{- if int $port }}
    - {name: {{ $kind }}, port: {{ $port }}, targetPort: {{ $kind }}}
    {{- end }}
    {{- end }}
{{- if .Values.api.enabled }}
---
{{ include "holdfast.service" (list . "-api" .Values.api.service) }}
  ports:
    - {name: https, port: {{ .Values.api.port }}, targetPort: api}
{{- end }}
{{- if (.Values.console).enabled }}
---
{{ include "holdfast.service" (list . "-console" .Values.console.service) }}
  # Only the node that has received a change recognizes a browser's repetition of it.
  sessionAffinity: ClientIP
  ports:
    - {name: https, port: {{ .Values.console.port }}, targetPort: console}
{{- end }}
{{- if .Values.dashboard.enabled }}
---
{{ include "holdfast.service" (list . "-dashboard" .Values.dashboard.service) }}
  ports:
    - {name: http, port: {{ .Values.dashboard.port }}, targetPort: http}
{{- end }}
{{- if .Values.admin.enabled }}
{{- range until (int .Values.replicas) }}
---
{{ include "holdfast.service" (list $ (printf "-%d-admin" .) $.Values.admin.service) }}
    statefulset.kubernetes.io/pod-name: {{ include "holdfast.name" $ }}-{{ . }}
  # A node that refuses mail must still be reachable for administrators.
  publishNotReadyAddresses: true
  ports:
    - {name: admin, port: 7027, targetPort: admin}
{{- end }}
{{- end }}
