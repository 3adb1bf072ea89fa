apiVersion: v2
name: weir
description: A Kafka-compatible streaming server that keeps its data in an object store
type: application
version: 0.8.0
appVersion: "0.8.0"
# For the label with the number of a StatefulSet's pod.
kubeVersion: ">=1.29.0-0"
