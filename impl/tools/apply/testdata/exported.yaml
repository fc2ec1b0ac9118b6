targets:
  hook:
    url: {env: APUS_TARGET_HOOK_URL}
    token: {env: APUS_TARGET_HOOK_TOKEN}
    accounts: ['*']
    limit: 500
  offsite:
    url: {env: APUS_TARGET_OFFSITE_URL}
    rate: 50MiB
  plain:
    url: http://127.0.0.1:9
policies:
  Read-Logs:
    path: /teams/
    description: Reads <logs> & "nothing" else
    tags:
      owner: ops
    document:
      Version: "2012-10-17"
      Statement:
        - Effect: Allow
          Action: s3:GetObject
          Resource: arn:aws:s3:::logs/*
          Condition:
            Bool:
              aws:SecureTransport: false
  admin:
    document:
      Version: "2012-10-17"
      Statement:
        - Effect: Deny
          Action: s3:DeleteBucket
          Resource: '*'
providers:
  https://login.example.com/realms/acme:
    clientIDs: [apus, console]
    tags:
      a: b
groups:
  analysts:
    path: /teams/
    policies: [IAMReadOnlyAccess, Read-Logs]
    buckets:
      photos: read-only
  empty: {}
users:
  "007": {}
  ann:
    path: /people/
    policies: [AdministratorAccess, read-write, admin]
    inline:
      own:
        Version: "2012-10-17"
        Statement:
          - Effect: Allow
            Action: s3:GetObject
            Resource: arn:aws:s3:::logs/*
            Condition:
              Bool:
                aws:SecureTransport: false
    groups: [analysts]
    disabled: true
  backup:
    buckets:
      backups: read-write
      logs/2027/: read-only
    tags:
      blank: ""
      team: ops
    keys:
      APUKAAAAAAAAAAAAAAAA:
        disabled: true
      backup:
        expires: "2999-01-31T00:00:00Z"
roles:
  staff:
    policies: [read-only]
    description: For ann
    tags:
      a: b
    maxSessionDuration: 7200
    trust:
      Statement:
        Effect: Allow
        Action: sts:AssumeRole
        Principal:
          AWS: arn:aws:iam::test:user/ann
buckets:
  backups:
    versioning: enabled
    objectLock: true
    retention:
      mode: governance
      days: 30
    quota: 500GiB
    tags:
      a b: é
      cost: "yes"
  logs:
    versioning: suspended
    policy:
      Statement:
        Effect: Allow
        Principal:
          AWS: arn:aws:iam::test:user/backup
        Action: s3:GetBucketTagging
        Resource: arn:aws:s3:::logs
    lifecycle:
      - id: rule-1
        prefix: tmp/
        expireDays: 7
      - id: old
        disabled: true
        tags:
          a: b
        largerThan: 1MiB
        smallerThan: 1000000000
        expireDate: "2999-01-01T00:00:00Z"
      - id: rule-3
        expireDeleteMarkers: true
        noncurrentDays: 30
        keepNoncurrent: 3
        abortUploadDays: 2
  photos:
    versioning: enabled
    policy:
      Statement:
        - Action:
            - s3:GetBucketLocation
            - s3:ListBucket
          Effect: Allow
          Principal:
            AWS:
              - '*'
          Resource:
            - arn:aws:s3:::photos
        - Action:
            - s3:GetObject
          Effect: Allow
          Principal:
            AWS:
              - '*'
          Resource:
            - arn:aws:s3:::photos/*
      Version: "2012-10-17"
    publicAccessBlock:
      blockPublicAcls: true
      blockPublicPolicy: true
    cors:
      - headers: ['*']
        methods: [GET, PUT]
        origins: ['https://*.example.com']
        exposeHeaders: [ETag]
        maxAgeSeconds: 0
    notifications:
      - id: gone
        target: arn:minio:sqs::plain:webhook
        events: ['s3:ObjectRemoved:*']
      - id: rule-1
        target: hook
        events: ['s3:ObjectCreated:*']
        prefix: in/
        suffix: .jpg
      - id: topic
        target: arn:aws:sns:us-east-1:test:hook
        events: ['s3:ObjectTagging:*']
    replication:
      - id: rule-1
        target: offsite
        bucket: copy
        prefix: a/
        deleteMarkers: true
        existingObjects: true
        replicaModifications: true
      - id: tagged
        disabled: true
        target: offsite
        bucket: copy
        priority: 2
        prefix: b/
        tags:
          keep: "true"
  plain: {}
