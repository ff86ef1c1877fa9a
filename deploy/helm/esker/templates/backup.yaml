{{- $backup := .Values.backup | default dict }}
{{- if $backup.schedule }}
{{- if eq (empty $backup.bucket) (empty $backup.claim) }}
{{- fail "backup: set either backup.bucket or backup.claim, to say where backups go" }}
{{- end }}
{{- if not $backup.secret }}
{{- fail "backup.secret: name a Secret with AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY of a user who has esker:CreateBackup" }}
{{- end }}
{{- $mounts := concat (include "esker.caMounts" . | fromYamlArray) (.Values.extraVolumeMounts | default list) }}
{{- $volumes := concat (include "esker.caVolumes" . | fromYamlArray) (.Values.extraVolumes | default list) }}
{{- with $backup.claim }}
{{- $mounts = append $mounts (dict "name" "backups" "mountPath" "/backups") }}
{{- $volumes = append $volumes (dict "name" "backups" "persistentVolumeClaim" (dict "claimName" .)) }}
{{- end }}
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ include "esker.name" . }}-backup
  labels:
    {{- include "esker.labels" . | nindent 4 }}
spec:
  schedule: {{ $backup.schedule | quote }}
  {{- with $backup.timeZone }}
  timeZone: {{ . | quote }}
  {{- end }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      # A retry would add a backup that counts towards `keep`, if it was the prune that failed or data is lost.
      backoffLimit: 0
      # A job that hangs would keep all later ones from starting.
      activeDeadlineSeconds: {{ $backup.activeDeadlineSeconds | default 86400 | int }}
      template:
        metadata:
          labels:
            {{- include "esker.release" . | nindent 12 }}
            app.kubernetes.io/component: backup
        spec:
          automountServiceAccountToken: false
          {{- with $backup.serviceAccountName }}
          serviceAccountName: {{ . }}
          {{- end }}
          {{- include "esker.jobPod" . | nindent 10 }}
          containers:
            - name: backup
              image: {{ include "esker.image" . }}
              imagePullPolicy: {{ .Values.image.pullPolicy }}
              args:
                - backup
                - {{ $backup.bucket | default (printf "/backups/%s" (include "esker.name" .)) | quote }}
                {{- with $backup.keep }}
                - --keep={{ int . }}
                {{- end }}
              envFrom:
                - secretRef:
                    name: {{ $backup.secret }}
              env:
                {{- include "esker.clientEnv" . | nindent 16 }}
                {{- with $backup.endpoint }}
                - name: ESKER_BACKUP_ENDPOINT
                  value: {{ . | quote }}
                {{- end }}
                {{- with $backup.region }}
                - name: ESKER_BACKUP_REGION
                  value: {{ . | quote }}
                {{- end }}
                {{- with $backup.env }}
                {{- toYaml . | nindent 16 }}
                {{- end }}
              terminationMessagePolicy: FallbackToLogsOnError
              securityContext:
                {{- include "esker.containerSecurity" . | nindent 16 }}
              resources: {{ toJson ($backup.resources | default dict) }}
              volumeMounts: {{ toJson $mounts }}
          volumes: {{ toJson $volumes }}
{{- end }}
