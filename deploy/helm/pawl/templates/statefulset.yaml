{{- include "pawl.validate" . -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ include "pawl.name" . }}
  namespace: {{ .Release.Namespace }}
  labels: {{- include "pawl.labels" . | nindent 4 }}
spec:
  replicas: {{ ternary 0 (int .Values.replicas) .Values.stopped }}
  serviceName: {{ include "pawl.name" . }}-peers
  # A node is not ready without a quorum, so the pods must start together.
  podManagementPolicy: Parallel
  minReadySeconds: {{ .Values.minReadySeconds }}
  updateStrategy:
    type: {{ .Values.updateStrategy }}
  persistentVolumeClaimRetentionPolicy:
    whenDeleted: Retain
    whenScaled: Retain
  selector:
    matchLabels: {{- include "pawl.selector" . | nindent 6 }}
  template:
    metadata:
      labels: {{- merge (include "pawl.selector" . | fromYaml) .Values.podLabels | toYaml | nindent 8 }}
      {{- with .Values.podAnnotations }}
      annotations: {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      {{- include "pawl.pod" . | nindent 6 }}
      serviceAccountName: {{ include "pawl.name" . }}
      # A shutdown takes at most 30 seconds after the drain period.
      terminationGracePeriodSeconds: {{ add .Values.drainSeconds 40 }}
      {{- if or .Values.nodeAffinity (ne .Values.antiAffinity "none") }}
      affinity:
        {{- with .Values.nodeAffinity }}
        nodeAffinity: {{- toYaml . | nindent 10 }}
        {{- end }}
        {{- if eq .Values.antiAffinity "required" }}
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {{- include "pawl.selector" . | nindent 18 }}
        {{- else if eq .Values.antiAffinity "preferred" }}
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {{- include "pawl.selector" . | nindent 20 }}
        {{- end }}
      {{- end }}
      {{- if .Values.spreadOverZones }}
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {{- include "pawl.selector" . | nindent 14 }}
      {{- end }}
      {{- if .Values.restore.from }}
      initContainers:
        - name: restore
          args: {{- concat (list "backup" "restore" .Values.restore.from "--data=/data" "--keys=/keys") .Values.restore.args | toYaml | nindent 12 }}
          {{- include "pawl.nodeContainer" . | nindent 10 }}
      {{- end }}
      containers:
        - name: pawl
          # Settings are arguments instead of a shared file, so that a bad one reaches only the first updated pod.
          args:
            - server
            - --data=/data
            - --listen=0.0.0.0:8080
            - --advertise=$(POD_NAME).{{ include "pawl.podDomain" . }}:8080
            - --peer-listen=0.0.0.0:7401
            - --peer-advertise=$(POD_NAME).{{ include "pawl.podDomain" . }}:7401
            - --metrics-listen=0.0.0.0:9090
            - --join={{ include "pawl.addresses" (list . 7401) }}
            - --auto-join
            - --gossip=false
            - {{ printf "--allow-hosts=%s" (include "pawl.serviceNames" .) | quote }}
            - --drain={{ .Values.drainSeconds }}s
            {{- if .Values.tls.secretName }}
            - --tls-cert-file=/tls/tls.crt
            - --tls-key-file=/tls/tls.key
            {{- end }}
            {{- with .Values.backup }}
            {{- if or .location .claimName }}
            - {{ printf "--backup=%s" (default "/backup" .location) | quote }}
            - --backup-keep-days={{ .keepDays }}
            {{- with .recipients }}
            - {{ printf "--backup-recipient=%s" (join "," .) | quote }}
            {{- end }}
            {{- end }}
            {{- end }}
            {{- range $name, $value := .Values.settings }}
            {{- /* Helm reads numbers in a values file as floats, and would print a million as 1e+06. */}}
            - {{ printf "--%s=%v" (replace "_" "-" $name) (ternary (int64 $value) $value (kindIs "float64" $value)) | quote }}
            {{- end }}
          {{- include "pawl.nodeContainer" . | nindent 10 }}
          ports:
            - {name: https, containerPort: 8080}
            - {name: peer, containerPort: 7401}
            - {name: metrics, containerPort: 9090}
          livenessProbe:
            httpGet: {path: /livez, port: 8080}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          # A node is not ready while it copies archived history, so rolling updates and evictions wait for the copy.
          readinessProbe:
            httpGet: {path: /readyz, port: 8080}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 3
      volumes:
        {{- include "pawl.keysVolume" . | nindent 8 }}
        - name: tmp
          emptyDir: {}
        {{- with .Values.tls.secretName }}
        - name: tls
          secret:
            secretName: {{ . | quote }}
            defaultMode: 288
        {{- end }}
        {{- with .Values.backup.claimName }}
        - name: backup
          persistentVolumeClaim:
            claimName: {{ . | quote }}
        {{- end }}
        {{- with .Values.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
        labels: {{- include "pawl.selector" . | nindent 10 }}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ . | quote }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.storage.size }}
