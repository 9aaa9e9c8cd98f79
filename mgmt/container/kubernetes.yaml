# SPDX-License-Identifier: Apache-2.0
# Three Cairn nodes. Create the Secret "cairn" first; see docs/reference/helm-chart.md.
#
# This Service gives each pod a name. Pods need their peers' addresses before they are ready.
apiVersion: v1
kind: Service
metadata:
  name: cairn
spec:
  clusterIP: None
  ipFamilies: [IPv4]
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: cairn
  ports:
    - {name: shard-0, port: 7400, protocol: UDP}
---
# Redis clients connect here.
apiVersion: v1
kind: Service
metadata:
  name: cairn-redis
spec:
  selector:
    app.kubernetes.io/name: cairn
  ports:
    - {name: redis, port: 6379}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: cairn
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: cairn
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: cairn
spec:
  serviceName: cairn
  replicas: 3
  # No pod becomes ready before all are running in a new cluster, or a majority later.
  podManagementPolicy: Parallel
  minReadySeconds: 10
  selector:
    matchLabels:
      app.kubernetes.io/name: cairn
  template:
    metadata:
      labels:
        app.kubernetes.io/name: cairn
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      affinity:
        podAntiAffinity:
          # Remove this to try Cairn on fewer than three Kubernetes nodes.
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels:
                  app.kubernetes.io/name: cairn
      containers:
        - name: cairn
          image: cairn:0.8.0
          env:
            - name: CAIRN_NODES
              value: cairn-0.cairn,cairn-1.cairn,cairn-2.cairn
            - name: CAIRN_ADDRESS
              valueFrom:
                fieldRef: {fieldPath: status.podIP}
            - name: CAIRN_SETTINGS
              value: memory.value_bytes=256MiB storage.wal_bytes=1GiB
          ports:
            - {name: redis, containerPort: 6379}
          readinessProbe:
            exec:
              command: [cairnctl, api, /v1/health]
            periodSeconds: 5
            timeoutSeconds: 5
          resources:
            requests: {cpu: "1", memory: 1Gi}
            limits: {memory: 1Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - {name: data, mountPath: /var/lib/cairn}
            - {name: run, mountPath: /run/cairn}
            - {name: secrets, mountPath: /etc/cairn/secrets, readOnly: true}
      volumes:
        - name: run
          emptyDir: {medium: Memory}
        - name: secrets
          secret: {secretName: cairn, defaultMode: 0440}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 4Gi}
