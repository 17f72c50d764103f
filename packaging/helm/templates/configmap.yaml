apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "ringlog.name" . }}
  labels: {{- include "ringlog.labels" . | nindent 4 }}
data:
  server.properties: | {{- include "ringlog.properties" . | trim | nindent 4 }}
  {{- if eq (include "ringlog.kind" .) "cluster" }}
  # For the checks of the next upgrade.
  voters: {{ include "ringlog.voters" . | quote }}
  {{- range $index := until (int .Values.brokers) }}
  node-{{ add (int $.Values.firstNodeId) $index }}.properties: |
    process.roles=broker{{ if lt $index 3 }},controller{{ end }}
    {{- include "ringlog.properties" $ | trim | nindent 4 }}
  {{- end }}
  {{- end }}
