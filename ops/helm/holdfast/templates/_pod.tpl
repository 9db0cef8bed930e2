{{/* What the nodes' pods and the recovery pod have in common. It ends with the list of volumes. */}}
{{- define "holdfast.pod" -}}
{{- $name := include "holdfast.name" . -}}
automountServiceAccountToken: false
enableServiceLinks: false
securityContext:
  runAsNonRoot: true
  runAsUser: 10025
  runAsGroup: 10025
  fsGroup: 10025
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
{{- with .Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ quote . }}
  {{- end }}
{{- end }}
{{- with .Values.nodeSelector }}
nodeSelector: {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.tolerations }}
tolerations: {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.priorityClassName }}
priorityClassName: {{ quote . }}
{{- end }}
volumes:
  - name: tmp
    emptyDir: {}
  - name: config
    configMap:
      name: {{ $name }}
  {{- /* Holdfast refuses world-readable keys. */}}
  - name: keys
    secret:
      secretName: {{ .Values.secretsKey.existingSecret | default (printf "%s-secrets-key" $name) | quote }}
      defaultMode: 0440
  - name: tls
    secret:
      secretName: {{ .Values.tls.existingSecret | default (printf "%s-tls" $name) | quote }}
      defaultMode: 0440
  {{- with .Values.extraVolumes }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
{{- end }}

{{/* What all containers have in common. It ends with the list of mounts. */}}
{{- define "holdfast.container" -}}
image: "{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
imagePullPolicy: {{ .Values.image.pullPolicy }}
terminationMessagePolicy: FallbackToLogsOnError
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
resources: {{- toYaml .Values.resources | nindent 2 }}
volumeMounts:
  - {name: data, mountPath: /var/lib/holdfast}
  - {name: tmp, mountPath: /tmp}
  - {name: config, mountPath: /etc/holdfast/config, readOnly: true}
  - {name: keys, mountPath: /etc/holdfast/keys, readOnly: true}
  - {name: tls, mountPath: /etc/holdfast/tls, readOnly: true}
  {{- with .Values.extraVolumeMounts }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
{{- end }}
