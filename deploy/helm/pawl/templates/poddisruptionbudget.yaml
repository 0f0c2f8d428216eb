apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "pawl.name" . }}
  namespace: {{ .Release.Namespace }}
  labels: {{- include "pawl.labels" . | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "pawl.selector" . | nindent 6 }}
