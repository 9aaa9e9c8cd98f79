# SPDX-License-Identifier: Apache-2.0
{{- $name := include "cairn.name" . }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{- include "cairn.labels" . | nindent 4 }}
spec:
  serviceName: {{ $name }}
  replicas: {{ .Values.replicas }}
  # No pod becomes ready before all are running in a new cluster, or a majority later.
  podManagementPolicy: Parallel
  minReadySeconds: 10
  selector:
    matchLabels: {{- include "cairn.selector" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "cairn.labels" . | nindent 8 }}
      annotations: {{- toYaml .Values.podAnnotations | nindent 8 }}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      {{- with .Values.image.pullSecrets }}
      imagePullSecrets:
        {{- range . }}
        - name: {{ . | quote }}
        {{- end }}
      {{- end }}
      {{- range $field := list "nodeSelector" "tolerations" "topologySpreadConstraints" "priorityClassName" "serviceAccountName" }}
      {{- with get $.Values $field }}
      {{ $field }}: {{ toJson . }}
      {{- end }}
      {{- end }}
      {{- $zones := .Values.zoneSpread | default "preferred" }}
      {{- if and (ne $zones "none") (not .Values.topologySpreadConstraints) }}
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: {{ eq $zones "required" | ternary "DoNotSchedule" "ScheduleAnyway" }}
          labelSelector:
            matchLabels: {{- include "cairn.selector" . | nindent 14 }}
      {{- end }}
      securityContext: {{- toYaml .Values.podSecurityContext | nindent 8 }}
      affinity:
        podAntiAffinity:
          {{- $term := dict "topologyKey" "kubernetes.io/hostname"
                "labelSelector" (dict "matchLabels" (include "cairn.selector" . | fromYaml)) }}
          {{- if eq .Values.antiAffinity "required" }}
          requiredDuringSchedulingIgnoredDuringExecution: [{{ toJson $term }}]
          {{- else }}
          preferredDuringSchedulingIgnoredDuringExecution: [{weight: 100, podAffinityTerm: {{ toJson $term }}}]
          {{- end }}
      containers:
        - name: cairn
          image: "{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
            - name: CAIRN_ADDRESS
              valueFrom:
                fieldRef: {fieldPath: status.podIP}
            - name: CAIRN_INIT_UNTIL
              valueFrom:
                configMapKeyRef: {name: {{ $name }}-init, key: until, optional: true}
            - {name: CAIRN_NODES, value: {{ include "cairn.nodes" . | quote }}}
            - {name: CAIRN_SETTINGS, value: {{ include "cairn.settings" . | trim | quote }}}
            {{- if .Values.hosted }}
            - {name: CAIRN_HOSTED, value: {{ include "cairn.hosted" . | trim | quote }}}
            {{- end }}
            {{- if .Values.backups.destination }}
            - {name: CAIRN_BACKUPS, value: {{ include "cairn.backups" . | quote }}}
            {{- end }}
            {{- if .Values.backups.rcloneSecret }}
            - {name: RCLONE_CONFIG, value: /etc/cairn/rclone/rclone.conf}
            {{- end }}
            {{- with .Values.restore.from }}
            - {name: CAIRN_RESTORE, value: {{ quote . }}}
            {{- end }}
            {{- with .Values.restore.until }}
            - {name: CAIRN_RESTORE_UNTIL, value: {{ quote . }}}
            {{- end }}
            {{- if .Values.restore.keySecret }}
            - {name: CAIRN_BACKUP_KEY, value: /etc/cairn/restore/backup-key.txt}
            {{- end }}
          ports:
            {{- range $port, $number := include "cairn.ports" . | fromYaml }}
            - {name: {{ $port }}, containerPort: {{ $number }}}
            {{- end }}
            {{- if .Values.monitoring.enabled }}
            - {name: metrics, containerPort: 7391}
            {{- end }}
          readinessProbe:
            exec:
              command: [cairnctl, api, /v1/health]
            periodSeconds: 5
            timeoutSeconds: 5
          resources: {{- toYaml .Values.resources | nindent 12 }}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          {{- $secrets := dict "secrets" (include "cairn.secret" .) "tls" .Values.tls.secret
                "rclone" .Values.backups.rcloneSecret "restore" .Values.restore.keySecret }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/cairn}
            - {name: run, mountPath: /run/cairn}
            - {name: tmp, mountPath: /var/tmp}
            {{- range $volume, $secret := $secrets }}
            {{- if $secret }}
            - {name: {{ $volume }}, mountPath: /etc/cairn/{{ $volume }}, readOnly: true}
            {{- end }}
            {{- end }}
            {{- if .Values.backups.existingClaim }}
            - {name: backups, mountPath: /backups}
            {{- end }}
      volumes:
        - name: run
          emptyDir: {medium: Memory}
        - name: tmp
          emptyDir: {}
        {{- range $volume, $secret := $secrets }}
        {{- if $secret }}
        - name: {{ $volume }}
          secret: {secretName: {{ quote $secret }}, defaultMode: 0440, optional: {{ eq $volume "restore" }}}
        {{- end }}
        {{- end }}
        {{- with .Values.backups.existingClaim }}
        - name: backups
          persistentVolumeClaim: {claimName: {{ quote . }}}
        {{- end }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: {storage: {{ .Values.storage.size }}}
{{- if gt (int .Values.replicas) 1 }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}
  labels: {{- include "cairn.labels" . | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "cairn.selector" . | nindent 6 }}
{{- end }}
