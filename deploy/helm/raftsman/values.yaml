# docs/kubernetes.md explains these values.

# The number of pods. Each is a broker, and its index is its node.id.
replicas: 3
# How many of the first pods also vote in the metadata quorum. It cannot be changed later.
controllers: 3

# Runs the `controllers` in pods of their own, beside the `replicas` brokers. Only for a new cluster.
dedicatedControllers:
  enabled: false
  storageSize: 5Gi
  # By default the brokers' `resources`.
  resources: {}

image:
  repository: raftsman
  # By default the chart's appVersion.
  tag: ""
  # The image's release. Needed only if a custom tag looks like a release before 0.7.0.
  version: ""
  pullPolicy: IfNotPresent
  # Names of Secrets.
  pullSecrets: []

# One volume for each pod. Volumes outlast `helm uninstall`.
storage:
  size: 20Gi
  # By default the cluster's default class.
  className: ""
  # Gives the volume to the pod's user before each start, in a container that runs as root. For volumes that ignore fsGroup.
  changeOwner: false

# Kafka's settings, such as `log.retention.hours: 24`. A change restarts the pods one by one.
config: {}
# Additional environment variables, in Kubernetes syntax. `config` can use them as ${env:NAME}.
env: []
# Additional volumes of the pods and their mounts, in Kubernetes syntax.
extraVolumes: []
extraVolumeMounts: []

# Whether an upgrade first validates the new settings. That needs the Secrets and volumes that they refer to.
checkSettings: true
# Lets one upgrade restart the pods of a degraded cluster. The message that rejects the upgrade has the value.
allowDegradedUpgrade: ""

# Runs `raftsman apply` after each installation and upgrade.
apply:
  # Topics, groups, ACLs and quotas: a map, or the text of a file, as with --set-file.
  file: null
  # Such as --prune or --allow-new-partitions.
  flags: []

serviceAccount:
  # For the pods' service account, for example to give it a role at a cloud provider.
  annotations: {}

tls:
  # A Secret with tls.key, tls.crt and ca.crt. It encrypts all ports except the one for probes and metrics.
  existingSecret: ""

users:
  # A Secret whose keys are users and whose values are their passwords. It enables SCRAM authentication and ACLs, and needs `tls`.
  existingSecret: ""
  # Super users, who bypass ACLs.
  admins: [admin]
  # Whether an installation or upgrade deletes the SCRAM users that the Secret does not have, also those made in the console.
  deleteOthers: false

# The listener for clients in Kubernetes.
clients:
  # mtls or oauth, which need `tls`. By default SCRAM if there are `users`, and otherwise none.
  authentication: ""
  # With mtls: a Secret whose ca.crt has issued the clients' certificates.
  caSecret: ""

# The identity provider of the listeners with `authentication: oauth`.
oauth:
  jwksUrl: ""
  issuer: ""
  audience: ""
  # A Secret whose ca.crt has issued the certificate of jwksUrl. By default, public CAs are trusted.
  caSecret: ""
  # The claims with the user's name (by default `sub`) and with the groups for `Group:` ACLs, which need `users`.
  userClaim: ""
  groupsClaim: ""

# Object storage for tiered storage and backups. `config` has their other settings, such as remote.storage.region and backup.interval.ms.
bucket:
  # Such as s3://BUCKET/PREFIX.
  url: ""
  # A Secret with the key `secret-key`, and for S3 also `access-key-id`.
  existingSecret: ""

# Access from outside of Kubernetes, with a Service for each pod. In `host` and `annotations`, {index} is the pod's index.
external:
  enabled: false
  # NodePort or LoadBalancer.
  type: NodePort
  # The host that clients are sent to. With NodePort the default is the address of the pod's machine.
  host: ""
  # With NodePort: the port of pod 0. The other pods have the next ones.
  firstNodePort: 30092
  annotations: {}
  loadBalancerSourceRanges: []
  # A Secret with tls.key and tls.crt for external clients. By default the certificate of `tls`.
  tlsSecret: ""
  # As in `clients`. By default the same as there.
  authentication: ""
  caSecret: ""

# The schema registry, at port 8081.
registry:
  enabled: false

# The REST Proxy, at port 8082.
restProxy:
  enabled: false

# The console, at port 7092.
console:
  enabled: true
  # Whether the Service exposes the console. Otherwise only `kubectl port-forward` reaches it.
  expose: false
  # Additional host names that the console accepts, such as that of an Ingress.
  hostNames: []
  # Single sign-on with OpenID Connect. It needs `users`, which enables ACLs.
  oidc:
    issuer: ""
    clientId: ""
    # A Secret with the key `client-secret`.
    existingSecret: ""
    # The address at which browsers open the console, such as https://tools.example.com/kafka/.
    url: ""
    # A Secret whose ca.crt has issued the provider's certificate. By default, public CAs are trusted.
    caSecret: ""
    # Besides openid. By default profile and email.
    scopes: []
    # By default those of `oauth`.
    userClaim: ""
    groupsClaim: ""

# /metrics, at port 8080 of each pod.
metrics:
  # A Secret with the key `token`, which requests then need. With `users`, Prometheus needs one.
  existingSecret: ""

# For the Prometheus Operator.
podMonitor:
  enabled: false
  interval: 15s
  labels: {}

# The label of a pod's machine that becomes its broker.rack, usually topology.kubernetes.io/zone. It adds a ClusterRole to read nodes.
rackLabel: ""

resources:
  requests: {cpu: 250m, memory: 1Gi}
# Resources of the hooks, the rollout, the test and `storage.changeOwner`.
jobResources:
  requests: {cpu: 50m, memory: 64Mi}

podSecurityContext:
  runAsNonRoot: true
  runAsUser: 1000
  runAsGroup: 1000
  fsGroup: 1000
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}

podAnnotations: {}
podLabels: {}
# Annotations of the pods of the hooks, the rollout and the test, for example to keep a service mesh's sidecar out.
jobAnnotations: {}
nodeSelector: {}
tolerations: []
# By default pods are spread over machines and zones where that is possible.
affinity: {}
topologySpreadConstraints: []
priorityClassName: ""
terminationGracePeriodSeconds: 120

clusterDomain: cluster.local
# How long the cluster's DNS may answer with a pod's previous address. Until then, a new pod regains no leaderships.
# It is ready 10 s later at the earliest.
dnsCacheSeconds: 30
# The name of the StatefulSet and the Service. By default RELEASE-raftsman, or RELEASE if that contains "raftsman".
fullnameOverride: ""
