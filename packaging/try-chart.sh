#!/bin/bash
# The trial of try.sh that renders the chart, and starts nothing.
# shellcheck disable=SC2154 # try.sh sets the variables.

try_chart() {
    local all=tls.enabled=true,auth.enabled=true,registry.enabled=true,proxy.enabled=true,rack.enabled=true values
    for values in brokers=1 brokers=0,external.type=NodePort brokers=5,protocol=SSL,networkPolicy.enabled=true \
        'brokers=3,controllers={c1:9093,c2:9093},serviceMonitor.enabled=true,seccomp.type=Unconfined' \
        "$all,external.type=NodePort,external.services.1.nodePort=30091,external.externalTrafficPolicy=Local" \
        "$all,brokers=4,external.type=LoadBalancer,external.host=kafka-{id}.example.org,upgradeJobs.clientSecret=client" \
        'controllers={c1:9093},tls.enabled=true,tls.existingSecret=keys,rack.enabled=true,serviceAccount.name=own'; do
        helm lint --quiet --strict "$packages"/ringlog-*.tgz --set "$values"
        rendered "$values" > "$work/objects.yaml"
        kubernetes-validate --strict --quiet "$work/objects.yaml"
    done
    says 'cpu: "500m"' rendered cores=500m
    says 'CONTROLLER:SSL' rendered brokers=3,protocol=SSL
    says 'CONTROLLER:PLAINTEXT' rendered 'controllers={c1:9093},protocol=SSL'
    says controller.quorum.bootstrap.servers=c1:9093 rendered controllers=c1:9093
    says log.retention.ms=604800000 rendered brokers=1 --values <(echo 'settings: {log.retention.ms: 604800000}')
    says 'super.users=User:admin;User:ringlog-node;User:ops' rendered 'auth.enabled=true,settings.super\.users=User:ops'
    try_chart_values
    try_chart_objects
    try_chart_permissions
    try_chart_refusals
    try_chart_job
}

# rendered VALUES OPTION...
rendered() {
    helm template ringlog "$packages"/ringlog-*.tgz --set "$@"
}

# lacks TEXT COMMAND...: the command succeeds, and does not print the text.
lacks() {
    local said
    said=$("${@:2}")
    [[ $said != *"$1"* ]] && return
    printf '%s\n  should not print: %s\n' "${*:2}" "$1" >&2
    return 1
}

# rendered_from YAML: a file has other types than --set, such as floats.
rendered_from() {
    helm template ringlog "$packages"/ringlog-*.tgz --values - <<< "$1"
}

try_chart_values() {
    lacks num.partitions rendered_from 'settings: {num.partitions: null}'
    says min.insync.replicas=2 rendered 'brokers=3,settings.min\.insync\.replicas=null'
    says 'kind: StatefulSet' rendered_from '{rack: {enabled: true}, settings: {broker.rack: null, node.id: null}}'
    says PROXY_ADVERTISED_URL rendered_from '{proxy: {enabled: true}, settings: {ringlog.proxy.advertised.url: null}}'
    says 'add sasl.mechanism' rendered_from '{brokers: 3, protocol: SASL_SSL, settings: {sasl.mechanism.controller.protocol: null}}'
    lacks example.org/idle rendered_from 'external: {type: NodePort, annotations: {example.org/idle: null}}'
    says 'idle: "3600000"' rendered_from 'external: {type: NodePort, annotations: {example.org/idle: 3600000}}'
    says 'ringlog:20260101"' rendered_from 'image: {tag: 20260101}'
    # The released chart accepted these.
    says 'kind: NetworkPolicy' rendered_from 'networkPolicy: {enabled: "true", clients: {}}'
    says podAntiAffinity rendered_from '{controllers: {}, env: {}, volumes: {}, affinity: [], podAnnotations: [], settings: []}'
    says $'imagePullSecrets: []\n      nodeSelector: {}\n      tolerations: []' \
        rendered_from '{image: {pullSecrets: {}}, nodeSelector: [], tolerations: {}}'
    lacks 'envFrom: {}' rendered_from 'envFrom: {}'
    says 'CONTROLLER:SSL' rendered_from '{brokers: 3, protocol: ssl, minReadySeconds: ""}'
    says 'CONTROLLER:PLAINTEXT,' rendered_from '{brokers: 3, protocol: SSL, controllerProtocol: plaintext}'
    says 'specifications of the schema' rendered_from 'protocol: TLS'
    says 'specifications of the schema' rendered_from 'networkPolicy: {enabled: "false"}'
    says 'specifications of the schema' rendered_from 'env: {NAME: value}'
}

