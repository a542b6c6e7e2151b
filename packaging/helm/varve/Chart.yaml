apiVersion: v2
name: varve
description: A cluster of varve brokers, which serve Kafka and HTTP clients
type: application
version: 0.7.0
appVersion: "0.7.0"
kubeVersion: ">=1.25.0-0"
