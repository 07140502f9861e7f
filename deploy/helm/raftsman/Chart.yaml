apiVersion: v2
name: raftsman
description: A Kafka cluster in one StatefulSet, without an operator
type: application
version: 0.6.0
appVersion: 0.6.0
keywords: [kafka, streaming]
