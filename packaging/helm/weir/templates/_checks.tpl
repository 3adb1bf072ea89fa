{{/* Refuses values that do not fit together. values.schema.json checks each value by itself. */}}
{{- define "weir.check" -}}
{{- $values := .Values -}}
{{- $settings := $values.settings | default dict -}}
{{- if not $values.image.repository -}}
{{- fail "image.repository is required. Name the image of a release, or one that you have built and pushed (docs/production.md#in-a-container)." -}}
{{- end -}}
{{- if not $values.objectStore.url -}}
{{- fail "objectStore.url is required, such as s3://BUCKET/PREFIX?region=eu-central-1." -}}
{{- end -}}

{{- $names := list -}}
{{- range include "weir.workloads" . | fromJsonArray -}}
{{- if has .name $names -}}
{{- fail (printf "Two zones would both have the workload %s. Remove one from zones." .name) -}}
{{- end -}}
{{- $names = append $names .name -}}
{{- /* Kubernetes accepts a StatefulSet with a longer name, and then cannot create its pods. */ -}}
{{- if and (include "weir.isStateful" $) (gt (len .name) 52) -}}
{{- fail (printf "The name %s has more than 52 characters. Choose a shorter name for the release." .name) -}}
{{- end -}}
{{- end -}}

{{- if and (has $values.wal.kind (list "auto" "peer")) (eq (len $values.zones) 1) -}}
{{- fail (printf "wal.kind=%s keeps each copy in another zone, and zones has only one. Add a zone, or use wal.kind=mirror-s3." $values.wal.kind) -}}
{{- end -}}
{{- if and (has $values.wal.kind (list "auto" "peer" "express" "regional")) $values.wal.bucket -}}
{{- fail (printf "wal.bucket has no effect with wal.kind=%s. Remove it, or use wal.kind=mirror-s3." $values.wal.kind) -}}
{{- end -}}
{{- if and (eq $values.wal.kind "express") (lt (len ($values.zoneBuckets | default dict)) 2) -}}
{{- fail "wal.kind=express writes to the bucket of another zone, so zoneBuckets needs at least two zones." -}}
{{- end -}}
{{- if eq $values.wal.kind "regional" -}}
{{- if $values.zones -}}
{{- fail "wal.kind=regional is one StatefulSet across all zones, so that a pod can follow its disk. Remove zones. To limit them, use affinity." -}}
{{- end -}}
{{- if not $values.wal.storageClassName -}}
{{- fail "wal.kind=regional needs wal.storageClassName, a class of regional disks. A default class may keep each disk in one zone." -}}
{{- end -}}
{{- if eq (get $settings "cloud" | toString) "none" -}}
{{- fail "wal.kind=regional reads each broker's zone from the cloud. Remove cloud=none from settings." -}}
{{- end -}}
{{- end -}}
{{- if and $values.objectStore.keyFileSecret (not (contains "gs://" (include "weir.properties" .))) -}}
{{- fail "objectStore.keyFileSecret is for gs://, and no bucket has such a URL. Use objectStore.credentialsSecret." -}}
{{- end -}}
{{- $zonesByPlace := dict -}}
{{- range $zone, $url := $values.zoneBuckets -}}
{{- if not (has $zone $values.zones) -}}
{{- fail (printf "zoneBuckets names the zone %s, which is not in zones." $zone) -}}
{{- end -}}
{{- /* The name of a directory bucket ends with the id of its zone. */ -}}
{{- $name := regexFind "^s3://[^/?]+" $url -}}
{{- $place := regexFind "[a-z0-9]+(-[a-z0-9]+)*-az[0-9]+--xa?-s3$" $name | splitList "--" | first | default $url -}}
{{- if hasKey $zonesByPlace $place -}}
{{- fail (printf "The zoneBuckets of %s and %s are both in %s. Each must be in its own zone." (get $zonesByPlace $place) $zone $place) -}}
{{- end -}}
{{- $_ := set $zonesByPlace $place $zone -}}
{{- end -}}
{{- /* Helm may reuse the value none, which was the default of 0.7.0. */ -}}
{{- if has $values.zoneRelay (list "reads" "all") -}}
{{- fail "zoneRelayPorts has replaced zoneRelay. Turn off the relays of 0.7.0 before you upgrade, as packaging/helm/README.md#upgrade-a-cluster-with-relays says." -}}
{{- end -}}
{{- if and $values.zoneRelayPorts (lt (len $values.zones) 2) (ne $values.wal.kind "regional") -}}
{{- fail "zoneRelayPorts needs at least two zones. List them in zones." -}}
{{- end -}}
{{- with $values.zoneRelayPorts -}}
{{- $range := split "-" . -}}
{{- if or (gt (int $range._0) (int $range._1)) (gt (int $range._1) 65535) -}}
{{- fail (printf "zoneRelayPorts=%s is no range of ports. Write the lower port first, as in 19100-19199." .) -}}
{{- end -}}
{{- end -}}

