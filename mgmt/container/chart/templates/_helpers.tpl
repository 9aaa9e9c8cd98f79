{{/* SPDX-License-Identifier: Apache-2.0 */}}

{{/* The length leaves space for the suffixes of Services and of the pods' revision labels. */}}
{{- define "cairn.name" -}}
{{- $name := .Release.Name }}
{{- if not (contains "cairn" $name) }}{{ $name = printf "%s-cairn" $name }}{{ end }}
{{- $name | trunc 50 | trimSuffix "-" }}
{{- end }}

{{- define "cairn.secret" -}}
{{ .Values.existingSecret | default (include "cairn.name" .) }}
{{- end }}

{{- define "cairn.selector" -}}
app.kubernetes.io/name: cairn
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "cairn.labels" -}}
{{ include "cairn.selector" . }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
{{- end }}

{{/* The gateway's ports, as a YAML map. */}}
{{- define "cairn.ports" -}}
{{- if or (not .Values.tls.secret) .Values.tls.plaintext }}
redis: 6379
{{- end }}
{{- if .Values.tls.secret }}
redis-tls: 6380
{{- end }}
{{- end }}

{{- define "cairn.nodes" -}}
{{- $name := include "cairn.name" . }}
{{- range $id := until (int .Values.replicas) }}{{ if $id }},{{ end }}{{ $name }}-{{ $id }}.{{ $name }}{{ end }}
{{- end }}

{{/* Helm reads integers as floating-point numbers, which it would print as 1e+06. */}}
{{- define "cairn.settings" -}}
{{- $all := dict "cluster.engine" .Values.engine "memory.value_bytes" .Values.size.values
      "memory.keys_max" .Values.size.keys "storage.wal_bytes" .Values.size.log }}
{{- if .Values.monitoring.enabled }}
  {{- $_ := set $all "metrics.listen" "0.0.0.0:7391" }}
{{- end }}
{{- if .Values.tls.secret }}
  {{- $_ := set $all "redis.tls_listen" "0.0.0.0:6380" }}
  {{- $_ := set $all "redis.tls_cert" "/etc/cairn/tls/tls.crt" }}
  {{- $_ := set $all "redis.tls_key" "/etc/cairn/tls/tls.key" }}
  {{- $_ := set $all "redis.announce" (printf "$(POD_NAME).%s.%s.svc" (include "cairn.name" .) .Release.Namespace) }}
  {{- if .Values.tls.clientCertificates }}{{ $_ := set $all "redis.tls_ca" "/etc/cairn/tls/ca.crt" }}{{ end }}
  {{- if not .Values.tls.plaintext }}{{ $_ := set $all "redis.listen" "" }}{{ end }}
{{- end }}
{{- range $name, $value := .Values.settings }}{{ $_ := set $all $name $value }}{{ end }}
{{- range $name, $value := $all }} {{ $name }}={{ if kindIs "float64" $value }}{{ int64 $value }}{{ else }}{{ $value }}{{ end }}{{ end }}
{{- end }}

{{/* Every option is explicit, so that a rollback also resets those that were added. */}}
{{- define "cairn.hosted" -}}
{{- range $name, $db := .Values.hosted }}
  {{- printf "%s --memory %s --port %d --tls-port %d " $name $db.memory (int $db.port) (int $db.tlsPort) }}
  {{- printf "--pops %s --eviction %s --keyspace-events %s; " (default "at-least-once" $db.pops)
        (default "noeviction" $db.eviction) (default "off" $db.keyspaceEvents) }}
{{- end }}
{{- end }}

{{- define "cairn.backups" -}}
{{- with .Values.backups }}
  {{- printf "%s --every %s --at %s --keep %d" .destination .every .at (int .keep) }}
  {{- printf " --continuous %s" (default "off" .continuous) }}
  {{- range .recipients }} --recipient {{ . }}{{ end }}
{{- end }}
{{- end }}
