# The image of "make package", pushed to your registry. Required.
image: ""
imagePullPolicy: IfNotPresent
imagePullSecrets: []

# The cluster's DNS domain. It is part of the names in the rings and cannot be changed later.
clusterDomain: cluster.local

# A Secret with the key swift.conf, which holds the hash path prefix and suffix and at most one
# storage policy. By default the chart generates one. Its content must never change.
# For a new store, give [storage-policy:0] the option "consistency = strong".
existingHashSecret: ""

# The consistency of a new store: strong or eventual. It cannot change later. By default it is strong if
# rings.replicas is at least 3, or if there is a single storage pod.
consistency: ""

# Whether the store has all the defaults of a new one, among them public buckets and TLS between pods: true, false or auto.
# With auto, the chart finds out at the first installation or upgrade. With Argo CD or "helm template" it cannot.
newStore: auto

# A ConfigMap of further CA certificates in PEM format, for Keystone and Barbican.
existingCAConfigMap: ""

rings:
  # These two cannot be changed later. Allow about 100 partitions per pod at the largest size.
  partPower: 10
  replicas: 3
  # How many storage pods hold data; the pods with higher ordinals are drained. 0 means all.
  nodes: 0
  minPartHours: 1
  # The time within which every pod has loaded a changed ring.
  propagationSeconds: 300
  # When to continue a rebalance that takes several steps.
  schedule: "*/10 * * * *"
  # Rebalance although the cluster is not healthy, for example because its volumes are full.
  # Also remove a drained pod that still has async pendings.
  ignoreHealth: false
  # Build new rings although volumes exist. Only for volumes that have never held data.
  create: false
  # Never build new rings. With Argo CD or "helm template", set this after the first installation
  # to revoke the ring jobs' right to create ConfigMaps.
  forbidCreate: false
  resources: {}

storage:
  replicas: 3
  # Kubernetes does not let these two change later. The file system should be XFS.
  size: 100Gi
  storageClassName: ""
  # "required" puts every pod on a different Kubernetes node; "preferred" tries to.
  antiAffinity: required
  # How long all pods must have been ready before an update restarts the next one.
  minReadySeconds: 60
  resources: {}
  nodeSelector: {}
  tolerations: []

proxy:
  replicas: 2
  antiAffinity: preferred
  service:
    type: ClusterIP
    port: 8080
  resources: {}
  nodeSelector: {}
  tolerations: []

expirer:
  resources: {}

memcached:
  # Existing servers, as HOST:PORT. By default the chart runs one.
  servers: []
  image: memcached:1.6
  megabytes: 256
  resources: {}

s3:
  enabled: true
  region: us-east-1

auth:
  # tempauth or keystone
  type: tempauth
  # A Secret with the key auth.conf, which replaces the users or credentials below. It has the
  # section [filter:tempauth], or [filter:authtoken] and [filter:s3token].
  existingSecret: ""
  tempauth:
    # A user without "key" gets a generated one.
    users:
      - account: admin
        name: admin
        groups: [.admin]
    # https if clients reach the proxies through a TLS terminator.
    storageURLScheme: default
  keystone:
    # For example https://keystone.example.com:5000/v3
    url: ""
    region: ""
    username: swift
    password: ""
    project: service
    domain: Default
    operatorRoles: [admin, swiftoperator]

# The iam filter, which stores the users of "apus user" in the cluster. It needs s3.enabled.
iam:
  # true, false or auto, which means true unless auth.existingSecret is set. The chart generates the filter's secret, except
  # with auth.existingSecret: auth.conf then needs [filter:iam] with "secrets = ", and the output of "openssl rand -base64 32".
  enabled: auto

# Buckets, users and policies. A Job runs "apus apply" after each installation and upgrade, as the first user of tempauth.
apply:
  # The text of the file, as from --set-file apply.file=store.yaml.
  file: ""
  # A Secret with the variables that the file names. With Keystone or auth.existingSecret, it also needs AWS_ACCESS_KEY_ID
  # and AWS_SECRET_ACCESS_KEY.
  existingSecret: ""
  resources: {}

encryption:
  enabled: false
  # keymaster, kms_keymaster or kmip_keymaster
  keymaster: keymaster
  # A Secret with the key keymaster.conf. All its keys are mounted in /etc/keymaster.
  existingSecret: ""

# Further options by file, in Swift's syntax. They override those of the chart.
extraConfig:
  proxy-server: ""
  account-server: ""
  container-server: ""
  object-server: ""
  object-expirer: ""

# Mutual TLS for the connections to the storage pods.
nodeTLS:
  # off, accept, connect, require or auto, which is require for a new store and otherwise off.
  # Change it one step per upgrade, and let all pods restart after each.
  # With require, the storage pods' probes only check that the ports are open.
  mode: auto
  # A Secret with the keys ca.crt, tls.crt and tls.key, as cert-manager writes it. Renewals need no restart.
  # Every certificate of that CA is accepted, so it must issue no others. By default the chart generates one.
  existingSecret: ""

# Memcached, and storage servers without nodeTLS, have no authentication, so only this release's pods may reach them.
# This has no effect unless the cluster's network plugin enforces NetworkPolicies.
networkPolicy: true

podSecurityContext:
  runAsNonRoot: true
  runAsUser: 100
  runAsGroup: 100
  fsGroup: 100
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile:
    type: RuntimeDefault