try_chart_objects() {
    local external='brokers=3,external.type=LoadBalancer,external.host=kafka-{id}.example.org' monitor=serviceMonitor.enabled=true port
    says 'external-2: "kafka-2.example.org:9094"' rendered "$external"
    says 'external-2: "192.0.2.2:443"' rendered "$external,external.services.2.host=192.0.2.2,external.services.2.port=443"
    says 'external-2: "2001:db8::2:9094"' rendered "$external,external.services.2.host=2001:db8::2"
    says 'name: kafka-bootstrap' rendered "$external,external.annotations.name=kafka-{id}"
    says '- kafka-bootstrap.example.org' rendered "$external,tls.enabled=true"
    says 'ipAddresses: ["192.0.2.2"]' rendered "$external,tls.enabled=true,external.services.2.host=192.0.2.2"
    lacks 'kind: Issuer' rendered tls.enabled=true,tls.issuerRef.name=own
    lacks cert-manager.io rendered tls.enabled=true,tls.existingSecret=own
    lacks 'kind: Secret' rendered auth.enabled=true,auth.existingSecret=own
    says 'sync-options: Prune=false' rendered auth.enabled=true
    for port in external registry proxy; do
        says "ports: [{ port: $port }]" rendered "networkPolicy.enabled=true,networkPolicy.${port}[0].ipBlock.cidr=192.0.2.0/24"
        lacks "port: $port" rendered networkPolicy.enabled=true
    done
    says '"serverName":"ringlog.default.svc.cluster.local"' rendered "$monitor,tls.enabled=true"
    says 'basicAuth: {"username":{"name":"it"}}' rendered "$monitor,auth.enabled=true,serviceMonitor.basicAuth.username.name=it"
    lacks interval: rendered "$monitor,serviceMonitor.interval="
    says 'topologyKey: topology.kubernetes.io/zone' rendered rack.enabled=true
    says $'topologyKey: row\n          labelSelector:' rendered 'topologySpreadConstraints[0].topologyKey=row'
    lacks 10001 rendered podSecurityContext.runAsNonRoot=true
    lacks 'kind: Job' rendered brokers=3,upgradeJobs.enabled=false
}

# The pods may read only what a value needs.
try_chart_permissions() {
    local given=external.type=NodePort,external.host=example.org
    lacks 'kind: ServiceAccount' rendered brokers=3,tls.enabled=true,auth.enabled=true
    lacks rbac.authorization rendered serviceAccount.annotations.role=tier
    lacks rbac.authorization rendered "$given,external.services.1.nodePort=30091"
    lacks rbac.authorization rendered rack.enabled=true,rbac.create=false
    lacks '[nodes]' rendered "$given"
    lacks '[nodes]' rendered external.type=LoadBalancer
    lacks '[services]' rendered rack.enabled=true
    says 'resourceNames: ["ringlog-1","ringlog-3"]' rendered "brokers=3,$given,external.services.2.nodePort=30092"
}

try_chart_refusals() {
    local values text
    while read -r values text; do
        says "$text" rendered "$values"
    done << 'END'
replicas=3                                                 specifications of the schema
tls.enable=true                                            specifications of the schema
external.type=Ingress                                      specifications of the schema
external.services.first.port=1                             specifications of the schema
external.host=example.org:9094                             specifications of the schema
external.services.1.host=[2001:db8::1]                     specifications of the schema
brokers=null                                               specifications of the schema
protocol=null                                              specifications of the schema
settings.num.partitions=6                                  specifications of the schema
tls.enabled=true,tls.duration=90d                          specifications of the schema
tls.enabled=true,tls.issuerRef.kind=ClusterIssuer          tls.issuerRef has no name
external.type=NodePort,external.services.0.nodePort=30090  matches no broker
brokers=2                                                  two nodes cannot survive
brokers=3,protocol=SASL_SSL                                add sasl.mechanism.controller.protocol
auth.enabled=true,controllers={c1:9093}                    has its own users
auth.enabled=true,controllerProtocol=PLAINTEXT             the controllers need SASL too
auth.enabled=true,serviceMonitor.enabled=true              Prometheus needs a user
protocol=SASL_SSL,serviceMonitor.enabled=true              Prometheus needs a user
auth.existingSecret=own                                    no effect without auth.enabled
tls.issuerRef.name=own                                     no effect without tls.enabled
rack.enabled=true,settings.broker\.rack=a                  remove it from settings
serviceAccount.name=own,serviceAccount.annotations.a=b     cannot annotate an existing account
external.type=NodePort,settings.listeners=SSL://:9092      lacks the listener EXTERNAL
external.type=NodePort,networkPolicy.enabled=true          would block all external clients
brokers=3,external.type=LoadBalancer,external.host=same    would both advertise same:9094
END
}

# The script of the first Job, for brokers whose external controllers reject cordons, as Kafka's do below metadata version 4.3.
try_chart_job() {
    mkdir -p "$work/job/installed"
    tar -xOf "$packages"/ringlog-*.tgz ringlog/scripts/upgrade.sh | sed "s|/etc/ringlog|$work/job/installed|g" > "$work/job/upgrade.sh"
    echo process.roles=broker > "$work/job/installed/server.properties"
    echo 1 2 > "$work/job/installed/node-ids"
    cat > "$work/job/ringlog" << 'END'
#!/bin/bash
case $* in
    'cluster --json') echo "[{\"node\":2,\"state\":\"up\",\"replicas\":$REPLICAS_LEFT}]" ;;
    'cluster moves --wait' | 'cluster drain 2 --yes') ;;
    *) exit 1 ;;
esac
END
    chmod +x "$work/job/ringlog"
    lacks 'new replicas' scale_down process.roles=broker 0
    says 'waiting for earlier reassignments' scale_down process.roles=broker 0
    says 'broker 2 has received new replicas' scale_down process.roles=broker 10
    says 'restore the value controllers' scale_down '' 0
    echo inter.broker.listener.name=ssl >> "$work/job/installed/server.properties"
    lacks 'could not connect' scale_down $'process.roles=broker\ninter.broker.listener.name=SSL' 0
    : > "$work/job/installed/server.properties"
    says 'restore the value controllers' scale_down process.roles=broker 0
}

# scale_down SETTINGS REPLICAS_LEFT: from two brokers to one.
scale_down() {
    PATH=$work/job:$PATH CHART_NAME=ringlog CHART_DOMAIN=invalid WANTED_REPLICAS=1 WANTED_NODE_IDS=1 WANTED_VOTERS='' WANTED_AUTH='' \
        WANTED_SETTINGS=$1 REPLICAS_LEFT=$2 bash "$work/job/upgrade.sh" pre
}
