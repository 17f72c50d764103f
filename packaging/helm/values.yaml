image:
  # Ringlog has no public image. Build one with packaging/build.sh, push it to your registry, and name it here.
  repository: localhost/ringlog
  # By default the version of the chart's application.
  tag: ""
  pullPolicy: IfNotPresent
  pullSecrets: []

# The KRaft controllers of an existing cluster, as in [controller-1:9093, controller-2:9093]. Without them, the broker is a
# single node. Do not change from one to the other: the data belongs to its cluster.
controllers: []

# More than one broker needs controllers. Move the partitions of a broker away before you lower the number.
brokers: 1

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

# The listener on port 9092. With SSL, SASL_PLAINTEXT or SASL_SSL, add the settings that it needs. Connections to
# the controllers stay in plain text, unless listener.security.protocol.map in `settings` gives CONTROLLER another protocol.
protocol: PLAINTEXT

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

# In an update of a cluster, the time that a broker gets to catch up before the next one stops.
minReadySeconds: 60

clusterDomain: cluster.local
podAnnotations: {}
nodeSelector: {}
tolerations: []
# By default, each broker needs a node of its own.
affinity: {}
