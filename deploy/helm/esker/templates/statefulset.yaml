{{- if eq (int .Values.nodes) 2 }}
{{- fail "nodes: one, or at least three. Two are worse than one, because a write needs both" }}
{{- end }}
{{- if regexMatch "^(127\\.|localhost:|\\[::1\\])" (toString (.Values.settings.metrics_address | default .Values.settings.console_address)) }}
{{- fail "settings: Kubernetes can't probe a loopback address; set metrics_address to one such as 0.0.0.0:9002" }}
{{- end }}
{{- $name := include "esker.name" . }}
{{- $disks := splitList "," (include "esker.disks" .) }}
{{- $indexDisks := splitList "," (include "esker.indexDisks" .) | compact }}
{{- if and $indexDisks (not .Values.storage.nodePerDisk) }}
{{- fail "storage.index.disks needs storage.nodePerDisk=true" }}
{{- end }}
{{- $apply := .Values.apply | default dict }}
{{- $annotations := deepCopy (.Values.podAnnotations | default dict) }}
{{- if $apply.file }}
{{- if include "esker.isOldImage" . }}
{{- fail "apply.file needs an image of 0.6 or later" }}
{{- else if regexMatch "^[^\\s=#\\[]+$" $apply.file }}
{{- fail "apply.file takes the text of the file, not its name: use --set-file apply.file=FILE" }}
{{- else if gt (len $apply.file) 200000 }}
{{- fail "apply.file has more than 200,000 bytes, which don't fit into a pod: run `esker apply` instead" }}
{{- end }}
{{- /* A ConfigMap would change under the pods that are not replaced yet. */}}
{{- $_ := set $annotations "esker/apply" $apply.file }}
{{- else if $apply.secrets }}
{{- fail "apply.secrets needs apply.file" }}
{{- end }}
{{- $keyService := .Values.keyService | default dict }}
{{- $hasAccount := and $keyService.url (hasPrefix "kubernetes:" (toString $keyService.login)) }}
{{- if $keyService.url }}
{{- if include "esker.isOldImage" . }}
{{- fail "keyService needs an image of 0.6 or later" }}
{{- else if not (.Values.keyRing).secret }}
{{- fail "keyService needs keyRing.secret" }}
{{- else if not $keyService.login }}
{{- fail "keyService needs keyService.login" }}
{{- else if eq (empty $hasAccount) (empty $keyService.secret) }}
{{- fail "keyService.secret is needed for the logins approle and token, and only for them" }}
{{- end }}
{{- end }}
{{- $ldap := .Values.ldap | default dict }}
{{- if $ldap.url }}
{{- if include "esker.isOldImage" . }}
{{- fail "ldap needs an image of 0.6 or later" }}
{{- end }}
{{- range list "schema" "bindDn" "secret" "userBase" }}
{{- if not (get $ldap .) }}
{{- fail (printf "ldap needs ldap.%s" .) }}
{{- end }}
{{- end }}
{{- else if compact (values $ldap) }}
{{- fail "ldap needs ldap.url" }}
{{- end }}
{{- if $hasAccount }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}
  labels:
    {{- include "esker.labels" . | nindent 4 }}
