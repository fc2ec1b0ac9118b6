{{/*
Not empty if the store has all options of defaults.yaml. One that existed without them keeps what could open a bucket or
needs several steps. The answer is kept in the root context, because it takes lookups and is needed for every section.
*/}}
{{- define "apus.isNewStore" -}}
{{- if not (hasKey . "isNewStore") }}
{{- $answer := dig "newStore" "auto" (.Values | toJson | fromJson) | toString }}
{{- if eq $answer "auto" }}
{{- $answer = include (ternary "apus.hasNewHash" "apus.isRecordedAsNew" (empty .Values.existingHashSecret)) . }}
{{- end }}
{{- $_ := set . "isNewStore" (eq $answer "true") }}
{{- end }}
{{- if .isNewStore }}yes{{ end }}
{{- end }}

{{/* "true" unless the chart's own hash Secret exists without a storage policy, which the chart writes for every new store. */}}
{{- define "apus.hasNewHash" -}}
{{- $text := dig "data" "swift.conf" "" (lookup "v1" "Secret" .Release.Namespace (printf "%s-hash" (include "apus.name" .))) }}
{{- or (not $text) (contains "consistency =" (b64dec $text)) }}
{{- end }}

{{/* "true" if a store with the user's hash Secret has neither rings nor volumes yet, or else as the ConfigMap NAME-store says. */}}
{{- define "apus.isRecordedAsNew" -}}
{{- $name := include "apus.name" . }}
{{- if not (lookup "v1" "Secret" .Release.Namespace .Values.existingHashSecret) }}
{{- fail (printf "the Secret %s is not visible, so the chart cannot tell whether this store is new; create the Secret first or, with \"helm template\" or Argo CD, set newStore to true for a new store and to false for an existing one" .Values.existingHashSecret) }}
{{- end }}
{{- if or (lookup "v1" "ConfigMap" .Release.Namespace (printf "%s-rings" $name)) (include "apus.hasVolumes" .) }}
{{- dig "data" "newStore" "false" (lookup "v1" "ConfigMap" .Release.Namespace (printf "%s-store" $name)) }}
{{- else }}true
{{- end }}
{{- end }}

{{/* The lines of defaults.yaml for one section. Arguments: the root context and the section. */}}
{{- define "apus.options" -}}
{{- $ := first . }}
{{- $section := last . }}
{{- $isNew := include "apus.isNewStore" $ }}
{{- $account := include "apus.firstAccount" $ }}
{{- range ($.Files.Get "defaults.yaml" | fromYaml).options }}
{{- $applies := or $isNew .allStores }}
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
