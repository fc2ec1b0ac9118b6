{{- $expirer := list . "expirer" }}
# Deletes expired objects and unreferenced parts of multipart uploads, and applies S3 lifecycle rules.
apiVersion: apps/v1
kind: Deployment
metadata:
  {{- include "apus.metadata" $expirer | nindent 2 }}
spec:
  replicas: 1
  strategy:
    type: Recreate
  selector:
    matchLabels:
      {{- include "apus.labels" $expirer | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "apus.labels" $expirer | nindent 8 }}
      annotations:
        checksum/config: {{ include "apus.expirerFiles" . | sha256sum | quote }}
        {{- include "apus.tlsAnnotations" . | nindent 8 }}
    spec:
      {{- include "apus.pod" . | nindent 6 }}
      automountServiceAccountToken: false
      containers:
        - name: expirer
          {{- include "apus.container" . | nindent 10 }}
          command: [/usr/bin/swift-object-expirer, /etc/swift/object-expirer.conf.d]
          resources: {{ toJson .Values.expirer.resources }}
          volumeMounts:
            {{- include "apus.pipelineMounts" . | nindent 12 }}
      volumes:
        {{- include "apus.pipelineVolumes" $expirer | nindent 8 }}
