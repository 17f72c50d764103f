{{/* Refuses values that cannot work, and changes that the data of an installed release would not survive. */}}
{{- define "ringlog.checks" -}}
{{- $kind := include "ringlog.kind" . -}}
{{- $settings := include "ringlog.givenSettings" . | fromJson -}}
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
{{- if and (hasPrefix "SASL" $between) (not (hasKey $settings "sasl.mechanism.controller.protocol")) (not $hasVariable) (not (.Values.auth).enabled) -}}
{{- fail (printf "the nodes authenticate to each other with %s: set auth.enabled, or add sasl.mechanism.controller.protocol to settings, and their credentials as in docs/reference/helm.md" $between) -}}
{{- end -}}
{{- end -}}
{{- include "ringlog.checkFeatures" . -}}

{{- $installed := include "ringlog.installed" . | fromJson -}}
{{- $hadExternal := regexMatch "(?m)^process.roles=broker$" (get $installed "server.properties") -}}
{{- $hasExternal := regexMatch "(?m)^process.roles=broker$" (include "ringlog.properties" .) -}}
{{- if hasKey $installed "voters" -}}
{{- if ne $kind "cluster" -}}
{{- fail "this release is a cluster with its own controllers, and its data needs them: keep brokers at 3 or more, and controllers empty" -}}
{{- end -}}
{{- if ne $installed.voters (include "ringlog.voters" .) -}}
{{- fail (printf "the controllers of this release are %s: restore firstNodeId and clusterDomain" $installed.voters) -}}
{{- end -}}
{{- else if and $hadExternal (not $hasExternal) -}}
{{- fail "the data of this release belongs to the cluster of other controllers: keep them in controllers" -}}
{{- else if and $installed $hasExternal (not $hadExternal) -}}
{{- fail "this release is a single node, whose data cannot join another cluster: keep controllers empty, or install a new release" -}}
{{- else if and $installed (eq $kind "cluster") -}}
{{- $set := lookup "apps/v1" "StatefulSet" .Release.Namespace (include "ringlog.name" .) -}}
{{- if and $set (ne (dig "spec" "ordinals" "start" 0 $set | int) (int .Values.firstNodeId)) -}}
{{- fail "the single node must be the first node of the cluster: restore firstNodeId" -}}
{{- end -}}
{{- /* The StatefulSet would update the old pod only after the new ones are ready, and those wait for it. */ -}}
{{- if or (dig "spec" "replicas" 0 $set) (dig "status" "replicas" 0 $set) -}}
{{- fail "this release is a single node, which must stop before it grows: upgrade with brokers=0, wait until its pod is gone, and repeat this upgrade. Its data stays" -}}
{{- end -}}
{{- end -}}
{{- if $installed }}{{ include "ringlog.checkChange" . }}{{ end -}}
{{- end }}

{{- define "ringlog.checkFeatures" -}}
{{- $settings := include "ringlog.givenSettings" . | fromJson -}}
{{- if (.Values.auth).enabled -}}
{{- if .Values.controllers -}}
{{- fail "the cluster in controllers has its own users: instead of auth.enabled, set protocol, and the credentials in settings and env" -}}
{{- end -}}
{{- if not (include "ringlog.controllerProtocol" . | hasPrefix "SASL") -}}
{{- fail "with auth.enabled, the controllers need SASL too: remove controllerProtocol" -}}
{{- end -}}
{{- end -}}
{{- $monitor := .Values.serviceMonitor -}}
{{- $isPublic := get $settings "ringlog.admin.metrics.public" | toString | lower | eq "true" -}}
{{- $isNamed := and (not (.Values.auth).enabled) (get $settings "ringlog.admin.listener.name") -}}
{{- if and $monitor.enabled (include "ringlog.protocol" . | hasPrefix "SASL") (not (or $monitor.basicAuth $monitor.authorization $isPublic $isNamed)) -}}
{{- fail "with SASL, Prometheus needs a user: set serviceMonitor.basicAuth or open the metrics, as in docs/reference/helm.md" -}}
{{- end -}}
{{- $tls := .Values.tls | default dict -}}
{{- if and (not $tls.enabled) (or $tls.issuerRef $tls.existingSecret) -}}
{{- fail "tls.issuerRef and tls.existingSecret have no effect without tls.enabled: set it, or remove them" -}}
{{- end -}}
{{- if and $tls.issuerRef (not $tls.issuerRef.name) (not $tls.existingSecret) -}}
{{- fail "tls.issuerRef has no name: set tls.issuerRef.name, or remove tls.issuerRef to use the chart's own CA" -}}
{{- end -}}
{{- if and (not (.Values.auth).enabled) (.Values.auth).existingSecret -}}
{{- fail "auth.existingSecret has no effect without auth.enabled: set it, or remove the Secret's name" -}}
{{- end -}}
{{- if and (.Values.rack).enabled (hasKey $settings "broker.rack") -}}
{{- fail "rack.enabled sets broker.rack: remove it from settings" -}}
{{- end -}}
{{- if and (.Values.serviceAccount).annotations (not (include "ringlog.createsAccount" .)) -}}
{{- fail "the chart cannot annotate an existing account: set serviceAccount.create, or remove serviceAccount.annotations" -}}
{{- end -}}

