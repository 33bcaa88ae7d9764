# Required: Roost's image in your registry, with its tag. See "The image" in operate/Containers.md.
image: ""
imagePullSecrets: []

# Of the Services, the StatefulSet and the label `app`. Default: the release's name; set another in a subchart.
name: ""

# 3 or 5; 1 for a trial. An upgrade that would take servers away fails: see "Scale" in operate/Containers.md.
replicas: 3

# A Secret with the file peer.key, which closes the servers' own port. Default: NAME-peer-key.
peerKeySecret: ""

# true: TLS, tokens and backups, by the files of `roost production prepare` in the Secrets NAME-0, NAME-1 and so on.
# No peer key is needed then. See "With the files of a production cluster" in operate/Containers.md.
production: false

# With `production` and certificates from elsewhere: each pod's certificate is in the TLS Secret NAME-0-tls and so on.
# See secure/OwnCA.md.
tlsSecrets: false

# A Secret with restic's variables. With it, each pod makes backups and copies them, encrypted, to S3.
# See operate/Offsite.md.
offsiteSecret: ""

# Kubernetes does not let these two change after the installation.
storageSize: 10Gi
storageClassName: ""

# false lets pods share a machine, whose failure then stops the cluster.
onePodPerMachine: true

# As in a pod's spec. The term of onePodPerMachine is added to it.
affinity: {}

# As in a pod's spec; a constraint without labelSelector counts this cluster's pods. DoNotSchedule insists
# on even zones, and rules out machines without the label. []: no spreading over zones.
topologySpreadConstraints:
  - {topologyKey: topology.kubernetes.io/zone, maxSkew: 1, whenUnsatisfiable: ScheduleAnyway}

# How long a pod that is told to stop goes on serving, so that proxies drop it before its ports close.
drainSeconds: 5

# How much longer it goes on while the others are no quorum without it. 0: not at all.
safeStopSeconds: 60

# Further flags of `roost server`, such as --bind=:: for IPv6, and what they need.
# The probes and the safe stop use HTTP on port 8500, or with `production` HTTPS on port 8501.
args: []
env: []
volumes: []
volumeMounts: []

# A server fits its budgets to its memory limit, which must be 128Mi or more; without one, to the node's memory.
# The limit counts the page cache too, so leave room for the state's file.
resources:
  requests: {cpu: 100m, memory: 256Mi}

# On OpenShift, set the three numbers to null.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 10001
  runAsGroup: 10001
  fsGroup: 10001
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}

priorityClassName: ""
podLabels: {}
podAnnotations: {}
nodeSelector: {}
tolerations: []
