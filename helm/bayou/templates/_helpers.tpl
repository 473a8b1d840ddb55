{{- define "bayou.name" -}}
{{- default .Chart.Name .Values.nameOverride | trunc 63 | trimSuffix "-" -}}
{{- end -}}

{{/* Truncated to 52 characters, because a StatefulSet appends a ten-character hash to this name in a label that is limited to 63. */}}
{{- define "bayou.fullname" -}}
{{- if .Values.fullnameOverride -}}
{{- .Values.fullnameOverride | trunc 52 | trimSuffix "-" -}}
{{- else -}}
{{- $name := include "bayou.name" . -}}
{{- if contains $name .Release.Name -}}
{{- .Release.Name | trunc 52 | trimSuffix "-" -}}
{{- else -}}
{{- printf "%s-%s" .Release.Name $name | trunc 52 | trimSuffix "-" -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{- define "bayou.headless" -}}
{{- printf "%s-headless" (include "bayou.fullname" .) -}}
{{- end -}}

{{/* The labels that the Prometheus operator puts on the series of the ServiceMonitor. The job is the name of the Service. */}}
{{- define "bayou.seriesSelector" -}}
{{- printf `job="%s", namespace="%s"` (include "bayou.headless" .) .Release.Namespace -}}
{{- end -}}

{{- define "bayou.selectorLabels" -}}
app.kubernetes.io/name: {{ include "bayou.name" . }}
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end -}}

{{- define "bayou.labels" -}}
helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version | replace "+" "_" | trunc 63 | trimSuffix "-" }}
{{ include "bayou.selectorLabels" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
{{- end -}}

{{- define "bayou.serviceAccountName" -}}
{{- if .Values.serviceAccount.create -}}
{{- default (include "bayou.fullname" .) .Values.serviceAccount.name -}}
{{- else -}}
{{- default "default" .Values.serviceAccount.name -}}
{{- end -}}
{{- end -}}

{{- define "bayou.image" -}}
{{- if .Values.image.digest -}}
{{- printf "%s@%s" .Values.image.repository .Values.image.digest -}}
{{- else -}}
{{- printf "%s:%s" .Values.image.repository (default .Chart.AppVersion .Values.image.tag) -}}
{{- end -}}
{{- end -}}

{{- define "bayou.pullPolicy" -}}
{{- .Values.image.pullPolicy | default (ternary "Never" "IfNotPresent" (has .Values.image.repository (list "bayou" "localhost/bayou"))) -}}
{{- end -}}

{{/* These differ from the broker labels, so that the broker Services do not select the test pod. */}}
{{- define "bayou.testLabels" -}}
app.kubernetes.io/name: {{ include "bayou.name" . | trunc 58 }}-test
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end -}}

{{/* OpenShift rejects user and group ids outside the namespace's range, unless an administrator allows them. Existing pods with these ids show that. */}}
{{- define "bayou.podSecurityContext" -}}
{{- $context := .Values.podSecurityContext | default dict -}}
{{- if .Capabilities.APIVersions.Has "security.openshift.io/v1" -}}
{{- $running := include "bayou.running" . | fromJson -}}
{{- range $id := list "runAsUser" "runAsGroup" "fsGroup" -}}
{{- $isAllowed := and (dig "status" "replicas" 0 $running) (dig "spec" "template" "spec" "securityContext" $id 0 $running) -}}
{{- if and (eq (int (get $context $id)) 65532) (not $isAllowed) }}{{ $context = omit $context $id }}{{ end -}}
{{- end -}}
{{- end -}}
{{- toYaml $context -}}
{{- end -}}

{{/* Pod spec fields that all pods of the chart share. */}}
{{- define "bayou.podSpec" -}}
# Otherwise Kubernetes would set variables such as BAYOU_PORT, which look like settings.
enableServiceLinks: false
securityContext:
  {{- include "bayou.podSecurityContext" . | nindent 2 }}
{{- with .Values.imagePullSecrets }}
imagePullSecrets:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.nodeSelector }}
nodeSelector:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.tolerations }}
tolerations:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- end -}}

{{/* The fields of a container that waits for the URLs in its args, and fails with the reason if one does not respond. */}}
{{- define "bayou.waitFor" -}}
image: {{ include "bayou.image" . | quote }}
imagePullPolicy: {{ include "bayou.pullPolicy" . }}
command: [node, --input-type=module, --eval, {{ .Files.Get "files/wait-for.js" | toJson }}]
resources:
  requests: { cpu: 50m, memory: 64Mi }
  limits: { memory: 128Mi }
securityContext:
  {{- toYaml .Values.securityContext | nindent 2 }}
{{- end -}}

