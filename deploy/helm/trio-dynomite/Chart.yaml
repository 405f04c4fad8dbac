apiVersion: v2
name: trio-dynomite
description: A masterless, replicated, Redis-compatible database, with a StatefulSet for each rack
type: application
version: 0.6.0
appVersion: 0.6.0
kubeVersion: ">=1.27.0-0"
