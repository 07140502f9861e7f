apiVersion: v2
name: raftsman
description: A Kafka cluster in one StatefulSet, without custom resources
type: application
version: 0.7.0
appVersion: 0.7.0
keywords: [kafka, streaming]
