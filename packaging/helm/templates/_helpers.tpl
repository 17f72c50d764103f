{{/* Short enough for the suffixes that Kubernetes adds to the names of a StatefulSet's pods and revisions. */}}
{{- define "ringlog.name" -}}
{{- $name := contains "ringlog" .Release.Name | ternary .Release.Name (printf "%s-ringlog" .Release.Name) -}}
{{- $name | trunc 52 | trimSuffix "-" -}}
{{- end }}

{{- define "ringlog.domain" -}}
{{ include "ringlog.name" . }}-brokers.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{- define "ringlog.selector" -}}
app.kubernetes.io/name: ringlog
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "ringlog.labels" -}}
{{ include "ringlog.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ .Chart.Name }}-{{ .Chart.Version }}
{{- end }}

{{- define "ringlog.properties" -}}
{{- $settings := dict "log.dirs" "/var/lib/ringlog/data" -}}
{{- $_ := set $settings "listeners" (printf "%s://:9092" .Values.protocol) -}}
{{- $_ := set $settings "inter.broker.listener.name" .Values.protocol -}}
{{- if .Values.controllers -}}
{{- $_ := set $settings "process.roles" "broker" -}}
{{- $_ := set $settings "controller.quorum.bootstrap.servers" (join "," .Values.controllers) -}}
{{- $_ := set $settings "controller.listener.names" "CONTROLLER" -}}
{{- if ne .Values.protocol "PLAINTEXT" -}}
{{- $map := "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT,SASL_SSL:SASL_SSL" -}}
{{- $_ := set $settings "listener.security.protocol.map" $map -}}
{{- end -}}
{{- end -}}
{{- range $name, $value := .Values.settings -}}
{{- $_ := set $settings $name $value -}}
{{- end -}}
{{- range $name, $value := $settings -}}
{{- if kindIs "slice" $value }}{{ $value = join "," $value }}{{ end -}}
{{- /* Helm reads numbers as floats, and would print 604800000 as 6.048e+08. */ -}}
{{ $name }}={{ kindIs "string" $value | ternary $value (toJson $value) }}
{{ end -}}
{{- end }}
