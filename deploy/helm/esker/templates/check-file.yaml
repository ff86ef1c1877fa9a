{{/*
Refuses an upgrade whose apply.file has a mistake. Once the StatefulSet has changed, every pod that is deleted comes back with the
new file, so a file that stops nodes could cost the quorum.
*/}}
{{- if (.Values.apply).file }}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "esker.name" . }}-check
  labels:
    {{- include "esker.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: pre-upgrade
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  backoffLimit: 0
  template:
    metadata:
      annotations:
        esker/apply: {{ toJson .Values.apply.file }}
    spec:
      automountServiceAccountToken: false
      {{- include "esker.jobPod" . | nindent 6 }}
      containers:
        - name: check
          image: {{ include "esker.image" . }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args: [server, --check-config, --apply=/etc/esker/apply/store.toml]
          {{- include "esker.applyEnv" . | nindent 10 }}
          volumeMounts:
            - {name: apply, mountPath: /etc/esker/apply, readOnly: true}
          terminationMessagePolicy: FallbackToLogsOnError
          securityContext:
            {{- include "esker.containerSecurity" . | nindent 12 }}
          resources: {{ toJson (.Values.jobResources | default dict) }}
      volumes:
        {{- include "esker.applyVolume" . | nindent 8 }}
{{- end }}
