# Records whether the store has begun with the present defaults, also for a later installation on its volumes.
# Only a store with existingHashSecret reads it, but any store may move to that later.
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "apus.metadata" (list . "store") | nindent 2 }}
  annotations:
    helm.sh/resource-policy: keep
data:
  newStore: {{ include "apus.isNewStore" . | empty | not | quote }}
