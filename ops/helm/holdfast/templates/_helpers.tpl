{{/* The name of the StatefulSet, and the prefix of all other names. */}}
{{- define "holdfast.name" -}}
{{- $name := ternary .Release.Name (printf "%s-holdfast" .Release.Name) (contains "holdfast" .Release.Name) -}}
{{- if not (regexMatch "^[a-z][a-z0-9-]{0,51}$" $name) -}}
{{- fail (printf "%s must start with a letter and have at most 52 letters, digits and hyphens; choose another release name" $name) -}}
{{- end -}}
{{- $name -}}
{{- end }}

{{- define "holdfast.selector" -}}
app.kubernetes.io/name: holdfast
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{/* Arguments: the root context, and the suffix of the name. */}}
{{- define "holdfast.metadata" -}}
{{- $root := first . -}}
name: {{ include "holdfast.name" $root }}{{ last . }}
namespace: {{ $root.Release.Namespace | quote }}
labels:
  {{- include "holdfast.selector" $root | nindent 2 }}
  app.kubernetes.io/version: {{ $root.Chart.AppVersion | quote }}
  app.kubernetes.io/managed-by: {{ $root.Release.Service }}
{{- end }}

{{/* The DNS names of all slots, separated by commas. */}}
{{- define "holdfast.peers" -}}
{{- $name := include "holdfast.name" . -}}
{{- range $ordinal := until (int .Values.replicas) -}}
{{ if $ordinal }},{{ end }}{{ $name }}-{{ $ordinal }}.{{ $name }}-peers.{{ $.Release.Namespace }}.svc.{{ $.Values.clusterDomain }}
{{- end -}}
{{- end }}

{{/* The container port of a key of smtp.ports. */}}
{{- define "holdfast.smtpPort" -}}
{{ get (dict "smtp" 2525 "submission" 2587 "submissions" 2465) . }}
{{- end }}

{{/* A Service, up to its selector. Arguments: the root context, the suffix of the name, and the `service` values. */}}
{{- define "holdfast.service" -}}
{{- $service := last . -}}
apiVersion: v1
kind: Service
metadata:
  {{- include "holdfast.metadata" (initial .) | nindent 2 }}
  {{- with $service.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ $service.type }}
  {{- if ne $service.type "ClusterIP" }}
  externalTrafficPolicy: {{ $service.externalTrafficPolicy }}
  {{- end }}
  {{- with $service.loadBalancerSourceRanges }}
  loadBalancerSourceRanges: {{ toJson . }}
  {{- end }}
  selector:
    {{- include "holdfast.selector" (first .) | nindent 4 }}
{{- end }}
