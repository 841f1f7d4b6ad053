# Three placement members and three nodes, with TLS. docs/containers.md has the steps.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - placement.yaml
  - nodes.yaml
  - admin.yaml
images:
  - name: flotilla
    newName: flotilla # where you pushed the image
    newTag: local
