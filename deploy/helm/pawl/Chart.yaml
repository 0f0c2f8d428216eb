apiVersion: v2
name: pawl
description: A durable execution server. The chart runs a secure cluster of 1, 3 or 5 nodes.
type: application
# A release sets both versions to its own.
version: 0.6.0
appVersion: "0.6.0"
kubeVersion: ">=1.30.0-0"
keywords: [workflow, durable-execution, raft]
