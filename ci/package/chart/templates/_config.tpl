{{/*
apus.COMPONENTFiles is the content of a component's ConfigMap. An underscore in a key stands for a
slash in the path under /etc/swift.
*/}}

{{- define "apus.storageFiles" -}}
{{- $ports := dict "account" 6202 "container" 6201 "object" 6200 }}
{{- $daemons := dict "account" "reaper" "container" "updater" "object" "updater" }}
{{- range $server, $port := $ports }}
{{ $server }}-server.conf.d_10-chart.conf: |
  [DEFAULT]
  bind_port = {{ $port }}

  [pipeline:main]
  pipeline = healthcheck recon {{ $server }}-server

  [app:{{ $server }}-server]
  use = egg:swift#{{ $server }}

  [filter:healthcheck]
  use = egg:swift#healthcheck

  [filter:recon]
  use = egg:swift#recon

  [{{ $server }}-replicator]
  [{{ $server }}-auditor]
  [{{ $server }}-{{ get $daemons $server }}]
  {{- if eq $server "container" }}
  [container-sharder]
  {{- end }}
{{ $server }}-server.conf.d_30-extra.conf: {{ get $.Values.extraConfig (printf "%s-server" $server) | toJson }}
{{- end }}
{{- end }}

{{- define "apus.proxyFiles" -}}
{{- $s3 := .Values.s3.enabled }}
{{- $auth := ternary "s3api tempauth" "tempauth" $s3 }}
{{- if eq .Values.auth.type "keystone" }}
{{- $auth = ternary "authtoken s3api s3token keystoneauth" "authtoken keystoneauth" $s3 }}
{{- end }}
{{- if include "apus.hasIAM" . }}
{{- $auth = print $auth " iam" }}
{{- end }}
{{ include "apus.memcacheFile" . }}
proxy-server.conf.d_10-chart.conf: |
  [DEFAULT]
  bind_port = 8080

  [pipeline:main]
  pipeline = catch_errors gatekeeper healthcheck proxy-logging cache listing_formats bulk tempurl {{ $auth }} copy container_quotas account_quotas slo dlo versioned_writes symlink {{ include "apus.encryptionFilters" . }}proxy-logging proxy-server
  {{- include "apus.commonSections" . | nindent 2 }}
  {{- range list "gatekeeper" "healthcheck" "listing_formats" "bulk" "tempurl" "copy" "container_quotas" "account_quotas" "dlo" }}

  [filter:{{ . }}]
  use = egg:swift#{{ . }}
  {{- end }}

  [filter:slo]
  use = egg:swift#slo
  max_manifest_segments = 10000
  max_manifest_size = 16777216

  [filter:versioned_writes]
  use = egg:swift#versioned_writes
  allow_object_versioning = true
  {{- if $s3 }}

  [filter:s3api]
  use = egg:swift#s3api
  location = {{ .Values.s3.region }}
  immutable_parts = true
  max_upload_part_num = 10000
  lifecycle = true
  {{- end }}
  {{- include (printf "apus.%sSections" .Values.auth.type) . | nindent 2 }}
  {{- if include "apus.hasIAM" . }}

  [filter:iam]
  use = egg:swift#iam
  {{- end }}
proxy-server.conf.d_30-extra.conf: {{ get .Values.extraConfig "proxy-server" | toJson }}
{{- end }}

{{- define "apus.expirerFiles" -}}
{{ include "apus.memcacheFile" . }}
internal-client.conf: |
  [pipeline:main]
  pipeline = catch_errors proxy-logging cache symlink {{ include "apus.encryptionFilters" . }}proxy-server
  {{- include "apus.commonSections" . | nindent 2 }}
object-expirer.conf.d_10-chart.conf: |
  [object-expirer]
  dequeue_from_legacy = true
  {{- if .Values.s3.enabled }}
  s3_lifecycle_interval = 3600
  {{- end }}
object-expirer.conf.d_30-extra.conf: {{ get .Values.extraConfig "object-expirer" | toJson }}
{{- end }}

{{- define "apus.memcacheFile" -}}
{{- $own := printf "%s-memcached.%s.svc.%s:11211" (include "apus.name" .) .Release.Namespace .Values.clusterDomain -}}
memcache.conf: |
  [memcache]
  memcache_servers = {{ join ", " .Values.memcached.servers | default $own }}
{{- end }}

{{/* Not empty if the proxies have the iam filter. With --reuse-values, an earlier release's values lack "iam". */}}
{{- define "apus.hasIAM" -}}
{{- $enabled := dig "enabled" "auto" (.Values.iam | default dict) | toString }}
{{- if and (eq $enabled "true") (not .Values.s3.enabled) }}
{{- fail "iam.enabled is true, but its users are managed through the S3 API; set s3.enabled" }}
{{- end }}
{{- if or (eq $enabled "true") (and (eq $enabled "auto") .Values.s3.enabled (not .Values.auth.existingSecret)) }}true{{ end }}
{{- end }}

{{- define "apus.encryptionFilters" -}}
{{- if .Values.encryption.enabled }}{{ .Values.encryption.keymaster }} encryption {{ end }}
{{- end }}

{{/* The sections that the proxy and the internal client share. */}}
{{- define "apus.commonSections" }}
[app:proxy-server]
use = egg:swift#proxy
account_autocreate = true

[filter:catch_errors]
use = egg:swift#catch_errors

[filter:proxy-logging]
use = egg:swift#proxy_logging

[filter:cache]
use = egg:swift#memcache

[filter:symlink]
use = egg:swift#symlink
{{- if .Values.encryption.enabled }}

[filter:{{ .Values.encryption.keymaster }}]
use = egg:swift#{{ .Values.encryption.keymaster }}
keymaster_config_path = /etc/keymaster/keymaster.conf

[filter:encryption]
use = egg:swift#encryption
{{- end }}
{{- end }}

{{- define "apus.tempauthSections" }}
[filter:tempauth]
use = egg:swift#tempauth
storage_url_scheme = {{ .Values.auth.tempauth.storageURLScheme }}
{{- end }}

{{- define "apus.keystoneSections" }}
{{- $keystone := .Values.auth.keystone }}
{{- $url := required "auth.type keystone needs auth.keystone.url" $keystone.url }}
[filter:keystoneauth]
use = egg:swift#keystoneauth
operator_roles = {{ join ", " $keystone.operatorRoles }}

[filter:authtoken]
paste.filter_factory = keystonemiddleware.auth_token:filter_factory
www_authenticate_uri = {{ $url }}
auth_url = {{ $url }}
delay_auth_decision = true
service_token_roles_required = true
service_type = object-store
include_service_catalog = false
cache = swift.cache
{{- with $keystone.region }}
region_name = {{ . }}
{{- end }}
{{- if .Values.s3.enabled }}

[filter:s3token]
use = egg:swift#s3token
auth_uri = {{ $url }}
auth_url = {{ $url }}
{{- with $keystone.region }}
region_name = {{ . }}
{{- end }}
{{- end }}
{{- end }}
