{{- include "bayou.completeValues" . -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ include "bayou.fullname" . }}
  labels:
    {{- include "bayou.labels" . | nindent 4 }}
  annotations:
    # Tells the next upgrade whether it restarts the pods.
    checksum/pods: {{ include "bayou.podChecksum" . }}
spec:
  # A StatefulSet replaces a pod only after the old one is gone. Even if the old one is still running, fencing in the object store stops its writes.
  {{- with include "bayou.replicas" . }}
  replicas: {{ . }}
  {{- else }}
  # The autoscaler sets replicas. If a running StatefulSet loses that field, it is scaled to one pod: see autoscaling.keepReplicas.
  {{- end }}
  {{- with include "bayou.podManagementPolicy" . }}
  podManagementPolicy: {{ . }}
  {{- end }}
  {{- with .Values.minReadySeconds }}
  minReadySeconds: {{ . }}
  {{- end }}
  serviceName: {{ include "bayou.headless" . }}
  selector:
    matchLabels:
      {{- include "bayou.selectorLabels" . | nindent 6 }}
  {{- if not (or .Values.store.url .Values.persistence.existingClaim) }}
  {{- include "bayou.volumeClaims" . | nindent 2 }}
  {{- end }}
  template:
    {{- include "bayou.podTemplate" . }}

