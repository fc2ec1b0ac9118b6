{{- if not .Values.memcached.servers }}
{{- $memcached := list . "memcached" }}
apiVersion: v1
kind: Service
metadata:
  {{- include "apus.metadata" $memcached | nindent 2 }}
spec:
  selector:
    {{- include "apus.labels" $memcached | nindent 4 }}
  ports:
    - {name: memcache, port: 11211}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  {{- include "apus.metadata" $memcached | nindent 2 }}
spec:
  # Two servers behind one address would not see each other's invalidations.
  replicas: 1
  strategy:
    type: Recreate
  selector:
    matchLabels:
      {{- include "apus.labels" $memcached | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "apus.labels" $memcached | nindent 8 }}
    spec:
      {{- include "apus.pod" . | nindent 6 }}
      automountServiceAccountToken: false
      containers:
        - name: memcached
          image: {{ quote .Values.memcached.image }}
          {{- include "apus.containerSecurity" . | nindent 10 }}
          command: [memcached, --memory-limit={{ .Values.memcached.megabytes }}]
          ports:
            - {name: memcache, containerPort: 11211}
          readinessProbe:
            tcpSocket: {port: memcache}
          livenessProbe:
            tcpSocket: {port: memcache}
          resources: {{ toJson .Values.memcached.resources }}
{{- end }}