{{- define "bayou.shutdownMs" -}}
{{- get .Values.config "shutdown.timeout.ms" | default 25000 | int64 -}}
{{- end -}}

{{/* The time available for draining: the grace period, minus the shutdown timeout and two seconds for starting the command. */}}
{{- define "bayou.drainMs" -}}
{{- sub (mul .Values.terminationGracePeriodSeconds 1000) (add (include "bayou.shutdownMs" .) 2000) -}}
{{- end -}}

{{/* The Secret with the object store credentials. Empty if the brokers use a workload or node identity. */}}
{{- define "bayou.credentialsSecret" -}}
{{- $credentials := .Values.store.credentials -}}
{{- if $credentials.existingSecret -}}
{{- $credentials.existingSecret -}}
{{- else if $credentials.accessKeyId -}}
{{- printf "%s-store" (include "bayou.fullname" .) -}}
{{- end -}}
{{- end -}}

{{/* The Secret with the certificate. Empty without TLS. */}}
{{- define "bayou.tlsSecret" -}}
{{- if .Values.tls.certManager.issuerRef -}}
{{- printf "%s-tls" (include "bayou.fullname" .) -}}
{{- else -}}
{{- .Values.tls.existingSecret -}}
{{- end -}}
{{- end -}}

{{- define "bayou.advertise" -}}
{{- if .Values.advertise -}}
{{- .Values.advertise -}}
{{- else -}}
{{- $name := include "bayou.fullname" . -}}
{{- printf "%s-0.%s:%d" $name (include "bayou.podDomain" .) (int .Values.listeners.kafka.port) -}}
{{- end -}}
{{- end -}}

{{/* The settings file. It is written as JSON, which is valid YAML, distinguishes strings from numbers, and avoids notation such as 1e+06. */}}
{{- define "bayou.settings" -}}
{{- $own := dict
  "http" (printf "0.0.0.0:%d" (int .Values.listeners.http.port))
  "store" (include "bayou.store" .)
  "log.format" "json" -}}
{{- $address := printf "0.0.0.0:%d" (int .Values.listeners.kafka.port) -}}
{{- $protocol := .Values.listeners.kafka.protocol -}}
{{- if .Values.external.enabled -}}
{{- $_ := set $own "listeners" (printf "%s://%s,EXTERNAL://0.0.0.0:%d" $protocol $address (int .Values.external.port)) -}}
{{- $_ := set $own "listener.security.protocol.map" (printf "%s:%s,EXTERNAL:%s" $protocol $protocol $protocol) -}}
{{- $_ := set $own "inter.broker.listener.name" $protocol -}}
{{- with .Values.external.address }}{{- $_ := set $own "one.address" . -}}{{- end -}}
{{- else if eq $protocol "PLAINTEXT" -}}
{{- $_ := set $own "listen" $address -}}
{{- if not (include "bayou.fallbackAdvertise" .) }}{{ $_ := set $own "advertise" (include "bayou.advertise" .) }}{{ end -}}
{{- else -}}
{{- $_ := set $own "listeners" (printf "%s://%s" $protocol $address) -}}
{{- $_ := set $own "advertised.listeners" (printf "%s://%s" $protocol (include "bayou.advertise" .)) -}}
{{- end -}}
{{- if include "bayou.tlsSecret" . -}}
{{- $_ := set $own "ssl.keystore.certificate.chain" "/etc/bayou-tls/tls.crt" -}}
{{- $_ := set $own "ssl.keystore.key" "/etc/bayou-tls/tls.key" -}}
{{- if .Values.tls.clientCertificates -}}
{{- $_ := set $own "ssl.truststore.certificates" "/etc/bayou-tls/ca.crt" -}}
{{- $_ := set $own "ssl.client.auth" "required" -}}
{{- end -}}
{{- end -}}
{{- if .Values.users.existingSecret -}}
{{- $_ := set $own "sasl.users" "/etc/bayou-users/users" -}}
{{- end -}}
{{- if .Values.links.existingSecret -}}
{{- $_ := set $own "link.config.dir" "/etc/bayou-links" -}}
{{- end -}}
{{- if .Values.authorization.enabled -}}
{{- $_ := set $own "authorizer.class.name" "org.apache.kafka.metadata.authorizer.StandardAuthorizer" -}}
{{- $supers := list -}}
{{- range .Values.authorization.superUsers }}{{- $supers = append $supers (printf "User:%s" .) -}}{{- end -}}
{{- $_ := set $own "super.users" (join ";" $supers) -}}
{{- with .Values.authorization.acls }}{{- $_ := set $own "acls" (join ";" .) -}}{{- end -}}
{{- end -}}
{{- if .Values.trial -}}
{{- $_ := merge $own (dict "table.key.format" "auto") -}}
{{- end -}}
{{- if include "bayou.isOpenTrial" . }}{{ $_ := set $own "http.api" "write" }}{{ end -}}
{{- range $name, $value := .Values.config }}
{{- $_ := set $own $name $value }}
{{- end }}
{{- range $name := keys $own | sortAlpha }}
{{- printf "%s: %s\n" $name (get $own $name | toJson) }}
{{- end }}
{{- end -}}

