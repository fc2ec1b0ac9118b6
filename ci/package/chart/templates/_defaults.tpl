{{/*
Not empty if the store has all options of defaults.yaml. One that existed without them keeps what could open a bucket or
needs several steps. The ConfigMap NAME-store records the answer.
*/}}
{{- define "apus.isNewStore" -}}
{{- $name := include "apus.name" . }}
{{- $answer := dig "newStore" "auto" (.Values | toJson | fromJson) | toString }}
{{- if eq $answer "auto" }}
{{- $answer = dig "data" "newStore" "" (lookup "v1" "ConfigMap" .Release.Namespace (printf "%s-store" $name)) }}
{{- end }}
{{- if not $answer }}
{{- $hash := lookup "v1" "Secret" .Release.Namespace (.Values.existingHashSecret | default (printf "%s-hash" $name)) }}
{{- if and .Values.existingHashSecret (not $hash) }}
{{- fail (printf "the Secret %s is not visible, so the chart cannot tell whether this store is new; create the Secret first or, with \"helm template\" or Argo CD, set newStore to true for a new store and to false for an existing one" .Values.existingHashSecret) }}
{{- end }}
{{- $hasOwnHash := and $hash (not .Values.existingHashSecret) }}
{{- $hasRings := lookup "v1" "ConfigMap" .Release.Namespace (printf "%s-rings" $name) }}
{{- $answer = not (or $hasOwnHash $hasRings (include "apus.hasVolumes" .)) | toString }}
{{- end }}
{{- if eq $answer "true" }}yes{{ end }}
{{- end }}

{{/* The lines of defaults.yaml for one section. Arguments: the root context and the section. */}}
{{- define "apus.options" -}}
{{- $ := first . }}
{{- $section := last . }}
{{- $isNew := include "apus.isNewStore" $ }}
{{- $inEveryInstallation := list "account_autocreate" "max_upload_part_num" "max_manifest_segments" "max_manifest_size" "allow_object_versioning" }}
{{- $account := include "apus.firstAccount" $ }}
{{- range ($.Files.Get "defaults.yaml" | fromYaml).options }}
{{- $applies := or $isNew .allStores (has .name $inEveryInstallation) }}
{{- $lacksAccount := and (contains "ACCOUNT" .value) (not $account) }}
{{- if and (eq .section $section) $applies (not $lacksAccount) }}
{{ .name }} = {{ replace "ACCOUNT" $account .value }}
{{- end }}
{{- end }}
{{- end }}

{{/* The account of the first user, if the values name it. */}}
{{- define "apus.firstAccount" -}}
{{- if and (eq .Values.auth.type "tempauth") (not .Values.auth.existingSecret) .Values.auth.tempauth.users }}
{{- (first .Values.auth.tempauth.users).account }}
{{- end }}
{{- end }}

{{/* Not empty if the rings suit a strong policy, which needs three replicas or a single volume. */}}
{{- define "apus.canBeStrong" -}}
{{- $nodes := int .Values.rings.nodes | default (int .Values.storage.replicas) }}
{{- if or (ge (int .Values.rings.replicas) 3) (eq $nodes 1) }}yes{{ end }}
{{- end }}
