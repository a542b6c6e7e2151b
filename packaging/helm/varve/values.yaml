# docs/operations/deployment.md explains the set-up.

# At least 3. Without the operator, decommission a node yourself before you lower this.
replicas: 3

image:
  repository: varve
  tag: ""  # empty: the chart's appVersion
  pullPolicy: IfNotPresent
imagePullSecrets: []

# Names of existing Secrets. The certificates must name *.RELEASE-nodes.NAMESPACE.svc.
secrets:
  clusterTls: ""  # tls.crt, tls.key and ca.crt for traffic between nodes, from a CA of its own
  clientTls: ""  # tls.crt, tls.key and ca.crt for clients; must also name RELEASE.NAMESPACE.svc
  adminPassword: ""  # the key "password", for the super user "admin"

# Allows leaving any of the secrets out. Whatever can reach the pods then has full access.
insecure: false

# The content of the configuration file; see docs/reference/configuration.md.
config: {}
extraEnv: []
# For files that the configuration names, such as tier.ca_file.
extraVolumes: []
extraVolumeMounts: []

# The brokers' account. Grant it the cloud role for the object store.
serviceAccount:
  create: true
  name: ""  # empty: the release's name, or "default" if none is created
  annotations: {}
  mountToken: false  # needed if an OAuth issuer is the Kubernetes API server

# These cannot be changed after the installation.
storage:
  size: 20Gi
  className: ""

resources:
  requests: {cpu: 500m, memory: 1Gi}
podAnnotations: {}
nodeSelector: {}
tolerations: []

# "required" never puts two nodes on one machine; "preferred" does if it must.
antiAffinity: required

# How long a restarted node must be caught up before a rolling update or a drain stops the next.
minReadySeconds: 30

# How long a deleted pod keeps running while its partitions cannot do without it.
stopWaitSeconds: 86400

# false: a new image can be rolled back until you run "varve node finish-upgrade".
autoUpgrade: true

operator:
  enabled: false
  image:
    repository: varve-operator
    tag: ""
  clientTls: ""  # a Secret with tls.crt and tls.key, if the brokers require client certificates
  rebalance: true  # move replicas to added nodes
  resources:
    requests: {cpu: 20m, memory: 128Mi}
