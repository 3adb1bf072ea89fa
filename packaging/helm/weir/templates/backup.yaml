{{- $backup := .Values.backup | default dict }}
{{- if $backup.url }}
{{- $name := printf "%s-backup" (include "weir.name" .) }}
{{- $account := $backup.serviceAccount.name | default ($backup.serviceAccount.create | ternary $name "default") }}
{{- if gt (len $name) 52 }}
{{- fail (printf "The name %s has more than 52 characters. Choose a shorter name for the release." $name) }}
{{- end }}
{{- if and $backup.serviceAccount.create (eq $account (include "weir.serviceAccountName" .)) }}
{{- fail "backup.serviceAccount.name is that of the brokers, who should have no access to the backup. Choose another name." }}
{{- end }}
{{- if and $backup.keyFileSecret (not (contains "gs://" (cat $backup.url .Values.objectStore.url))) }}
{{- fail "backup.keyFileSecret is for gs://, and no bucket has such a URL. Use backup.credentialsSecret." }}
{{- end }}
{{- /* With the brokers' name, their Services and their disruption budget would select these pods. */}}
{{- $labels := merge (dict "app.kubernetes.io/name" "weir-backup") (include "weir.labels" . | fromYaml) }}
{{- if $backup.serviceAccount.create }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ quote $account }}
  namespace: {{ quote .Release.Namespace }}
  labels: {{- toYaml $labels | nindent 4 }}
  {{- with $backup.serviceAccount.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
---
{{- end }}
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ $name }}
  namespace: {{ quote .Release.Namespace }}
  labels: {{- toYaml $labels | nindent 4 }}
spec:
  schedule: {{ quote $backup.schedule }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      # Another try keeps what was copied.
      backoffLimit: 2
      template:
        metadata:
          labels: {{- merge dict $labels $backup.podLabels | toYaml | nindent 12 }}
        spec:
          {{- include "weir.jobPod" . | nindent 10 }}
          serviceAccountName: {{ quote $account }}
          automountServiceAccountToken: false
          containers:
            - name: backup
              args:
                - backup
                - create
                - {{ quote $backup.url }}
                - {{ printf "--override=object.store=%s" .Values.objectStore.url | quote }}
                {{- with get (.Values.settings | default dict) "upload.interval.ms" }}
                - {{ printf "--override=upload.interval.ms=%s" (kindIs "string" . | ternary . (toJson .)) | quote }}
                {{- end }}
                {{- range $option := list "keep" "profile" }}
                {{- with get $backup $option }}
                - {{ printf "--%s=%s" $option . | quote }}
                {{- end }}
                {{- end }}
              {{- include "weir.image" . | nindent 14 }}
              resources: {{- toYaml $backup.resources | nindent 16 }}
              {{- $keyFile := dict "name" "GOOGLE_APPLICATION_CREDENTIALS" "value" "/etc/weir/key-file/key.json" }}
              {{- with concat (empty $backup.keyFileSecret | ternary list (list $keyFile)) $backup.env }}
              env: {{- toYaml . | nindent 16 }}
              {{- end }}
              {{- with $backup.credentialsSecret }}
              envFrom:
                - secretRef: { name: {{ quote . }} }
              {{- end }}
              volumeMounts:
                - { name: tmp, mountPath: /tmp }
                {{- if $backup.keyFileSecret }}
                - { name: key-file, mountPath: /etc/weir/key-file, readOnly: true }
                {{- end }}
                {{- with $backup.volumeMounts }}{{ toYaml . | nindent 16 }}{{ end }}
          volumes:
            - { name: tmp, emptyDir: {} }
            {{- with $backup.keyFileSecret }}
            - name: key-file
              secret: { secretName: {{ quote . }}, defaultMode: 288, items: [{ key: key.json, path: key.json }] }
            {{- end }}
            {{- with $backup.volumes }}{{ toYaml . | nindent 12 }}{{ end }}
{{- end }}
