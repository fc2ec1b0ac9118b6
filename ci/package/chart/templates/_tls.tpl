{{/* YAML reads an unquoted off as false, and "helm upgrade --reuse-values" may lack the key. */}}
{{- define "apus.tlsMode" -}}
{{- $mode := (.Values.nodeTLS).mode | default "off" }}
{{- if ne $mode "auto" }}{{ $mode }}
{{- else if include "apus.isNewStore" . }}require
{{- else }}off
{{- end }}
{{- end }}

{{/* Not empty if the pods need their certificate. */}}
{{- define "apus.hasTLS" -}}
{{- if ne (include "apus.tlsMode" .) "off" }}yes{{ end }}
{{- end }}

{{/*
A pod reads its section of swift.conf from its own annotation. Unlike a ConfigMap, that cannot change
under a running pod, whose probes and volumes suit only its own mode.
*/}}
{{- define "apus.tlsAnnotations" -}}
{{- if include "apus.hasTLS" . -}}
apus/node-tls-mode: {{ include "apus.tlsMode" . }}
apus/node-tls.conf: |
  [node-tls]
  mode = {{ include "apus.tlsMode" . }}
  ca_file = /etc/node-tls/ca.crt
  cert_file = /etc/node-tls/tls.crt
  key_file = /etc/node-tls/tls.key
{{- end }}
{{- end }}

{{/* The source of a projected volume that adds that section to the directory swift.conf. */}}
{{- define "apus.tlsConfigSource" -}}
downwardAPI:
  items:
    - path: swift.conf/20-node-tls.conf
      fieldRef: {fieldPath: "metadata.annotations['apus/node-tls.conf']"}
{{- end }}

{{- define "apus.tlsVolume" -}}
{{- if include "apus.hasTLS" . -}}
- name: node-tls
  secret:
    secretName: {{ .Values.nodeTLS.existingSecret | default (printf "%s-node-tls" (include "apus.name" .)) | quote }}
    defaultMode: 0440
{{- end }}
{{- end }}

{{/* Kubernetes would not update a mount with subPath when the certificate is renewed. */}}
{{- define "apus.tlsMount" -}}
{{- if include "apus.hasTLS" . -}}
- {name: node-tls, mountPath: /etc/node-tls, readOnly: true}
{{- end }}
{{- end }}

{{/* The action of a storage pod's probe. The kubelet has no client certificate. Arguments: the root context and the port. */}}
{{- define "apus.storageProbe" -}}
{{- if eq (include "apus.tlsMode" (first .)) "require" -}}
tcpSocket: {port: {{ last . }}}
{{- else -}}
httpGet: {path: /healthcheck, port: {{ last . }}}
{{- end }}
{{- end }}

{{/* Fails if a running pod could not reach pods of the new mode, or they could not reach it. */}}
{{- define "apus.checkTLSMode" -}}
{{- $places := dict "off" 0 "accept" 1 "connect" 2 "require" 3 }}
{{- $mode := include "apus.tlsMode" . }}
{{- $live := lookup "apps/v1" "StatefulSet" .Release.Namespace (printf "%s-storage" (include "apus.name" .)) }}
{{- if and $live (or (ne $mode "off") (dig "spec" "template" "metadata" "annotations" "apus/node-tls-mode" "" $live)) }}
{{- range get (lookup "v1" "Pod" .Release.Namespace "") "items" | default list }}
{{- $labels := dig "metadata" "labels" dict . }}
{{- $own := and (eq (get $labels "app.kubernetes.io/name") "apus") (eq (get $labels "app.kubernetes.io/instance") $.Release.Name) }}
{{- $connects := has (get $labels "app.kubernetes.io/component") (list "storage" "proxy" "expirer") }}
{{- $old := dig "metadata" "annotations" "apus/node-tls-mode" "off" . }}
{{- $adjacent := has (int (sub (get $places $mode) (get $places $old))) (list -1 0 1) }}
{{- if and $own $connects (eq (dig "status" "phase" "" .) "Running") (not $adjacent) }}
{{- fail (printf "nodeTLS.mode cannot be %s while the pod %s runs with %s; change it one step at a time (off, accept, connect, require), and let all pods restart after each" $mode .metadata.name $old) }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
