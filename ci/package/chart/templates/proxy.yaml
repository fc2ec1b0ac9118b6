{{- $proxy := list . "proxy" }}
apiVersion: v1
kind: Service
metadata:
  {{- include "apus.metadata" $proxy | nindent 2 }}
spec:
  type: {{ .Values.proxy.service.type }}
  selector:
    {{- include "apus.labels" $proxy | nindent 4 }}
  ports:
    - {name: http, port: {{ .Values.proxy.service.port }}, targetPort: http}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  {{- include "apus.metadata" $proxy | nindent 2 }}
spec:
  replicas: {{ .Values.proxy.replicas }}
  {{- if eq .Values.proxy.antiAffinity "required" }}
  # There may be no Kubernetes node for an additional pod.
  strategy:
    rollingUpdate: {maxSurge: 0, maxUnavailable: 1}
  {{- end }}
  selector:
    matchLabels:
      {{- include "apus.labels" $proxy | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "apus.labels" $proxy | nindent 8 }}
      annotations:
        checksum/config: {{ print (include "apus.proxyFiles" .) (toJson .Values.auth) | sha256sum | quote }}
        {{- include "apus.tlsAnnotations" . | nindent 8 }}
    spec:
      {{- include "apus.pod" . | nindent 6 }}
      {{- include "apus.placement" $proxy | nindent 6 }}
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 90
      containers:
        - name: proxy
          {{- include "apus.container" . | nindent 10 }}
          command: [/usr/bin/swift-proxy-server, /etc/swift/proxy-server.conf.d]
          ports:
            - {name: http, containerPort: 8080}
          # /healthcheck also fails without the storage pods, which no restart of a proxy would bring back.
          startupProbe:
            tcpSocket: {port: http}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 60
          readinessProbe:
            httpGet: {path: /healthcheck, port: http}
            timeoutSeconds: 5
          livenessProbe:
            tcpSocket: {port: http}
            timeoutSeconds: 10
            failureThreshold: 6
          # The Service keeps sending connections for a moment after the pod is deleted.
          lifecycle:
            preStop:
              sleep: {seconds: 10}
          resources: {{ toJson .Values.proxy.resources }}
          volumeMounts:
            {{- include "apus.pipelineMounts" . | nindent 12 }}
      volumes:
        {{- include "apus.pipelineVolumes" $proxy | nindent 8 }}
