{{- /*
Helm generates new keys at each rendering, so the data of an existing Secret takes precedence. The Secrets also outlive
the release, because the volumes do and cannot be used without them.
*/}}
{{- $name := include "holdfast.name" . }}
{{- range $kind, $values := dict "ca" .Values.authority "secrets-key" .Values.secretsKey "tls" .Values.tls }}
{{- if not $values.existingSecret }}
{{- $existing := lookup "v1" "Secret" $.Release.Namespace (printf "%s-%s" $name $kind) }}
---
apiVersion: v1
kind: Secret
metadata:
  {{- include "holdfast.metadata" (list $ (printf "-%s" $kind)) | nindent 2 }}
  annotations:
    helm.sh/resource-policy: keep
type: {{ ternary "kubernetes.io/tls" "Opaque" (eq $kind "tls") }}
data:
  {{- if $existing }}
  {{- toYaml $existing.data | nindent 2 }}
  {{- else if eq $kind "tls" }}
  {{- $hosts := list (printf "*.%s" $.Values.domain) }}
  {{- range list "smtp" "api" }}
  {{- $host := printf "%s-%s.%s.svc" $name . $.Release.Namespace }}
  {{- $hosts = concat $hosts (list $host (printf "%s.%s" $host $.Values.clusterDomain)) }}
  {{- end }}
  {{- $certificate := genSelfSignedCert $name nil $hosts 3650 }}
  tls.crt: {{ b64enc $certificate.Cert }}
  tls.key: {{ b64enc $certificate.Key }}
  {{- else if lookup "v1" "PersistentVolumeClaim" $.Release.Namespace (printf "data-%s-0" $name) }}
  {{- fail (printf "the Secret %s-%s is missing, and a new key would not match the existing volumes; restore it, or set existingSecret" $name $kind) }}
  {{- else if eq $kind "ca" }}
  {{- $authority := genCA (printf "holdfast://%s/authority" (randAlphaNum 32)) 3650 }}
  ca.pem: {{ b64enc $authority.Cert }}
  ca.key: {{ b64enc $authority.Key }}
  {{- else }}
  secrets.key: {{ randBytes 32 | b64dec | printf "%x\n" | b64enc }}
  {{- end }}
{{- end }}
{{- end }}
