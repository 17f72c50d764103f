{{/* Refuses values that cannot work, and changes that the data of an installed release would not survive. */}}
{{- define "ringlog.checks" -}}
{{- $kind := include "ringlog.kind" . -}}
{{- $settings := .Values.settings | default dict -}}
{{- range list "node.id" "broker.id" "advertised.listeners" -}}
{{- if hasKey $settings . -}}
{{- fail (printf "%s differs between brokers, so it cannot be in settings: use firstNodeId, or RINGLOG_ADVERTISED_LISTENERS in env" .) -}}
{{- end -}}
{{- end -}}

{{- if eq $kind "cluster" -}}
{{- if eq (int .Values.brokers) 2 -}}
{{- fail "two nodes cannot survive the loss of one: set brokers to 3 or more, or name KRaft controllers in controllers" -}}
{{- end -}}
{{- range list "process.roles" "controller.quorum.voters" "controller.quorum.bootstrap.servers" "controller.listener.names" -}}
{{- if hasKey $settings . -}}
{{- fail (printf "the chart sets up the controllers of a cluster: remove %s from settings, or name other controllers in controllers" .) -}}
{{- end -}}
{{- end -}}
{{- $between := include "ringlog.controllerProtocol" . -}}
{{- $hasVariable := or .Values.envFrom (contains "SASL_MECHANISM_CONTROLLER_PROTOCOL" (toJson .Values.env)) -}}
{{- if and (hasPrefix "SASL" $between) (not (hasKey $settings "sasl.mechanism.controller.protocol")) (not $hasVariable) -}}
{{- fail (printf "the nodes log in at each other with %s: add sasl.mechanism.controller.protocol to settings, and their login as in docs/deploy/helm-tls.md" $between) -}}
{{- end -}}
{{- end -}}

{{- $installed := include "ringlog.installed" . | fromJson -}}
{{- if hasKey $installed "voters" -}}
{{- if ne $kind "cluster" -}}
{{- fail "this release is a cluster with its own controllers, and its data needs them: keep brokers at 3 or more, and controllers empty" -}}
{{- end -}}
{{- if ne $installed.voters (include "ringlog.voters" .) -}}
{{- fail (printf "the controllers of this release are %s: restore firstNodeId and clusterDomain" $installed.voters) -}}
{{- end -}}
{{- else if and $installed (eq $kind "cluster") -}}
{{- if regexMatch "(?m)^process.roles=broker$" (get $installed "server.properties") -}}
{{- fail "the data of this release belongs to the cluster of other controllers: keep them in controllers" -}}
{{- end -}}
{{- $set := lookup "apps/v1" "StatefulSet" .Release.Namespace (include "ringlog.name" .) -}}
{{- if and $set (ne (dig "spec" "ordinals" "start" 0 $set | int) (int .Values.firstNodeId)) -}}
{{- fail "the single node must be the first node of the cluster: restore firstNodeId" -}}
{{- end -}}
{{- /* The StatefulSet would update the old pod only after the new ones are ready, and those wait for it. */ -}}
{{- if or (dig "spec" "replicas" 0 $set) (dig "status" "replicas" 0 $set) -}}
{{- fail "this release is a single node, which must stop before it grows: upgrade with brokers=0, wait until its pod is gone, and repeat this upgrade. Its data stays" -}}
{{- end -}}
{{- end -}}
{{- end }}
