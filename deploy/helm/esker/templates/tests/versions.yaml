# `helm test` stores, overwrites and restores an object.
apiVersion: v1
kind: Pod
metadata:
  name: {{ include "esker.name" . }}-test
  labels:
    {{- include "esker.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: test
    helm.sh/hook-delete-policy: before-hook-creation
spec:
  automountServiceAccountToken: false
  {{- include "esker.jobPod" . | nindent 2 }}
  containers:
    - name: test
      image: {{ include "esker.image" . }}
      imagePullPolicy: {{ .Values.image.pullPolicy }}
      args: [kubernetes, test]
      env:
        {{- include "esker.clientEnv" . | nindent 8 }}
        {{- include "esker.secretEnv" (list . "ESKER_ROOT_ACCESS_KEY" "root-access-key") | nindent 8 }}
        {{- include "esker.secretEnv" (list . "ESKER_ROOT_SECRET_KEY" "root-secret-key") | nindent 8 }}
      securityContext:
        {{- include "esker.containerSecurity" . | nindent 8 }}
      resources: {{ toJson (.Values.jobResources | default dict) }}
      {{- with include "esker.caMounts" . }}
      volumeMounts:
        {{- . | nindent 8 }}
      {{- end }}
  {{- with include "esker.caVolumes" . }}
  volumes:
    {{- . | nindent 4 }}
  {{- end }}
