# Values for Alibaba Cloud's Container Service for Kubernetes. Apply ack-storage-class.yaml first. docs/clouds.md explains them.
image:
  repository: registry.example.com/weir
objectStore:
  # The internal endpoint needs no way to the internet, and has no fee for traffic.
  url: oss://my-bucket/weir?region=cn-hangzhou&internal=true
replicas: 3
# A client uses a relay only if its zone is known. See docs/kubernetes.md#a-pods-zone.
zoneRelayPorts: 19100-19199
# On spot nodes, take the kind bucket or peer instead, and list the zones in `zones`.
wal:
  kind: regional
  size: 64Gi
  storageClassName: weir-regional
# These need RRSA and the add-on ack-pod-identity-webhook.
serviceAccount:
  annotations:
    pod-identity.alibabacloud.com/role-name: weir
podLabels:
  pod-identity.alibabacloud.com/injection: "on"
# This type sustains 375 MB/s. With another one, change broker.capacity as docs/scaling.md describes.
nodeSelector:
  node.kubernetes.io/instance-type: ecs.g7.xlarge
# More than half of a node, so that no two brokers share its network.
resources:
  requests:
    cpu: 2100m
settings:
  # A third of the node's sustained bandwidth.
  broker.capacity: 125000000
