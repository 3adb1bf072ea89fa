{{/* The pod of a broker. The argument has `root`, the workload's `zone`, and its `index` among the workloads. */}}
{{- define "weir.pod" -}}
{{- $ := .root -}}
{{- $values := $.Values -}}
{{- $security := $values.podSecurityContext | default dict -}}
metadata:
  labels:
    {{- merge (include "weir.podSelector" . | fromYaml) (include "weir.labels" $ | fromYaml) ($values.podLabels | default dict) | toYaml | nindent 4 }}
  annotations:
    {{- merge (dict "kubectl.kubernetes.io/default-container" "weir" "weir/settings" (include "weir.properties" $)) ($values.podAnnotations | default dict) | toYaml | nindent 4 }}
spec:
  serviceAccountName: {{ include "weir.serviceAccountName" $ | quote }}
  automountServiceAccountToken: false
  # The variables of a Service named weir would begin with WEIR_, like settings.
  enableServiceLinks: false
  terminationGracePeriodSeconds: {{ int $values.terminationGracePeriodSeconds }}
  {{- /* fsGroup does not apply to a block device. It keeps the node's owner and mode, which are root:disk and 0660. */}}
  {{- $groups := or (empty (include "weir.hasVolume" $)) (hasKey $security "supplementalGroups") | ternary dict (dict "supplementalGroups" (list 6)) }}
  securityContext: {{- merge dict $security $groups | toYaml | nindent 4 }}
  {{- include "weir.pullSecrets" $ | nindent 2 }}
  {{- with merge (empty .zone | ternary dict (dict $values.zoneLabel .zone)) ($values.nodeSelector | default dict) }}
  nodeSelector: {{- toYaml . | nindent 4 }}
  {{- end }}
  {{- range $field := list "tolerations" "affinity" "priorityClassName" }}
  {{- with get $values $field }}
  {{ $field }}: {{- toYaml . | nindent 4 }}
  {{- end }}
  {{- end }}
  topologySpreadConstraints:
    - topologyKey: kubernetes.io/hostname
      maxSkew: 1
      whenUnsatisfiable: ScheduleAnyway
      labelSelector:
        matchLabels: {{- include "weir.selector" $ | nindent 10 }}
    {{- if eq $values.wal.kind "regional" }}
    {{- /* No hard rule, because the pods of a lost zone must fit into the others. */}}
    - topologyKey: {{ quote $values.zoneLabel }}
      maxSkew: 1
      whenUnsatisfiable: ScheduleAnyway
      labelSelector:
        matchLabels: {{- include "weir.selector" $ | nindent 10 }}
    {{- end }}
  {{- if include "weir.hasVolume" $ }}
  initContainers:
    - name: format
      # A new encrypted volume reads as unknown data. A WAL or a file system is never overwritten.
      args: [wal, format, --if-blank, --force, /dev/weir-wal]
      {{- include "weir.container" $ | nindent 6 }}
      volumeMounts:
        - { name: tmp, mountPath: /tmp }
  {{- end }}
  containers:
    - name: weir
      args:
        - start
        - --config=/etc/weir/settings/weir.properties
        {{- range $values.users.names }}
        - "--add-scram=SCRAM-SHA-512=[name={{ . }},password-file=/etc/weir/users/{{ . }}]"
        {{- end }}
      {{- include "weir.container" $ | nindent 6 }}
      env: {{- include "weir.environment" . | nindent 8 }}
      {{- with $values.objectStore.credentialsSecret }}
      envFrom:
        - secretRef: { name: {{ quote . }} }
      {{- end }}
      ports:
        - { name: kafka, containerPort: 9092 }
        {{- if $values.external.enabled }}
        - { name: external, containerPort: 9094 }
        {{- end }}
        - { name: peer, containerPort: 9192 }
        - { name: http, containerPort: 8080 }
      # /healthz never asks the bucket, so an outage of the bucket restarts no broker. It also answers during a long recovery.
      livenessProbe:
        httpGet: { path: /healthz, port: http{{ if $values.tls.http }}, scheme: HTTPS{{ end }} }
        periodSeconds: 10
        timeoutSeconds: 5
        failureThreshold: 6
      readinessProbe:
        httpGet: { path: /readyz, port: http{{ if $values.tls.http }}, scheme: HTTPS{{ end }} }
        periodSeconds: 2
        timeoutSeconds: 2
        failureThreshold: 2
      volumeMounts:
        - { name: tmp, mountPath: /tmp }
        - { name: state, mountPath: /var/lib/weir }
        - { name: settings, mountPath: /etc/weir/settings, readOnly: true }
        {{- if $values.tls.secretName }}
        - { name: tls, mountPath: /etc/weir/tls, readOnly: true }
        {{- end }}
        {{- if $values.users.secretName }}
        - { name: users, mountPath: /etc/weir/users, readOnly: true }
        {{- end }}
        {{- if $values.objectStore.keyFileSecret }}
        - { name: key-file, mountPath: /etc/weir/key-file, readOnly: true }
        {{- end }}
        {{- with $values.volumeMounts }}{{ toYaml . | nindent 8 }}{{ end }}
  volumes:
    - { name: tmp, emptyDir: {} }
    - { name: state, emptyDir: {} }
    - {{ include "weir.settingsVolume" $ | fromYaml | toJson }}
    {{- range $name := list "tls" "users" }}
    {{- with (get $values $name).secretName }}
    - name: {{ $name }}
      secret: { secretName: {{ quote . }}, defaultMode: 288 } # 0440
    {{- end }}
    {{- end }}
    {{- with $values.objectStore.keyFileSecret }}
    - name: key-file
      secret: { secretName: {{ quote . }}, defaultMode: 288, items: [{ key: key.json, path: key.json }] }
    {{- end }}
    {{- with $values.volumes }}{{ toYaml . | nindent 4 }}{{ end }}
{{- end -}}

