{{- /* SPDX-License-Identifier: Apache-2.0 */}}
{{- /* Rejects the values that values.schema.json cannot. This file creates no object. */}}
{{- $name := include "cairn.name" . }}

{{- with .Values.backups }}
  {{- if and .destination (not .recipients) }}
    {{- fail "backups.destination needs backups.recipients. Run age-keygen, and pass its public key." }}
  {{- end }}
  {{- if and (hasPrefix "/" .destination) (not (and .existingClaim (regexMatch "^/backups/[^/]+$" .destination))) }}
    {{- fail (printf "backups.destination %s is not shared by the pods. Use REMOTE:PATH, or /backups/NAME with backups.existingClaim." .destination) }}
  {{- end }}
{{- end }}

{{- range $database, $db := .Values.hosted }}
  {{- if not (or $db.port $db.tlsPort) }}
    {{- fail (printf "hosted.%s has no port. Set port or tlsPort." $database) }}
  {{- end }}
  {{- if and $db.tlsPort (not $.Values.tls.secret) }}
    {{- fail (printf "hosted.%s.tlsPort needs a certificate. Set tls.secret." $database) }}
  {{- end }}
{{- end }}

{{- if and .Values.tls.clientCertificates (not .Values.tls.secret) }}
  {{- fail "tls.clientCertificates needs a certificate. Set tls.secret." }}
{{- end }}

{{- if and .Values.monitoring.podMonitor (not .Values.monitoring.enabled) }}
  {{- fail "monitoring.podMonitor needs the metrics port. Set monitoring.enabled." }}
{{- end }}

{{- /* Stopping members that have not been removed can cost the cluster its majority. */}}
{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
  {{- range $id := untilStep (int $.Values.replicas) (int .spec.replicas) 1 }}
    {{- $claim := lookup "v1" "PersistentVolumeClaim" $.Release.Namespace (printf "data-%s-%d" $name $id) }}
    {{- if and $claim (not $claim.metadata.deletionTimestamp) }}
      {{- fail (printf "replicas=%d would stop node %d. First run cairnctl node remove, and kubectl delete pvc %s --wait=false." (int $.Values.replicas) $id $claim.metadata.name) }}
    {{- end }}
  {{- end }}
{{- end }}
