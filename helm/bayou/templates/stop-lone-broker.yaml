{{- include "bayou.completeValues" . -}}
{{- /*
A broker of Bayou's first release cannot share its store with other brokers, and a StatefulSet adds pods before it replaces any. Pod 1 would
convert the store, the old broker in pod 0 could never become ready again, and Kubernetes would wait for it forever.

So this hook removes that StatefulSet before the upgrade: Helm deletes an object that has the name of a hook, and afterwards the hook. The
upgrade then recreates the StatefulSet, whose pod 0 starts after the old one has stopped. Pods of the first release are recognized by
having an object store but no preStop drain hook.
*/ -}}
{{- $name := include "bayou.fullname" . }}
{{- if and .Release.IsUpgrade (gt (int (include "bayou.replicasMax" .)) 1) }}
{{- with include "bayou.running" . | fromJson }}
{{- $isLone := false }}
{{- range .spec.template.spec.containers }}
{{- if eq .name "bayou" }}
{{- $isLone = not .lifecycle }}
{{- range .volumeMounts }}{{ if eq .name "data" }}{{ $isLone = false }}{{ end }}{{ end }}
{{- end }}
{{- end }}
{{- if $isLone }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels:
    {{- include "bayou.labels" $ | nindent 4 }}
  annotations:
    helm.sh/hook: pre-upgrade
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  replicas: 0
  serviceName: {{ .spec.serviceName }}
  selector:
    {{- toYaml .spec.selector | nindent 4 }}
  template:
    {{- toYaml .spec.template | nindent 4 }}
{{- end }}
{{- end }}
{{- end }}
