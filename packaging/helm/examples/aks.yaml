# Values for Azure Kubernetes Service. Apply aks-storage-class.yaml first. docs/clouds.md explains them.
image:
  repository: registry.example.com/weir
objectStore:
  url: az://my-container/weir?account=myaccount
replicas: 3
# A client uses a relay only if its zone is known. See docs/kubernetes.md#a-pods-zone.
zoneRelayPorts: 19100-19199
# On spot nodes, take the kind bucket or peer instead, and list the zones in `zones`.
wal:
  kind: regional
  # The IOPS of a Premium disk follow its size.
  size: 512Gi
  storageClassName: weir-regional
serviceAccount:
  annotations:
    azure.workload.identity/client-id: 00000000-0000-0000-0000-000000000000
podLabels:
  azure.workload.identity/use: "true"
# This type sends up to 1,562 MB/s. With another one, change broker.capacity as docs/scaling.md describes.
nodeSelector:
  node.kubernetes.io/instance-type: Standard_D4s_v5
# More than half of a node, so that no two brokers share its network.
resources:
  requests:
    cpu: 2100m
settings:
  # The network allows more, but this type writes at most 145 MB/s to its disks.
  broker.capacity: 125000000
