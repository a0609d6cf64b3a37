# docs/kubernetes.md explains these values. values.schema.json rejects all others.

# The number of nodes: 1, or at least 3. The first three are also the controllers. A node's ID is its pod's ordinal.
# Read "Scale" in docs/kubernetes.md before you lower this number.
replicas: 3

# 22 characters, as "kafka-storage random-uuid" prints them. The default is derived from the namespace and the name of
# the StatefulSet. It cannot be changed after the first startup.
clusterId: ""

image:
  repository: gregor
  tag: ""     # the default is the chart's appVersion
  digest: ""  # sha256:..., instead of the tag
  pullPolicy: IfNotPresent
imagePullSecrets: []

# Broker configs for all nodes, with Kafka's keys. They are stored in the pods' annotations, so refer to passwords as
# ${env:NAME} or ${dir:DIRECTORY:FILE}, with extraEnv or extraVolumes.
config: {}
#  num.partitions: 6
#  log.cleanup.policy: [compact, delete]

# Broker configs for single nodes, by node ID. They override config.
nodeConfig: {}
#  "2": {num.replica.fetchers: 4}

# A Job checks the configuration with the new image and Secrets before an upgrade or a rollback changes anything. It also
# rejects the removal of a pod that has replicas or a vote.
checkBeforeUpgrade: true

# The text of a file for "gregor apply", with topics, users, ACLs and quotas. A pod applies it whenever it changes, and deletes
# nothing. Set it with --set-file apply=kafka.yaml.
apply: ""

log:
  level: info   # debug, info, warn or error
  format: text  # or json

tls:
  # A Secret with the keys tls.crt, tls.key and ca.crt. It turns on TLS for all Kafka listeners.
  secretName: ""

auth:
  # A Secret whose keys are user names and whose values are passwords. It needs the users admin and node, and turns on
  # authentication for all Kafka listeners.
  secretName: ""
  # With authentication, users other than admin and node may only do what ACLs allow.
  acls: true
  # The super users of the nodes, which need passwords in the Secret. Nodes sign in as the first, and accept all. See
  # "Change the password of the nodes" in docs/kubernetes.md.
  nodeUsers: [node]

# Turns on TLS or authentication without an outage. See "Secure a running cluster" in docs/kubernetes.md.
securityChange:
  from: PLAINTEXT  # the security protocol so far: PLAINTEXT, SSL or SASL_PLAINTEXT
  step: 0          # 1 to 4 during the change, otherwise 0

registry:
  # Serves the schema registry on the port 8081 of each node and of the Service, with the TLS and the users of the Kafka listeners.
  # It accepts passwords only over HTTPS, so auth.secretName needs tls.secretName, or a proxy with HTTPS.
  enabled: false
  # The default compatibility level, such as FULL_TRANSITIVE. A new registry has BACKWARD.
  compatibilityLevel: ""

# broker.rack. Set at most one of these.
rack:
  names: []     # node i gets entry i, and the list repeats
  podLabel: ""  # a label of the pod, such as topology.kubernetes.io/zone

# The Service that clients in the Kubernetes cluster use as their bootstrap server.
service:
  annotations: {}

# A listener for clients outside the Kubernetes cluster, with one Service per pod.
external:
  type: ""              # NodePort or LoadBalancer
  hosts: []             # the advertised host of each node, or
  domain: ""            # a domain in which each pod's name resolves; for NodePort, the default is the machine's address
  firstNodePort: 31090  # NodePort: node i gets this port plus i
  port: 9095            # LoadBalancer: the port of each load balancer
  sourceRanges: []      # LoadBalancer: the CIDR blocks that may connect
  annotations: {}
  allowAnonymous: false # must be true if the listener has neither auth.secretName nor required client certificates

persistence:
  enabled: true  # if false, a node loses its data whenever its pod is deleted
  size: 20Gi
  storageClass: ""

