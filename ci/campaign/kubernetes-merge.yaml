# Prints the report of the campaign in kubernetes-shards.yaml. Apply it when that Job has ended.
apiVersion: batch/v1
kind: Job
metadata:
  name: apus-campaign-merge
spec:
  backoffLimit: 0
  template:
    spec:
      restartPolicy: Never
      automountServiceAccountToken: false
      securityContext: {runAsUser: 100, runAsGroup: 100, fsGroup: 100}
      containers:
        - name: merge
          image: apus-sim
          command:
            - sh
            - -c
            - apus-sim merge --out /results/merge /results/shard-*
          volumeMounts:
            - {name: results, mountPath: /results}
      volumes:
        - name: results
          persistentVolumeClaim: {claimName: apus-campaign}
