{{/* Names and decisions that several templates share. A decision is "true" or empty. */}}

{{- define "weir.name" -}}
{{- contains "weir" .Release.Name | ternary .Release.Name (printf "%s-weir" .Release.Name) -}}
{{- end -}}

{{- define "weir.headlessName" -}}
{{- include "weir.name" . }}-brokers
{{- end -}}

{{- define "weir.serviceAccountName" -}}
{{- .Values.serviceAccount.name | default (.Values.serviceAccount.create | ternary (include "weir.name" .) "default") -}}
{{- end -}}

{{- define "weir.selector" -}}
app.kubernetes.io/name: weir
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end -}}

{{- define "weir.labels" -}}
{{ include "weir.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
{{- end -}}

{{/* A JSON list with the name and the zone of each workload. */}}
{{- define "weir.workloads" -}}
{{- $workloads := list -}}
{{- range .Values.zones | default (list "") -}}
{{- $workloads = append $workloads (dict "zone" . "name" (list (include "weir.name" $) (regexReplaceAll "[._]" (lower .) "-") | compact | join "-")) -}}
{{- end -}}
{{- toJson $workloads -}}
{{- end -}}

{{/* The protocols of the listeners that are open. */}}
{{- define "weir.protocols" -}}
{{- .Values.protocol }}{{ if .Values.external.enabled }} {{ .Values.external.protocol }}{{ end -}}
{{- end -}}

{{- define "weir.hasTls" -}}
{{- if contains "SSL" (include "weir.protocols" .) }}true{{ end -}}
{{- end -}}

{{- define "weir.hasSasl" -}}
{{- if contains "SASL" (include "weir.protocols" .) }}true{{ end -}}
{{- end -}}

{{- define "weir.hasVolume" -}}
{{- if not (has .Values.wal.kind (list "s3" "bucket")) }}true{{ end -}}
{{- end -}}

{{- define "weir.isStateful" -}}
{{- if or .Values.stableNames .Values.external.enabled (include "weir.hasTls" .) (include "weir.hasVolume" .) }}true{{ end -}}
{{- end -}}

{{- define "weir.kind" -}}
{{- if include "weir.isStateful" . }}StatefulSet{{ else }}Deployment{{ end -}}
{{- end -}}

{{- define "weir.updateStrategy" -}}
{{- .Values.updateStrategy | default (gt (len .Values.zones) 1 | ternary "OnDelete" "RollingUpdate") -}}
{{- end -}}

{{/* Whether a Job replaces the pods. */}}
{{- define "weir.hasRollout" -}}
{{- if and (include "weir.isStateful" .) (gt (len .Values.zones) 1) (not .Values.updateStrategy) }}true{{ end -}}
{{- end -}}

{{/* The most pods that a zone can have. */}}
{{- define "weir.mostReplicas" -}}
{{- eq .Values.autoscaling.kind "none" | ternary .Values.replicas .Values.autoscaling.maxReplicas | int -}}
{{- end -}}

{{- define "weir.domain" -}}
{{- .Release.Namespace }}.svc.{{ .Values.clusterDomain -}}
{{- end -}}

{{/* Empty without the setting schema.registry.listener. */}}
{{- define "weir.registryPort" -}}
{{- get (.Values.settings | default dict) "schema.registry.listener" | toString | regexFind "[0-9]+$" -}}
{{- end -}}

{{/* The setting wal. */}}
{{- define "weir.wal" -}}
{{- $remote := .Values.wal.bucket | default (printf "%s:" (trimPrefix "mirror-" .Values.wal.kind)) -}}
{{- if eq .Values.wal.kind "regional" -}}
block:/dev/weir-wal
{{- else if include "weir.hasVolume" . -}}
mirror:block:/dev/weir-wal,{{ $remote }}
{{- else -}}
{{ $remote }}
{{- end -}}
{{- end -}}

{{/* The properties file. Settings that differ between pods are in their environment. */}}
{{- define "weir.properties" -}}
{{- $all := dict "object.store" .Values.objectStore.url "wal" (include "weir.wal" .) "peer.listener" ":9192" "http.listener" ":8080" -}}
{{- if eq .Values.wal.kind "regional" -}}
{{- /* A pod may come back in another zone. Without a remote side, a broker expects to be alone. */ -}}
{{- $all = merge $all (dict "broker.rack" "auto" "cluster.brokers" "many") -}}
{{- end -}}
{{- $_ := set $all "drain.timeout.ms" (mul (sub .Values.terminationGracePeriodSeconds 15) 1000) -}}
{{- /* A pod's address vanishes with its broker. Clients must have learned by then that it has left. */ -}}
{{- $_ = set $all "drain.linger.ms" 10000 -}}
{{- $_ = set $all "listeners" "INTERNAL://:9092" -}}
{{- $_ = set $all "listener.security.protocol.map" (printf "INTERNAL:%s" .Values.protocol) -}}
{{- if .Values.external.enabled -}}
{{- $_ = set $all "listeners" "INTERNAL://:9092,EXTERNAL://:9094" -}}
{{- $_ = set $all "listener.security.protocol.map" (printf "INTERNAL:%s,EXTERNAL:%s" .Values.protocol .Values.external.protocol) -}}
{{- end -}}
{{- if .Values.tls.http -}}
{{- $_ = set $all "http.listener" "https://:8080" -}}
{{- end -}}
{{- if .Values.users.names -}}
{{- $_ = set $all "scram.password.files.follow" true -}}
{{- end -}}
{{- if .Values.tls.secretName -}}
{{- $_ = set $all "ssl.keystore.location" "/etc/weir/tls/tls.crt" -}}
{{- $_ = set $all "ssl.keystore.key.location" "/etc/weir/tls/tls.key" -}}
{{- end -}}
{{- if .Values.zoneRelayPorts -}}
{{- $_ = set $all "zone.relay.ports" .Values.zoneRelayPorts -}}
{{- /* The Services of the external listener forward one port, so its clients could not reach a relay. */ -}}
{{- $_ = set $all "zone.relay.listeners" "INTERNAL" -}}
{{- end -}}
{{- if .Values.zoneParcels -}}
{{- $_ = set $all "zone.parcels" true -}}
{{- end -}}
{{- with .Values.zoneBuckets -}}
{{- $entries := list -}}
{{- range $zone, $url := . -}}
{{- $entries = append $entries (printf "%s=%s" $zone $url) -}}
{{- end -}}
{{- $_ = set $all "zone.buckets" (join "," $entries) -}}
{{- end -}}
{{- if include "weir.hasSasl" . -}}
{{- $_ = set $all "sasl.enabled.mechanisms" "SCRAM-SHA-512" -}}
{{- end -}}
{{- range $key, $value := .Values.settings -}}
{{- if not (kindIs "invalid" $value) -}}
{{- $_ = set $all $key (kindIs "slice" $value | ternary (join "," $value) $value) -}}
{{- end -}}
{{- end -}}
{{- range $key, $value := $all -}}
{{- /* toJson writes a large number without an exponent. */ -}}
{{- $text := kindIs "string" $value | ternary $value (toJson $value) -}}
{{ $key }}={{ $text | replace "\\" "\\\\" | replace "\n" "\\n" | replace "\r" "\\r" }}
{{ end -}}
{{- end -}}
