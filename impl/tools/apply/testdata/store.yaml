# Every setting, once.
x-reader: &reader
  Version: 2012-10-17
  Statement:
    - {Effect: Allow, Action: s3:GetObject, Resource: "arn:aws:s3:::logs/*", Condition: {Bool: {aws:SecureTransport: false}}}
targets:
  hook:
    url: {env: HOOK_URL}
    token: {file: token.txt}
    accounts: ["*"]
    limit: 500
  plain: {url: "http://127.0.0.1:9"}
  offsite:
    url: {env: STORE_URL}
    rate: 50MiB
policies:
  Read-Logs:
    path: /teams/
    description: 'Reads <logs> & "nothing" else'
    tags: {owner: ops}
    document: *reader
  admin: {document: {file: deny.json}}
providers:
  https://login.example.com/realms/acme:
    clientIDs: [apus, console]
    tags: {a: b}
groups:
  analysts:
    path: /teams/
    policies: [read-logs, IAMReadOnlyAccess]
    buckets: {photos: read-only}
  empty:
users:
  backup:
    buckets: {backups/: read-write, logs/2027/: read-only}
    tags: {team: ops, blank: ""}
    keys:
      backup: {secret: {env: BACKUP_SECRET}, expires: 2999-01-31}
      APUKAAAAAAAAAAAAAAAA: {disabled: true}
  ann:
    path: /people/
    groups: analysts
    policies: [read-write, admin, "arn:aws:iam::aws:policy/AdministratorAccess"]
    inline: {own: *reader}
    disabled: true
    keys:
      expired: {expires: 2001-01-01}
  "007":
roles:
  staff:
    description: For ann
    maxSessionDuration: 7200
    tags: {a: b}
    policies: read-only
    trust: '{"Statement": {"Effect": "Allow", "Action": "sts:AssumeRole", "Principal": {"AWS": "arn:aws:iam::test:user/ann"}}}'
buckets:
  backups:
    objectLock: true
    retention: {mode: governance, days: 30}
    quota: 500GiB
    tags: {cost: "yes", "a b": é}
  photos:
    anonymous: download
    publicAccessBlock: {blockPublicAcls: true, blockPublicPolicy: true}
    cors:
      - {origins: ["https://*.example.com"], methods: [GET, PUT], headers: "*", exposeHeaders: ETag, maxAgeSeconds: 0}
    notifications:
      - {target: Hook, events: "s3:ObjectCreated:*", prefix: in/, suffix: .jpg}
      - {id: gone, target: "arn:minio:sqs::plain:webhook", events: ["s3:ObjectRemoved:*"]}
      - {id: topic, target: "arn:aws:sns:us-east-1:test:hook", events: ["s3:ObjectTagging:*"]}
    replication:
      - {target: offsite, bucket: copy, prefix: a/, deleteMarkers: true, existingObjects: true, replicaModifications: true}
      - {id: tagged, target: offsite, bucket: copy, priority: 2, prefix: b/, tags: {keep: "true"}, disabled: true}
  logs:
    versioning: suspended
    policy:
      Statement: {Effect: Allow, Principal: {AWS: "arn:aws:iam::test:user/backup"}, Action: s3:GetBucketTagging, Resource: "arn:aws:s3:::logs"}
    lifecycle:
      - {prefix: tmp/, expireDays: 7}
      - {id: old, tags: {a: b}, largerThan: 1MiB, smallerThan: 1000000000, expireDate: 2999-01-01, disabled: true}
      - {noncurrentDays: 30, keepNoncurrent: 3, expireDeleteMarkers: true, abortUploadDays: 2}
  plain:
