{{/*
Once a pod is ready, creates the ConfigMap NAME-store, after which empty volumes don't become a new store. It is not a hook, since
it may have to wait longer than Helm does. The job before each upgrade also tries once, before any pod is replaced.
*/}}
{{- define "esker.recordStoreSpec" -}}
# Never gives up. Only the container restarts, so failed pods don't pile up.
backoffLimit: 1000000
template:
  spec:
    serviceAccountName: {{ include "esker.name" . }}-record-store
    {{- set (include "esker.jobPod" . | fromYaml) "restartPolicy" "OnFailure" | toYaml | nindent 4 }}
    containers:
      - name: record-store
        image: {{ include "esker.image" . }}
        imagePullPolicy: {{ .Values.image.pullPolicy }}
        args: [kubernetes, record-store, {{ include "esker.name" . }}]
        terminationMessagePolicy: FallbackToLogsOnError
        securityContext:
          {{- include "esker.containerSecurity" . | nindent 10 }}
        resources: {{ toJson (.Values.jobResources | default dict) }}
{{- end }}
{{- $spec := include "esker.recordStoreSpec" . }}
{{- $rules := list (dict "apiGroups" (list "apps") "resources" (list "statefulsets") "resourceNames" (list (include "esker.name" .)) "verbs" (list "get")) }}
{{- $rules = append $rules (dict "apiGroups" (list "") "resources" (list "configmaps") "verbs" (list "create")) }}
{{- include "esker.jobAccount" (list . "record-store" "" $rules) }}
---
apiVersion: batch/v1
kind: Job
metadata:
  # A Job is immutable, so each revision replaces it. The spec counts too, since `helm template` always renders revision 1.
  name: {{ include "esker.name" . }}-record-store-{{ print .Release.Revision $spec | sha256sum | trunc 8 }}
  labels:
    {{- include "esker.labels" . | nindent 4 }}
    app.kubernetes.io/component: record-store
spec:
  {{- $spec | nindent 2 }}
