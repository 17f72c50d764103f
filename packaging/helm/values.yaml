image:
  # Ringlog has no public image. Build one with packaging/build.sh, push it to your registry, and name it here.
  repository: localhost/ringlog
  # By default the version of the chart's application.
  tag: ""
  pullPolicy: IfNotPresent
  pullSecrets: []

# 1 is a single node. 3 or more are a cluster, whose first three pods are also its controllers, and whose topics get three replicas.
# To let a single node grow, upgrade to 0 first. Move the partitions of a broker away before you lower the number.
brokers: 1

# The KRaft controllers of an existing cluster, as in [controller-1:9093, controller-2:9093]. With them, all pods are only brokers,
# and may be any number. Do not add or remove this later: the data belongs to its cluster.
controllers: []

# The node.id of the first broker. The ids must differ from those of the controllers and of other brokers.
firstNodeId: 1

# The CPU request and limit of each broker, as in 2, 1.5 or 500m. It gets a shard for each core that this begins. The cores are its
# own only if the number is whole and the kubelet has the static CPU manager.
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

# The listener on port 9092, for clients and for replication. With SSL, SASL_PLAINTEXT or SASL_SSL, add the settings that it needs.
protocol: PLAINTEXT
# The listener CONTROLLER. By default, the chart's own controllers have the protocol above, and those in `controllers` PLAINTEXT.
# With SSL, the chart's own ask for a certificate. A listener.security.protocol.map in `settings` overrides the protocol.
controllerProtocol: ""

# The content of server.properties, as in {num.partitions: 6}. It is stored in a ConfigMap, so keep passwords out of it.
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

# Admits only the release's own pods, and the peers in these lists, as in [{podSelector: {matchLabels: {app: shop}}}].
networkPolicy:
  enabled: false
  # To port 9092.
  clients: []
  # To port 9644, such as Prometheus.
  admin: []

# In an update of a cluster, a pod is ready once it has caught up. The next one stops this much later, so that leaders can return.
minReadySeconds: 60
# Before a pod of a cluster stops, it waits at most this long for missing replicas and controllers. 0 turns that off.
stopWaitSeconds: 300

clusterDomain: cluster.local
podAnnotations: {}
nodeSelector: {}
tolerations: []
# By default, each broker needs a node of its own.
affinity: {}
