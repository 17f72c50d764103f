image:
  # Ringlog has no public image. Build one with packaging/build.sh, push it to your registry, and name it here.
  repository: localhost/ringlog
  # By default the version of the chart's application.
  tag: ""
  pullPolicy: IfNotPresent
  pullSecrets: []

# 1 is a single node. 3 or more are a cluster, whose first three pods are also its controllers, and whose topics get three replicas.
# A lower number drains the last brokers first. 0 only stops all pods, which a single node needs before it grows.
brokers: 1

# The KRaft controllers of an existing cluster, as in [controller-1:9093, controller-2:9093]. With them, all pods are only brokers,
# and may be any number. Do not add or remove this later: the data belongs to its cluster.
controllers: []

# The node.id of the first broker. The ids must differ from those of the controllers and of other brokers.
firstNodeId: 1

# The CPU request and limit of each broker, as in 2, 1.5 or 500m. Rounded up, it is the number of shards. The cores are
# dedicated only if the number is whole and the kubelet has the static CPU manager.
cores: 2
# The limit includes the page cache, which serves consumers that lag.
memory: 2Gi

storage:
  size: 20Gi
  # Prefer local disks with ext4 or XFS. On a network volume, each fdatasync takes a network round trip.
  className: ""

# The default profiles of containerd and CRI-O refuse io_uring, so the broker uses epoll, with a little more CPU time. For io_uring,
# copy seccomp.json to /var/lib/kubelet/seccomp/ringlog.json on each node, and set the type to Localhost.
seccomp:
  type: RuntimeDefault
  localhostProfile: ringlog.json

# TLS on all ports, with a certificate from cert-manager. The brokers load a renewed certificate without a restart.
tls:
  enabled: false
  # An issuer that provides ca.crt, as in {name: company-ca, kind: ClusterIssuer}. By default, the chart creates its own CA.
  issuerRef: {}
  # Additional names. The Services, the pods and the hosts in `external` are always included.
  dnsNames: []
  ipAddresses: []
  # As in 2160h. By default, cert-manager decides.
  duration: ""
  renewBefore: ""
  # Instead of cert-manager: a Secret with tls.key, tls.crt and ca.crt.
  existingSecret: ""

# SCRAM and ACLs on all ports, with the super users admin and ringlog-node.
auth:
  enabled: false
  # A Secret with admin-password and node-password. By default, the chart generates it. Required with `helm template` and Argo CD.
  existingSecret: ""

# A second listener for clients outside Kubernetes, with a Service for each broker and one for bootstrap.
external:
  # NodePort or LoadBalancer.
  type: ""
  # The advertised host, as in kafka-{id}.example.org. {id} is the node ID, or the word bootstrap. By default, each pod looks up the
  # address of its load balancer or Kubernetes node when it starts.
  host: ""
  # The port of the Services.
  port: 9094
  # With NodePort and without a host, a broker advertises the first of these addresses that its Kubernetes node has.
  nodeAddressTypes: [ExternalIP, InternalIP]
  # For all these Services. Their values may contain {id}.
  annotations: {}
  externalTrafficPolicy: ""
  loadBalancerClass: ""
  loadBalancerSourceRanges: []
  # The host, port, nodePort and annotations of single Services, as in {bootstrap: {nodePort: 30090}, "1": {host: 192.0.2.1}}.
  services: {}

# The schema registry, on port 8081.
registry:
  enabled: false
# The HTTP proxy, on port 8082.
proxy:
  enabled: false

# Sets broker.rack to a label of the pod's Kubernetes node.
rack:
  enabled: false
  nodeLabel: topology.kubernetes.io/zone

# The listener on port 9092, for clients and for replication. `tls` and `auth` add SSL and SASL to it. To configure those yourself,
# set SSL, SASL_PLAINTEXT or SASL_SSL here, and add the settings that it needs.
protocol: PLAINTEXT
# The listener CONTROLLER. By default, the chart's own controllers have the protocol above, and those in `controllers` PLAINTEXT.
# With SSL, the chart's own ask for a certificate. A listener.security.protocol.map in `settings` overrides the protocol.
controllerProtocol: ""

# The content of server.properties, as in {num.partitions: 6}. It is stored in a ConfigMap, so keep passwords out of it.
# A setting that is null is left out. For an empty value, use "".
settings: {}

# Settings as variables, such as RINGLOG_SSL_KEYSTORE_PASSWORD from a Secret. They override the file.
env: []
envFrom: []

# For keystores and certificates.
volumes: []
volumeMounts: []

# Needs the Prometheus operator.
serviceMonitor:
  enabled: false
  interval: 15s
  labels: {}
  # With tls.enabled, the defaults are https and the chart's CA.
  scheme: ""
  tlsConfig: {}
  # As in a ServiceMonitor's endpoint. SASL needs basicAuth, for a user that may describe the cluster.
  basicAuth: {}
  authorization: {}

# Admits only the release's own pods, and the peers in these lists, as in [{podSelector: {matchLabels: {app: shop}}}].
networkPolicy:
  enabled: false
  # To port 9092.
  clients: []
  # To port 9644, such as Prometheus.
  admin: []
  # To the external listener, as in [{ipBlock: {cidr: 0.0.0.0/0}}].
  external: []
  registry: []
  proxy: []

# By default, the pods use the namespace's default account. The chart also creates one for annotations, racks and address lookups.
serviceAccount:
  create: false
  # Without `create`, this is an existing account.
  name: ""
  # Such as a cloud identity for tiered storage.
  annotations: {}
# Lets the account read the Nodes and Services that `rack` and `external` need, if any.
rbac:
  create: true

# The Jobs that check an upgrade or a rollback, and that drain and unregister the brokers of a scale-down.
upgradeJobs:
  enabled: true
  # The bytes per second that each broker copies during a drain, as in 50MB. By default, there is no limit.
  throttle: ""
  # If you configure TLS or SASL yourself: a Secret with a super user's client.properties. It is mounted at /etc/ringlog-client.
  clientSecret: ""
  podAnnotations: {}

# In an update of a cluster, a pod is ready once it has caught up. The next one stops this much later, so that leaders can return.
minReadySeconds: 60
# Before a pod of a cluster stops, it waits at most this long for missing replicas and controllers. 0 turns that off.
stopWaitSeconds: 300

clusterDomain: cluster.local
podAnnotations: {}
podLabels: {}
# By default, the user, the group and fsGroup are 10001. Any value replaces all three. On OpenShift, use {runAsNonRoot: true}.
podSecurityContext: {}
priorityClassName: ""
# They run before the chart's own init container.
initContainers: []
nodeSelector: {}
tolerations: []
# By default, each broker needs a node of its own.
affinity: {}
# A constraint without a labelSelector selects the brokers. With rack.enabled, the default prefers an even spread over the racks.
topologySpreadConstraints: []
