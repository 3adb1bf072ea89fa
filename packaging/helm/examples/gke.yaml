# Values for Google Kubernetes Engine. Apply gke-storage-class.yaml first. docs/clouds.md explains them.
image:
  repository: registry.example.com/weir
objectStore:
  url: gs://my-bucket/weir
replicas: 3
# A client uses a relay only if its zone is known. See docs/kubernetes.md#a-pods-zone.
zoneRelayPorts: 19100-19199
# On spot nodes, take the kind bucket or peer instead, and list the zones in `zones`.
wal:
  kind: regional
  size: 64Gi
  storageClassName: weir-regional
# Not needed if the bucket grants its role to this Kubernetes service account directly.
serviceAccount:
  annotations:
    iam.gke.io/gcp-service-account: weir@my-project.iam.gserviceaccount.com
# This type sends up to 1,250 MB/s. With another one, change broker.capacity as docs/scaling.md describes.
nodeSelector:
  node.kubernetes.io/instance-type: n2-standard-4
# More than half of a node, so that no two brokers share its network.
resources:
  requests:
    cpu: 2100m
settings:
  # The network allows 416 MB/s. Raise this only as far as `weir wal bench` shows that the disk follows.
  broker.capacity: 125000000
  # On a preempted node a pod has 15 s in all.
  drain.linger.ms: 3000
