{{- $apply := .Values.apply | default dict }}
{{- if $apply.file }}
{{- $name := include "apus.name" . }}
{{- $hasOwnUser := include "apus.firstAccount" . }}
{{- if not (include "apus.hasIAM" .) }}
{{- fail "apply.file needs the iam filter; set s3.enabled and iam.enabled" }}
{{- else if not (or $hasOwnUser $apply.existingSecret) }}
{{- fail "apply.file needs a user; name a Secret with AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY in apply.existingSecret" }}
{{- end }}
{{- $metadata := include "apus.metadata" (list . "apply") | fromYaml }}
apiVersion: v1
kind: ConfigMap
metadata:
  {{- toYaml $metadata | nindent 2 }}
data:
  store.yaml: {{ toJson $apply.file }}
---
# A Job cannot be changed, so each revision has its own.
apiVersion: batch/v1
kind: Job
metadata:
  {{- set $metadata "name" (printf "%s-apply-%d-%s" $name .Release.Revision (toJson .Values | sha256sum | trunc 6)) | toYaml | nindent 2 }}
spec:
  backoffLimit: 6
  # An error in the file does not go away.
  podFailurePolicy:
    rules:
      - {action: FailJob, onExitCodes: {operator: In, values: [2]}}
  template:
    metadata:
      labels:
        {{- include "apus.labels" (list . "apply") | nindent 8 }}
    spec:
      {{- include "apus.pod" . | nindent 6 }}
      automountServiceAccountToken: false
      restartPolicy: Never
      containers:
        - name: apply
          {{- include "apus.container" . | nindent 10 }}
          command:
            - /usr/bin/apus
            - apply
            - /etc/apply/store.yaml
            - --endpoint=http://{{ $name }}-proxy.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}:{{ .Values.proxy.service.port }}
            - --wait=15m
          {{- if $hasOwnUser }}
          {{- $user := first .Values.auth.tempauth.users }}
          env:
            - {name: AWS_ACCESS_KEY_ID, value: "{{ $user.account }}:{{ $user.name }}"}
            - name: AWS_SECRET_ACCESS_KEY
              valueFrom:
                secretKeyRef: {name: {{ $name }}-auth, key: user_{{ $user.account }}_{{ $user.name }}}
          {{- end }}
          {{- with $apply.existingSecret }}
          envFrom:
            - secretRef: {name: {{ quote . }}}
          {{- end }}
          resources: {{ toJson ($apply.resources | default dict) }}
          volumeMounts:
            - {name: file, mountPath: /etc/apply, readOnly: true}
      volumes:
        - name: file
          configMap: {name: {{ $name }}-apply}
{{- end }}
