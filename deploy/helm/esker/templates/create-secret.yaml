{{/*
Creates the Secret with random keys, unless there is one. The job may create Secrets, and neither read, change nor delete any.
*/}}
{{- if not .Values.secret.name }}
{{- $rules := list (dict "apiGroups" (list "") "resources" (list "secrets") "verbs" (list "create")) }}
{{- include "esker.account" (list . "create-secret" "pre-install,pre-upgrade" $rules) }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "esker.name" . }}-create-secret
  labels:
    {{- include "esker.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: pre-install,pre-upgrade
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  backoffLimit: 3
  template:
    spec:
      serviceAccountName: {{ include "esker.name" . }}-create-secret
      {{- include "esker.jobPod" . | nindent 6 }}
      containers:
        - name: create-secret
          image: {{ include "esker.image" . }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args: [kubernetes, create-secret, {{ include "esker.secret" . }}]
          terminationMessagePolicy: FallbackToLogsOnError
          securityContext:
            {{- include "esker.containerSecurity" . | nindent 12 }}
          resources: {{ toJson (.Values.jobResources | default dict) }}
{{- end }}
