apiVersion: v2
name: sheepdog
description: Sheepdog volumes for Kubernetes, from an existing cluster or from the drives of labelled nodes
version: 0.4.0
appVersion: 0.4.0
kubeVersion: ">=1.34.0-0"
