# SPDX-License-Identifier: Apache-2.0
apiVersion: v2
name: cairn
description: A replicated key-value store with a Redis gateway
version: 0.8.0
appVersion: 0.8.0
kubeVersion: ">=1.25.0-0"
