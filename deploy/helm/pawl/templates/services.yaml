apiVersion: v1
kind: Service
metadata:
  name: {{ include "pawl.name" . }}
  namespace: {{ .Release.Namespace }}
  labels: {{- include "pawl.labels" . | nindent 4 }}
  {{- with .Values.service.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ .Values.service.type }}
  selector: {{- include "pawl.selector" . | nindent 4 }}
  ports:
    - {name: https, port: {{ .Values.service.port }}, targetPort: https}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ include "pawl.name" . }}-peers
  namespace: {{ .Release.Namespace }}
  labels: {{- include "pawl.labels" . | nindent 4 }}
spec:
  clusterIP: None
  # The nodes must find each other before any of them can become ready.
  publishNotReadyAddresses: true
  selector: {{- include "pawl.selector" . | nindent 4 }}
  ports:
    - {name: https, port: 8080, targetPort: https}
    - {name: peer, port: 7401, targetPort: peer}
    - {name: metrics, port: 9090, targetPort: metrics}
