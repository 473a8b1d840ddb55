{{/*
`helm upgrade --reuse-values` replaces values.yaml with that of the installed chart, which lacks the values that were added since. These are
their defaults, as in values.yaml. Every template begins with bayou.completeValues.
*/}}
{{- define "bayou.addedValues" -}}
replicas: 1
autoscaling: { enabled: false, maxReplicas: 10, busyPercent: 60, metric: bayou_main_thread_busy, keepReplicas: false }
podManagementPolicy: ""
minReadySeconds: 0
zones: { spread: ScheduleAnyway, rackLabel: topology.kubernetes.io/zone, trafficDistribution: PreferSameZone }
store:
  account: ""
  sameStoreAt: ""
  advertisedEndpoint: ""
  identity: { aws: { roleArn: "" }, gcp: { serviceAccount: "" }, azure: { clientId: "", tenantId: "" } }
  ca: { existingSecret: "", existingConfigMap: "", key: ca.crt }
tableCredentials: { enabled: false, roleArn: "", stsEndpoint: "" }
trial: false
minio:
  enabled: false
  image: bayou-minio:20260212
  resources: { requests: { cpu: 100m, memory: 256Mi }, limits: { memory: 2Gi } }
listeners: { kafka: { protocol: PLAINTEXT } }
tls: { existingSecret: "", certManager: { issuerRef: {}, dnsNames: [] }, clientCertificates: false }
users: { existingSecret: "" }
links: { existingSecret: "" }
networkPolicy: { enabled: false, kafka: [], http: [], meshPorts: [] }
authorization: { enabled: false, superUsers: [], acls: [] }
topics: []
schemas: []
derived: []
quotas: []
external:
  enabled: false
  type: LoadBalancer
  port: 9094
  address: ""
  host: ""
  externalTrafficPolicy: ""
  annotations: {}
  firstNodePort: 30090
  loadBalancerClass: ""
  loadBalancerSourceRanges: []
serviceMonitor: { tlsConfig: {}, authorization: {}, basicAuth: {}, addsCredentialsElsewhere: false }
prometheusRule: { enabled: false, labels: {}, without: [] }
dashboards: { enabled: false, labels: { grafana_dashboard: "1" }, annotations: {} }
extraVolumes: []
extraVolumeMounts: []
{{- end -}}

{{- define "bayou.completeValues" -}}
{{- include "bayou.addMissing" (list .Values (include "bayou.addedValues" . | fromYaml)) -}}
{{- if .Values.minio.enabled }}{{ include "bayou.useMinio" . }}{{ end -}}
{{- end -}}

{{/* Takes (values, defaults). Unlike `merge`, it keeps a false, 0 or "" that is set. */}}
{{- define "bayou.addMissing" -}}
{{- $values := first . -}}
{{- range $name, $default := last . -}}
{{- if not (hasKey $values $name) -}}
{{- $_ := set $values $name $default -}}
{{- else if and (kindIs "map" $default) (kindIs "map" (get $values $name)) -}}
{{- include "bayou.addMissing" (list (get $values $name) $default) -}}
{{- end -}}
{{- end -}}
{{- end -}}
