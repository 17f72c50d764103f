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

{{/* The settings of the release that is installed. Empty for a new one, and in `helm template`. */}}
{{- define "ringlog.installed" -}}
{{- lookup "v1" "ConfigMap" .Release.Namespace (include "ringlog.name" .) | dig "data" dict | toJson -}}
{{- end }}

{{/* single, cluster (with controllers of its own) or brokers (with those of others). A cluster without pods stays a cluster. */}}
{{- define "ringlog.kind" -}}
{{- $wasCluster := hasKey (include "ringlog.installed" . | fromJson) "voters" -}}
{{- if .Values.controllers -}}
brokers
{{- else if or (gt (int .Values.brokers) 1) (and $wasCluster (eq (int .Values.brokers) 0)) -}}
cluster
{{- else -}}
single
{{- end -}}
{{- end }}

{{/* The first three pods of a cluster are its controllers. So the others can come and go without a change of the quorum. */}}
{{- define "ringlog.voters" -}}
{{- range $index := until 3 -}}
{{ if $index }},{{ end }}{{ include "ringlog.name" $ }}-{{ add (int $.Values.firstNodeId) $index }}.{{ include "ringlog.domain" $ }}:9093
{{- end -}}
{{- end }}

{{/* An open listener for controllers would be a way around the protection of the one for clients. */}}
{{- define "ringlog.controllerProtocol" -}}
{{ .Values.controllerProtocol | default (empty .Values.controllers | ternary .Values.protocol "PLAINTEXT") }}
{{- end }}

{{/* `helm upgrade --reuse-values` has no defaults for the values that an earlier chart lacked. */}}
{{- define "ringlog.stopWaitSeconds" -}}
{{ kindIs "invalid" .Values.stopWaitSeconds | ternary 300 (int .Values.stopWaitSeconds) }}
{{- end }}

{{- define "ringlog.properties" -}}
{{- $settings := dict "log.dirs" "/var/lib/ringlog/data" -}}
{{- $_ := set $settings "listeners" (printf "%s://:9092" .Values.protocol) -}}
{{- $_ := set $settings "inter.broker.listener.name" .Values.protocol -}}
{{- $kind := include "ringlog.kind" . -}}
{{- $between := include "ringlog.controllerProtocol" . -}}
{{- if ne $kind "single" -}}
{{- $_ := set $settings "controller.listener.names" "CONTROLLER" -}}
{{- if or (ne .Values.protocol "PLAINTEXT") (ne $between "PLAINTEXT") -}}
{{- $map := printf "CONTROLLER:%s,PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT,SASL_SSL:SASL_SSL" $between -}}
{{- $_ := set $settings "listener.security.protocol.map" $map -}}
{{- end -}}
{{- end -}}
{{- if eq $kind "brokers" -}}
{{- $_ := set $settings "process.roles" "broker" -}}
{{- $_ := set $settings "controller.quorum.bootstrap.servers" (join "," .Values.controllers) -}}
{{- else if eq $kind "cluster" -}}
{{- $_ := set $settings "controller.quorum.bootstrap.servers" (include "ringlog.voters" .) -}}
{{- $_ := set $settings "default.replication.factor" 3 -}}
{{- $_ := set $settings "min.insync.replicas" 2 -}}
{{- if eq $between "SSL" -}}
{{- $_ := set $settings "listener.name.controller.ssl.client.auth" "required" -}}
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
