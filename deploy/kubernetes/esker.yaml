# Three nodes, for those without Helm. For one node, set replicas to 1 and keep only the first of the peers.
#
# It needs a Secret called esker, and contains none: docs/kubernetes.md says how to make it. This file follows from the chart:
#
#   helm template esker deploy/helm/esker --no-hooks --set secret.name=esker --set nodes=3 --set recordStore=false
---
# Source: esker/templates/disruptions.yaml
# Machines are emptied one node of the cluster at a time.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: esker
  labels:
    app.kubernetes.io/name: esker
    app.kubernetes.io/instance: esker
    app.kubernetes.io/version: "0.6.0"
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: esker
      app.kubernetes.io/instance: esker
      app.kubernetes.io/component: node
---
# Source: esker/templates/peers.yaml
# New nodes read this at their first start: they form a cluster, or join the one that some of these belong to.
apiVersion: v1
kind: ConfigMap
metadata:
  name: esker
  labels:
    app.kubernetes.io/name: esker
    app.kubernetes.io/instance: esker
    app.kubernetes.io/version: "0.6.0"
data:
  peers: esker-0.esker-nodes:9100,esker-1.esker-nodes:9100,esker-2.esker-nodes:9100
---
# Source: esker/templates/services.yaml
# For clients.
apiVersion: v1
kind: Service
metadata:
  name: esker
  labels:
    app.kubernetes.io/name: esker
    app.kubernetes.io/instance: esker
    app.kubernetes.io/version: "0.6.0"
spec:
  type: ClusterIP
  selector:
    app.kubernetes.io/name: esker
    app.kubernetes.io/instance: esker
    app.kubernetes.io/component: node
  ports:
    - name: s3
      port: 9000
      targetPort: s3
---
# Source: esker/templates/services.yaml
# Health and metrics of any node that is ready. Nobody has to sign there, so it is a service of its own.
apiVersion: v1
kind: Service
metadata:
  name: esker-console
  labels:
    app.kubernetes.io/name: esker
    app.kubernetes.io/instance: esker
    app.kubernetes.io/version: "0.6.0"
spec:
  selector:
    app.kubernetes.io/name: esker
    app.kubernetes.io/instance: esker
    app.kubernetes.io/component: node
  ports:
    - name: console
      port: 9001
      targetPort: console
---
# Source: esker/templates/services.yaml
# Gives each pod its name, also before it is ready: the nodes have to find one another to become so.
apiVersion: v1
kind: Service
metadata:
  name: esker-nodes
  labels:
    app.kubernetes.io/name: esker
    app.kubernetes.io/instance: esker
    app.kubernetes.io/version: "0.6.0"
    app.kubernetes.io/component: nodes
  annotations:
    # Without their names, the pods of an uninstalled release would wait for one another until their timeout.
    helm.sh/resource-policy: keep
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: esker
    app.kubernetes.io/instance: esker
    app.kubernetes.io/component: node
  ports:
    - name: cluster
      port: 9100
      targetPort: cluster
    - name: console
      port: 9001
      targetPort: console
---
# Source: esker/templates/statefulset.yaml
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: esker
  labels:
    app.kubernetes.io/name: esker
    app.kubernetes.io/instance: esker
    app.kubernetes.io/version: "0.6.0"
spec:
  replicas: 3
  serviceName: esker-nodes
  # No node is ready before all have formed the cluster. An upgrade still goes from one to the next.
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      app.kubernetes.io/name: esker
      app.kubernetes.io/instance: esker
      app.kubernetes.io/component: node
  template:
    metadata:
      labels:
        app.kubernetes.io/name: esker
        app.kubernetes.io/instance: esker
        app.kubernetes.io/component: node
    spec:
      automountServiceAccountToken: false
      # Variables that begin with ESKER_ are settings.
      enableServiceLinks: false
      # Besides the wait: time for load balancers to notice, for open requests (30 s), and to close the files.
      terminationGracePeriodSeconds: 180
      securityContext:
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: esker
          image: esker:0.6.0
          imagePullPolicy: IfNotPresent
          args: [server]
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: ESKER_CLUSTER_ADDRESS
              value: $(POD_NAME).esker-nodes:9100
            # Not a part of this template, so that a new node restarts no other one.
            - name: ESKER_PEERS
              valueFrom:
                configMapKeyRef:
                  name: esker
                  key: peers
            # Once this ConfigMap exists, pods with empty volumes may join the store, but never found a new one.
            - name: ESKER_FORBID_NEW_STORE
              valueFrom:
                configMapKeyRef:
                  name: esker-store
                  key: exists
                  optional: true
            # Empty before Kubernetes 1.35, which copies the machine's zone to its pods.
            - name: ESKER_ZONE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.labels['topology.kubernetes.io/zone']
            - name: ESKER_HOST
              valueFrom:
                fieldRef:
                  fieldPath: spec.nodeName
            - name: ESKER_DATA_DIR
              value: /data
            - name: ESKER_CLUSTER_SECRET
              valueFrom:
                secretKeyRef:
                  name: esker
                  key: cluster-secret
            - name: ESKER_ROOT_ACCESS_KEY
              valueFrom:
                secretKeyRef:
                  name: esker
                  key: root-access-key
            - name: ESKER_ROOT_SECRET_KEY
              valueFrom:
                secretKeyRef:
                  name: esker
                  key: root-secret-key
            - name: ESKER_CLUSTER_LISTEN
              value: "0.0.0.0:9100"
            - name: ESKER_NEW_BUCKETS
              value: "versioned"
            - name: ESKER_STOP_NOTICE
              value: "5s"
          ports:
            - name: s3
              containerPort: 9000
            - name: console
              containerPort: 9001
            - name: cluster
              containerPort: 9100
          startupProbe:
            httpGet:
              path: /health/live
              port: console
            periodSeconds: 1
            timeoutSeconds: 10
            failureThreshold: 120
          # Restarts a process that does not answer, and never one that only waits for others.
          livenessProbe:
            httpGet:
              path: /health/live
              port: console
            periodSeconds: 10
            timeoutSeconds: 10
            failureThreshold: 6
          readinessProbe:
            httpGet:
              path: /health/ready?draining=fail
              port: console
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 2
          lifecycle:
            preStop:
              exec:
                # Returns when no other node lacks data. Nothing is drained: the node comes back with its volumes.
                command:
                  - /usr/bin/esker
                  - admin
                  - upgrade
                  - check
                  - --wait
                  - --timeout=120s
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          resources:
            requests:
              cpu: 250m
              memory: 1Gi
          volumeMounts:
            - name: data
              mountPath: /data
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: esker
              app.kubernetes.io/instance: esker
              app.kubernetes.io/component: node
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: esker
              app.kubernetes.io/instance: esker
              app.kubernetes.io/component: node
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
          - podAffinityTerm:
              labelSelector:
                matchLabels:
                  app.kubernetes.io/component: node
                  app.kubernetes.io/instance: esker
                  app.kubernetes.io/name: esker
              topologyKey: kubernetes.io/hostname
            weight: 100
  # The claims stay whatever happens to the set, so that its data comes back with its pods.
  persistentVolumeClaimRetentionPolicy:
    whenDeleted: Retain
    whenScaled: Retain
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
        labels:
          app.kubernetes.io/name: esker
          app.kubernetes.io/instance: esker
          app.kubernetes.io/component: node
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: 100Gi
