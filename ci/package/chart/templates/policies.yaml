{{- range list "storage" "proxy" }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  {{- include "apus.metadata" (list $ .) | nindent 2 }}
spec:
  maxUnavailable: 1
  # An update must be able to replace pods that cannot start.
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      {{- include "apus.labels" (list $ .) | nindent 6 }}
{{- end }}
{{- if .Values.networkPolicy }}
{{- range list "storage" "memcached" }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  {{- include "apus.metadata" (list $ .) | nindent 2 }}
spec:
  podSelector:
    matchLabels:
      {{- include "apus.labels" (list $ .) | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels:
              {{- include "apus.releaseLabels" $ | nindent 14 }}
{{- end }}
{{- end }}
