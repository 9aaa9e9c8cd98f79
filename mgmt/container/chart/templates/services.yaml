# SPDX-License-Identifier: Apache-2.0
{{- $name := include "cairn.name" . }}
# Names the pods for their peers and for libcairn. Pods need their peers' addresses before they are ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  labels: {{- include "cairn.labels" . | nindent 4 }}
spec:
  clusterIP: None
  ipFamilies: [IPv4]
  publishNotReadyAddresses: true
  selector: {{- include "cairn.selector" . | nindent 4 }}
  ports:
    - {name: shard-0, port: 7400, protocol: UDP}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-redis
  labels: {{- include "cairn.labels" . | nindent 4 }}
spec:
  ipFamilies: [IPv4]
  selector: {{- include "cairn.selector" . | nindent 4 }}
  ports:
    {{- range $port, $number := include "cairn.ports" . | fromYaml }}
    - {name: {{ $port }}, port: {{ $number }}}
    {{- end }}
