# SPDX-License-Identifier: Apache-2.0
# See docs/reference/helm-chart.md.

image:
  repository: cairn
  tag: ""                 # default: the chart's appVersion
  pullPolicy: IfNotPresent
  pullSecrets: []         # names of Secrets

replicas: 3               # 1 to 7. Changing it needs the steps in the manual.
engine: hermes            # or raft. It cannot change after the installation.

# The capacity of each node, and so of the cluster.
size:
  values: 256MiB          # memory.value_bytes
  keys: 1000000           # memory.keys_max
  log: 1GiB               # storage.wal_bytes, for each worker

# The memory limit must hold the RAM that "cairnctl cluster size --redis" prints.
resources:
  requests: {cpu: "1", memory: 1Gi}
  limits: {memory: 1Gi}

# Each node's volume. Kubernetes cannot change these values after the installation. A new volume
# gets spill files for hosted databases if it has 2.5 times the size of the logs.
storage:
  size: 4Gi
  className: ""           # default: the cluster's default class

# Any other settings of node.toml, as in {cpu.workers: 2}.
settings: {}

# A Secret with cluster-id, cluster.keys and redis-password. By default, the chart creates one.
existingSecret: ""

# TLS for Redis clients, on port 6380.
tls:
  secret: ""              # a Secret with tls.crt and tls.key
  clientCertificates: false  # require a certificate from the Secret's ca.crt
  plaintext: false        # keep port 6379 open too

# Hosted databases by name, as in {jobs: {port: 6390, memory: 32MiB}}. The other fields are tlsPort,
# pops, eviction and keyspaceEvents. Removing an entry does not delete the database.
hosted: {}

# Encrypted backups, which the nodes take themselves.
backups:
  destination: ""         # REMOTE:PATH, or /backups/NAME with existingClaim
  recipients: []          # age public keys
  every: 24h
  at: "02:00"             # UTC
  keep: 7
  continuous: ""          # how often to upload the changes, such as 10s
  rcloneSecret: ""        # a Secret with rclone.conf
  existingClaim: ""       # a ReadWriteMany claim, which is mounted on /backups

# Fills a new cluster from a backup, using backups.rcloneSecret or backups.existingClaim.
restore:
  from: ""                # a backup, or a destination whose latest state is used
  until: ""               # an earlier time, such as "2027-01-31T14:05:00Z"
  keySecret: ""           # a Secret with backup-key.txt. Delete it after the restore.

monitoring:
  enabled: false          # serve /metrics and the status page on port 7391, without authentication
  podMonitor: false       # for the Prometheus Operator
  rules: ""               # the output of cairnctl metrics --alerts, for a PrometheusRule
  dashboard: ""           # the output of cairnctl metrics --dashboard, for Grafana's sidecar
  labels: {}              # labels of those three objects

antiAffinity: required    # or preferred, to try Cairn on fewer Kubernetes nodes than replicas
zoneSpread: preferred     # or required, or none. topologySpreadConstraints replaces it.
nodeSelector: {}
tolerations: []
topologySpreadConstraints: []
priorityClassName: ""
serviceAccountName: ""
podAnnotations: {}
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 10001
  runAsGroup: 10001
  fsGroup: 10001
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
