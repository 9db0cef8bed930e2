apiVersion: v2
name: holdfast
description: A highly available SMTP relay with a replicated queue
type: application
version: 0.7.0
appVersion: 0.7.0
kubeVersion: ">=1.27.0-0"
keywords: [smtp, mail, relay]
