{{- $name := include "apus.name" . }}
{{- $pods := int .Values.storage.replicas }}
{{- $nodes := int .Values.rings.nodes | default $pods }}
{{- if or (lt $nodes (int .Values.rings.replicas)) (gt $nodes $pods) }}
{{- fail (printf "rings.replicas (%v) <= rings.nodes (%d) <= storage.replicas (%d) must hold" .Values.rings.replicas $nodes $pods) }}
{{- end }}

{{- /* The Job creates this ConfigMap. Helm does not own it, so no upgrade, rollback or uninstallation touches it. */}}
{{- $rings := lookup "v1" "ConfigMap" .Release.Namespace (printf "%s-rings" $name) }}
{{- if and (not $rings) (include "apus.hasVolumes" .) (not .Values.rings.create) }}
{{- fail (printf "storage volumes exist, but the ConfigMap %s-rings does not; restore it from a backup, or set rings.create if the volumes have never held data" $name) }}
{{- end }}
{{- if and .Values.rings.create .Values.rings.forbidCreate }}
{{- fail "rings.create and rings.forbidCreate must not both be set" }}
{{- end }}
{{- /* Under "helm template", lookup finds nothing, so every rendering looks like the first installation. The Job checks the volumes too. */}}
{{- $create := not (or $rings .Values.rings.forbidCreate) }}
{{- $needed := int (dig "data" "pods" "0" $rings) }}
{{- if lt $pods $needed }}
{{- fail (printf "%d storage pods hold data; keep storage.replicas at %d, set rings.nodes to %d, and wait until the key pods of the ConfigMap %s-rings is %d" $needed $needed $pods $name $pods) }}
{{- end }}

{{- /* Arguments: the root context, then further options of the command. */}}
{{- define "apus.ringsJob" -}}
{{- $ := first . }}
{{- $name := include "apus.name" $ -}}
backoffLimit: 3
template:
  metadata:
    labels:
      {{- include "apus.labels" (list $ "rings") | nindent 6 }}
    {{- with include "apus.tlsAnnotations" $ }}
    annotations:
      {{- . | nindent 6 }}
    {{- end }}
  spec:
    {{- include "apus.pod" $ | nindent 4 }}
    serviceAccountName: {{ $name }}-rings
    restartPolicy: Never
    containers:
      - name: rings
        {{- include "apus.container" $ | nindent 8 }}
        command:
          - /usr/bin/apus
          - kubernetes-rings
          - --api-host=$(KUBERNETES_SERVICE_HOST)
          - --api-port=$(KUBERNETES_SERVICE_PORT)
          - --config-map={{ $name }}-rings
          - --host={{ $name }}-storage-{}.{{ $name }}-storage.{{ $.Release.Namespace }}.svc.{{ $.Values.clusterDomain }}
          - --stateful-set={{ $name }}-storage
          - --pods={{ $.Values.storage.replicas }}
          - --nodes={{ $.Values.rings.nodes }}
          - --part-power={{ $.Values.rings.partPower }}
          - --replicas={{ $.Values.rings.replicas }}
          - --min-part-hours={{ $.Values.rings.minPartHours }}
          - --propagation={{ $.Values.rings.propagationSeconds }}s
          - --ignore-health={{ $.Values.rings.ignoreHealth }}
          {{- range rest . }}
          - {{ . }}
          {{- end }}
        resources: {{ toJson $.Values.rings.resources }}
        {{- if include "apus.hasTLS" $ }}
        volumeMounts:
          - {name: config, mountPath: /etc/swift, readOnly: true}
          {{- include "apus.tlsMount" $ | nindent 10 }}
    volumes:
      - name: config
        projected:
          defaultMode: 0440
          sources:
            - {{ include "apus.tlsConfigSource" $ | indent 14 | trim }}
      {{- include "apus.tlsVolume" $ | nindent 6 }}
        {{- end }}
{{- end }}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  {{- include "apus.metadata" (list . "rings") | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  {{- include "apus.metadata" (list . "rings") | nindent 2 }}
rules:
  - apiGroups: [""]
    resources: [configmaps]
    resourceNames: [{{ $name }}-rings]
    verbs: [get, patch]
  - apiGroups: [apps]
    resources: [statefulsets]
    resourceNames: [{{ $name }}-storage]
    verbs: [get]
  {{- range $resource, $verb := dict "pods" "get" "pods/eviction" "create" }}
  - apiGroups: [""]
    resources: [{{ $resource }}]
    resourceNames: [{{ range $i := until $pods }}{{ if $i }}, {{ end }}{{ $name }}-storage-{{ $i }}{{ end }}]
    verbs: [{{ $verb }}]
  {{- end }}
  - apiGroups: [""]
    resources: [persistentvolumeclaims]
    resourceNames: [{{ range $i := until $pods }}{{ if $i }}, {{ end }}data-{{ $name }}-storage-{{ $i }}{{ end }}]
    verbs: [get, patch]
  {{- if $create }}
  # Kubernetes cannot restrict this verb to a name. The first upgrade, or rings.forbidCreate, revokes it.
  - apiGroups: [""]
    resources: [configmaps]
    verbs: [create]
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  {{- include "apus.metadata" (list . "rings") | nindent 2 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ $name }}-rings
subjects:
  - kind: ServiceAccount
    name: {{ $name }}-rings
    namespace: {{ .Release.Namespace | quote }}
---
{{- $job := include "apus.ringsJob" (list . "--wait=5m" (printf "--create=%t" $create)) }}
# A Job cannot be changed, so each revision has its own.
apiVersion: batch/v1
kind: Job
metadata:
  {{- $metadata := include "apus.metadata" (list . "rings") | fromYaml }}
  {{- set $metadata "name" (printf "%s-rings-%d-%s" $name .Release.Revision (sha256sum $job | trunc 6)) | toYaml | nindent 2 }}
spec:
  {{- $job | nindent 2 }}
---
# Continues a restart or a change of the rings that takes several steps or had to wait.
apiVersion: batch/v1
kind: CronJob
metadata:
  {{- include "apus.metadata" (list . "rings") | nindent 2 }}
spec:
  schedule: {{ quote .Values.rings.schedule }}
  concurrencyPolicy: Forbid
  successfulJobsHistoryLimit: 1
  jobTemplate:
    spec:
      activeDeadlineSeconds: 1800
      {{- include "apus.ringsJob" (list .) | nindent 6 }}
