# docs/kubernetes.md explains the choices. image.repository and objectStore.url are required.

image:
  # The image of a release, or one that you have built and pushed. See docs/production.md#in-a-container.
  repository: ""
  # Default: the chart's appVersion.
  tag: ""
  # Such as sha256:0123... It then decides, and not the tag.
  digest: ""
  pullPolicy: IfNotPresent
  # Names of Secrets.
  pullSecrets: []

objectStore:
  # s3://BUCKET/PREFIX?region=REGION, gs://BUCKET/PREFIX, az://CONTAINER/PREFIX?account=NAME or oss://BUCKET/PREFIX?region=REGION
  url: ""
  # A Secret whose keys become variables, such as AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or AZURE_STORAGE_KEY.
  # Leave it empty if the service account has a role.
  credentialsSecret: ""
  # For gs:// without workload identity. A Secret with Google's key file as key.json.
  keyFileSecret: ""

# Each zone gets a workload on the nodes whose zoneLabel has this value. Without zones there is one workload.
zones: []
zoneLabel: topology.kubernetes.io/zone
# A zone bucket for each of the zones, such as us-east-1a: s3://NAME--use1-az4--x-s3/weir?region=us-east-1.
# wal.kind=express needs at least two. wal.kind=auto uses them while they are cheaper. So do relays.
zoneBuckets: {}
# The setting zone.relay.ports. With several zones, 19100-19199 is recommended. Clients in Kubernetes then reach the brokers of other zones
# through a broker of their own zone, on these ports of its pod. Network policies must allow them. The external listener gets no relays.
# A client's zone must be known for that, for example from zone.subnets in settings. See docs/kubernetes.md#a-pods-zone.
zoneRelayPorts: ""
# The setting zone.parcels. With true, relayed records go through the bucket while that is cheaper, and take about 200 ms longer.
zoneParcels: false
# Brokers in each zone. Not used with autoscaling. A node should get one for every two vCPUs.
replicas: 1

wal:
  # auto: a volume, mirrored to a broker or a zone bucket in another zone, whichever is cheaper. It is recommended with several zones.
  # s3: only the bucket. peer: a volume, mirrored to a broker in another zone. mirror-s3: a volume, mirrored to the bucket.
  # express: a volume, mirrored to the bucket that zoneBuckets names for another zone.
  # regional: a volume that the cloud keeps in several zones. One StatefulSet spans the zones, and replicas counts all its brokers.
  # bucket and mirror-bucket are other names for s3 and mirror-s3. All four work with every kind of bucket.
  kind: s3
  # For those four: the URL of another bucket than objectStore.url.
  bucket: ""
  # For the kinds with a volume. The class must offer volumeMode: Block. Empty: the default class.
  # Kubernetes refuses an upgrade that changes either value. docs/kubernetes.md says how to get a larger volume.
  size: 16Gi
  storageClassName: ""

# Brokers advertise DNS names instead of their pods' addresses. Volumes, TLS and external access imply it. It needs StatefulSets.
stableNames: false
clusterDomain: cluster.local
# Of StatefulSets. Empty: an upgrade replaces one pod at a time. With several zones, a Job does that.
# RollingUpdate: one pod of each zone at a time. OnDelete: you delete the pods.
updateStrategy: ""
# The Jobs of an upgrade. Their image, security contexts, nodeSelector and tolerations are those of the brokers.
rollout:
  # Whether a Job refuses mistyped settings before the upgrade changes anything.
  checkSettings: true
  # The rollout fails if the replacement of one pod takes longer.
  podSeconds: 600
  # Default: requests of 50m and 128Mi, and limits of 1 core and 512Mi.
  resources: {}
  podLabels: {}
  podAnnotations: {}

# Of the listener inside Kubernetes, on port 9092: PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL.
protocol: PLAINTEXT
tls:
  # A Secret with tls.crt and tls.key, for SSL and SASL_SSL. It is mounted at /etc/weir/tls.
  secretName: ""
  # Whether port 8080 uses that certificate too. It has the console, the HTTP API, the probes and the metrics.
  http: false
