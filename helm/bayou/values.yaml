# Values of the chart. values.schema.json refuses values that are not listed here.
# It also accepts enabled, which only serves as the condition of a dependency in another chart.

image:
  # Where you have pushed the image, for example registry.example.com/bayou.
  repository: bayou
  # If empty, the appVersion of the chart.
  tag: ""
  # Used instead of the tag, for example sha256:…
  digest: ""
  # If empty, IfNotPresent. For bayou and localhost/bayou it is Never: these names are for images loaded on the nodes.
  pullPolicy: ""
imagePullSecrets: []

nameOverride: ""
fullnameOverride: ""

# Number of brokers. More than one need store.url. A change restarts no pod.
replicas: 1
# Adds and removes brokers by the load of their main threads. replicas is then the least number.
autoscaling:
  enabled: false
  maxReplicas: 10
  # The share of its time for which the main thread of an average broker should work.
  busyPercent: 60
  # The rate of bayou_main_thread_busy_seconds_total in the custom metrics API. prometheus-adapter gives it this name by default.
  metric: bayou_main_thread_busy
  # For helm template and Argo CD, which cannot read the number of brokers: keeps the field replicas in the StatefulSet. Kubernetes scales to
  # one pod when the field is removed. Tell the tool to ignore the field, or each sync scales to replicas (docs/KUBERNETES.md).
  keepReplicas: false
# Parallel or OrderedReady. Kubernetes does not allow a later change. If empty, an existing release keeps its policy, and helm install chooses
# Parallel. New releases get OrderedReady with helm template and Argo CD, and with minReadySeconds before Kubernetes 1.34.
podManagementPolicy: ""
# How long a new pod is ready before the next one is replaced. 30 outlasts cached DNS answers with the address of the former pod.
minReadySeconds: 0

zones:
  # Spreads the brokers over zones and nodes: ScheduleAnyway, DoNotSchedule, or "" for no constraints.
  spread: ScheduleAnyway
  # The label of a pod that is its broker.rack. Kubernetes copies this one from the node since version 1.35.
  rackLabel: topology.kubernetes.io/zone
  # Lets the Services prefer brokers in the zone of a client inside the cluster, from Kubernetes 1.31 on. "" spreads connections over all.
  trafficDistribution: PreferSameZone

# The object store, which holds all data. Only one release of this chart can use a store, because the node ids of two would be the same.
store:
  # s3://bucket/prefix, gs://bucket/prefix or az://container/prefix. If empty, the broker uses a directory on a persistent volume (see persistence).
  url: ""
  # Address of an S3 server that is not AWS, for example http://s3.storage.svc:7070, or of the Blob service in another Azure cloud.
  endpoint: ""
  # Helm refuses to give running brokers another endpoint, unless it is repeated here to confirm that it leads to the same store.
  # "default" stands for an empty endpoint.
  sameStoreAt: ""
  # The address under which readers of tables reach the S3 server, for `bayou table`, the console and tableCredentials. If empty, endpoint.
  advertisedEndpoint: ""
  # If empty, the region that the AWS default chain finds.
  region: ""
  # The storage account, for az://.
  account: ""
  # The workload identity of the pods, for which the chart annotates their service account.
  identity:
    # An IAM role for service accounts. EKS Pod Identity needs no value.
    aws: { roleArn: "" }
    # A Google service account to act as. A role that is granted to the Kubernetes service account itself needs no value.
    gcp: { serviceAccount: "" }
    # A managed identity or an application with a federated credential. The tenant is that of the cluster if it is empty.
    azure: { clientId: "", tenantId: "" }
  # Keys instead of an identity. If both are empty, the identity of the node is used.
  credentials:
    # A Secret with the keys AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and, if needed, AWS_SESSION_TOKEN; for az://, AZURE_STORAGE_ACCOUNT_KEY.
    # New keys for S3 need no restart.
    existingSecret: ""
    # Or the values for S3, from which the chart creates a Secret.
    accessKeyId: ""
    secretAccessKey: ""
    sessionToken: ""
  # A private authority that has signed the certificate of the endpoint, in a Secret or a ConfigMap. A change needs no restart.
  ca:
    existingSecret: ""
    existingConfigMap: ""
    # The key with the certificates in PEM format.
    key: ca.crt

