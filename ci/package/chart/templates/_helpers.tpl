{{/* The prefix of all object names. */}}
{{- define "apus.name" -}}
{{- $name := ternary .Release.Name (printf "%s-apus" .Release.Name) (contains "apus" .Release.Name) }}
{{- if not (regexMatch "^[a-z][a-z0-9-]{0,39}$" $name) }}
{{- fail (printf "the name %s must begin with a letter, contain no dot and have at most 40 characters; choose another release name" $name) }}
{{- end }}
{{- $name }}
{{- end }}

{{- define "apus.releaseLabels" -}}
app.kubernetes.io/name: apus
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{/* The labels that select a component. Arguments: the root context and the component. */}}
{{- define "apus.labels" -}}
{{ include "apus.releaseLabels" (first .) }}
app.kubernetes.io/component: {{ last . }}
{{- end }}

{{/* The name and labels of a component's objects. Arguments as for apus.labels. */}}
{{- define "apus.metadata" -}}
name: {{ include "apus.name" (first .) }}-{{ last . }}
namespace: {{ (first .).Release.Namespace | quote }}
labels:
  {{- include "apus.labels" . | nindent 2 }}
  app.kubernetes.io/managed-by: {{ (first .).Release.Service }}
{{- end }}

{{/* The fields that all pods share. */}}
{{- define "apus.pod" -}}
enableServiceLinks: false
securityContext: {{ toJson .Values.podSecurityContext }}
imagePullSecrets: {{ toJson .Values.imagePullSecrets }}
{{- end }}

{{- define "apus.containerSecurity" -}}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities:
    drop: [ALL]
{{- end }}

{{/* The fields that all containers of apus share. */}}
{{- define "apus.container" -}}
image: {{ required "set image to the apus image in your registry" .Values.image | quote }}
imagePullPolicy: {{ .Values.imagePullPolicy }}
{{ include "apus.containerSecurity" . }}
{{- end }}

{{/* Where the pods of a component run. Arguments as for apus.labels. */}}
{{- define "apus.placement" -}}
{{- $values := get (first .).Values (last .) }}
{{- $term := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" (dict "matchLabels" (include "apus.labels" . | fromYaml)) -}}
nodeSelector: {{ toJson $values.nodeSelector }}
tolerations: {{ toJson $values.tolerations }}
affinity:
  podAntiAffinity:
    {{- if eq $values.antiAffinity "required" }}
    requiredDuringSchedulingIgnoredDuringExecution:
      - {{ toJson $term }}
    {{- else }}
    preferredDuringSchedulingIgnoredDuringExecution:
      - weight: 100
        podAffinityTerm: {{ toJson $term }}
    {{- end }}
{{- end }}

{{/*
The volume for /etc/swift. Kubernetes updates it when the rings change, and starts no pod before
they exist. Arguments: the root context and the component.
*/}}
{{- define "apus.configVolume" -}}
{{- $ := first . }}
{{- $name := include "apus.name" $ -}}
name: config
projected:
  defaultMode: 0440
  sources:
    - secret:
        name: {{ $.Values.existingHashSecret | default (printf "%s-hash" $name) | quote }}
        items:
          # The Secret is immutable, so swift.conf is a directory with further files.
          - {key: swift.conf, path: swift.conf/10-hash.conf}
    {{- if include "apus.hasTLS" $ }}
    - {{ include "apus.tlsConfigSource" $ | indent 6 | trim }}
    {{- end }}
    - configMap:
        name: {{ $name }}-rings
        items:
          {{- range list "account" "container" "object" }}
          - {key: {{ . }}.ring.gz, path: {{ . }}.ring.gz}
          {{- end }}
    - configMap:
        name: {{ $name }}-{{ last . }}
        items:
          {{- range include (printf "apus.%sFiles" (last .)) $ | fromYaml | keys | sortAlpha }}
          - {key: {{ . }}, path: {{ replace "_" "/" . }}}
          {{- end }}
    {{- if eq (last .) "proxy" }}
    - secret:
        name: {{ $.Values.auth.existingSecret | default (printf "%s-auth" $name) | quote }}
        items:
          - {key: auth.conf, path: proxy-server.conf.d/20-auth.conf}
    {{- if and (include "apus.hasIAM" $) (not $.Values.auth.existingSecret) }}
    - secret:
        name: {{ $name }}-iam
        items:
          - {key: iam.conf, path: proxy-server.conf.d/20-iam.conf}
    {{- end }}
    {{- end }}
{{- end }}

{{/* The volumes of a pod that runs a proxy pipeline. Arguments as for apus.labels. */}}
{{- define "apus.pipelineVolumes" -}}
{{- $ := first . -}}
- {{ include "apus.configVolume" . | indent 2 | trim }}
- name: cache
  emptyDir: {}
{{ include "apus.tlsVolume" $ }}
{{- if $.Values.encryption.enabled }}
- name: keymaster
  secret:
    secretName: {{ required "encryption needs encryption.existingSecret" $.Values.encryption.existingSecret | quote }}
    defaultMode: 0440
{{- end }}
{{- with $.Values.existingCAConfigMap }}
- name: certificates
  configMap:
    name: {{ quote . }}
{{- end }}
{{- end }}

{{- define "apus.pipelineMounts" -}}
- {name: config, mountPath: /etc/swift, readOnly: true}
- {name: cache, mountPath: /var/cache/swift}
{{ include "apus.tlsMount" . }}
{{- if .Values.encryption.enabled }}
- {name: keymaster, mountPath: /etc/keymaster, readOnly: true}
{{- end }}
{{- if .Values.existingCAConfigMap }}
- {name: certificates, mountPath: /etc/ssl/certs, readOnly: true}
{{- end }}
{{- end }}

{{/* Not empty if the first storage pod has a volume, from this or an earlier installation. */}}
{{- define "apus.hasVolumes" -}}
{{- if lookup "v1" "PersistentVolumeClaim" .Release.Namespace (printf "data-%s-storage-0" (include "apus.name" .)) }}yes{{ end }}
{{- end }}

{{/*
Not empty if the storage pods already exist with Kubernetes' own rolling update. The chart keeps it,
because server-side apply cannot remove the field rollingUpdate and the upgrade would be refused.
*/}}
{{- define "apus.hasRollingUpdate" -}}
{{- $live := lookup "apps/v1" "StatefulSet" .Release.Namespace (printf "%s-storage" (include "apus.name" .)) }}
{{- if eq (dig "spec" "updateStrategy" "type" "" $live) "RollingUpdate" }}yes{{ end }}
{{- end }}
