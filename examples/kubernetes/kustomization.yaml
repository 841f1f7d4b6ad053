# Three placement members and three nodes, with TLS and a backup. See docs/containers.md.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
# The guard must come first, and the nodes last. kubectl warns that this overrides its own order.
sortOptions: {order: fifo}
resources:
  - guard.yaml
  - placement.yaml
  - admin.yaml
  - backup.yaml
  - nodes.yaml
images:
  - name: flotilla
    newName: flotilla # where you pushed the image
    newTag: local
