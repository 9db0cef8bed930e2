{{/* The template from which `holdfast enroll` writes the node file. */}}
{{- define "holdfast.nodeFile" -}}
secrets_key_file: "/etc/holdfast/keys/secrets.key"
policy_file: "/etc/holdfast/config/policy.textproto"
http_address: "{{ ternary "0.0.0.0" "127.0.0.1" (or .Values.dashboard.enabled .Values.metrics.enabled) }}:7080"
ready_address: "0.0.0.0:7081"
tls {
  certificate_file: "/etc/holdfast/tls/tls.crt"
  key_file: "/etc/holdfast/tls/tls.key"
}
{{- range $kind, $port := .Values.smtp.ports }}
{{- if int $port }}
listeners {
  address: "0.0.0.0:{{ include "holdfast.smtpPort" $kind }}"
  roles: [{{ if eq $kind "smtp" }}MX, {{ end }}SUBMISSION]
  tls: {{ ternary "IMPLICIT" "STARTTLS" (eq $kind "submissions") }}
  ignore_trusted_networks: {{ not $.Values.smtp.useTrustedNetworks }}
  {{- range $.Values.smtp.proxyFrom }}
  proxy_from: {{ quote . }}
  {{- end }}
}
{{- end }}
{{- end }}
{{- if .Values.api.enabled }}
api {
  address: "0.0.0.0:8443"
  {{- range .Values.api.proxyFrom }}
  proxy_from: {{ quote . }}
  {{- end }}
}
{{- end }}
{{- if (.Values.console).enabled }}
console {
  address: "0.0.0.0:7443"
  url: {{ quote .Values.console.url }}
  {{- range .Values.console.proxyFrom }}
  proxy_from: {{ quote . }}
  {{- end }}
  {{- range .Values.console.forwardedFrom }}
  forwarded_from: {{ quote . }}
  {{- end }}
}
{{- end }}
{{- if .Values.admin.enabled }}
admin { tcp { admin_authority_file: "/etc/holdfast/config/admin-ca.pem" } }
{{- end }}
{{ .Values.nodeConfig }}
{{- end }}