{{- define "weir.podSelector" -}}
{{ include "weir.selector" .root }}
weir/zone: {{ quote .zone }}
{{- end -}}

{{/* The settings are a part of the pod. With a ConfigMap, an upgrade would also change them for the next restart of the old pods. */}}
{{- define "weir.settingsVolume" -}}
name: settings
downwardAPI:
  items:
    - { path: weir.properties, fieldRef: { fieldPath: "metadata.annotations['weir/settings']" } }
{{- end -}}

{{- define "weir.pullSecrets" -}}
{{- with .Values.image.pullSecrets -}}
imagePullSecrets:
  {{- range . }}
  - {{ kindIs "string" . | ternary (dict "name" .) . | toJson }}
  {{- end }}
{{- end -}}
{{- end -}}

{{/* The fields that the pod of every Job has. */}}
{{- define "weir.jobPod" -}}
restartPolicy: Never
enableServiceLinks: false
securityContext: {{- toYaml .Values.podSecurityContext | nindent 2 }}
{{ include "weir.pullSecrets" . }}
{{- range $field := list "nodeSelector" "tolerations" }}
{{- with get $.Values $field }}
{{ $field }}: {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}
{{- end -}}

{{- define "weir.image" -}}
{{- $tag := .Values.image.tag | default .Chart.AppVersion -}}
{{- $digest := .Values.image.digest | default "" | printf "@%s" | trimSuffix "@" -}}
image: {{ printf "%s:%s%s" .Values.image.repository (kindIs "string" $tag | ternary $tag (toJson $tag)) $digest | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
securityContext: {{- toYaml .Values.securityContext | nindent 2 }}
terminationMessagePolicy: FallbackToLogsOnError
{{- end -}}

{{- define "weir.container" -}}
{{ include "weir.image" . }}
resources: {{- toYaml .Values.resources | nindent 2 }}
{{- if include "weir.hasVolume" . }}
volumeDevices:
  - { name: wal, devicePath: /dev/weir-wal }
{{- end }}
{{- end -}}

{{/* Names and ports are patterns that the kubelet fills in. So the number of pods is no part of any pod. */}}
{{- define "weir.environment" -}}
{{- $ := .root -}}
{{- $external := $.Values.external -}}
- name: WEIR_ADVERTISED_HOST
  valueFrom: { fieldRef: { fieldPath: status.podIP } }
{{- with .zone }}
- { name: WEIR_BROKER_RACK, value: {{ quote . }} }
{{- end }}
{{- if include "weir.isStateful" $ }}
- name: POD_NAME
  valueFrom: { fieldRef: { fieldPath: metadata.name } }
{{- $advertised := printf "INTERNAL://$(POD_NAME).%s.%s:9092" (include "weir.headlessName" $) (include "weir.domain" $) }}
{{- if $external.enabled }}
- name: POD_INDEX
  valueFrom: { fieldRef: { fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']" } }
- name: NODE_IP
  valueFrom: { fieldRef: { fieldPath: status.hostIP } }
{{- $host := $external.host | replace "{pod}" "$(POD_NAME)" | replace "{nodeIP}" "$(NODE_IP)" }}
{{- /* A pattern cannot add. The pod's number is the last digit of its node port. */}}
{{- $port := eq $external.type "NodePort" | ternary (printf "%d$(POD_INDEX)" (add (div $external.firstNodePort 10) .index)) "9094" }}
{{- $advertised = printf "%s,EXTERNAL://%s:%s" $advertised $host $port }}
{{- end }}
- { name: WEIR_ADVERTISED_LISTENERS, value: {{ quote $advertised }} }
{{- end }}
{{- if $.Values.objectStore.keyFileSecret }}
- { name: GOOGLE_APPLICATION_CREDENTIALS, value: /etc/weir/key-file/key.json }
{{- end }}
{{- range $key, $secret := $.Values.secretSettings }}
- name: WEIR_{{ $key | replace "_" "__" | replace "-" "___" | replace "." "_" | upper }}
  valueFrom: { secretKeyRef: {{ toJson $secret }} }
{{- end }}
{{- with $.Values.env }}
{{ toYaml . }}
{{- end }}
{{- end -}}