# Lets users who may read a topic get temporary, read-only credentials for the files of its table (docs/TABLE-ACCESS.md). Only for s3://.
tableCredentials:
  enabled: false
  # The role that the brokers assume for them. AWS needs one, and MinIO does not.
  roleArn: ""
  # If empty, store.endpoint, or the STS of the region on AWS.
  stsEndpoint: ""

# For a first trial. The fields of messages become columns. While the Kafka protocol is PLAINTEXT, every client of the HTTP port
# may run SQL, read and write records, and register schemas.
trial: false

# For trials only: one MinIO server with the bucket bayou, as the store (docs/MINIO.md). MinIO is no longer maintained.
# Its keys are those of store.credentials, or else the public ones bayou and bayou-secret. persistence describes its volume.
minio:
  enabled: false
  # Built from scripts/minio-image and loaded on the nodes. An image with a slash in its name, such as a release of MinIO, is pulled.
  image: bayou-minio:20260212
  resources:
    requests: { cpu: 100m, memory: 256Mi }
    limits: { memory: 2Gi }

# The volume for the directory, or for minio. It is not used with store.url.
persistence:
  size: 20Gi
  # If empty, the default class of the cluster. "-" stands for no class.
  storageClass: ""
  accessModes: [ReadWriteOnce]
  annotations: {}
  # An existing claim, which is used instead of a new one.
  existingClaim: ""

listeners:
  kafka:
    port: 9092
    # PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL (docs/SECURITY.md).
    protocol: PLAINTEXT
  http:
    port: 9644

# For the protocols SSL and SASL_SSL. Renewed certificates are used without a restart.
tls:
  # A Secret of the type kubernetes.io/tls with tls.crt and tls.key.
  existingSecret: ""
  # Or a Certificate, from which cert-manager makes that Secret.
  certManager:
    # For example {name: platform, kind: ClusterIssuer}.
    issuerRef: {}
    # Names besides the advertised host. If empty, those of the Service, which a public authority does not sign.
    dnsNames: []
  # Whether clients need a certificate of the authority in ca.crt of the same Secret. Only for the protocol SSL.
  clientCertificates: false

# For the protocols SASL_PLAINTEXT and SASL_SSL: users that exist from the start, for example the first administrator.
users:
  # A Secret with the key users: a line with name:password for each user. A change needs no restart.
  existingSecret: ""

# For links to clusters with TLS or SASL (docs/MIGRATION.md).
links:
  # A Secret with a client.properties for each source, and the stores that these name. A change needs no restart.
  existingSecret: ""

# A NetworkPolicy for incoming connections. It needs a network plug-in that enforces such policies.
networkPolicy:
  enabled: false
  # Who may connect to the Kafka port, as in the field from of a NetworkPolicy. If empty, everyone.
  #   [{namespaceSelector: {matchLabels: {team: events}}}, {ipBlock: {cidr: 10.0.0.0/8}}]
  kafka: []
  # Who may connect to the HTTP port, for example Prometheus. If empty, only the probes of the node and helm test.
  http: []
  # The ports through which a service mesh delivers: [15008] for Istio's ambient mode, [4143] for Linkerd. They are open to the sources of
  # both lists and lead to both ports, so only a policy of the mesh can tell these apart.
  meshPorts: []

# ACLs. If enabled, clients may do only what ACLs allow, and the super users everything.
authorization:
  enabled: false
  # For example [admin].
  superUsers: []
  # Resource, permission, operation, host and principal. Clients cannot delete these ACLs. A change needs no restart.
  #   ["TOPIC:PREFIXED:orders- ALLOW WRITE * User:shop"]
  acls: []

# The next four lists are declarations (docs/DECLARATIONS.md). A change needs no restart. What leaves a list stays in the cluster.
# Missing topics are created, and existing ones get the configs and further partitions.
#   - name: orders
#     partitions: 12
#     configs: { retention.ms: 604800000, bayou.value.format: auto }
#     # Only with this is an existing topic changed so that it keeps less, for example by a shorter retention or by compaction.
#     allowDataLoss: false
topics: []
#   - subject: orders-value
#     type: AVRO
#     compatibility: BACKWARD
#     schema: |
#       {"type": "record", "name": "Order", "fields": [{"name": "id", "type": "long"}, {"name": "email", "type": "string"}]}
schemas: []
#   - name: orders-masked
#     sql: SELECT id FROM orders
#     # The user with whose rights the query runs. By default the first super user.
#     owner: admin
derived: []
#   - user: shop
#     limits: { producer_byte_rate: 10485760 }
quotas: []

