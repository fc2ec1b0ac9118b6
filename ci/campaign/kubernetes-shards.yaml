# A simulation campaign as an Indexed Job of eight pods. Requires Kubernetes 1.29 or later and a
# storage class that supports ReadWriteMany. Set the image to the one in your registry.
# See docs/develop/campaigns.md.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: apus-campaign
spec:
  accessModes: [ReadWriteMany]
  resources:
    requests:
      storage: 10Gi
---
apiVersion: batch/v1
kind: Job
metadata:
  name: apus-campaign
spec:
  completionMode: Indexed
  completions: 8
  parallelism: 8
  # A pod that is retried runs its shard from the beginning.
  backoffLimitPerIndex: 2
  podReplacementPolicy: Failed
  template:
    spec:
      restartPolicy: Never
      automountServiceAccountToken: false
      securityContext: {runAsUser: 100, runAsGroup: 100, fsGroup: 100}
      containers:
        - name: shard
          image: apus-sim
          # Kubernetes counts indexes from 0. Exit code 1 means that a seed failed, which
          # the merge job reports.
          command:
            - sh
            - -c
            - |
              SHARD=`expr "$JOB_COMPLETION_INDEX" + 1`
              apus-sim run --seeds 4096 --jobs 2 --shard "$SHARD/8" --out "/results/shard-$SHARD" || [ $? -eq 1 ]
          resources:
            requests: {cpu: "2", memory: 4Gi}
          volumeMounts:
            - {name: results, mountPath: /results}
      volumes:
        - name: results
          persistentVolumeClaim: {claimName: apus-campaign}
