{{- $storage := list . "storage" }}
{{- include "apus.checkTLSMode" . }}
# Gives the pods the DNS names that are in the rings.
apiVersion: v1
kind: Service
metadata:
  {{- include "apus.metadata" $storage | nindent 2 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    {{- include "apus.labels" $storage | nindent 4 }}
  ports:
    - {name: object, port: 6200}
    - {name: container, port: 6201}
    - {name: account, port: 6202}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "apus.metadata" $storage | nindent 2 }}
spec:
  replicas: {{ .Values.storage.replicas }}
  serviceName: {{ include "apus.name" . }}-storage
  podManagementPolicy: Parallel
  {{- if not (include "apus.hasRollingUpdate" .) }}
  # The ring jobs restart outdated pods; see "apus kubernetes-rings".
  updateStrategy: {type: OnDelete, rollingUpdate: null}
  {{- end }}
  minReadySeconds: {{ .Values.storage.minReadySeconds }}
  persistentVolumeClaimRetentionPolicy:
    whenDeleted: Retain
    whenScaled: Retain
  selector:
    matchLabels:
      {{- include "apus.labels" $storage | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "apus.labels" $storage | nindent 8 }}
      annotations:
        checksum/config: {{ include "apus.storageFiles" . | sha256sum | quote }}
        {{- include "apus.tlsAnnotations" . | nindent 8 }}
    spec:
      {{- include "apus.pod" . | nindent 6 }}
      {{- include "apus.placement" $storage | nindent 6 }}
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 90
      containers:
        - name: storage
          {{- include "apus.container" . | nindent 10 }}
          command: [/usr/bin/apus, node]
          ports:
            - {name: object, containerPort: 6200}
            - {name: container, containerPort: 6201}
            - {name: account, containerPort: 6202}
          # The object and container servers listen once they have replayed their write-ahead logs.
          startupProbe:
            {{- include "apus.storageProbe" (list . "object") | nindent 12 }}
            periodSeconds: 5
            timeoutSeconds: 5
            failureThreshold: 120
          readinessProbe:
            {{- include "apus.storageProbe" (list . "container") | nindent 12 }}
            timeoutSeconds: 5
          livenessProbe:
            {{- include "apus.storageProbe" (list . "object") | nindent 12 }}
            timeoutSeconds: 10
            failureThreshold: 6
          resources: {{ toJson .Values.storage.resources }}
          volumeMounts:
            - {name: config, mountPath: /etc/swift, readOnly: true}
            - {name: cache, mountPath: /var/cache/swift}
            - {name: data, mountPath: /srv/node/d1}
            {{- include "apus.tlsMount" . | nindent 12 }}
      volumes:
        - {{ include "apus.configVolume" $storage | indent 10 | trim }}
        - name: cache
          emptyDir: {}
        {{- include "apus.tlsVolume" . | nindent 8 }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.storageClassName }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.storage.size }}
