# For clients.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "esker.name" . }}
  labels:
    {{- include "esker.labels" . | nindent 4 }}
  {{- with .Values.service.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ .Values.service.type }}
  selector:
    {{- include "esker.selector" . | nindent 4 }}
  ports:
    - name: s3
      port: {{ .Values.service.port }}
      targetPort: s3
---
# Health and metrics of any node that is ready. Nobody has to sign there, so it is a service of its own.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "esker.name" . }}-console
  labels:
    {{- include "esker.labels" . | nindent 4 }}
spec:
  selector:
    {{- include "esker.selector" . | nindent 4 }}
  ports:
    - name: console
      port: 9001
      targetPort: console
---
# Gives each pod its name, also before it is ready: the nodes have to find one another to become so.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "esker.nodes" . }}
  labels:
    {{- include "esker.labels" . | nindent 4 }}
    app.kubernetes.io/component: nodes
  annotations:
    # Without their names, the pods of an uninstalled release would wait for one another until their timeout.
    helm.sh/resource-policy: keep
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    {{- include "esker.selector" . | nindent 4 }}
  ports:
    - name: cluster
      port: 9100
      targetPort: cluster
    - name: console
      port: 9001
      targetPort: console
    {{- if .Values.settings.metrics_address }}
    - name: metrics
      port: {{ include "esker.port" (list . "metrics_address" "") }}
      targetPort: metrics
    {{- end }}
