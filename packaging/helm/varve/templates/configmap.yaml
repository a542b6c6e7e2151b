apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .Release.Name }}
  labels: {{- include "varve.selector" . | nindent 4 }}
data:
  varve.json: {{ toPrettyJson .Values.config | quote }}