---
{{- end }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels:
    {{- include "esker.labels" . | nindent 4 }}
spec:
  replicas: {{ .Values.nodes }}
  serviceName: {{ include "esker.nodes" . }}
  # No node is ready before all have formed the cluster. An upgrade still goes from one to the next.
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      {{- include "esker.selector" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "esker.selector" . | nindent 8 }}
        {{- with .Values.podLabels }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      {{- with $annotations }}
      annotations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      automountServiceAccountToken: false
      {{- if $hasAccount }}
      serviceAccountName: {{ $name }}
      {{- end }}
      # Variables that begin with ESKER_ are settings.
      enableServiceLinks: false
      # Besides the wait: time for load balancers to notice, for open requests (30 s), and to close the files.
      terminationGracePeriodSeconds: {{ add .Values.stopWaitSeconds 60 }}
      {{- with .Values.image.pullSecrets }}
      imagePullSecrets:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      securityContext:
        {{- toYaml .Values.podSecurityContext | nindent 8 }}
      containers:
        - name: esker
          image: {{ include "esker.image" . }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args: [server]
          {{- if $apply.secrets }}
          {{- include "esker.applyEnv" . | nindent 10 }}
          {{- end }}
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: ESKER_CLUSTER_ADDRESS
              value: $(POD_NAME).{{ include "esker.nodes" . }}:9100
            # Not a part of this template, so that a new node restarts no other one.
            - name: ESKER_PEERS
              valueFrom:
                configMapKeyRef:
                  name: {{ $name }}
                  key: peers
            # Once this ConfigMap exists, pods with empty volumes may join the store, but never found a new one.
            - name: ESKER_FORBID_NEW_STORE
              valueFrom:
                configMapKeyRef:
                  name: {{ $name }}-store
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
            - name: {{ empty .Values.storage.nodePerDisk | ternary "ESKER_DATA_DIR" "ESKER_DISK" }}
              value: {{ range $index, $disk := $disks }}{{ if $index }},{{ end }}/{{ $disk }}{{ end }}
            {{- with $indexDisks }}
            - name: ESKER_INDEX_DISK
              value: /{{ join ",/" . }}
            {{- end }}
            {{- include "esker.secretEnv" (list . "ESKER_CLUSTER_SECRET" "cluster-secret") | nindent 12 }}
            {{- include "esker.secretEnv" (list . "ESKER_ROOT_ACCESS_KEY" "root-access-key") | nindent 12 }}
            {{- include "esker.secretEnv" (list . "ESKER_ROOT_SECRET_KEY" "root-secret-key") | nindent 12 }}
            {{- with (.Values.keyRing).secret }}
            - name: ESKER_KEY_RING
              valueFrom:
                secretKeyRef:
                  name: {{ . }}
                  key: key-ring
            {{- end }}
            {{- if .Values.tls.secret }}
            - name: ESKER_TLS_CERT
              value: /etc/esker/tls/tls.crt
            - name: ESKER_TLS_KEY
              value: /etc/esker/tls/tls.key
            {{- end }}
            {{- if .Values.secret.old }}
            - name: ESKER_OLD_CLUSTER_SECRET_FILE
              value: /etc/esker/old/cluster-secret
            {{- end }}
            {{- if $apply.file }}
            - name: ESKER_APPLY
              value: /etc/esker/apply/store.toml
            {{- end }}
            {{- $defaults := dict "cluster_listen" "0.0.0.0:9100" "stop_notice" "5s" }}
            {{- if and .Values.ingress.s3.host (not (contains "*" .Values.ingress.s3.host)) }}
            {{- $scheme := empty .Values.ingress.s3.tlsSecret | ternary "http" "https" }}
            {{- $_ := set $defaults "public_url" (printf "%s://%s" $scheme .Values.ingress.s3.host) }}
            {{- end }}
            {{- if $keyService.url }}
            {{- $_ := set $defaults "key_service" $keyService.url }}
            {{- $_ := set $defaults "key_service_login" $keyService.login }}
            {{- $_ := set $defaults "key_service_secret_file" "/etc/esker/key-service/secret" }}
            {{- if $keyService.caSecret }}
            {{- $_ := set $defaults "key_service_ca_file" "/etc/esker/key-service/ca.crt" }}
            {{- end }}
            {{- end }}
            {{- if $ldap.url }}
            {{- $_ := set $defaults "ldap_url" $ldap.url }}
            {{- $_ := set $defaults "ldap_schema" $ldap.schema }}
            {{- $_ := set $defaults "ldap_bind_dn" $ldap.bindDn }}
            {{- $_ := set $defaults "ldap_user_base" $ldap.userBase }}
            {{- $_ := set $defaults "ldap_secret_file" "/etc/esker/ldap/password" }}
            {{- if $ldap.caSecret }}
            {{- $_ := set $defaults "ldap_ca_file" "/etc/esker/ldap/ca.crt" }}
            {{- end }}
            {{- end }}
            {{- range $key, $value := merge (dict) .Values.settings $defaults }}
            - name: ESKER_{{ upper $key }}
              {{- if kindIs "slice" $value }}
              value: {{ join "," $value | quote }}
              {{- else if kindIs "string" $value }}
              value: {{ $value | quote }}
              {{- else }}
              value: {{ toJson $value | quote }}
              {{- end }}
            {{- end }}
            {{- with .Values.env }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          ports:
            - name: s3
              containerPort: {{ include "esker.port" (list . "address" 9000) }}
            - name: console
              containerPort: {{ include "esker.port" (list . "console_address" 9001) }}
            {{- if .Values.settings.metrics_address }}
            - name: metrics
              containerPort: {{ include "esker.port" (list . "metrics_address" "") }}
            {{- end }}
            - name: cluster
              containerPort: 9100
          startupProbe:
            httpGet:
              path: /health/live
              port: {{ include "esker.healthPort" . }}
            periodSeconds: 1
            timeoutSeconds: 10
            failureThreshold: 120
          # Restarts a process that does not answer, and never one that only waits for others.
          livenessProbe:
            httpGet:
              path: /health/live
              port: {{ include "esker.healthPort" . }}
            periodSeconds: 10
            timeoutSeconds: 10
            failureThreshold: 6
          readinessProbe:
            httpGet:
              path: /health/ready?draining=fail
              port: {{ include "esker.healthPort" . }}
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
                  - --timeout={{ .Values.stopWaitSeconds }}s
          securityContext:
            {{- include "esker.containerSecurity" . | nindent 12 }}
          {{- with .Values.resources }}
          resources:
            {{- toYaml . | nindent 12 }}
          {{- end }}
          volumeMounts:
            {{- range concat $disks $indexDisks }}
            - name: {{ . }}
              mountPath: /{{ . }}
            {{- end }}
            {{- if .Values.tls.secret }}
            - name: tls
              mountPath: /etc/esker/tls
              readOnly: true
            {{- end }}
            {{- if .Values.secret.old }}
            - name: old-secret
              mountPath: /etc/esker/old
              readOnly: true
            {{- end }}
            {{- if $apply.file }}
            - name: apply
              mountPath: /etc/esker/apply
              readOnly: true
            {{- end }}
            {{- if $keyService.url }}
            - name: key-service
              mountPath: /etc/esker/key-service
              readOnly: true
            {{- end }}
            {{- if $ldap.url }}
            - name: ldap
              mountPath: /etc/esker/ldap
              readOnly: true
            {{- end }}
            {{- with .Values.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
      {{- if or .Values.tls.secret .Values.secret.old $apply.file $keyService.url $ldap.url .Values.extraVolumes }}
      volumes:
        {{- with .Values.tls.secret }}
        - name: tls
          secret:
            secretName: {{ . }}
            defaultMode: 0440
        {{- end }}
        {{- with .Values.secret.old }}
        - name: old-secret
          secret:
            secretName: {{ . }}
            defaultMode: 0440
            items:
              - {key: cluster-secret, path: cluster-secret}
        {{- end }}
        {{- if $apply.file }}
        {{- include "esker.applyVolume" . | nindent 8 }}
        {{- end }}
        {{- if $keyService.url }}
        - name: key-service
          projected:
            defaultMode: 0440
            sources:
              {{- if $hasAccount }}
              - serviceAccountToken:
                  path: secret
                  {{- with $keyService.audience }}
                  audience: {{ quote . }}
                  {{- end }}
              {{- else }}
              - secret:
                  name: {{ $keyService.secret }}
                  items:
                    - {key: secret, path: secret}
              {{- end }}
              {{- with $keyService.caSecret }}
              - secret:
                  name: {{ . }}
                  items:
                    - {key: ca.crt, path: ca.crt}
              {{- end }}
        {{- end }}
        {{- if $ldap.url }}
        - name: ldap
          projected:
            defaultMode: 0440
            sources:
              - secret:
                  name: {{ $ldap.secret }}
                  items:
                    - {key: password, path: password}
              {{- with $ldap.caSecret }}
              - secret:
                  name: {{ . }}
                  items:
                    - {key: ca.crt, path: ca.crt}
              {{- end }}
        {{- end }}
        {{- with .Values.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      {{- end }}
      topologySpreadConstraints:
        {{- range $topology, $key := dict "zones" "topology.kubernetes.io/zone" "machines" "kubernetes.io/hostname" }}
        - topologyKey: {{ $key }}
          maxSkew: 1
          whenUnsatisfiable: {{ get $.Values.spread $topology }}
          labelSelector:
            matchLabels:
              {{- include "esker.selector" $ | nindent 14 }}
        {{- end }}
      {{- with .Values.nodeSelector }}
      nodeSelector:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.tolerations }}
      tolerations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      affinity:
        {{- include "esker.affinity" . | nindent 8 }}
      {{- with .Values.priorityClassName }}
      priorityClassName: {{ . }}
      {{- end }}
  # The claims stay whatever happens to the set, so that its data comes back with its pods.
  persistentVolumeClaimRetentionPolicy:
    whenDeleted: Retain
    whenScaled: Retain
  volumeClaimTemplates:
    {{- range concat $disks $indexDisks }}
    {{- $storage := has . $indexDisks | ternary $.Values.storage.index $.Values.storage }}
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: {{ . }}
        labels:
          {{- include "esker.selector" $ | nindent 10 }}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with $storage.className }}
        storageClassName: {{ . }}
        {{- end }}
        resources:
          requests:
            storage: {{ required "storage.size or storage.index.size is missing" $storage.size }}
    {{- end }}
