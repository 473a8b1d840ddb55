# Default values for the Bayou chart. values.schema.json rejects values that are not listed here.
# The one exception is enabled, which is only used as a dependency condition when this chart is a subchart.

image:
  # Image repository that you pushed the image to, for example registry.example.com/bayou.
  repository: bayou
  # Image tag. Defaults to the chart's appVersion.
  tag: ""
  # Image digest, which overrides the tag, for example sha256:…
  digest: ""
  # Image pull policy. Defaults to IfNotPresent, or to Never for the repositories bayou and localhost/bayou, which are meant for images
  # loaded directly onto the nodes.
  pullPolicy: ""
imagePullSecrets: []

nameOverride: ""
fullnameOverride: ""

# Number of brokers. More than one requires store.url. Changing it does not restart existing pods.
replicas: 1
# Scales the number of brokers by the utilization of their main threads. If enabled, replicas is the minimum number of brokers.
autoscaling:
  enabled: false
  maxReplicas: 10
  # Target utilization of the main thread, in percent, averaged over all brokers.
  busyPercent: 60
  # Name of the rate of bayou_main_thread_busy_seconds_total in the custom metrics API. The default matches prometheus-adapter's default name.
  metric: bayou_main_thread_busy
  # Keeps the replicas field in the StatefulSet when you render with helm template or Argo CD, which cannot read the current broker count.
  # Kubernetes scales down to one pod when the field is removed. Configure the tool to ignore the field, or each sync resets the broker
  # count to replicas (docs/KUBERNETES.md).
  keepReplicas: false
# Pod management policy of the StatefulSet: Parallel or OrderedReady. Kubernetes does not allow changing it later. If empty, an existing
# release keeps its policy, and helm install uses Parallel. A new release gets OrderedReady instead if it is rendered by helm template or
# Argo CD, or if minReadySeconds is set on Kubernetes older than 1.34.
podManagementPolicy: ""
# Seconds that a new pod must be ready before the next pod is replaced. 30 is long enough for cached DNS records of the old pod to expire.
minReadySeconds: 0

zones:
  # Topology spread constraints that distribute the brokers across zones and nodes: ScheduleAnyway, DoNotSchedule, or "" for none.
  spread: ScheduleAnyway
  # Pod label whose value becomes broker.rack. Kubernetes 1.35 and later copy the default label from the node to the pod.
  rackLabel: topology.kubernetes.io/zone
  # Makes the Services prefer brokers in the same zone as an in-cluster client (Kubernetes 1.31 or later). "" spreads connections across all
  # brokers.
  trafficDistribution: PreferSameZone

# The object store, which holds all data. Each store can be used by only one release of this chart, because two would have the same node ids.
store:
  # Store URL: s3://bucket/prefix, gs://bucket/prefix or az://container/prefix. If empty, the broker uses a directory on a persistent volume
  # (see persistence).
  url: ""
  # Endpoint URL of a non-AWS S3 server, for example http://s3.storage.svc:7070, or of the Blob service in a non-default Azure cloud.
  endpoint: ""
  # The chart rejects an upgrade that changes the endpoint of running brokers. To confirm that the new endpoint points to the same store,
  # repeat it here. Use "default" for an empty endpoint.
  sameStoreAt: ""
  # S3 endpoint that table readers should use, as reported by `bayou table`, the console and tableCredentials. Defaults to endpoint.
  advertisedEndpoint: ""
  # S3 region. If empty, it comes from the AWS default provider chain.
  region: ""
  # Azure storage account name. Required for az://.
  account: ""
  # Workload identity of the pods. The chart adds the matching annotations to their service account.
  identity:
    # IAM role for service accounts (IRSA). Leave empty with EKS Pod Identity.
    aws: { roleArn: "" }
    # Google service account to impersonate. Leave empty if the role is granted directly to the Kubernetes service account.
    gcp: { serviceAccount: "" }
    # Managed identity or application with a federated credential. tenantId defaults to the cluster's tenant.
    azure: { clientId: "", tenantId: "" }
  # Access keys, as an alternative to a workload identity. If neither is set, the node's identity is used.
  credentials:
    # Existing Secret with the keys AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and, if needed, AWS_SESSION_TOKEN; for az://, AZURE_STORAGE_ACCOUNT_KEY.
    # Rotating S3 keys does not require a restart.
    existingSecret: ""
    # Alternatively, inline S3 credentials, from which the chart creates a Secret.
    accessKeyId: ""
    secretAccessKey: ""
    sessionToken: ""
  # Certificate of the private certificate authority (CA) that signed the endpoint's certificate, in a Secret or a ConfigMap. Changes take
  # effect without a restart.
  ca:
    existingSecret: ""
    existingConfigMap: ""
    # Key in the Secret or ConfigMap that holds the CA certificates, in PEM format.
    key: ca.crt