users:
  # SCRAM users that a start creates, each of them once. The Secret has a key with the password for each name.
  # A changed password applies without a restart. A name that you remove stays a user until `weir user delete`.
  secretName: ""
  names: []

# A listener for clients outside Kubernetes, on port 9094, with a Service for each pod and one for the bootstrap.
external:
  enabled: false
  # LoadBalancer or NodePort.
  type: LoadBalancer
  protocol: SASL_SSL
  # What brokers advertise, such as {pod}.kafka.example.com. With NodePort it may be {nodeIP}.
  host: ""
  # For NodePort. Each zone takes ten ports from here on. The bootstrap Service has the port before this one.
  firstNodePort: 30100
  # Of each Service. {pod} in a value stands for the name of the pod, or of the bootstrap Service.
  annotations: {}
  loadBalancerSourceRanges: []

# Any setting of docs/configuration.md that the chart does not make, such as log.retention.hours: 24.
# Set broker.capacity to at most a third of the bandwidth that a node sustains, divided by its pods. See docs/scaling.md.
# With schema.registry.listener: ":8081", the Service for the bootstrap also has that port.
settings: {}
# Settings from Secrets, such as delegation.token.secret.key: {name: weir-tokens, key: secret}.
# console.oidc.client.secret belongs here too.
secretSettings: {}

autoscaling:
  # none, hpa (needs an adapter for external metrics) or keda.
  kind: none
  # Brokers in each zone.
  minReplicas: 1
  maxReplicas: 10
  # For keda, such as http://prometheus-operated.monitoring:9090.
  prometheusUrl: ""

serviceMonitor:
  enabled: false
  labels: {}
  # Fields of its endpoint. If Kafka's clients must log in, Prometheus must too, as by basicAuth.
  endpoint:
    interval: 15s

# A CronJob that runs `weir backup create`. See docs/restore.md. It gets none of the brokers' credentials, and they get none of its own.
backup:
  # Another bucket, in the syntax of objectStore.url. Empty: there is no CronJob.
  url: ""
  schedule: "*/15 * * * *"
  # Older points are deleted. Empty: all are kept.
  keep: 30d
  # As those of objectStore. They must allow reading objectStore.url, and writing the backup.
  credentialsSecret: ""
  keyFileSecret: ""
  # The AWS profile for the backup's bucket, if one identity cannot reach both. Mount its file, and name that in AWS_CONFIG_FILE.
  profile: ""
  serviceAccount:
    create: true
    # Default: the name of the CronJob.
    name: ""
    annotations: {}
  resources:
    requests:
      cpu: 250m
      memory: 512Mi
    limits:
      memory: 1Gi
  # The image, both security contexts, nodeSelector and tolerations are those of the brokers.
  podLabels: {}
  env: []
  volumes: []
  volumeMounts: []

podDisruptionBudget:
  enabled: true

serviceAccount:
  create: true
  # Default: the name of the cluster's Service.
  name: ""
  # For workload identity. packaging/helm/examples has these and podLabels for GKE, AKS and ACK.
  annotations: {}

# A broker sizes its buffers and the workers of its tables by the memory limit. A CPU limit would add pauses to acknowledgements.
resources:
  requests:
    cpu: "1"
    memory: 2Gi
  limits:
    memory: 2Gi

# drain.timeout.ms is 15 seconds less.
terminationGracePeriodSeconds: 60
# A new broker receives its partitions in this time, and so clients learn its address, before an update goes on.
minReadySeconds: 20

podSecurityContext:
  runAsNonRoot: true
  runAsUser: 10001
  runAsGroup: 10001
  fsGroup: 10001
  seccompProfile:
    type: RuntimeDefault
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities:
    drop: [ALL]

# These go into the pod or its container as they are.
podAnnotations: {}
podLabels: {}
nodeSelector: {}
tolerations: []
affinity: {}
priorityClassName: ""
env: []
volumes: []
volumeMounts: []
