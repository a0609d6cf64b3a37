apiVersion: v2
name: gregor
description: A broker that is compatible with Apache Kafka in its protocol, files and configuration keys
type: application
version: 0.7.0
appVersion: "0.7.0"
kubeVersion: ">=1.27.0-0"
keywords: [kafka, streaming, messaging]
