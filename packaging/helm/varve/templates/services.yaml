# One DNS name for each pod. The nodes must find each other before they are ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}-nodes
  labels: {{- include "varve.selector" . | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "varve.selector" . | nindent 4 }}
  ports:
    - {name: cluster, port: 7400}
    - {name: http, port: 8080}
---
# The first address for clients.
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}
  labels: {{- include "varve.selector" . | nindent 4 }}
spec:
  selector: {{- include "varve.selector" . | nindent 4 }}
  ports:
    - {name: kafka, port: 9092}
    - {name: http, port: 8080}
