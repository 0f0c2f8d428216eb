{{- if .Values.monitoring.prometheusRule.enabled }}
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ include "pawl.name" . }}
  namespace: {{ .Release.Namespace }}
  labels: {{- merge (include "pawl.labels" . | fromYaml) .Values.monitoring.prometheusRule.labels | toYaml | nindent 4 }}
spec:
  {{- /* The round trip through YAML gives quotes in expressions one spelling, whatever the file's style. */}}
  {{- $rules := .Files.Get "files/alerts.yaml" | fromYaml | toJson }}
  {{- $rules | replace `job=\"pawl\"` (printf `job=\"%s\"` (include "pawl.job" .)) | fromJson | toYaml | nindent 2 }}
{{- end }}
