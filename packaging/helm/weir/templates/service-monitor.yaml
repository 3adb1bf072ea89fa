{{- if .Values.serviceMonitor.enabled }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ include "weir.name" . }}
  namespace: {{ quote .Release.Namespace }}
  labels: {{- merge (include "weir.labels" . | fromYaml) .Values.serviceMonitor.labels | toYaml | nindent 4 }}
spec:
  # The job is named weir, as in the alert rules.
  jobLabel: app.kubernetes.io/name
  selector:
    matchLabels:
      {{- include "weir.selector" . | nindent 6 }}
      app.kubernetes.io/component: brokers
  endpoints: {{- list (merge (dict "port" "http" "path" "/metrics") .Values.serviceMonitor.endpoint (empty .Values.tls.http | ternary dict (dict "scheme" "https"))) | toYaml | nindent 4 }}
{{- end }}
