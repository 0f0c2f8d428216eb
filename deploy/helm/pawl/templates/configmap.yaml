# The size is not part of the pod template, so that scaling restarts no pod. It matters only for the bootstrap.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "pawl.name" . }}
  namespace: {{ .Release.Namespace }}
  labels: {{- include "pawl.labels" . | nindent 4 }}
data:
  expect: {{ .Values.replicas | quote }}
