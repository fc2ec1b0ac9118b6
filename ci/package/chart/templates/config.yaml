{{- range list "storage" "proxy" "expirer" }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "apus.metadata" (list $ .) | nindent 2 }}
data:
  {{- include (printf "apus.%sFiles" .) $ | trim | nindent 2 }}
{{- end }}
