{{/*
Once a pod is ready, creates the ConfigMap NAME-store, after which empty volumes don't become a new store. A hook could not wait
longer than Helm does, and a Job is immutable, which breaks rollbacks and image changes. The job before each upgrade also tries
once, before any pod is replaced.

A ConfigMap without an owner is given to the StatefulSet. Some clusters let only those who may delete an object change its owner.

With --reuse-values from an older chart, recordStore is missing, which means true. Images before 0.6 lack the command.
*/}}
{{- if and (ne (toString .Values.recordStore) "false") (not (include "esker.isOldImage" .)) }}
{{- $name := include "esker.name" . }}
{{- $rules := list (dict "apiGroups" (list "apps") "resources" (list "statefulsets") "resourceNames" (list $name) "verbs" (list "get")) }}
{{- $rules = append $rules (dict "apiGroups" (list "") "resources" (list "configmaps") "verbs" (list "create")) }}
{{- $rules = append $rules (dict "apiGroups" (list "") "resources" (list "configmaps") "resourceNames" (list (printf "%s-store" (include "esker.name" $))) "verbs" (list "get" "update" "delete")) }}
{{- include "esker.account" (list . "record-store" "" $rules) }}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}-record-store
  labels:
    {{- include "esker.labels" . | nindent 4 }}
spec:
  replicas: 1
  selector:
    matchLabels:
      {{- include "esker.release" . | nindent 6 }}
      app.kubernetes.io/component: record-store
  template:
    metadata:
      labels:
        {{- include "esker.release" . | nindent 8 }}
        app.kubernetes.io/component: record-store
    spec:
      serviceAccountName: {{ $name }}-record-store
      # The command has no state to save.
      terminationGracePeriodSeconds: 1
      {{- omit (include "esker.jobPod" . | fromYaml) "restartPolicy" | toYaml | nindent 6 }}
      containers:
        - name: record-store
          image: {{ include "esker.image" . }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args: [kubernetes, record-store, {{ $name }}]
          terminationMessagePolicy: FallbackToLogsOnError
          securityContext:
            {{- include "esker.containerSecurity" . | nindent 12 }}
          resources: {{ toJson (.Values.jobResources | default dict) }}
{{- end }}