{{- if (.Values.external).type -}}
{{- range list "listeners" "listener.security.protocol.map" -}}
{{- if and (hasKey $settings .) (not (get $settings . | toString | contains "EXTERNAL:")) -}}
{{- fail (printf "%s in settings lacks the listener EXTERNAL on port 9094: add it, or remove the setting" .) -}}
{{- end -}}
{{- end -}}
{{- if and (.Values.networkPolicy).enabled (not .Values.networkPolicy.external) -}}
{{- fail "the network policy would block all external clients: list them in networkPolicy.external" -}}
{{- end -}}
{{- /* Higher IDs may belong to the brokers of an earlier or a later size. */ -}}
{{- range $id, $service := omit (.Values.external.services | default dict) "bootstrap" -}}
{{- if and $service (lt (int $id) (int $.Values.firstNodeId)) -}}
{{- fail (printf "external.services.%s matches no broker: use the node IDs, which start at %d" $id (int $.Values.firstNodeId)) -}}
{{- end -}}
{{- end -}}
{{- $seen := dict -}}
{{- range $id, $service := omit (include "ringlog.externalServices" . | fromJson) "bootstrap" -}}
{{- $address := printf "%s:%s" $service.host $service.advertisedPort -}}
{{- if and $service.host $service.advertisedPort (hasKey $seen $address) -}}
{{- fail (printf "the brokers %s and %s would both advertise %s: put {id} into external.host" (get $seen $address) $id $address) -}}
{{- end -}}
{{- $_ := set $seen $address $id -}}
{{- end -}}
{{- end -}}
{{- end }}

{{/* scripts/upgrade.sh repeats the checks of the brokers and the protocol, for rollbacks and for tools without `lookup`. */}}
{{- define "ringlog.checkChange" -}}
{{- $installed := include "ringlog.installed" . | fromJson -}}
{{- $kind := include "ringlog.kind" . -}}
{{- $set := lookup "apps/v1" "StatefulSet" .Release.Namespace (include "ringlog.name" .) -}}
{{- $runs := or (dig "spec" "replicas" 0 $set) (dig "status" "replicas" 0 $set) -}}
{{- $wasSingle := not (or (hasKey $installed "voters") (regexMatch "(?m)^process.roles=broker$" (get $installed "server.properties"))) -}}
{{- if and $runs (int .Values.brokers) (not $wasSingle) (include "ringlog.splits" .) -}}
{{- fail "the updated pods could not connect to the other pods: restore protocol, controllerProtocol, tls.enabled and auth.enabled, or upgrade with brokers=0 first, and wait until the pods are gone" -}}
{{- end -}}

{{- with include "ringlog.leavingNodeIds" . -}}
{{- if not $runs -}}
{{- fail (printf "the brokers %s must run for their drain: start all of the brokers %s first" . (include "ringlog.installedNodeIds" $)) -}}
{{- end -}}
{{- if and (eq $kind "brokers") (not (hasKey $installed "node-ids")) -}}
{{- fail "the installed chart has not recorded its brokers for a drain: upgrade once without a change of brokers and firstNodeId" -}}
{{- end -}}
{{- end -}}

{{- $secret := include "ringlog.authSecret" . -}}
{{- if and (.Values.auth).enabled (not .Values.auth.existingSecret) (not (lookup "v1" "Secret" .Release.Namespace $secret)) -}}
{{- if hasKey $installed "auth" -}}
{{- fail (printf "the Secret %s is missing, and new passwords would lock the nodes out: restore it, or name yours in auth.existingSecret" $secret) -}}
{{- end -}}
{{- /* Only a single node can add the users to existing data. */ -}}
{{- if or (ne $kind "single") (not (int .Values.brokers)) -}}
{{- fail "the data of this release lacks the users of auth.enabled: create them first, and set auth.existingSecret, as in docs/reference/helm.md" -}}
{{- end -}}
{{- end -}}
{{- end }}

{{/* Not empty if a pod with the new settings and a pod with the installed settings cannot connect to each other. */}}
{{- define "ringlog.splits" -}}
{{- $installed := include "ringlog.installed" . | fromJson -}}
{{- $old := get $installed "server.properties" | include "ringlog.connections" | fromJson -}}
{{- $new := include "ringlog.properties" . | include "ringlog.connections" | fromJson -}}
{{- if ne (hasKey $installed "auth") (not (not (.Values.auth).enabled)) }}true{{ end -}}
{{- if and (hasKey $installed "voters") (ne $old.controller $new.controller) }}true{{ end -}}
{{- /* Replication may move to a listener that all brokers have, in the installed settings and in the new ones. */ -}}
{{- if and (ne $old.replication $new.replication) (not (and (has $old.replication $new.listeners) (has $new.replication $old.listeners))) }}true{{ end -}}
{{- end }}

{{/* Takes the text of a server.properties. Listener names and protocols are not case-sensitive. */}}
{{- define "ringlog.connections" -}}
{{- $listeners := regexReplaceAll "listeners=|://[^,]*| " (regexFind "(?m)^listeners=.*" .) "" | upper | splitList "," -}}
{{- $replication := regexFind "(?m)^inter.broker.listener.name=.*" . | trimPrefix "inter.broker.listener.name=" | upper -}}
{{- $controller := regexFind "(?m)^listener.security.protocol.map=.*" . | upper | regexFind "CONTROLLER:[A-Z_]+" | default "CONTROLLER:PLAINTEXT" -}}
{{- dict "listeners" $listeners "replication" $replication "controller" $controller | toJson -}}
{{- end }}
