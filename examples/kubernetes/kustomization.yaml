# Three placement members and three nodes, with TLS and a backup. See docs/containers.md.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - placement.yaml
  - nodes.yaml
  - admin.yaml
  - backup.yaml
images:
  - name: flotilla
    newName: flotilla # where you pushed the image
    newTag: local