{{/* Checks that the schema cannot express. */}}
{{- define "bayou.validate" -}}
{{- include "bayou.validateBrokers" . -}}
{{- $credentials := .Values.store.credentials -}}
{{- if and $credentials.existingSecret (or $credentials.accessKeyId $credentials.secretAccessKey $credentials.sessionToken) -}}
{{- fail "store.credentials: set either existingSecret or the inline values (accessKeyId, secretAccessKey, sessionToken), not both" -}}
{{- end -}}
{{- if ne (empty $credentials.accessKeyId) (empty $credentials.secretAccessKey) -}}
{{- fail "store.credentials: accessKeyId and secretAccessKey must be set together" -}}
{{- end -}}
{{- if and $credentials.sessionToken (not $credentials.accessKeyId) -}}
{{- fail "store.credentials: sessionToken requires accessKeyId and secretAccessKey" -}}
{{- end -}}
{{- if and (not .Values.store.url) (or .Values.store.endpoint .Values.store.region (include "bayou.credentialsSecret" .)) -}}
{{- fail "store.endpoint, store.region and store.credentials apply only to a bucket, but store.url is empty. Set store.url, or remove them" -}}
{{- end -}}
{{- include "bayou.checkStore" . -}}
{{- include "bayou.checkStoreChange" . -}}
{{- include "bayou.checkRollout" . -}}
{{- include "bayou.checkScrapes" . -}}
{{- if eq (int .Values.listeners.kafka.port) (int .Values.listeners.http.port) -}}
{{- fail (printf "listeners.kafka.port and listeners.http.port are both %d, but must be different ports" (int .Values.listeners.kafka.port)) -}}
{{- end -}}
{{- $protocol := .Values.listeners.kafka.protocol -}}
{{- if ne (has $protocol (list "SSL" "SASL_SSL")) (not (empty (include "bayou.tlsSecret" .))) -}}
{{- fail (printf "listeners.kafka.protocol is %s. tls.existingSecret or tls.certManager is required for SSL and SASL_SSL, and not allowed for other protocols" $protocol) -}}
{{- end -}}
{{- if and .Values.tls.existingSecret .Values.tls.certManager.issuerRef -}}
{{- fail "tls: set either existingSecret or certManager, not both" -}}
{{- end -}}
{{- if and .Values.authorization.acls (not .Values.authorization.enabled) -}}
{{- fail "authorization.acls requires authorization.enabled=true" -}}
{{- end -}}
{{- if and .Values.tls.clientCertificates (ne $protocol "SSL") -}}
{{- fail (printf "tls.clientCertificates requires listeners.kafka.protocol SSL, but it is %s" $protocol) -}}
{{- end -}}
{{- if and .Values.users.existingSecret (not (hasPrefix "SASL_" $protocol)) -}}
{{- fail (printf "users.existingSecret requires listeners.kafka.protocol SASL_PLAINTEXT or SASL_SSL, but it is %s" $protocol) -}}
{{- end -}}
{{- if le (include "bayou.drainMs" . | int) 0 -}}
{{- fail (printf "terminationGracePeriodSeconds (%d) must be more than two seconds longer than shutdown.timeout.ms (%s)" (int .Values.terminationGracePeriodSeconds) (include "bayou.shutdownMs" .)) -}}
{{- end -}}
{{- $budget := .Values.podDisruptionBudget -}}
{{- if and $budget.enabled (eq (kindIs "invalid" $budget.minAvailable) (kindIs "invalid" $budget.maxUnavailable)) -}}
{{- fail "podDisruptionBudget: set exactly one of minAvailable and maxUnavailable, and set the other one to null" -}}
{{- end -}}
{{- if and .Values.service.kafkaNodePort (eq .Values.service.type "ClusterIP") -}}
{{- fail "service.kafkaNodePort requires service.type NodePort or LoadBalancer" -}}
{{- end -}}
{{- include "bayou.checkAuthenticationKept" . -}}
{{- include "bayou.checkLoadBalancer" (list . "service") -}}
{{- if .Values.external.enabled }}{{ include "bayou.checkLoadBalancer" (list . "external") }}{{ end -}}
{{- end -}}
