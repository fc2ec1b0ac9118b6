apiVersion: v2
name: apus
description: An object store with the Swift and S3 APIs
type: application
version: 0.1.0
kubeVersion: ">=1.30.0-0"