# gregor keeps its heap below the memory limit. The rest of the memory serves as page cache.
resources:
  requests: {cpu: 250m, memory: 1Gi}
  limits: {memory: 1Gi}

# Runs "gregor backup create" and "gregor backup prune" as a CronJob.
backup:
  schedule: ""       # in cron syntax, such as "0 3 * * *"; empty for no backups
  url: ""            # s3://BUCKET/PREFIX, azure://ACCOUNT/CONTAINER/PREFIX, or a folder below /backups/ with claimName
  keep: 7            # the number of newest backups to keep; if this and the next three are 0, all are kept
  keepDaily: 0       # also keep one backup for each of this many days,
  keepWeekly: 0      # weeks
  keepMonthly: 0     # and months
  args: []           # further flags of "gregor backup create", such as [--throttle, 50MiB]
  envSecretName: ""  # a Secret with variables such as AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or AZURE_STORAGE_KEY
  keySecretName: ""  # a Secret whose key.pem encrypts the backups
  claimName: ""      # an existing PersistentVolumeClaim, which is mounted at /backups
  # Adds a PrometheusRule, with serviceMonitor.labels, that fires if no backup has completed for this long. It needs the
  # Prometheus Operator and kube-state-metrics. 0 for none.
  alertAfterHours: 0

# Restores a backup if the volumes of all pods are empty. It uses the Secrets and the claim of the value backup.
restore:
  backup: ""  # the ID of a backup, or latest
  url: ""     # the default is backup.url
  args: []    # further flags of "gregor backup restore"; without --allow-expiry, the chart adds --keep-all

http:
  # A Secret whose key "token" is the bearer token for the metrics on port 9644. If the cluster has authentication or ACLs, the
  # default is a Secret NAME-http-token that the chart generates. Name your own for Argo CD or "helm template", which would
  # generate a new token each time.
  tokenSecretName: ""

serviceMonitor:
  enabled: false  # needs the Prometheus Operator; it sends the token
  interval: 30s
  labels: {}
  relabelings: []
  metricRelabelings: []

podDisruptionBudget:
  enabled: true

# Whether the pods must run on different machines: required, preferred or none. Use required in production.
podAntiAffinity: preferred
affinity: {}
nodeSelector: {}
tolerations: []
topologySpreadConstraints: []
priorityClassName: ""

# The startup and liveness probes only check that the process responds, which it also does during a log recovery and
# without a quorum. The readiness probe also waits until a restarted node's replicas are in sync, and then succeeds
# for as long as the node runs. It does not wait for controllers that keep crashing, so that an update can reach them.
startupProbe: {periodSeconds: 2, timeoutSeconds: 5, failureThreshold: 150}
livenessProbe: {periodSeconds: 10, timeoutSeconds: 5, failureThreshold: 6}
readinessProbe: {periodSeconds: 3, timeoutSeconds: 3, failureThreshold: 3}

# A pod that is deleted goes on serving for up to this time, until "gregor cluster can-stop" allows its shutdown. 0 turns
# that off.
canStopTimeoutSeconds: 600
# A further pause between two pods of a rolling update. Kubernetes 1.31 and earlier ignore it.
minReadySeconds: 0
# Pods with a lower ordinal keep the previous revision, even if they are deleted. See "Upgrade in stages" in
# docs/kubernetes.md.
updatePartition: 0
# The time for the shutdown itself; the chart adds canStopTimeoutSeconds. A shutdown takes at most 10 seconds, or 25 with
# more than 20,000 replicas on the node.
terminationGracePeriodSeconds: 30

podSecurityContext:
  runAsNonRoot: true
  runAsUser: 1000
  runAsGroup: 1000
  fsGroup: 1000
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}

serviceAccountName: ""
podAnnotations: {}
podLabels: {}
extraEnv: []
extraVolumes: []
extraVolumeMounts: []

fullnameOverride: ""
clusterDomain: cluster.local
