{{/*
Once a pod is ready, creates the ConfigMap NAME-store, after which empty volumes don't become a new store. For a release that was
installed without it, the job before each upgrade does the same.
*/}}
{{- $rules := list (dict "apiGroups" (list "apps") "resources" (list "statefulsets") "resourceNames" (list (include "esker.name" .)) "verbs" (list "get")) }}
{{- $rules = append $rules (dict "apiGroups" (list "") "resources" (list "configmaps") "verbs" (list "create")) }}
{{- include "esker.hookAccount" (list . "record-store" "post-install" $rules) }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "esker.name" . }}-record-store
  labels:
    {{- include "esker.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: post-install
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  backoffLimit: 3
  template:
    spec:
      serviceAccountName: {{ include "esker.name" . }}-record-store
      {{- include "esker.jobPod" . | nindent 6 }}
      containers:
        - name: record-store
          image: {{ include "esker.image" . }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args: [kubernetes, record-store, {{ include "esker.name" . }}]
          terminationMessagePolicy: FallbackToLogsOnError
          securityContext:
            {{- include "esker.containerSecurity" . | nindent 12 }}
          resources: {{ toJson (.Values.jobResources | default dict) }}
