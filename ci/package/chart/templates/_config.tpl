{{/*
apus.COMPONENTFiles is the content of a component's ConfigMap. An underscore in a key stands for a
slash in the path under /etc/swift.
*/}}

{{- define "apus.storageFiles" -}}
{{- $ports := dict "account" 6202 "container" 6201 "object" 6200 }}
{{- $daemons := dict "account" "reaper" "container" "updater" "object" "updater" }}
{{ include "apus.swiftFile" . }}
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

  {{- range list "replicator" "auditor" (get $daemons $server) }}
  [{{ $server }}-{{ . }}]
  {{- include "apus.options" (list $ (print $server "-" .)) | indent 2 }}
  {{- end }}
  {{- if eq $server "container" }}
  [container-sharder]
  {{- end }}
{{ $server }}-server.conf.d_30-extra.conf: {{ get $.Values.extraConfig (printf "%s-server" $server) | toJson }}
{{- end }}
{{- end }}

{{- define "apus.proxyFiles" -}}
{{- $filters := include "apus.filters" . | trim | splitList " " }}
{{ include "apus.swiftFile" . }}
{{ include "apus.memcacheFile" . }}
proxy-server.conf.d_10-chart.conf: |
  [DEFAULT]
  bind_port = 8080

  [pipeline:main]
  pipeline = {{ initial $filters | join " " }} {{ include "apus.encryptionFilters" . }}{{ last $filters }} proxy-server
  {{- include "apus.commonSections" . | nindent 2 }}
  {{- range without $filters "catch_errors" "proxy-logging" "cache" "symlink" "tempauth" "authtoken" "s3token" "keystoneauth" }}

  [filter:{{ . }}]
  use = egg:swift#{{ . }}
  {{- if eq . "s3api" }}
  location = {{ $.Values.s3.region }}
  {{- end }}
  {{- include "apus.options" (list $ (print "filter:" .)) | indent 2 }}
  {{- end }}
  {{- include (printf "apus.%sSections" .Values.auth.type) . | nindent 2 }}
proxy-server.conf.d_30-extra.conf: {{ get .Values.extraConfig "proxy-server" | toJson }}
{{- end }}

{{/* The proxies' filters except those of encryption, separated by spaces. */}}
{{- define "apus.filters" -}}
{{- $omitted := list "container_sync" }}
{{- if not .Values.s3.enabled }}{{ $omitted = append $omitted "s3api" }}{{ end }}
{{- if not (include "apus.hasIAM" .) }}{{ $omitted = append $omitted "iam" }}{{ end }}
{{- if not (include "apus.isNewStore" .) }}{{ $omitted = concat $omitted (list "formpost" "staticweb") }}{{ end }}
{{- $keystone := dict }}
{{- if eq .Values.auth.type "keystone" }}
{{- $keystone = ternary (dict "s3api" "authtoken s3api s3token" "tempauth" "keystoneauth") (dict "tempauth" "authtoken keystoneauth") .Values.s3.enabled }}
{{- end }}
{{- range (.Files.Get "defaults.yaml" | fromYaml).pipeline }}
{{- if not (has . $omitted) }} {{ get $keystone . | default (replace "-quotas" "_quotas" .) }}{{ end }}
{{- end }}
{{- end }}

{{/* The part of swift.conf that can change. The hash Secret overrides it. */}}
{{- define "apus.swiftFile" -}}
swift.conf_05-chart.conf: |
  [swift-constraints]
  {{- include "apus.options" (list . "swift-constraints") | indent 2 }}
{{- end }}

{{- define "apus.expirerFiles" -}}
{{ include "apus.swiftFile" . }}
{{ include "apus.memcacheFile" . }}
internal-client.conf: |
  [pipeline:main]
  pipeline = catch_errors proxy-logging cache symlink {{ include "apus.encryptionFilters" . }}proxy-server
  {{- include "apus.commonSections" . | nindent 2 }}
object-expirer.conf.d_10-chart.conf: |
  [object-expirer]
  {{- include "apus.options" (list . "object-expirer") | indent 2 }}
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
{{- include "apus.options" (list . "app:proxy-server") }}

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
