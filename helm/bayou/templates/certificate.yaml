{{- include "bayou.completeValues" . -}}
{{- if .Values.tls.certManager.issuerRef }}
{{- $name := include "bayou.fullname" . }}
{{- $service := printf "%s.%s" $name .Release.Namespace }}
{{- $names := list $name $service (printf "%s.svc" $service) (printf "%s.svc.%s" $service .Values.clusterDomain) }}
{{- $names = default $names .Values.tls.certManager.dnsNames }}
{{- if and .Values.store.url (not .Values.advertise) }}
{{- $names = append $names (printf "*.%s" (include "bayou.podDomain" .)) }}
{{- end }}
{{- if and .Values.external.enabled .Values.external.host }}
{{- range until (int (include "bayou.replicasMax" .)) }}
{{- $names = append $names (replace "{id}" (toString .) $.Values.external.host) }}
{{- end }}
{{- end }}
{{- $addresses := list }}
{{- range compact (list (include "bayou.advertise" .) .Values.external.address) }}
{{- $host := include "bayou.hostOf" . }}
{{- if regexMatch "^[0-9.]+$|:" $host }}
{{- $addresses = append $addresses $host }}
{{- else }}
{{- $names = append $names $host }}
{{- end }}
{{- end }}
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ $name }}
  labels:
    {{- include "bayou.labels" . | nindent 4 }}
spec:
  secretName: {{ include "bayou.tlsSecret" . }}
  issuerRef:
    {{- toYaml .Values.tls.certManager.issuerRef | nindent 4 }}
  # Java rejects some certificates without a subject.
  subject:
    organizations: [{{ $name | quote }}]
  dnsNames: {{ uniq $names | toJson }}
  {{- with $addresses }}
  ipAddresses: {{ uniq . | toJson }}
  {{- end }}
  usages: [digital signature, server auth]
  privateKey:
    algorithm: ECDSA
    size: 256
    encoding: PKCS8
    rotationPolicy: Always
{{- end }}
