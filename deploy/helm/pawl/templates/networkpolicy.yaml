{{- if .Values.networkPolicy.enabled }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "pawl.name" . }}
  namespace: {{ .Release.Namespace }}
  labels: {{- include "pawl.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels: {{- include "pawl.selector" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - ports: [{port: 7401}]
      from:
        - podSelector:
            matchLabels: {{- include "pawl.selector" . | nindent 14 }}
    - ports: [{port: 8080}]
      {{- with .Values.networkPolicy.clients }}
      from:
        # The nodes and the upgrade hook.
        - podSelector:
            matchLabels: {{- include "pawl.releaseLabels" $ | nindent 14 }}
        {{- toYaml . | nindent 8 }}
      {{- end }}
    - ports: [{port: 9090}]
      {{- with .Values.networkPolicy.metrics }}
      from: {{- toYaml . | nindent 8 }}
      {{- end }}
{{- end }}
