{{/* Whether the brokers take authorization.acls from the file. The acls setting in config or extraEnv overrides that value. */}}
{{- define "bayou.declaresAcls" -}}
{{- $isOverridden := hasKey .Values.config "acls" -}}
{{- range .Values.extraEnv }}{{ if has .name (list "BAYOU_ACLS" "KAFKA_ACLS") }}{{ $isOverridden = true }}{{ end }}{{ end -}}
{{- if and .Values.authorization.enabled (not $isOverridden) }}true{{ end -}}
{{- end -}}

{{/*
The file has a different name while it is the source of ACLs. When an upgrade ends that, pods that are not yet replaced find their file
missing, and keep the ACLs that they loaded. If the name stayed the same, they would lose all their ACLs.
*/}}
{{- define "bayou.declarationsKey" -}}
{{- if include "bayou.declaresAcls" . }}acls-and-{{ end }}declarations.yaml
{{- end -}}

{{/*
These are environment variables, because a pod that restarts during a rollout reads the new settings file before it is replaced. For such a
pod, the settings file also keeps the ACLs. BAYOU_ACLS replaces them with an empty list.
*/}}
{{- define "bayou.declarationsEnv" -}}
- name: BAYOU_DECLARATIONS_FILE
  value: /etc/bayou-declarations/{{ include "bayou.declarationsKey" . }}
{{- if include "bayou.declaresAcls" . }}
- name: BAYOU_ACLS
  value: ";"
{{- end }}
{{- end -}}

{{/* The settings that require a restart when they change. */}}
{{- define "bayou.fixedSettings" -}}
{{- $settings := include "bayou.settings" . -}}
{{- if include "bayou.declaresAcls" . }}{{ regexReplaceAll `(?m)^acls: .*\n` $settings "" }}{{ else }}{{ $settings }}{{ end -}}
{{- end -}}

{{/* The declarations file. Each entry is one line of JSON. */}}
{{- define "bayou.declarations" -}}
{{- $sections := pick .Values "topics" "schemas" "derived" "views" "quotas" -}}
{{- if include "bayou.declaresAcls" . }}{{ $_ := set $sections "acls" .Values.authorization.acls }}{{ end -}}
{{- range $name, $entries := $sections -}}
{{- if $entries }}
{{ $name }}:
{{- range $entries }}
- {{ toJson . }}
{{- end }}
{{- end }}
{{- end }}
{{- /* An empty list revokes the last ACL even if another section is invalid. */ -}}
{{- if and (include "bayou.declaresAcls" .) (not .Values.authorization.acls) }}
acls: []
{{- end }}
{{- end -}}

{{- define "bayou.validateDeclarations" -}}
{{- $names := dict -}}
{{- range $topic := concat (.Values.topics | default list) (.Values.derived | default list) -}}
{{- $key := replace "." "_" .name -}}
{{- if hasKey $names $key -}}
{{- fail (printf "the topic names %s and %s collide. Each name in topics and derived must be unique, and . and _ count as the same character" (get $names $key) .name) -}}
{{- end -}}
{{- $_ := set $names $key .name -}}
{{- range $name, $value := .configs -}}
{{- /* Helm parses numbers in a values file as floats, which lose precision at 2^53 and above. */ -}}
{{- if kindIs "float64" $value -}}
{{- if ge $value 9007199254740992.0 -}}
{{- fail (printf "topics: put the value of %s for topic %s in quotes, because Helm rounds numbers this large" $name $topic.name) -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- end -}}