# Lets users who may read a topic get temporary, read-only credentials for the files of its table (docs/TABLE-ACCESS.md). Only for s3://.
tableCredentials:
  enabled: false
  # IAM role that the brokers assume to issue these credentials. Required on AWS, but not on MinIO.
  roleArn: ""
  # Security Token Service (STS) endpoint. Defaults to store.endpoint, or to the regional STS endpoint on AWS.
  stsEndpoint: ""

# Trial mode, for a first evaluation. Message fields automatically become table columns. If the Kafka protocol is PLAINTEXT, any client of
# the HTTP port can also run SQL, read and write records, and register schemas.
trial: false

# For evaluation only: deploys a single MinIO server with a bucket named bayou, and uses it as the store (docs/MINIO.md). MinIO is no longer
# maintained. Its access keys come from store.credentials, and default to the publicly known bayou and bayou-secret. Brokers with
# authentication or ACLs require keys of your own. Its volume is configured under persistence.
minio:
  enabled: false
  # MinIO image. Build the default from scripts/minio-image and load it onto the nodes. An image with a slash in its name, such as an
  # official MinIO release, is pulled from its registry.
  image: bayou-minio:20260212
  resources:
    requests: { cpu: 100m, memory: 256Mi }
    limits: { memory: 2Gi }

# Persistent volume for the store directory, or for MinIO. Not used if store.url is set.
persistence:
  size: 20Gi
  # Storage class. If empty, the cluster's default class is used. "-" means no storage class.
  storageClass: ""
  accessModes: [ReadWriteOnce]
  annotations: {}
  # Existing PersistentVolumeClaim to use instead of creating one.
  existingClaim: ""

listeners:
  kafka:
    port: 9092
    # Security protocol: PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL (docs/SECURITY.md).
    protocol: PLAINTEXT
  http:
    port: 9644

# TLS certificate for the SSL and SASL_SSL protocols. Renewed certificates are reloaded without a restart.
tls:
  # Existing Secret of type kubernetes.io/tls, with tls.crt and tls.key.
  existingSecret: ""
  # Alternatively, the chart creates a cert-manager Certificate, which generates that Secret.
  certManager:
    # Issuer of the certificate, for example {name: platform, kind: ClusterIssuer}.
    issuerRef: {}
    # DNS names in addition to the advertised host. Defaults to the Service's names, which a public CA will not sign.
    dnsNames: []
  # Requires client certificates (mutual TLS), signed by the CA in ca.crt of the same Secret. Only for the SSL protocol.
  clientCertificates: false

# Initial users for the SASL_PLAINTEXT and SASL_SSL protocols, for example the first administrator.
users:
  # Existing Secret whose users key has one name:password line per user. Changes take effect without a restart.
  existingSecret: ""

# Client settings for cluster links whose source cluster uses TLS or SASL (docs/MIGRATION.md).
links:
  # Existing Secret with a client.properties file for each source cluster, and the keystores and truststores that these files reference.
  # Changes take effect without a restart.
  existingSecret: ""

