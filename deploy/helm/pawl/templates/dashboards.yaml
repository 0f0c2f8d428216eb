{{- if .Values.monitoring.dashboards.enabled }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "pawl.name" . }}-dashboards
  namespace: {{ .Release.Namespace }}
  labels: {{- merge (include "pawl.labels" . | fromYaml) .Values.monitoring.dashboards.labels | toYaml | nindent 4 }}
data:
  {{- range $path, $_ := .Files.Glob "files/dashboards/*.json" }}
  pawl-{{ base $path }}: {{ $.Files.Get $path | quote }}
  {{- end }}
{{- end }}
