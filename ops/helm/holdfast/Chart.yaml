apiVersion: v2
name: holdfast
description: A highly available SMTP relay with a replicated queue
type: application
version: 0.8.0-dev
appVersion: 0.8.0-dev
kubeVersion: ">=1.27.0-0"
keywords: [smtp, mail, relay]