# Creates a NetworkPolicy for ingress traffic. Requires a network plugin that enforces network policies.
networkPolicy:
  enabled: false
  # Sources allowed to connect to the Kafka port, in the format of a NetworkPolicy's from field. If empty, all sources are allowed. Example:
  #   [{namespaceSelector: {matchLabels: {team: events}}}, {ipBlock: {cidr: 10.0.0.0/8}}]
  kafka: []
  # Sources allowed to connect to the HTTP port, for example Prometheus. If empty, only kubelet probes and helm test are allowed, and
  # with serviceMonitor.enabled the operator's Prometheus pods in any namespace, unless that would bypass a restriction of the Kafka port.
  http: []
  # Inbound ports of a service mesh: [15008] for Istio's ambient mode, [4143] for Linkerd. They are open to the sources in both lists above,
  # and carry traffic for both the Kafka and the HTTP port, so only a mesh policy can restrict the two separately.
  meshPorts: []

# ACL authorization. If enabled, clients can do only what ACLs allow. Super users have full access.
authorization:
  enabled: false
  # Names of the super users, for example [admin].
  superUsers: []
  # Static ACLs, each a string of resource, permission, operation, host and principal. Clients cannot delete these ACLs. Changes take effect
  # without a restart. Example:
  #   ["TOPIC:PREFIXED:orders- ALLOW WRITE * User:shop"]
  acls: []

# The next four lists are declarations (docs/DECLARATIONS.md). Changes take effect without a restart. Removing an entry from a list does
# not delete it from the cluster.
# Topics. Missing topics are created. Existing topics get the listed configs, and additional partitions if they have too few.
#   - name: orders
#     partitions: 12
#     configs: { retention.ms: 604800000 }
#     # Must be true for changes that make an existing topic retain less data, such as a shorter retention or enabling compaction.
#     allowDataLoss: false
topics: []
# Schemas to register in the schema registry.
#   - subject: orders-value
#     type: AVRO
#     compatibility: BACKWARD
#     schema: |
#       {"type": "record", "name": "Order", "fields": [{"name": "id", "type": "long"}, {"name": "email", "type": "string"}]}
schemas: []
# Derived topics (continuous SQL queries).
#   - name: orders-masked
#     sql: SELECT id FROM orders
#     # User whose permissions the query runs with. Defaults to the first super user.
#     owner: admin
derived: []
# Views (named SQL queries). With `every`, a view is also a table. `owner` is as for a derived topic.
#   - name: revenue
#     sql: SELECT country, sum(total) AS total FROM orders GROUP BY ALL
#     every: 1m
views: []
# Client quotas.
#   - user: shop
#     limits: { producer_byte_rate: 10485760 }
quotas: []

# Advertised address (host:port) that clients are told to connect to. Defaults to the pod's DNS name, which resolves only inside the cluster.
# With a single broker, this can be the external address of the Service (see service.type). With multiple brokers, use external instead.
advertise: ""
clusterDomain: cluster.local

# Broker settings by name (docs/CONFIG.md), for example
#   table.flush.interval.ms: 5000
#   backup.target: s3://backups/bayou   (hourly backups, docs/DISASTER-RECOVERY.md)
config: {}

service:
  type: ClusterIP
  annotations: {}
  # Only for the LoadBalancer type.
  loadBalancerClass: ""
  # Networks that may reach the load balancer. Required unless Kafka clients must authenticate. 0.0.0.0/0 allows all.
  loadBalancerSourceRanges: []
  # Node port for Kafka clients. Only for the NodePort and LoadBalancer types. 0 lets Kubernetes choose one.
  kafkaNodePort: 0

