{{- /* SPDX-License-Identifier: Apache-2.0 */}}
{{- /*
These objects are hooks, so that no upgrade, rollback or uninstallation changes them. Like the
volumes, the Secret outlives the release.
*/}}
{{- if .Release.IsInstall }}
{{- $name := include "cairn.name" . }}
{{- $secret := lookup "v1" "Secret" .Release.Namespace (include "cairn.secret" .) }}
{{- $claim := "" }}
{{- range $id := until 7 }}
  {{- with lookup "v1" "PersistentVolumeClaim" $.Release.Namespace (printf "data-%s-%d" $name $id) }}
    {{- $claim = .metadata.name }}
  {{- end }}
{{- end }}

{{- if not (or $secret .Values.existingSecret) }}
{{- if $claim }}
  {{- fail (printf "The volume %s exists, but its Secret %s does not. Set existingSecret, or delete the volumes." $claim $name) }}
{{- end }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
  labels: {{- include "cairn.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: pre-install
stringData:
  cluster-id: {{ randBytes 32 | sha256sum | trunc 16 | quote }}
  redis-password: {{ randBytes 32 | sha256sum | trunc 32 | quote }}
  cluster.keys: |
    nodes required
    clients required
    encrypt yes
    serial 1
    secret {{ randBytes 32 | sha256sum }}
    end
{{- end }}
---
{{- /*
The nodes of a new cluster may format their volumes for 15 minutes. "helm template" sees no volumes,
and no existingSecret either, so it cannot tell that such a cluster is new.
*/}}
{{- $new := and (not $claim) (or $secret (not .Values.existingSecret)) }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-init
  labels: {{- include "cairn.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: pre-install
data:
  until: {{ if $new }}{{ now | dateModify "15m" | unixEpoch | quote }}{{ else }}"0"{{ end }}
{{- end }}
