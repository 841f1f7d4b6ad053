# Rendered from examples/helm by ./dev chart.
# Refuses a manifest that would lower the number of nodes. `kubectl scale` still lowers it.
#
# No webhook is ever called: the condition is either false, or fails with the message. An admission
# policy would take a second to come into force, too late for the apply that creates it.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata:
  name: flotilla-nodes
webhooks:
  - name: keep.nodes.flotilla
    admissionReviewVersions: [v1]
    sideEffects: None
    failurePolicy: Fail
    clientConfig:
      service: {namespace: default, name: flotilla-never-called}
    rules:
      - {apiGroups: [apps], apiVersions: [v1], resources: [statefulsets], operations: [UPDATE]}
    objectSelector:
      matchLabels: {app: flotilla-node}
    matchConditions:
      - name: fewer-nodes
        expression: >-
          object.spec.replicas < oldObject.spec.replicas && {'': true}[
          'this would drop nodes with their data. Set their number to ' +
          string(oldObject.spec.replicas) + ', or remove them as docs/containers.md describes']
