{{/*
Before an upgrade takes pods away, their nodes hand over what they have and leave the cluster. If they can't, the release fails,
and the pods stay. The job may delete the claims of pods that are too many, and no others. Without shrinkTo it only checks that
no node would go. A rollback runs the job of the revision that it returns to, with that revision's values, which may still have
shrinkTo. So rollbacks have a job of their own, which only checks.
*/}}
{{- $name := include "esker.name" . }}
{{- $indexDisks := splitList "," (include "esker.indexDisks" .) | compact }}
{{- $disks := concat (splitList "," (include "esker.disks" .)) $indexDisks }}
{{- $claims := list }}
{{- range $ordinal := untilStep (int .Values.nodes) 64 1 }}
{{- range $disks }}
{{- $claims = append $claims (printf "%s-%s-%d" . $name $ordinal) }}
{{- end }}
{{- end }}
{{- range $job, $hook := dict "shrink" "pre-upgrade" "keep" "pre-rollback" }}
{{- $mayShrink := and (eq $job "shrink") (eq (int $.Values.shrinkTo) (int $.Values.nodes)) }}
{{- $rules := list (dict "apiGroups" (list "apps") "resources" (list "statefulsets") "resourceNames" (list $name) "verbs" (list "get")) }}
{{- $rules = append $rules (dict "apiGroups" (list "") "resources" (list "configmaps") "verbs" (list "create")) }}
{{- $rules = append $rules (dict "apiGroups" (list "") "resources" (list "configmaps") "resourceNames" (list (printf "%s-store" (include "esker.name" $))) "verbs" (list "get")) }}
{{- if and $mayShrink $claims }}
{{- $rules = append $rules (dict "apiGroups" (list "") "resources" (list "persistentvolumeclaims") "resourceNames" $claims "verbs" (list "delete")) }}
{{- end }}
{{- include "esker.account" (list $ $job $hook $rules) }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-{{ $job }}
  labels:
    {{- include "esker.labels" $ | nindent 4 }}
  annotations:
    helm.sh/hook: {{ $hook }}
    # After the Secret is there.
    helm.sh/hook-weight: "1"
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  backoffLimit: 0
  template:
    spec:
      serviceAccountName: {{ $name }}-{{ $job }}
      {{- include "esker.jobPod" $ | nindent 6 }}
      containers:
        - name: shrink
          image: {{ include "esker.image" $ }}
          imagePullPolicy: {{ $.Values.image.pullPolicy }}
          args:
            - kubernetes
            - shrink
            - {{ $name }}
            - --nodes={{ $.Values.nodes }}
            - --service={{ include "esker.nodes" $ }}
            {{- range $disks }}
            - --claim={{ . }}
            {{- end }}
          env:
            {{- if not $mayShrink }}
            - name: ESKER_KEEP_NODES
              value: "true"
            {{- end }}
            - name: ESKER_RECORD_STORE
              value: "true"
            {{- with $.Values.settings.stop_notice }}
            - name: ESKER_STOP_NOTICE
              value: {{ join "," . | quote }}
            {{- end }}
            - name: ESKER_ENDPOINT
              value: {{ include "esker.nodes" $ }}:9100
            {{- include "esker.secretEnv" (list $ "ESKER_CLUSTER_SECRET" "cluster-secret") | nindent 12 }}
          terminationMessagePolicy: FallbackToLogsOnError
          securityContext:
            {{- include "esker.containerSecurity" $ | nindent 12 }}
          resources: {{ toJson ($.Values.jobResources | default dict) }}
{{- end }}
