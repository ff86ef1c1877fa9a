{{/* The name of everything: the release's, with "esker" in it. */}}
{{- define "esker.name" -}}
{{- $name := contains "esker" .Release.Name | ternary .Release.Name (printf "%s-esker" .Release.Name) -}}
{{- if gt (len $name) 40 -}}
{{- fail (printf "the release's name is too long: %q has more than 40 characters" $name) -}}
{{- end -}}
{{- $name -}}
{{- end -}}

{{- define "esker.release" -}}
app.kubernetes.io/name: esker
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end -}}

{{/* The pods that are nodes, and no job's. */}}
{{- define "esker.selector" -}}
{{ include "esker.release" . }}
app.kubernetes.io/component: node
{{- end -}}

{{- define "esker.labels" -}}
{{ include "esker.release" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
{{- end -}}

{{- define "esker.image" -}}
{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}
{{- end -}}

{{/* Not empty if the image's tag names a release before 0.6. */}}
{{- define "esker.isOldImage" -}}
{{ regexFind "^v?0\\.[0-5]([^0-9]|$)" (.Values.image.tag | default "") }}
{{- end -}}

{{/* The headless service: pods call one another POD.SERVICE. */}}
{{- define "esker.nodes" -}}
{{ include "esker.name" . }}-nodes
{{- end -}}

{{- define "esker.secret" -}}
{{ .Values.secret.name | default (include "esker.name" .) }}
{{- end -}}

{{/* An environment variable from the Secret: (list CONTEXT VARIABLE KEY). */}}
{{- define "esker.secretEnv" -}}
- name: {{ index . 1 }}
  valueFrom:
    secretKeyRef:
      name: {{ include "esker.secret" (index . 0) }}
      key: {{ index . 2 }}
{{- end -}}

{{/* The names of the volumes, separated by commas: data, data-2 and so on. */}}
{{- define "esker.disks" -}}
data{{ range $disk := untilStep 2 (int (add1 .Values.storage.disks)) 1 }},data-{{ $disk }}{{ end }}
{{- end -}}

{{/* The same for index volumes: index, index-2, index-3. With --reuse-values from an older chart, storage.index is missing. */}}
{{- define "esker.indexDisks" -}}
{{ slice (list "index" "index-2" "index-3") 0 (int (.Values.storage.index).disks) | join "," }}
{{- end -}}

{{/* The scheme of S3. */}}
{{- define "esker.scheme" -}}
{{ empty .Values.tls.secret | ternary "http" "https" }}
{{- end -}}

{{/* The port of an address among the settings: (list CONTEXT KEY DEFAULT). */}}
{{- define "esker.port" -}}
{{ get (index . 0).Values.settings (index . 1) | default (index . 2) | toString | splitList ":" | last }}
{{- end -}}

{{/* The name of the port with health and metrics. */}}
{{- define "esker.healthPort" -}}
{{ empty .Values.settings.metrics_address | ternary "console" "metrics" }}
{{- end -}}

{{/* How the pods of tests and backups reach S3. They need esker.caMounts and esker.caVolumes, too. */}}
{{- define "esker.clientEnv" -}}
- name: AWS_ENDPOINT_URL
  value: {{ .Values.tls.publicUrl | default (printf "%s://%s.%s.svc:%d" (include "esker.scheme" .) (include "esker.name" .) .Release.Namespace (int .Values.service.port)) }}
{{- with .Values.settings.region }}
- name: ESKER_REGION
  value: {{ . | quote }}
{{- end }}
{{- if include "esker.caMounts" . }}
- name: AWS_CA_BUNDLE
  value: /etc/esker/tls/ca.crt
{{- end }}
{{- end -}}

{{- define "esker.caMounts" -}}
{{- if include "esker.caVolumes" . -}}
- {name: tls, mountPath: /etc/esker/tls, readOnly: true}
{{- end -}}
{{- end -}}

{{- define "esker.caVolumes" -}}
{{- if and .Values.tls.secret (not .Values.tls.publicUrl) -}}
- name: tls
  secret:
    secretName: {{ .Values.tls.secret }}
    items:
      - {key: ca.crt, path: ca.crt}
{{- end -}}
{{- end -}}

{{/* By "esker" at its beginning, the alert rules and the dashboard find a cluster. */}}
{{- define "esker.job" -}}
esker/{{ .Release.Namespace }}/{{ include "esker.name" . }}
{{- end -}}

{{/*
The given affinity, and a preference for machines without another node. The spread constraints are not enough: the scheduler
ignores all soft ones on a machine that lacks the label of any of them, and many machines have no zone.
*/}}
{{- define "esker.affinity" -}}
{{- $affinity := deepCopy (.Values.affinity | default dict) }}
{{- $anti := $affinity.podAntiAffinity | default dict }}
{{- $selector := dict "matchLabels" (include "esker.selector" . | fromYaml) }}
{{- $term := dict "weight" 100 "podAffinityTerm" (dict "topologyKey" "kubernetes.io/hostname" "labelSelector" $selector) }}
{{- $key := "preferredDuringSchedulingIgnoredDuringExecution" }}
{{- $_ := set $anti $key (append (get $anti $key | default list) $term) }}
{{- toYaml (set $affinity "podAntiAffinity" $anti) }}
{{- end -}}

{{/* What every container is allowed: nothing. */}}
{{- define "esker.containerSecurity" -}}
allowPrivilegeEscalation: false
readOnlyRootFilesystem: true
capabilities:
  drop: [ALL]
{{- end -}}

{{/* A service account and its rights: (list CONTEXT NAME HOOKS RULES). HOOKS is empty unless it is for a hook. */}}
{{- define "esker.account" -}}
{{- $context := index . 0 }}
{{- $name := printf "%s-%s" (include "esker.name" $context) (index . 1) }}
{{- range $kind := list "ServiceAccount" "Role" "RoleBinding" }}
---
apiVersion: {{ eq $kind "ServiceAccount" | ternary "v1" "rbac.authorization.k8s.io/v1" }}
kind: {{ $kind }}
metadata:
  name: {{ $name }}
  labels:
    {{- include "esker.labels" $context | nindent 4 }}
  {{- with index $ 2 }}
  annotations:
    helm.sh/hook: {{ . }}
    helm.sh/hook-weight: "-1"
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
  {{- end }}
{{- if eq $kind "Role" }}
rules: {{ toJson (index $ 3) }}
{{- else if eq $kind "RoleBinding" }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ $name }}
subjects:
  - kind: ServiceAccount
    name: {{ $name }}
    namespace: {{ $context.Release.Namespace }}
{{- end }}
{{- end }}
{{- end -}}

{{/* What all pods of jobs and tests have in common. */}}
{{- define "esker.jobPod" -}}
restartPolicy: Never
enableServiceLinks: false
{{- with .Values.image.pullSecrets }}
imagePullSecrets:
  {{- toYaml . | nindent 2 }}
{{- end }}
securityContext:
  {{- toYaml .Values.podSecurityContext | nindent 2 }}
{{- with .Values.nodeSelector }}
nodeSelector:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.tolerations }}
tolerations:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- end -}}

{{/* The variables to which apply.file may refer. Nodes must still restart once such a Secret is deleted. */}}
{{- define "esker.applyEnv" -}}
{{- with .Values.apply.secrets -}}
envFrom:
  {{- range . }}
  - secretRef:
      name: {{ quote . }}
      optional: true
  {{- end }}
{{- end }}
{{- end -}}

{{/* The pod's annotation esker/apply as store.toml, with the files to which it may refer. */}}
{{- define "esker.applyVolume" -}}
- name: apply
  projected:
    defaultMode: 0440
    sources:
      {{- range .Values.apply.secrets }}
      - secret:
          name: {{ quote . }}
          optional: true
      {{- end }}
      - downwardAPI:
          items:
            - path: store.toml
              fieldRef:
                fieldPath: metadata.annotations['esker/apply']
{{- end -}}
