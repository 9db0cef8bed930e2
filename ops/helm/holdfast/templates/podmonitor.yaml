{{- if .Values.metrics.podMonitor.enabled }}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  {{- include "holdfast.metadata" (list . "") | nindent 2 }}
    {{- with .Values.metrics.podMonitor.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  selector:
    matchLabels: {{- include "holdfast.selector" . | nindent 6 }}
  podMetricsEndpoints:
    - port: http
      path: /metrics
      interval: {{ .Values.metrics.podMonitor.interval }}
      relabelings:
        # The shipped alerts expect one job for each cluster, whose name begins with "holdfast".
        - action: replace
          targetLabel: job
          replacement: holdfast/{{ .Release.Namespace }}/{{ .Release.Name }}
{{- end }}