{{- if and (include "weir.hasTls" .) (not $values.tls.secretName) -}}
{{- fail "tls.secretName is required, because protocol or external.protocol is SSL or SASL_SSL." -}}
{{- end -}}
{{- if and $values.tls.http (not $values.tls.secretName) -}}
{{- fail "tls.secretName is required, because tls.http is true." -}}
{{- end -}}
{{- $httpAuth := get $settings "listener.name.http.ssl.client.auth" | default (get $settings "ssl.client.auth") -}}
{{- if and $values.tls.http (eq (toString $httpAuth) "required") -}}
{{- fail "The probes of Kubernetes have no client certificate. With tls.http, add listener.name.http.ssl.client.auth: requested to settings." -}}
{{- end -}}
{{- if and $values.tls.secretName (not (include "weir.hasTls" .)) (not $values.tls.http) -}}
{{- fail "tls.secretName is set, and no listener would use it. Set protocol to SSL or SASL_SSL, or tls.http to true." -}}
{{- end -}}
{{- if ne (empty $values.users.names) (empty $values.users.secretName) -}}
{{- fail "users.names and users.secretName need each other." -}}
{{- end -}}

{{- if $values.external.enabled -}}
{{- if not $values.external.host -}}
{{- fail "external.host is required, such as {pod}.kafka.example.com." -}}
{{- end -}}
{{- if and (eq $values.external.type "LoadBalancer") (not (contains "{pod}" $values.external.host)) -}}
{{- fail "external.host must contain {pod}, because each broker has a load balancer of its own." -}}
{{- end -}}
{{- if and (eq $values.external.type "NodePort") (gt (include "weir.mostReplicas" . | int) 10) -}}
{{- fail "external.type=NodePort has ports for 10 brokers in each zone. Lower replicas or autoscaling.maxReplicas, or use LoadBalancer." -}}
{{- end -}}
{{- end -}}

{{- if gt (int $values.autoscaling.minReplicas) (int $values.autoscaling.maxReplicas) -}}
{{- fail "autoscaling.minReplicas is greater than autoscaling.maxReplicas." -}}
{{- end -}}
{{- if and (eq $values.autoscaling.kind "keda") (not $values.autoscaling.prometheusUrl) -}}
{{- fail "autoscaling.prometheusUrl is required with autoscaling.kind=keda." -}}
{{- end -}}

{{- /* With an authorizer, an ACL can admit anonymous scrapes. The chart cannot see ACLs. */ -}}
{{- $hasPublicUrl := not (regexMatch `^$|^https?://(localhost\b|127\.|\[::1\])` (get $settings "console.url" | toString)) -}}
{{- $needsLogin := or (include "weir.hasSasl" .) $hasPublicUrl (get $settings "console.oidc.issuer") (and (include "weir.hasTls" .) (eq (get $settings "ssl.client.auth" | toString) "required")) -}}
{{- if and $values.serviceMonitor.enabled $needsLogin (not (dig "authorizer.class.name" (get $settings "super.users") $settings)) (ne (get $settings "console.access" | toString) "open") -}}
{{- $endpoint := $values.serviceMonitor.endpoint | default dict -}}
{{- if not (or (pick $endpoint "basicAuth" "oauth2" "authorization" "bearerTokenSecret" "bearerTokenFile") (pick ($endpoint.tlsConfig | default dict) "cert" "certFile")) -}}
{{- fail "The brokers demand a login, also for /metrics. Create a user for Prometheus, and name its Secret in serviceMonitor.endpoint.basicAuth." -}}
{{- end -}}
{{- end -}}

{{- $listeners := "Use protocol, stableNames and external." -}}
{{- $owned := dict
  "object.store" "Use objectStore.url."
  "wal" "Use wal.kind."
  "broker.rack" "Use zones."
  "zone.buckets" "Use zoneBuckets."
  "zone.relay" "Use zoneRelayPorts."
  "zone.relay.ports" "Use zoneRelayPorts."
  "zone.relay.listeners" "Only clients in Kubernetes can reach the ports of relays."
  "zone.parcels" "Use zoneParcels."
  "drain.timeout.ms" "Use terminationGracePeriodSeconds."
  "listeners" $listeners
  "advertised.listeners" $listeners
  "advertised.host" $listeners
  "listener.security.protocol.map" $listeners
  "peer.listener" "It has port 9192."
  "http.listener" "The probes need it on port 8080. For https, use tls.http."
  "node.id" "Each broker chooses its own id."
  "broker.id" "Each broker chooses its own id."
  "brokers" "A pod is one broker. Use replicas."
-}}
{{- range keys $settings ($values.secretSettings | default dict) -}}
{{- if hasKey $owned . -}}
{{- fail (printf "The setting %s belongs to the chart. %s" . (get $owned .)) -}}
{{- end -}}
{{- end -}}
{{- end -}}
