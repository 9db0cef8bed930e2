{{- if .Values.recoverFrom }}
{{- $name := include "holdfast.name" . }}
{{- if not (regexMatch (printf "^%s-[0-%d]$" $name (sub (int .Values.replicas) 1)) .Values.recoverFrom) }}
{{- fail (printf "recoverFrom must be the name of a pod, such as %s-0" $name) }}
{{- end }}
# `holdfast cluster recover` needs the volume of a stopped node. No Service selects this pod.
apiVersion: v1
kind: Pod
metadata:
  name: {{ .Values.recoverFrom }}-recovery
  namespace: {{ .Release.Namespace | quote }}
  labels:
    app.kubernetes.io/name: holdfast-recovery
    app.kubernetes.io/instance: {{ .Release.Name | quote }}
spec:
  {{- include "holdfast.pod" . | nindent 2 }}
    - name: data
      persistentVolumeClaim:
        claimName: data-{{ .Values.recoverFrom }}
  terminationGracePeriodSeconds: 1
  containers:
    - name: recovery
      {{- include "holdfast.container" . | nindent 6 }}
      {{- with .Values.extraEnv }}
      env: {{- toYaml . | nindent 8 }}
      {{- end }}
      args: [sleep, infinity]
{{- end }}
