# docs/containers.md explains the chart. Names are fixed, so each cluster needs its own namespace.
image:
  repository: flotilla
  tag: local
  pullPolicy: ""
  pullSecrets: [] # such as [{name: registry}]

clusterDomain: cluster.local

# `helm install` creates a cluster, unless the namespace has had one that was not uninstalled, or
# has its volumes. The first is told by the guard, which a new Kubernetes cluster lacks. So if a
# controller or a pipeline installs for you, turn this off after the first install.
init:
  enabled: true

# Job: after each upgrade, a job restarts the nodes and members within their disruption budgets.
# RollingUpdate: Kubernetes restarts them, even while another one is down.
updateStrategy: Job

# Has the API server refuse a manifest or a rollback that lowers the number of nodes.
guard:
  enabled: true # needs the right to create a ValidatingWebhookConfiguration
  everyNamespace: false # for manifests that are rendered without a namespace

zones:
  enabled: true # false: the machines have no label topology.kubernetes.io/zone
  names: [] # run the nodes and members only in these zones

nodes:
  replicas: 3 # an upgrade raises the number, and never lowers it
  args: []
  env: []
  # The next pod may stop once this one is ready. DNS may give out its old address for 30 seconds.
  readinessDelaySeconds: 60
  storage: {size: 100Gi, storageClass: ""} # fixed at the install
  resources:
    requests: {cpu: "1", memory: 4Gi}
    limits: {memory: 4Gi} # the node takes at most half as its budget
  nodeSelector: {}
  tolerations: []
  priorityClassName: ""
  podAnnotations: {}

placement: # always three members
  args: []
  env: []
  readinessDelaySeconds: 60
  storage: {size: 10Gi, storageClass: ""}
  resources:
    requests: {cpu: 500m, memory: 1Gi}
    limits: {memory: 1Gi}
  nodeSelector: {}
  tolerations: []
  priorityClassName: ""
  podAnnotations: {}

routers: # behind the service `router`. Nodes serve clients too, behind the service `flotilla`.
  replicas: 0
  args: []
  env: []
  resources:
    requests: {cpu: "1", memory: 1Gi}
    limits: {memory: 1Gi}
  nodeSelector: {}
  tolerations: []
  priorityClassName: ""
  podAnnotations: {}

backup:
  enabled: true
  target: /var/lib/flotilla/backup # or s3://BUCKET/PATH
  keepFor: 7d
  keySecret: "" # encrypt with the entry `key` of this secret
  env: [] # such as AWS_ACCESS_KEY_ID and FLOTILLA_S3_ENDPOINT
  storage: {size: 500Gi, storageClass: ""} # up to ten compressed copies, and the changes
  resources:
    requests: {cpu: 100m, memory: 256Mi}
    limits: {memory: 1Gi}
  nodeSelector: {}
  tolerations: []
  priorityClassName: ""
  podAnnotations: {}

admin: # an idle pod with root's certificate. The job that restarts pods is placed like it.
  replicas: 1
  resources:
    requests: {cpu: 10m, memory: 64Mi}
    limits: {memory: 1Gi}
  nodeSelector: {}
  tolerations: []
  priorityClassName: ""
  podAnnotations: {}

tls:
  certManager: # the CA is fixed at the install, and so are `enabled` and `issuerRef`
    enabled: false # false: the secrets come from examples/kubernetes/secrets.sh
    issuerRef: {} # such as {kind: Issuer, name: ca}. If empty, the chart makes a CA.
    duration: 8760h
    renewBefore: 2160h
    nodeNames: {} # for a pod that has lost its volume, such as {node-1: node-1b}
    users: [] # each gets a certificate, in the secret user-NAME-tls

podMonitor:
  enabled: false
  labels: {}
  interval: 15s

prometheusRule:
  enabled: false
  labels: {}

networkPolicy: # the cluster's own pods reach each other. These lists admit others, as `from` does.
  enabled: false
  ingress:
    grpc: [] # to the nodes and routers
    placement: [] # to placement, for admin commands, feeds and programs with their own router
    http: [] # to the metrics and the console