# A second listener for clients outside the cluster, with the same security protocol as listeners.kafka. Requires store.url.
external:
  enabled: false
  # Service type: LoadBalancer or NodePort. If address is set, ClusterIP is also allowed, for a port-forward or a gateway's TCP route.
  type: LoadBalancer
  port: 9094
  # The host:port at which clients reach a single Service for all brokers (the one.address setting). This is the simplest setup. For example
  # kafka.example.com:9092, or localhost:9094 for a port-forward. If empty, each broker gets its own Service.
  address: ""
  # Advertised host name of each broker, if address is empty. {id} is replaced with the broker id, here and in annotations, for example
  # kafka-{id}.example.com. With the NodePort type, it defaults to the node's IP address.
  host: ""
  annotations: {}
  # Node port of the single Service, or of broker 0. Must be a multiple of ten. Up to nine more brokers use the following ports. Only for the
  # NodePort type.
  firstNodePort: 30090
  # External traffic policy of the Services: Cluster (the default) or Local. Local preserves client IP addresses, which host-based ACLs and
  # per-IP limits need. Not allowed for the ClusterIP type.
  externalTrafficPolicy: ""
  # Only for the LoadBalancer type.
  loadBalancerClass: ""
  # Networks that may reach the load balancer. Required unless Kafka clients must authenticate. 0.0.0.0/0 allows all.
  loadBalancerSourceRanges: []

# Resources of the broker container. Memory must also cover SQL queries: each uses up to sql.memory.bytes (default: 512 MiB), and up to
# sql.queries.max run at the same time (default: as many as fit into half of the memory limit, from 1 to 4, and one for each core).
resources:
  requests:
    cpu: 500m
    memory: 1Gi
  limits:
    memory: 2560Mi

# On termination, a pod first moves its topics to other brokers, and then shuts down. Each step can take up to shutdown.timeout.ms (default:
# 25 s). If the grace period is too short for both, the first step gets less time.
terminationGracePeriodSeconds: 60

# The liveness probe checks that the process is running. The readiness probe checks that it can serve clients.
probes:
  startup:
    periodSeconds: 5
    timeoutSeconds: 5
    failureThreshold: 60
  liveness:
    periodSeconds: 10
    timeoutSeconds: 5
    failureThreshold: 6
  readiness:
    periodSeconds: 5
    timeoutSeconds: 5
    failureThreshold: 3

serviceAccount:
  create: true
  # Service account name. Defaults to the full name of the release, or to "default" if create is false.
  name: ""
  # Annotations in addition to those generated from store.identity.
  annotations: {}
  automountToken: false

# OpenShift assigns user and group ids itself, so there the chart omits any id that is 65532, unless the pods already run with it.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile:
    type: RuntimeDefault
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities:
    drop: [ALL]

# Creates a ServiceMonitor for the Prometheus Operator.
serviceMonitor:
  enabled: false
  labels: {}
  interval: 30s
  scrapeTimeout: 10s
  # Copied to the ServiceMonitor endpoint. Set tlsConfig for http.tls, authorization for http.auth=bearer, and basicAuth for http.auth=basic.
  tlsConfig: {}
  authorization: {}
  basicAuth: {}
  # Set this if a scrape class or a patch adds the credentials. The chart then does not require them.
  addsCredentialsElsewhere: false

# Creates a PrometheusRule with the alerts in files/alerts.yaml. They use the metrics that the ServiceMonitor scrapes.
prometheusRule:
  enabled: false
  # Labels that match the ruleSelector of your Prometheus, for example {release: prometheus}.
  labels: {}
  # Alerts to exclude, for example [BayouGroupFallsBehind].
  without: []

# Creates a ConfigMap with the Grafana dashboard in files/dashboard.json, which uses the metrics that the ServiceMonitor scrapes. Grafana's
# sidecar discovers it by its labels.
dashboards:
  enabled: false
  labels: { grafana_dashboard: "1" }
  # ConfigMap annotations, for example {grafana_folder: Streaming}.
  annotations: {}

# With maxUnavailable: 1, node drains evict one broker at a time.
podDisruptionBudget:
  enabled: true
  minAvailable: null
  maxUnavailable: 1

podAnnotations: {}
podLabels: {}
nodeSelector: {}
tolerations: []
affinity: {}
priorityClassName: ""
# Extra environment variables for the broker, in the format of a container's env field: [{name: HTTPS_PROXY, value: …}].
extraEnv: []
# Extra pod volumes, and their mounts in the broker container, in the usual Kubernetes format.
extraVolumes: []
extraVolumeMounts: []
