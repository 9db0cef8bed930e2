{{/* The template from which `holdfast enroll` writes the node file. */}}
{{- define "holdfast.nodeFile" -}}
{{- $any := ternary "[::]" "0.0.0.0" (eq (.Values.ipFamily | default "IPv4") "IPv6") -}}
secrets_key_file: "/etc/holdfast/keys/secrets.key"
policy_file: "/etc/holdfast/config/policy.textproto"
http_address: "{{ ternary $any "127.0.0.1" (or .Values.dashboard.enabled .Values.metrics.enabled) }}:7080"
ready_address: "{{ $any }}:7081"
tls {
  certificate_file: "/etc/holdfast/tls/tls.crt"
  key_file: "/etc/holdfast/tls/tls.key"
}
{{- range $kind, $port := .Values.smtp.ports }}
{{- if int $port }}
listeners {
  address: "{{ $any }}:{{ include "holdfast.smtpPort" $kind }}"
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
  address: "{{ $any }}:8443"
  {{- range .Values.api.proxyFrom }}
  proxy_from: {{ quote . }}
  {{- end }}
}
{{- end }}
{{- if (.Values.console).enabled }}
console {
  address: "{{ $any }}:7443"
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