{{- define "bayou.podTemplate" -}}
{{- $directory := not .Values.store.url -}}
{{- $scheme := ternary ", scheme: HTTPS" "" (eq (get .Values.config "http.tls" | toString) "true") }}
    metadata:
      labels:
        {{- with merge (include "bayou.identityLabels" . | fromYaml) (.Values.podLabels | default dict) }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
        {{- include "bayou.selectorLabels" . | nindent 8 }}
      annotations:
        {{- with .Values.podAnnotations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
        # Restarts the broker when the settings change.
        checksum/settings: {{ include "bayou.fixedSettings" . | sha256sum }}
        {{- if .Values.store.credentials.accessKeyId }}
        checksum/credentials: {{ toJson .Values.store.credentials | sha256sum }}
        {{- end }}
    spec:
      serviceAccountName: {{ include "bayou.serviceAccountName" . }}
      automountServiceAccountToken: {{ .Values.serviceAccount.automountToken }}
      terminationGracePeriodSeconds: {{ .Values.terminationGracePeriodSeconds }}
      {{- include "bayou.podSpec" . | nindent 6 }}
      {{- with .Values.priorityClassName }}
      priorityClassName: {{ . | quote }}
      {{- end }}
      {{- if .Values.minio.enabled }}
      # A broker exits if the store is unreachable, and Kubernetes would restart it only with increasing backoff (CrashLoopBackOff).
      initContainers:
        - name: wait-for-minio
          {{- include "bayou.waitFor" . | nindent 10 }}
          env:
            {{- include "bayou.namespaceEnv" . | nindent 12 }}
          args: [{{ printf "%s/minio/health/cluster" .Values.store.endpoint | quote }}]
      {{- end }}
      containers:
        - name: bayou
          image: {{ include "bayou.image" . | quote }}
          imagePullPolicy: {{ include "bayou.pullPolicy" . }}
          # Omits the image's default flags, so that all settings come from the file. bin/bayou.js sets the heap size.
          command: [node, --max-semi-space-size=16, --semi-space-growth-factor=1, dist/src/main.js]
          args: [serve, --config, /etc/bayou/bayou.yaml]
          {{- if not $directory }}
          # Moves the topics to the other brokers before the pod gets SIGTERM.
          lifecycle:
            preStop:
              exec:
                {{- $drainMs := include "bayou.drainMs" . | int }}
                {{- $limit := lt $drainMs (include "bayou.shutdownMs" . | int) | ternary (printf ", --shutdown-timeout-ms=%d" $drainMs) "" }}
                command: [node, dist/src/main.js, drain, --config, /etc/bayou/bayou.yaml{{ $limit }}]
          {{- end }}
          env:
            {{- include "bayou.namespaceEnv" . | nindent 12 }}
            {{- if not $directory }}
            {{- include "bayou.brokerEnv" . | nindent 12 }}
            {{- end }}
            {{- with include "bayou.fallbackAdvertise" . }}
            - name: BAYOU_FALLBACK_ADVERTISE
              value: {{ . | quote }}
            {{- end }}
            {{- with include "bayou.storeEnv" . | trim }}
            {{- . | nindent 12 }}
            {{- end }}
            {{- with include "bayou.declarationsEnv" . | trim }}
            {{- . | nindent 12 }}
            {{- end }}
            {{- if ne (int .Values.listeners.http.port) 9644 }}
            # For bayou doctor, which does not read the settings file.
            - name: BAYOU_HTTP
              value: 0.0.0.0:{{ .Values.listeners.http.port }}
            {{- end }}
            {{- with .Values.extraEnv }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          ports:
            - name: kafka
              containerPort: {{ .Values.listeners.kafka.port }}
            {{- if .Values.external.enabled }}
            - name: external
              containerPort: {{ .Values.external.port }}
            {{- end }}
            - name: http
              containerPort: {{ .Values.listeners.http.port }}
          startupProbe:
            httpGet: { path: /health/live, port: http{{ $scheme }} }
            {{- toYaml .Values.probes.startup | nindent 12 }}
          livenessProbe:
            httpGet: { path: /health/live, port: http{{ $scheme }} }
            {{- toYaml .Values.probes.liveness | nindent 12 }}
          readinessProbe:
            httpGet: { path: /health/ready, port: http{{ $scheme }} }
            {{- toYaml .Values.probes.readiness | nindent 12 }}
          resources:
            {{- toYaml .Values.resources | nindent 12 }}
          securityContext:
            {{- toYaml .Values.securityContext | nindent 12 }}
          volumeMounts:
            - name: settings
              mountPath: /etc/bayou
              readOnly: true
            # No subPath, because the kubelet does not update such a mount.
            - name: declarations
              mountPath: /etc/bayou-declarations
              readOnly: true
            - name: scratch
              mountPath: /tmp
            {{- if include "bayou.tlsSecret" . }}
            - name: tls
              mountPath: /etc/bayou-tls
              readOnly: true
            {{- end }}
            {{- if .Values.users.existingSecret }}
            - name: users
              mountPath: /etc/bayou-users
              readOnly: true
            {{- end }}
            {{- if .Values.links.existingSecret }}
            - name: links
              mountPath: /etc/bayou-links
              readOnly: true
            {{- end }}
            {{- if $directory }}
            - name: data
              mountPath: /var/lib/bayou
            {{- end }}
            {{- if include "bayou.caVolume" . }}
            - name: store-ca
              mountPath: /etc/bayou-store-ca
              readOnly: true
            {{- end }}
            {{- if include "bayou.keysSecret" . }}
            - name: store-keys
              mountPath: /etc/bayou-store-keys
              readOnly: true
            {{- end }}
            {{- with .Values.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
      volumes:
        - name: settings
          configMap:
            name: {{ include "bayou.fullname" . }}
        - name: declarations
          configMap:
            name: {{ include "bayou.fullname" . }}-declarations
        # Scratch space for SQL. Broker settings limit how much queries write here; a sizeLimit would evict the pod instead.
        - name: scratch
          emptyDir: {}
        {{- with include "bayou.tlsSecret" . }}
        - name: tls
          secret:
            secretName: {{ . | quote }}
        {{- end }}
        {{- with .Values.users.existingSecret }}
        - name: users
          secret:
            secretName: {{ . | quote }}
        {{- end }}
        {{- with .Values.links.existingSecret }}
        - name: links
          secret:
            secretName: {{ . | quote }}
        {{- end }}
        {{- if and $directory .Values.persistence.existingClaim }}
        - name: data
          persistentVolumeClaim:
            claimName: {{ .Values.persistence.existingClaim }}
        {{- end }}
        {{- with include "bayou.caVolume" . }}
        - name: store-ca
          {{ . }}
        {{- end }}
        {{- with include "bayou.keysSecret" . }}
        - name: store-keys
          secret:
            secretName: {{ . | quote }}
        {{- end }}
        {{- with .Values.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      {{- if and .Values.zones.spread (not $directory) }}
      topologySpreadConstraints:
        {{- range list "topology.kubernetes.io/zone" "kubernetes.io/hostname" }}
        - topologyKey: {{ . }}
          maxSkew: 1
          whenUnsatisfiable: {{ $.Values.zones.spread }}
          labelSelector:
            matchLabels:
              {{- include "bayou.selectorLabels" $ | nindent 14 }}
        {{- end }}
      {{- end }}
      {{- with .Values.affinity }}
      affinity:
        {{- toYaml . | nindent 8 }}
      {{- end }}
{{- end }}
