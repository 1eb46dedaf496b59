# Required: where you have pushed the result of scripts/image.sh, with its tag.
image: ""
imagePullSecrets: []

# Required: nodes of the Sheepdog cluster, as HOST or HOST:PORT. With sheep.enabled, the internal IP addresses of all
# labelled nodes.
addresses: []

keys:
  # A Secret in this namespace. Without one, whoever reaches the nodes can read and delete every volume.
  secret: ""
  # false: it has the file cluster.key. true: it has an admin's ca-cert.pem, client-cert.pem and client-key.pem.
  certificates: false

# Runs sheep on the labelled nodes, instead of using an existing cluster.
sheep:
  enabled: false
  nodeLabel: sheepdog/storage
  # On each host. It has the node's identity, and without drives its data.
  directory: /var/lib/sheepdog
  # Empty block devices by node name, such as {node1: [/dev/disk/by-id/nvme-A]}. List all nodes or none.
  drives: {}
  # Options of sheep: for all nodes, and by node name, such as {node1: [--class=ssd]}.
  extraArgs: []
  nodeArgs: {}
  resources:
    requests: {cpu: 500m, memory: 1Gi}

# By name. `parameters` are described in docs/kubernetes.md.
storageClasses:
  sheepdog:
    default: false
    reclaimPolicy: Delete
    parameters: {}
    mountOptions: []

controller:
  replicas: 2
  nodeSelector: {}
  tolerations: []

node:
  kubeletDirectory: /var/lib/kubelet
  nodeSelector: {}

sidecars:
  provisioner: registry.k8s.io/sig-storage/csi-provisioner:v6.4.1
  attacher: registry.k8s.io/sig-storage/csi-attacher:v4.10.0
  resizer: registry.k8s.io/sig-storage/csi-resizer:v2.3.1
  snapshotter: registry.k8s.io/sig-storage/csi-snapshotter:v8.6.0
  registrar: registry.k8s.io/sig-storage/csi-node-driver-registrar:v2.15.0
