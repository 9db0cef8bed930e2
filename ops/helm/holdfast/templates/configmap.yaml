apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "holdfast.metadata" (list . "") | nindent 2 }}
data:
  node.textproto: |
    {{- include "holdfast.nodeFile" . | nindent 4 }}
  policy.textproto: |
    postmaster_address: {{ quote .Values.policy.postmaster }}
    {{- .Values.policy.extra | nindent 4 }}
  {{- with .Values.admin.authority }}
  admin-ca.pem: {{ quote . }}
  {{- end }}
