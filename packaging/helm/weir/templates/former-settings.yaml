{{- /* Pods of chart 0.2.0 read their settings from this ConfigMap. It stays as it is for as long as one of them exists. */}}
{{- $name := include "weir.name" . }}
{{- with lookup "v1" "ConfigMap" .Release.Namespace $name }}
{{- $isUsed := false }}
{{- range (lookup "v1" "Pod" $.Release.Namespace "").items }}
{{- if and (eq (dig "metadata" "labels" "app.kubernetes.io/instance" "" .) $.Release.Name) (dig "metadata" "annotations" "checksum/settings" "" .) }}
{{- $isUsed = true }}
{{- end }}
{{- end }}
{{- if and $isUsed (dig "data" "weir.properties" "" .) }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  namespace: {{ quote $.Release.Namespace }}
  labels: {{- include "weir.labels" $ | nindent 4 }}
data: {{- toYaml .data | nindent 2 }}
{{- end }}
{{- end }}