# host:port that clients are told to connect to. If empty, the name of the pod, which clients can resolve only inside the cluster.
# With one broker, it can be the address under which the Service (service.type) is reached from outside. With several, see external.
advertise: ""
clusterDomain: cluster.local

# Settings of the broker by name (docs/CONFIG.md), for example
#   table.flush.interval.ms: 5000
#   backup.target: s3://backups/bayou   (hourly backups, docs/DISASTER-RECOVERY.md)
config: {}

service:
  type: ClusterIP
  annotations: {}
  # Only for the type LoadBalancer.
  loadBalancerClass: ""
  loadBalancerSourceRanges: []
  # Only for the types NodePort and LoadBalancer. 0 lets the cluster choose.
  kafkaNodePort: 0

# A second listener for clients outside the cluster, with the protocol of the first. Needs store.url.
external:
  enabled: false
  # LoadBalancer or NodePort. With address also ClusterIP, for a port-forward or a TCP route of a gateway.
  type: LoadBalancer
  port: 9094
  # The simplest way: one Service for all brokers. This is the host:port under which clients reach it (the setting one.address), for example
  # kafka.example.com:9092, or localhost:9094 for a port-forward. If empty, each broker has a Service of its own.
  address: ""
  # Without address: the name that clients are told. {id} stands for the number of the broker, here and in annotations:
  # kafka-{id}.example.com. If it is empty with the type NodePort, the IP address of the node.
  host: ""
  annotations: {}
  # Only for the type NodePort: the port of the one Service or of broker 0, a multiple of ten. Up to nine further brokers have the next ones.
  firstNodePort: 30090
  # Not for the type ClusterIP. Local keeps the addresses of clients, which ACLs by host and limits per address need. If empty, Cluster.
  externalTrafficPolicy: ""
  # Only for the type LoadBalancer.
  loadBalancerClass: ""
  loadBalancerSourceRanges: []

# The memory is also for SQL: up to sql.memory.bytes (512 MiB) for each of sql.queries.max (1) queries.
resources:
  requests:
    cpu: 500m
    memory: 1Gi
  limits:
    memory: 2560Mi

# A pod first moves its topics to other brokers, and then stops. Each step may take shutdown.timeout.ms (25 s by default). If this period is
# too short for both, the first step gets less time.
terminationGracePeriodSeconds: 60

# The liveness probe checks that the process runs, the readiness probe that it can serve clients.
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
  # If empty, the name of the release.
  name: ""
  # Besides those of store.identity.
  annotations: {}
  automountToken: false

# On OpenShift, which assigns the ids, those that are 65532 are left out, unless the pods already run with them.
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

# A ServiceMonitor for the Prometheus operator.
serviceMonitor:
  enabled: false
  labels: {}
  interval: 30s
  scrapeTimeout: 10s
  # For the settings http.tls, http.auth = bearer and http.auth = basic: the fields of the same names of an endpoint.
  tlsConfig: {}
  authorization: {}
  basicAuth: {}
  # Set this if a scrape class or a patch adds the credentials. The chart then does not require them.
  addsCredentialsElsewhere: false

# A PrometheusRule with the alerts of files/alerts.yaml, for the series of the ServiceMonitor.
prometheusRule:
  enabled: false
  # Those that the ruleSelector of your Prometheus asks for, for example {release: prometheus}.
  labels: {}
  # Alerts to leave out, for example [BayouGroupFallsBehind].
  without: []

# A ConfigMap with the dashboard of files/dashboard.json, for the series of the ServiceMonitor. Grafana's sidecar finds it by its labels.
dashboards:
  enabled: false
  labels: { grafana_dashboard: "1" }
  # For example {grafana_folder: Streaming}.
  annotations: {}

# With maxUnavailable 1, nodes are drained one broker at a time.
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
# Further environment variables of the broker, in the format of a container's env: [{name: HTTPS_PROXY, value: …}].
extraEnv: []
# Further volumes of the pods, and their mounts in the container of the broker, in the formats of Kubernetes.
extraVolumes: []
extraVolumeMounts: []
