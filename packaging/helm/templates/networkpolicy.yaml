{{- $policy := .Values.networkPolicy | default dict }}
{{- if $policy.enabled }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "ringlog.name" . }}
  labels: {{- include "ringlog.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels: {{- include "ringlog.selector" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    # Only the nodes themselves reach the controllers.
    - from:
        - podSelector:
            matchLabels: {{- include "ringlog.selector" . | nindent 14 }}
    {{- /* An empty `from` would admit everyone. */}}
    {{- with $policy.clients }}
    - from: {{ toJson . }}
      ports: [{ port: kafka }]
    {{- end }}
    {{- with $policy.admin }}
    - from: {{ toJson . }}
      ports: [{ port: admin }]
    {{- end }}
{{- end }}
