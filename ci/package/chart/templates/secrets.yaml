{{- $name := include "apus.name" . }}
{{- if and .Values.existingHashSecret .Values.consistency }}
{{- fail "consistency has no effect with existingHashSecret; set the option consistency in [storage-policy:0] of that Secret instead" }}
{{- end }}
{{- if not .Values.existingHashSecret }}
{{- $old := dig "data" "swift.conf" "" (lookup "v1" "Secret" .Release.Namespace (printf "%s-hash" $name)) }}
{{- if and (not $old) (include "apus.hasVolumes" .) }}
{{- fail (printf "storage volumes exist, but the Secret %s-hash does not, and their data cannot be found without it; restore it from a backup, or delete the volumes" $name) }}
{{- end }}
{{- $new := printf "[swift-hash]\nswift_hash_path_prefix = %s\nswift_hash_path_suffix = %s\n" (randAlphaNum 32) (randAlphaNum 32) }}
{{- $wanted := .Values.consistency | default (ternary "eventual" "strong" (empty (include "apus.canBeStrong" .))) }}
{{- $new = printf "%s\n[storage-policy:0]\nname = Policy-0\ndefault = yes\nconsistency = %s\n" $new $wanted }}
{{- $consistency := ternary "strong" "eventual" (contains "consistency = strong" (b64dec $old | default $new)) }}
{{- if and .Values.consistency (ne .Values.consistency $consistency) }}
{{- fail (printf "consistency is %s, but the store was created with %s, and that cannot change; remove the value" .Values.consistency $consistency) }}
{{- end }}
{{- if and (eq $consistency "strong") (not (include "apus.canBeStrong" .)) }}
{{- fail (printf "a strongly consistent store needs 3 replicas or a single storage pod, but rings.replicas is %v; install a store with 3 replicas, or with consistency=eventual" .Values.rings.replicas) }}
{{- end }}
---
# Kubernetes refuses a change of this Secret, even from a tool that renders the chart without lookups.
apiVersion: v1
kind: Secret
metadata:
  {{- include "apus.metadata" (list . "hash") | nindent 2 }}
  annotations:
    helm.sh/resource-policy: keep
immutable: true
data:
  swift.conf: {{ $old | default (b64enc $new) | quote }}
{{- end }}

{{- if not .Values.auth.existingSecret }}
{{- $old := dig "data" dict (lookup "v1" "Secret" .Release.Namespace (printf "%s-auth" $name)) }}
{{- $lines := list }}
---
apiVersion: v1
kind: Secret
metadata:
  {{- include "apus.metadata" (list . "auth") | nindent 2 }}
  annotations:
    helm.sh/resource-policy: keep
data:
  {{- if eq .Values.auth.type "tempauth" }}
  {{- $fernet := get $old "fernet-key" | b64dec | default (randBytes 32 | replace "+" "-" | replace "/" "_") }}
  {{- $lines = list "[filter:tempauth]" "active_fernet_key_id = chart" (print "fernet_key_chart = " $fernet) }}
  fernet-key: {{ b64enc $fernet | quote }}
  {{- range .Values.auth.tempauth.users }}
  {{- $id := printf "user_%s_%s" .account .name }}
  {{- $key := .key | default (get $old $id | b64dec) | default (randAlphaNum 32) }}
  {{- $lines = append $lines (printf "%s = %s %s" $id $key (join " " .groups)) }}
  {{ $id }}: {{ b64enc $key | quote }}
  {{- end }}
  {{- else }}
  {{- range ternary (list "authtoken" "s3token") (list "authtoken") .Values.s3.enabled }}
  {{- $keystone := $.Values.auth.keystone }}
  {{- $lines = concat $lines (list
    (printf "[filter:%s]" .)
    "auth_type = password"
    (print "username = " $keystone.username)
    (print "password = " (required "auth.type keystone needs auth.keystone.password or auth.existingSecret" $keystone.password))
    (print "project_name = " $keystone.project)
    (print "user_domain_name = " $keystone.domain)
    (print "project_domain_name = " $keystone.domain)) }}
  {{- end }}
  {{- end }}
  auth.conf: {{ print (join "\n" $lines) "\n" | b64enc | quote }}
{{- end }}

{{- if and (include "apus.hasIAM" .) (not .Values.auth.existingSecret) }}
{{- $old := dig "data" "iam.conf" "" (lookup "v1" "Secret" .Release.Namespace (printf "%s-iam" $name)) }}
---
# The stored access keys cannot be read without this secret. In a Secret of its own, it survives a rollback to a revision without it.
apiVersion: v1
kind: Secret
metadata:
  {{- include "apus.metadata" (list . "iam") | nindent 2 }}
  annotations:
    helm.sh/resource-policy: keep
data:
  iam.conf: {{ $old | default (printf "[filter:iam]\nsecrets = %s\n" (randBytes 32) | b64enc) | quote }}
{{- end }}

{{- if and (include "apus.hasTLS" .) (not (.Values.nodeTLS).existingSecret) }}
{{- $hashIsVisible := or (not .Values.existingHashSecret) (lookup "v1" "Secret" .Release.Namespace .Values.existingHashSecret) }}
{{- if not $hashIsVisible }}
{{- fail "with \"helm template\" or Argo CD, every rendering would generate other certificates; name a Secret in nodeTLS.existingSecret" }}
{{- end }}
{{- $data := dig "data" dict (lookup "v1" "Secret" .Release.Namespace (printf "%s-node-tls" $name)) }}
{{- if not $data }}
{{- $days := 36500 }}
{{- $ca := genCAWithKey (printf "%s CA" $name) $days (genPrivateKey "ecdsa") }}
{{- $pods := genSignedCertWithKey $name nil nil $days $ca (genPrivateKey "ecdsa") }}
{{- $data = dict "ca.crt" (b64enc $ca.Cert) "tls.crt" (b64enc $pods.Cert) "tls.key" (b64enc $pods.Key) }}
{{- end }}
---
# The certificate of all pods. The CA's key is not kept, so it can issue no other.
apiVersion: v1
kind: Secret
metadata:
  {{- include "apus.metadata" (list . "node-tls") | nindent 2 }}
  annotations:
    helm.sh/resource-policy: keep
type: kubernetes.io/tls
data:
  {{- toYaml $data | nindent 2 }}
{{- end }}
