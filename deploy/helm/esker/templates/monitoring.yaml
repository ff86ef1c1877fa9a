{{- $monitoring := .Values.monitoring }}
{{- if $monitoring.serviceMonitor.enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ include "esker.name" . }}
  labels:
    {{- include "esker.labels" . | nindent 4 }}
    {{- with $monitoring.serviceMonitor.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  selector:
    matchLabels:
      {{- include "esker.release" . | nindent 6 }}
      app.kubernetes.io/component: nodes
  endpoints:
    - port: {{ include "esker.healthPort" . }}
      path: /metrics
      interval: {{ $monitoring.serviceMonitor.interval }}
      relabelings:
        - targetLabel: job
          replacement: {{ include "esker.job" . }}
        # A pod keeps its name, and not its address.
        - sourceLabels: [__meta_kubernetes_pod_name]
          targetLabel: instance
{{- end }}
{{- if $monitoring.rules.enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ include "esker.name" . }}
  labels:
    {{- include "esker.labels" . | nindent 4 }}
    {{- with $monitoring.rules.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  {{- .Files.Get "files/alerts.yml" | nindent 2 }}
    # Prometheus forgets a pod that is gone, so that nobody would miss it.
    - name: esker-kubernetes
      rules:
        - alert: EskerPodMissing
          expr: (count(up{job={{ include "esker.job" . | quote }}} == 1) or vector(0)) < {{ .Values.nodes }}
          for: 5m
          labels: {severity: warning}
          annotations:
            summary: "Of {{ .Values.nodes }} pods of {{ include "esker.name" . }}, only {{ "{{ $value }}" }} answer"
            description: "Pods are missing, or Prometheus does not reach them. `kubectl describe pod` says what is in the way."
{{- end }}
{{- if $monitoring.dashboard.enabled }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "esker.name" . }}-dashboard
  labels:
    {{- include "esker.labels" . | nindent 4 }}
    {{- with $monitoring.dashboard.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
data:
  esker.json: |-
    {{- .Files.Get "files/dashboard.json" | nindent 4 }}
{{- end }}
