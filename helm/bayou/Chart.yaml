apiVersion: v2
name: bayou
description: A Kafka broker whose topics are Delta Lake tables on an object store
type: application
version: 0.12.0
appVersion: 0.12.0
kubeVersion: ">=1.25.0-0"
keywords: [kafka, delta-lake, streaming, s3, gcs, azure]
