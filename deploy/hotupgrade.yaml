# written by `make manifests` from charts/hotupgrade: change that
# The images are at registry.example.com here: put your registry in its place.
apiVersion: v1
kind: Namespace
metadata:
  name: hotupgrade-system
  labels:
    pod-security.kubernetes.io/enforce: restricted
---
# Source: hotupgrade/templates/priority-class.yaml
# Pods with a named version are refused while no operator answers, so it must find room before they do.
# This is the highest value outside of the system's classes, which some clusters allow only in kube-system.
apiVersion: scheduling.k8s.io/v1
kind: PriorityClass
metadata:
  name: hotupgrade-operator
  labels:
    app.kubernetes.io/name: "hotupgrade"
    app.kubernetes.io/instance: "hotupgrade"
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: hotupgrade
    app.kubernetes.io/version: "0.6.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: hotupgrade-0.6.0
value: 1000000000
description: For the operator of hotupgrade, without which some pods cannot be created.

---
# Source: hotupgrade/templates/network-policy.yaml
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: hotupgrade-operator
  namespace: "hotupgrade-system"
  labels:
    app.kubernetes.io/name: "hotupgrade"
    app.kubernetes.io/instance: "hotupgrade"
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: hotupgrade
    app.kubernetes.io/version: "0.6.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: hotupgrade-0.6.0
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: "hotupgrade"
      app.kubernetes.io/instance: "hotupgrade"
  policyTypes: [Ingress, Egress]
  ingress:
  - ports:  # from the API server, which no selector matches
    - {protocol: TCP, port: webhook}
  - ports:  # from Prometheus; probes from the pod's node are always allowed
    - {protocol: TCP, port: metrics}
  egress:
  - ports:  # DNS, at any address
    - {protocol: UDP, port: 53}
    - {protocol: TCP, port: 53}
    - {protocol: UDP, port: 5353}
    - {protocol: TCP, port: 5353}
    - {protocol: UDP, port: 8053}
    - {protocol: TCP, port: 8053}
  - ports:  # the API server
    - {protocol: TCP, port: 443}
    - {protocol: TCP, port: 6443}
  - ports:  # Prometheus and webhooks, at any address; the operator checks allowedHosts
    - {protocol: TCP, port: 9090}
  - ports:  # agents
    - {protocol: TCP, port: 9440}
    to:
    - namespaceSelector: {}

---
# Source: hotupgrade/templates/pod-disruption-budget.yaml
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: hotupgrade-operator
  namespace: "hotupgrade-system"
  labels:
    app.kubernetes.io/name: "hotupgrade"
    app.kubernetes.io/instance: "hotupgrade"
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: hotupgrade
    app.kubernetes.io/version: "0.6.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: hotupgrade-0.6.0
spec:
  maxUnavailable: 1  # not minAvailable, which would block the drain of a node if there is one replica
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      app.kubernetes.io/name: "hotupgrade"
      app.kubernetes.io/instance: "hotupgrade"
      app.kubernetes.io/component: operator

---
# Source: hotupgrade/templates/service-account.yaml
apiVersion: v1
kind: ServiceAccount
metadata:
  name: "hotupgrade-operator"
  namespace: "hotupgrade-system"
  labels:
    app.kubernetes.io/name: "hotupgrade"
    app.kubernetes.io/instance: "hotupgrade"
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: hotupgrade
    app.kubernetes.io/version: "0.6.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: hotupgrade-0.6.0
automountServiceAccountToken: false  # the pods of the Deployment enable it

---
# Source: hotupgrade/templates/crd.yaml
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: hotupgrades.hotupgrade.io
  annotations: {helm.sh/resource-policy: keep}
spec:
  group: hotupgrade.io
  names:
    kind: HotUpgrade
    listKind: HotUpgradeList
    plural: hotupgrades
    singular: hotupgrade
    shortNames:
    - hu
    categories:
    - all
  scope: Namespaced
  versions:
  - name: v1alpha1
    served: true
    storage: true
    subresources:
      status: {}
    additionalPrinterColumns:
    - name: Phase
      type: string
      jsonPath: .status.phase
    - name: Step
      type: integer
      jsonPath: .status.currentStepIndex
    - name: Weight
      type: integer
      jsonPath: .status.weights.update
    - name: Desired
      type: integer
      jsonPath: .status.pods
    - name: Updated
      type: integer
      jsonPath: .status.updatedPods
    - name: Ready
      type: integer
      jsonPath: .status.readyPods
    - name: Stable
      type: string
      jsonPath: .status.stableRevision
      priority: 1
    - name: Target
      type: string
      jsonPath: .status.updateRevision
      priority: 1
    - name: Version
      type: string
      jsonPath: .status.versionServing
    - name: Wanted
      type: string
      jsonPath: .status.wantedName
    - name: Reason
      type: string
      jsonPath: .status.conditions[?(@.type=="Ready")].reason
    - name: Remaining
      type: integer
      jsonPath: .status.remainingSeconds
    - name: Age
      type: date
      jsonPath: .metadata.creationTimestamp
    - name: Delivery
      type: string
      jsonPath: .status.delivery.way
    - name: Remedy
      type: string
      jsonPath: .status.delivery.remedy
    schema:
      openAPIV3Schema:
        type: object
        required:
        - spec
        properties:
          apiVersion:
            type: string
          kind:
            type: string
          metadata:
            type: object
          spec:
            description: 'The wanted state. Without artifact: the program of the pods'' own image.'
            type: object
            properties:
              workloadRef:
                description: The workload whose pods are upgraded. Immutable.
                type: object
                properties:
                  apiVersion:
                    type: string
                    minLength: 1
                    description: apps/v1 for the workloads of Kubernetes itself.
                  kind:
                    type: string
                    minLength: 1
                    description: Deployment, StatefulSet, DaemonSet or ReplicaSet, or a custom kind. The operator finds the pods of a custom kind by their label, and cannot hold its rollout. So name each of its versions in `artifact`.
                  name:
                    type: string
                    maxLength: 253
                    minLength: 1
                    description: The name of a workload in the HotUpgrade's namespace.
                required:
                - apiVersion
                - kind
                - name
                x-kubernetes-validations:
                - rule: self == oldSelf
                  message: 'workloadRef is immutable: create another HotUpgrade for another workload'
              container:
                type: string
                description: 'The container whose program is replaced. Default: the pod''s only container.'
              artifact:
                description: 'The version that the pods should run. With `source: {oci: {}}`, that is the workload''s image. Without this field, the pods run the program of their own image, and a new image gets a rolling update. What the pods run: `sha256` identifies the file, `replaces` the word of the container''s command that it replaces.'
                type: object
                properties:
                  source:
                    description: Where the file is fetched from. A change of only the source starts no upgrade, and one pod checks the new source. Exactly one of its fields is set.
                    type: object
                    properties:
                      http:
                        description: A file that is fetched with GET. For https, the server's certificate must be signed by a public CA, or by one that the chart's agent.artifacts.caBundle or secretRef contains.
                        type: object
                        properties:
                          url:
                            type: string
                            maxLength: 2048
                            description: 'The URL of the file: http://HOST/... or https://HOST/... Path and query are sent as written. Everyone who can read the HotUpgrade can read the URL: put a password into secretRef.'
                            x-kubernetes-validations:
                            - rule: self.matches(r'^https?://')
                              message: must be http://HOST/... or https://HOST/...
                        required:
                        - url
                      oci:
                        description: A file or folder in a container image. The node pulls the image, as for any container.
                        type: object
                        properties:
                          ref:
                            type: string
                            description: 'The image''s name with a tag or a digest. A tag is resolved once, in the first pod. Default: the image in the workload''s pod template, which is then followed.'
                          path:
                            type: string
                            description: 'Its absolute path in the image. Default: the path that it replaces. For a followed image without `replaces`: the file or folder that contains the differences.'
                          scope:
                            enum:
                            - Image
                            - Path
                            type: string
                            description: 'How much of the image a hot upgrade brings. Path: the file or folder is copied into the app''s container. Image: the new process runs in the whole new image, for which the pod gets a second container. Image needs a followed image, without `path` and `replaces`. Default: Image if the app is a folder or stops first, and the chart allows it. Otherwise only a program of one file is copied, and other releases fall back to a rolling update.'
                        x-kubernetes-validations:
                        - rule: '!has(self.scope) || self.scope != ''Image'' || (!has(self.ref) || self.ref == '''') && (!has(self.path) || self.path == '''')'
                          message: ref and path must not be set with scope Image, which brings the whole image of the workload
                      s3:
                        description: An object in a bucket. An object that is fetched with signed requests. The credentials are AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY in secretRef, or those of the pod's IAM role.
                        type: object
                        properties:
                          endpoint:
                            type: string
                            minLength: 1
                            description: 'The server: HOST, HOST:PORT or http://HOST:PORT. For AWS that of the bucket''s region, for example s3.eu-central-1.amazonaws.com. If a server wants the bucket in its name: BUCKET.HOST.'
                          bucket:
                            type: string
                            minLength: 1
                          key:
                            type: string
                            minLength: 1
                            description: The object's name in the bucket.
                        required:
                        - endpoint
                        - bucket
                        - key
                    x-kubernetes-validations:
                    - rule: '(has(self.http) ? 1 : 0) + (has(self.oci) ? 1 : 0) + (has(self.s3) ? 1 : 0) == 1'
                      message: must have exactly one of http, oci, s3
                  sha256:
                    type: string
                    maxLength: 512
                    x-kubernetes-validations:
                    - rule: self.matches(r'^[ \t]*([Ss][Hh][Aa]256:)?[0-9a-fA-F]{64}([ \t][^\r\n]*)?\s*$')
                      message: must be 64 digits of 0-9 and a-f, or one line as sha256sum prints it
                    description: The file's digest; for an archive, that of the archive. It may be the file's line of sha256sum or checksums.txt, or begin with `sha256:`. A file with another digest is never run.
                  version:
                    type: string
                    maxLength: 128
                    description: The version's name, which the status and the pods' annotation show. It is not part of the revision.
                    x-kubernetes-validations:
                    - rule: self.matches(r'^[^\x00-\x1f\x7f]*$')
                      message: must be one line of text without control characters
                  platforms:
                    type: object
                    maxProperties: 16
                    description: 'A file for each platform: linux/amd64, linux/arm64. Replaces source and sha256. Each pod fetches the file of its node''s platform.'
                    additionalProperties:
                      type: object
                      properties:
                        source:
                          description: Where the file is fetched from. All platforms must use the same host and port. Exactly one of its fields is set.
                          type: object
                          properties:
                            http:
                              description: A file that is fetched with GET. For https, the server's certificate must be signed by a public CA, or by one that the chart's agent.artifacts.caBundle or secretRef contains.
                              type: object
                              properties:
                                url:
                                  type: string
                                  maxLength: 2048
                                  description: 'The URL of the file: http://HOST/... or https://HOST/... Path and query are sent as written. Everyone who can read the HotUpgrade can read the URL: put a password into secretRef.'
                                  x-kubernetes-validations:
                                  - rule: self.matches(r'^https?://')
                                    message: must be http://HOST/... or https://HOST/...
                              required:
                              - url
                            oci:
                              description: A file or folder in a container image. The node pulls the image, as for any container.
                              type: object
                              properties:
                                ref:
                                  type: string
                                  description: 'The image''s name with a tag or a digest. A tag is resolved once, in the first pod. Default: the image in the workload''s pod template, which is then followed.'
                                path:
                                  type: string
                                  description: 'Its absolute path in the image. Default: the path that it replaces. For a followed image without `replaces`: the file or folder that contains the differences.'
                                scope:
                                  enum:
                                  - Image
                                  - Path
                                  type: string
                                  description: 'How much of the image a hot upgrade brings. Path: the file or folder is copied into the app''s container. Image: the new process runs in the whole new image, for which the pod gets a second container. Image needs a followed image, without `path` and `replaces`. Default: Image if the app is a folder or stops first, and the chart allows it. Otherwise only a program of one file is copied, and other releases fall back to a rolling update.'
                              x-kubernetes-validations:
                              - rule: '!has(self.scope) || self.scope != ''Image'' || (!has(self.ref) || self.ref == '''') && (!has(self.path) || self.path == '''')'
                                message: ref and path must not be set with scope Image, which brings the whole image of the workload
                            s3:
                              description: An object in a bucket. An object that is fetched with signed requests. The credentials are AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY in secretRef, or those of the pod's IAM role.
                              type: object
                              properties:
                                endpoint:
                                  type: string
                                  minLength: 1
                                  description: 'The server: HOST, HOST:PORT or http://HOST:PORT. For AWS that of the bucket''s region, for example s3.eu-central-1.amazonaws.com. If a server wants the bucket in its name: BUCKET.HOST.'
                                bucket:
                                  type: string
                                  minLength: 1
                                key:
                                  type: string
                                  minLength: 1
                                  description: The object's name in the bucket.
                              required:
                              - endpoint
                              - bucket
                              - key
                          x-kubernetes-validations:
                          - rule: '(has(self.http) ? 1 : 0) + (has(self.oci) ? 1 : 0) + (has(self.s3) ? 1 : 0) == 1'
                            message: must have exactly one of http, oci, s3
                        sha256:
                          type: string
                          maxLength: 512
                          description: The file's digest, as for `artifact.sha256`.
                          x-kubernetes-validations:
                          - rule: self.matches(r'^[ \t]*([Ss][Hh][Aa]256:)?[0-9a-fA-F]{64}([ \t][^\r\n]*)?\s*$')
                            message: must be 64 digits of 0-9 and a-f, or one line as sha256sum prints it
                      required:
                      - source
                      - sha256
                  signature:
                    type: object
                    properties:
                      cosign:
                        description: 'A signature by `cosign sign-blob --key`, as a file beside the artifact: its URL with .sigstore.json (--bundle) or .sig (--output-signature) after the path.'
                        type: object
                        properties:
                          key:
                            type: string
                            minLength: 1
                            description: The key of secretRef whose value is the public key, for example cosign.pub.
                        required:
                        - key
                    required:
                    - cosign
                    description: The signature that the file must have. Without it, the file is not run.
                  secretRef:
                    description: 'The Secret with the source''s credentials, headers and CA, and the signature''s key. A Secret in the namespace of the HotUpgrade. Keys for http sources: username and password; headers, with one NAME: VALUE in each line. For s3: AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY, AWS_SESSION_TOKEN and AWS_REGION. For both: ca.crt, a private CA; tls.crt and tls.key, a client certificate. Only pods that are created later mount it.'
                    type: object
                    properties:
                      name:
                        type: string
                        maxLength: 253
                        minLength: 1
                    required:
                    - name
                  replaces:
                    type: string
                    description: 'What the file replaces: a word of the container''s command, such as a jar, or the path of a compiled program that a script starts. For a folder, write its path in the image, such as /app. Default: the container''s program, even if a script, tini or dumb-init starts it.'
                  format:
                    enum:
                    - Auto
                    - Binary
                    - TarGz
                    - TarZst
                    type: string
                    description: 'Auto: the file is the program, or a tar.gz or tar.zst out of which the program is taken. Binary: the file is used as it is. TarGz, TarZst: the file is a tar archive, compressed with gzip or zstd; its files replace those of a folder.'
                  requires:
                    description: 'Nothing: a hot upgrade is possible. Restart: the pods must be replaced. Nothing: a hot upgrade is possible. Restart: the pods must be replaced.'
                    enum:
                    - Nothing
                    - Restart
                    type: string
                  sizeLimitBytes:
                    type: integer
                    minimum: 1
                    maximum: 68719476736
                    description: The largest file that is fetched. The same limit applies to the total size of the files in an archive.
                x-kubernetes-validations:
                - rule: '(has(self.source) ? 1 : 0) + (has(self.platforms) ? 1 : 0) == 1'
                  message: must have exactly one of source, platforms
                - rule: has(self.source) == has(self.sha256) || has(self.source) && has(self.source.oci)
                  message: source and sha256 must be set together, and neither with platforms; only source.oci needs no sha256
                - rule: '!has(self.signature) || has(self.secretRef)'
                  message: signature requires secretRef, which contains its key
              command:
                type: array
                description: The container's command, if the pod template sets none. Applies to new pods. With images.enabled in the chart, each new image runs its own command if this field is empty, or equals the command of the pods' image.
                items:
                  type: string
              handoff:
                type: object
                properties:
                  mode:
                    enum:
                    - Activation
                    - Auto
                    - Signal
                    - Transparent
                    type: string
                    description: 'How the app gets its sockets. Auto: as Transparent if the pod allows that; otherwise the launcher''s status says why not. Transparent: the app binds its ports as usual, and needs no change. Activation: for programs that receive their sockets from a service manager. Signal: for programs that start their own successor.'
                  overlap:
                    enum:
                    - Allow
                    - Auto
                    - Never
                    type: string
                    description: 'Whether the old and the new process may run at the same time. If they may not, the old process stops first. Auto: they may, unless the workload or the running process shows a reason against it, which status.delivery names. Allow: they always may. Never: they never may, and one pod may stop even if a percentage in maxUnavailable rounds down to 0. An app without a listener always stops first. If this field is not set, the app stops first where it would with Auto, and otherwise its releases fall back to a rolling update.'
                  maxWaitSeconds:
                    type: integer
                    minimum: 1
                    maximum: 3600
                    description: 'If the old process stops first: how long new clients wait for the new process. After that time, their connections are reset, and the pod turns unready.'
                  shortenGap:
                    type: boolean
                    description: Shortens the wait of clients if the old process stops first and no other pod can serve. The agent then probes the new process as soon as it listens, without the probes' delays and periods. A probe that only connects keeps its delay. If the old process still runs shortly after its stop signal, the launcher closes its idle connections.
                  goBack:
                    enum:
                    - Always
                    - Auto
                    - Never
                    type: string
                    description: 'If the old process stops first: whether the previous version starts again after the new one has failed, although the new one may have changed data. Auto: it does not if the app can write to a volume other than for temporary files, or if the workload stops all pods before a new one starts, as with Recreate. The new version is then tried again, and no further pod is upgraded until it is healthy.'
                  stopSignal:
                    enum:
                    - SIGABRT
                    - SIGALRM
                    - SIGHUP
                    - SIGINT
                    - SIGIO
                    - SIGKILL
                    - SIGPROF
                    - SIGPWR
                    - SIGQUIT
                    - SIGRTMAX
                    - SIGRTMAX-1
                    - SIGRTMAX-10
                    - SIGRTMAX-11
                    - SIGRTMAX-12
                    - SIGRTMAX-13
                    - SIGRTMAX-14
                    - SIGRTMAX-2
                    - SIGRTMAX-3
                    - SIGRTMAX-4
                    - SIGRTMAX-5
                    - SIGRTMAX-6
                    - SIGRTMAX-7
                    - SIGRTMAX-8
                    - SIGRTMAX-9
                    - SIGRTMIN
                    - SIGRTMIN+1
                    - SIGRTMIN+10
                    - SIGRTMIN+11
                    - SIGRTMIN+12
                    - SIGRTMIN+13
                    - SIGRTMIN+14
                    - SIGRTMIN+15
                    - SIGRTMIN+2
                    - SIGRTMIN+3
                    - SIGRTMIN+4
                    - SIGRTMIN+5
                    - SIGRTMIN+6
                    - SIGRTMIN+7
                    - SIGRTMIN+8
                    - SIGRTMIN+9
                    - SIGTERM
                    - SIGUSR1
                    - SIGUSR2
                    - SIGVTALRM
                    - SIGWINCH
                    - SIGXCPU
                    description: 'The signal that tells the old process to finish its open requests and exit. Default: the container''s lifecycle.stopSignal, or else the image''s STOPSIGNAL, or else SIGTERM.'
                    type: string
                  readyTimeoutSeconds:
                    type: integer
                    minimum: 1
                    maximum: 3600
                    description: 'How long the new process may take to listen, and then again how long it may take to become healthy. If it exceeds either time, the version is rolled back. Default: 60 side by side, or longer if the container''s probes allow a longer start. If the old process stops first, only those probes limit the start, unless you set this field.'
                  drainSeconds:
                    type: integer
                    minimum: 0
                    maximum: 86400
                    description: 'The time from the stop signal until the old process is killed. Default: the pod''s grace period minus the sleep of its preStop hook, but at least 30 seconds. With podTermination Ignore, the default is 30 seconds. Writing 30 is the same as leaving the field out.'
                  podTermination:
                    enum:
                    - Follow
                    - Ignore
                    type: string
                    description: 'Whether the old process is stopped like a terminating pod. Follow: it gets the pod''s grace period, and the sleep of a preStop hook. Any other preStop hook causes a rolling update, unless the old process stops first. Ignore: the old process gets neither the hook nor the grace period.'
                  lameDuckSeconds:
                    type: integer
                    minimum: 0
                    maximum: 86400
                    description: How long the connections of the old process may continue before it gets the stop signal.
                  keptConnections:
                    enum:
                    - Auto
                    - Leave
                    - Move
                    type: string
                    description: 'Whether the launcher asks clients of HTTP/1 and HTTP/2 without TLS to reconnect when the weights change. Auto: it asks once for each weight. Move: it asks again until the share of requests matches the weight, which needs mode Transparent. Leave: it moves no connection, and the old process keeps its clients during the rollback window.'
                  rollbackWindowSeconds:
                    type: integer
                    minimum: 0
                    maximum: 86400
                    description: 'How long the new version is watched after it has got the traffic. Side by side, the old process keeps running for that time, so that a rollback takes milliseconds. Default: 60. It is 5 if the app''s data rules out an automatic rollback, and there is no analysis.'
                  resources:
                    enum:
                    - Check
                    - Ignore
                    - Resize
                    type: string
                    description: 'What happens if the container''s limits leave no room for a second process, which needs memory for 1.5 times the old process''s peak, and CPU for its start. Resize: the operator enlarges the container in place, or else acts as with Check. Check: the release falls back to a rolling update. Ignore: the process starts anyway. Default: Resize, in each pod whose launcher can show the new process the limits that you wrote. With strategy.type HotOnly or a custom kind of workload, the default is Check.'
                  activation:
                    description: 'Settings of mode Activation. For programs with socket activation as systemd has it: the program receives its sockets (LISTEN_FDS) and reports its state (NOTIFY_SOCKET). Applies to new pods.'
                    type: object
                    properties:
                      listen:
                        type: array
                        maxItems: 64
                        minItems: 1
                        description: The sockets, in the order of their file descriptors.
                        items:
                          description: A socket that the program receives.
                          type: object
                          properties:
                            name:
                              type: string
                              maxLength: 63
                              description: The socket's name in LISTEN_FDNAMES.
                              x-kubernetes-validations:
                              - rule: self.matches(r'^[A-Za-z0-9._-]+$')
                                message: must consist of letters, digits, ., _ and -
                            address:
                              type: string
                              maxLength: 128
                              description: tcp://IP:PORT, udp://IP:PORT, or unix:///PATH on a volume that the program may write to.
                              x-kubernetes-validations:
                              - rule: self.matches(r'^(unix://|(tcp|udp)://(\[[0-9A-Fa-f:.]+\]|[0-9.]+):[0-9]+$)')
                                message: must be tcp://IP:PORT, udp://IP:PORT or unix:///PATH
                          required:
                          - name
                          - address
                      readiness:
                        description: 'Notify: the program is ready when it sends READY=1. Probe: when the health check succeeds. Notify: the program is ready when it sends READY=1 (sd_notify). Probe: when the health check succeeds.'
                        enum:
                        - Notify
                        - Probe
                        type: string
                      watchdogSeconds:
                        type: integer
                        minimum: 0
                        maximum: 3600
                        description: 'The program must send WATCHDOG=1 at least this often. 0: no watchdog.'
                    required:
                    - listen
                  signal:
                    description: Settings of mode Signal. For programs that start their successor and pass their sockets to it when they receive a signal. Signals that are set here replace those of the profile. Applies to new pods.
                    type: object
                    properties:
                      profile:
                        description: The program, or `Custom` for a program whose signals the other fields name.
                        enum:
                        - Custom
                        - Endless
                        - Envoy
                        - Gunicorn
                        - HAProxy
                        - Nginx
                        - Tableflip
                        type: string
                      startSignal:
                        enum:
                        - SIGABRT
                        - SIGALRM
                        - SIGHUP
                        - SIGINT
                        - SIGIO
                        - SIGKILL
                        - SIGPROF
                        - SIGPWR
                        - SIGQUIT
                        - SIGTERM
                        - SIGUSR1
                        - SIGUSR2
                        - SIGVTALRM
                        - SIGWINCH
                        - SIGXCPU
                        type: string
                        description: The program starts its own file again.
                      retireSignal:
                        enum:
                        - SIGABRT
                        - SIGALRM
                        - SIGHUP
                        - SIGINT
                        - SIGIO
                        - SIGKILL
                        - SIGPROF
                        - SIGPWR
                        - SIGQUIT
                        - SIGTERM
                        - SIGUSR1
                        - SIGUSR2
                        - SIGVTALRM
                        - SIGWINCH
                        - SIGXCPU
                        type: string
                        description: The old process accepts no new connections, but keeps running.
                      reviveSignal:
                        enum:
                        - SIGABRT
                        - SIGALRM
                        - SIGHUP
                        - SIGINT
                        - SIGIO
                        - SIGKILL
                        - SIGPROF
                        - SIGPWR
                        - SIGQUIT
                        - SIGTERM
                        - SIGUSR1
                        - SIGUSR2
                        - SIGVTALRM
                        - SIGWINCH
                        - SIGXCPU
                        type: string
                        description: The old process accepts new connections again.
                      pidFile:
                        type: string
                        maxLength: 1024
                        x-kubernetes-validations:
                        - rule: self.matches(r'^/')
                          message: must be a path that begins with /
                        description: 'The file with the process ID of the new main process. Default: the new main process is a child of the old one.'
                    required:
                    - profile
                    x-kubernetes-validations:
                    - rule: self.profile != 'Custom' || has(self.startSignal)
                      message: profile Custom requires startSignal
                    - rule: self.profile != 'Envoy' || !has(self.startSignal)
                      message: startSignal must not be set with profile Envoy
                    - rule: '!has(self.reviveSignal) || has(self.retireSignal) || self.profile in [''Nginx'', ''Gunicorn'']'
                      message: reviveSignal requires retireSignal
                  reopenSignal:
                    enum:
                    - SIGABRT
                    - SIGALRM
                    - SIGHUP
                    - SIGINT
                    - SIGIO
                    - SIGKILL
                    - SIGPROF
                    - SIGPWR
                    - SIGQUIT
                    - SIGTERM
                    - SIGUSR1
                    - SIGUSR2
                    - SIGVTALRM
                    - SIGWINCH
                    - SIGXCPU
                    type: string
                    description: The signal that makes the program reopen its log files. The new process gets it when the old one has exited.
                  excludePorts:
                    type: array
                    maxItems: 64
                    description: 'Ports that are not handed over: each process binds them itself. Applies to new pods.'
                    items:
                      type: integer
                      minimum: 1
                      maximum: 65535
                  excludeUnixSockets:
                    type: boolean
                    description: If true, Unix sockets are not handed over, and the launcher does not intercept the removal of files. Applies to new pods.
                  callsItself:
                    type: boolean
                    description: If true, a call from the program to its own port, or to another server in its container, reaches the caller's own version. For that, the launcher traces the program during a release. Set false if the program makes no such calls and ptrace is forbidden. Applies to new pods.
                  restartInPlace:
                    type: boolean
                    description: If true, the launcher itself restarts an app that crashes between releases, at most once in ten minutes, and connections wait for the app. Kubernetes does not see that crash, so it runs neither the startup probe nor the postStart hook again. This field has no effect on a container with restartPolicyRules. Applies to new pods.
                x-kubernetes-validations:
                - rule: has(self.activation) == (has(self.mode) && self.mode == 'Activation')
                  message: activation must be set with mode Activation, and only then
                - rule: has(self.signal) == (has(self.mode) && self.mode == 'Signal')
                  message: signal must be set with mode Signal, and only then
                description: How connections move from the old process to the new one.
              health:
                description: The health check of the new process. The health check of a new process, before it gets traffic and during the rollback window. If no probe is set here, the container's readiness probe is used.
                type: object
                properties:
                  httpGet:
                    type: object
                    properties:
                      path:
                        type: string
                        maxLength: 2048
                        description: The path, and a query if needed.
                        x-kubernetes-validations:
                        - rule: self.matches(r'^/')
                          message: must be a path that begins with /
                      port:
                        type: integer
                        minimum: 1
                        maximum: 65535
                        description: The port that the app listens on.
                      scheme:
                        enum:
                        - HTTP
                        - HTTPS
                        description: 'HTTPS: the certificate is not verified, as in a kubelet''s probes.'
                        type: string
                      headers:
                        type: object
                        description: Headers of the request, by name.
                        additionalProperties:
                          type: string
                    required:
                    - port
                    description: Sends an HTTP request.
                  tcpSocket:
                    type: object
                    properties:
                      port:
                        type: integer
                        minimum: 1
                        maximum: 65535
                        description: The port that the app listens on.
                    required:
                    - port
                    description: Opens a TCP connection.
                  grpc:
                    type: object
                    properties:
                      port:
                        type: integer
                        minimum: 1
                        maximum: 65535
                        description: The port that the app listens on.
                      service:
                        type: string
                        maxLength: 1024
                        description: 'The service to ask about. Default: the whole server.'
                    required:
                    - port
                    description: Calls gRPC's health service, without TLS.
                  exec:
                    type: object
                    properties:
                      command:
                        type: array
                        maxItems: 256
                        minItems: 1
                        description: The program and its arguments, without a shell.
                        items:
                          type: string
                    required:
                    - command
                    description: Runs a command in the app's container. It must connect to the app, and exit with 0.
                  expect:
                    description: What a healthy response to httpGet looks like. A healthy response meets every condition that is set.
                    type: object
                    properties:
                      status:
                        type: integer
                        minimum: 100
                        maximum: 599
                        description: 'The status code. Default: any from 200 to 399.'
                      json:
                        type: object
                        description: 'Values in the JSON of the body, by dotted path: {status: UP}, {db.ready: true}.'
                        additionalProperties:
                          x-kubernetes-preserve-unknown-fields: true
                  periodSeconds:
                    type: number
                    maximum: 60
                    description: The time between two probes.
                    minimum: 0
                    exclusiveMinimum: true
                  timeoutSeconds:
                    type: number
                    maximum: 60
                    description: A probe without a response by then has failed.
                    minimum: 0
                    exclusiveMinimum: true
                  successThreshold:
                    type: integer
                    minimum: 1
                    maximum: 100
                    description: How many probes in a row must succeed before the new process gets traffic.
                  failureThreshold:
                    type: integer
                    minimum: 1
                    maximum: 100
                    description: How many probes in a row must fail during the rollback window before the version is rolled back.
                x-kubernetes-validations:
                - rule: '!(has(self.httpGet) && has(self.tcpSocket))'
                  message: must not have both httpGet and tcpSocket
                - rule: '!(has(self.grpc) || has(self.exec)) || (has(self.httpGet) ? 1 : 0) + (has(self.tcpSocket) ? 1 : 0) + (has(self.grpc) ? 1 : 0) + (has(self.exec) ? 1 : 0) == 1'
                  message: must have at most one of httpGet, tcpSocket, grpc, exec
              strategy:
                type: object
                properties:
                  type:
                    enum:
                    - HotIfPossible
                    - HotOnly
                    - RollingUpdate
                    type: string
                    description: 'HotIfPossible: a rolling update replaces pods in which a hot upgrade is impossible. HotOnly: those pods keep their version. RollingUpdate: a rolling update replaces every pod.'
                  maxConcurrent:
                    x-kubernetes-int-or-string: true
                    anyOf:
                    - type: integer
                    - type: string
                    pattern: ^(100|[1-9]?[0-9])%$
                    description: 'How many pods are upgraded at the same time: a number, or a percentage of all pods, rounded up. At least one.'
                  earlyStart:
                    type: object
                    properties:
                      enabled:
                        type: boolean
                        description: 'False: only maxConcurrent pods start at a time, and each wave has its own rollback window.'
                      firstWaveSeconds:
                        type: integer
                        minimum: 0
                        maximum: 86400
                        description: 'How long only the first wave of pods serves the new version. Not used with steps. Default: up to one second, or less once the wave has answered clients and passed a probe. The wait does not end early if you set this field or the workload''s minReadySeconds.'
                      probePeriodSeconds:
                        type: number
                        maximum: 60
                        description: The time between two probes of a new process that has no traffic yet, in place of health.periodSeconds.
                        minimum: 0
                        exclusiveMinimum: true
                    description: 'All pods start and probe the new process at once, and then switch to it in waves of maxConcurrent pods. One rollback window follows the last wave, and every old process is kept until that window ends. With steps, the pods of a step start and switch at once. Default: on, except in mode Signal.'
                  steps:
                    type: array
                    maxItems: 100
                    description: 'The steps, in their order. Default: all pods, maxConcurrent at a time.'
                    items:
                      description: Exactly one of its fields is set.
                      type: object
                      properties:
                        setPods:
                          x-kubernetes-int-or-string: true
                          anyOf:
                          - type: integer
                          - type: string
                          pattern: ^(100|[1-9]?[0-9])%$
                          description: 'How many pods run the new version: a number, or a percentage of all pods.'
                        setWeight:
                          type: integer
                          minimum: 0
                          maximum: 100
                          description: 'The new version''s share of the new connections, in percent: in each pod that an earlier setPods has upgraded, or in every pod if there is none. With trafficRouting: its share of the route''s requests.'
                        pause:
                          type: object
                          properties:
                            durationSeconds:
                              type: integer
                              minimum: 0
                              maximum: 86400
                              description: 'Default: until a user promotes the upgrade.'
                          description: Waits for some time, or until a user promotes the release.
                        analysis:
                          type: object
                          properties:
                            metrics:
                              type: array
                              description: Names of spec.analysis.metrics. The step ends when all of them are Successful.
                              items:
                                type: string
                                minLength: 1
                          required:
                          - metrics
                          description: Waits until some metrics of spec.analysis are Successful.
                      x-kubernetes-validations:
                      - rule: '(has(self.setPods) ? 1 : 0) + (has(self.setWeight) ? 1 : 0) + (has(self.pause) ? 1 : 0) + (has(self.analysis) ? 1 : 0) == 1'
                        message: must have exactly one of setPods, setWeight, pause, analysis
                  fallbackAfter:
                    type: integer
                    minimum: 1
                    maximum: 1000
                    description: After failed hand-overs in this many pods, although the new version itself is healthy, a rolling update replaces the pods.
                description: How many pods are upgraded at a time, in which steps, and what happens if a hot upgrade is not possible.
              analysis:
                description: Metrics that decide whether the upgrade goes on. Every metric is measured during the whole upgrade and its rollback window. An analysis step names the metrics that must be Successful before the step ends.
                type: object
                properties:
                  provider:
                    description: For the metrics that have none. Exactly one of its fields is set.
                    type: object
                    properties:
                      prometheus:
                        type: object
                        properties:
                          address:
                            type: string
                            maxLength: 2048
                            description: The server's base URL, such as http://prometheus.monitoring.svc:9090.
                            x-kubernetes-validations:
                            - rule: self.matches(r'^https?://')
                              message: must be http://HOST/... or https://HOST/...
                          headers:
                            type: object
                            maxProperties: 20
                            description: Headers that are no secret, such as X-Scope-OrgID.
                            additionalProperties:
                              type: string
                          secretRef:
                            description: 'The Secret with the credentials and the CA. A Secret in the same namespace, which the operator must be allowed to get. Keys: token; username and password; headers; ca.crt; tls.crt and tls.key.'
                            type: object
                            properties:
                              name:
                                type: string
                                maxLength: 253
                                minLength: 1
                            required:
                            - name
                        required:
                        - address
                        description: A server with the HTTP API of Prometheus.
                      webhook:
                        description: A gate or a smoke test. Gets a POST with the versions and their pods. If a step names the metric, it is called only in that step.
                        type: object
                        properties:
                          url:
                            type: string
                            maxLength: 2048
                            description: Its host must be in the chart's analysis.webhook.allowedHosts.
                            x-kubernetes-validations:
                            - rule: self.matches(r'^https?://')
                              message: must be http://HOST/... or https://HOST/...
                          headers:
                            type: object
                            maxProperties: 20
                            description: Headers that are no secret.
                            additionalProperties:
                              type: string
                          secretRef:
                            description: 'The Secret with the credentials and the CA. A Secret in the same namespace, which the operator must be allowed to get. Keys: token; username and password; headers; ca.crt; tls.crt and tls.key.'
                            type: object
                            properties:
                              name:
                                type: string
                                maxLength: 253
                                minLength: 1
                            required:
                            - name
                          metadata:
                            type: object
                            maxProperties: 20
                            description: Sent in the request.
                            additionalProperties:
                              type: string
                          timeoutSeconds:
                            type: integer
                            minimum: 1
                            maximum: 120
                            description: The time for one answer.
                        required:
                        - url
                      process:
                        type: object
                        properties:
                          measures:
                            type: array
                            maxItems: 5
                            description: 'What is compared. Default: CPU, Memory and Restarts.'
                            items:
                              enum:
                              - CPU
                              - Errors
                              - Latency
                              - Memory
                              - Restarts
                              type: string
                          tolerancePercent:
                            type: integer
                            minimum: 0
                            maximum: 10000
                            description: How much more CPU, memory, errors and latency the new process may have.
                          warmUpSeconds:
                            type: integer
                            minimum: 0
                            maximum: 3600
                            description: After each change of its weight, a process is not judged for this time. For Latency, it counts from the first user. Errors has none.
                        description: Compares the new process with the old one, without a query.
                    x-kubernetes-validations:
                    - rule: '(has(self.prometheus) ? 1 : 0) + (has(self.webhook) ? 1 : 0) + (has(self.process) ? 1 : 0) == 1'
                      message: must have exactly one of prometheus, webhook, process
                  metrics:
                    type: array
                    maxItems: 20
                    description: What is measured, and what good results are.
                    items:
                      description: Without `failure`, a measurement that is no success is a failure. With it, a measurement that is neither is inconclusive.
                      type: object
                      properties:
                        name:
                          type: string
                          minLength: 1
                          description: The metric's name in steps, status and messages.
                        provider:
                          description: 'What measures it. Default: the provider of the analysis. Exactly one of its fields is set.'
                          type: object
                          properties:
                            prometheus:
                              type: object
                              properties:
                                address:
                                  type: string
                                  maxLength: 2048
                                  description: The server's base URL, such as http://prometheus.monitoring.svc:9090.
                                  x-kubernetes-validations:
                                  - rule: self.matches(r'^https?://')
                                    message: must be http://HOST/... or https://HOST/...
                                headers:
                                  type: object
                                  maxProperties: 20
                                  description: Headers that are no secret, such as X-Scope-OrgID.
                                  additionalProperties:
                                    type: string
                                secretRef:
                                  description: 'The Secret with the credentials and the CA. A Secret in the same namespace, which the operator must be allowed to get. Keys: token; username and password; headers; ca.crt; tls.crt and tls.key.'
                                  type: object
                                  properties:
                                    name:
                                      type: string
                                      maxLength: 253
                                      minLength: 1
                                  required:
                                  - name
                              required:
                              - address
                              description: A server with the HTTP API of Prometheus.
                            webhook:
                              description: A gate or a smoke test. Gets a POST with the versions and their pods. If a step names the metric, it is called only in that step.
                              type: object
                              properties:
                                url:
                                  type: string
                                  maxLength: 2048
                                  description: Its host must be in the chart's analysis.webhook.allowedHosts.
                                  x-kubernetes-validations:
                                  - rule: self.matches(r'^https?://')
                                    message: must be http://HOST/... or https://HOST/...
                                headers:
                                  type: object
                                  maxProperties: 20
                                  description: Headers that are no secret.
                                  additionalProperties:
                                    type: string
                                secretRef:
                                  description: 'The Secret with the credentials and the CA. A Secret in the same namespace, which the operator must be allowed to get. Keys: token; username and password; headers; ca.crt; tls.crt and tls.key.'
                                  type: object
                                  properties:
                                    name:
                                      type: string
                                      maxLength: 253
                                      minLength: 1
                                  required:
                                  - name
                                metadata:
                                  type: object
                                  maxProperties: 20
                                  description: Sent in the request.
                                  additionalProperties:
                                    type: string
                                timeoutSeconds:
                                  type: integer
                                  minimum: 1
                                  maximum: 120
                                  description: The time for one answer.
                              required:
                              - url
                            process:
                              type: object
                              properties:
                                measures:
                                  type: array
                                  maxItems: 5
                                  description: 'What is compared. Default: CPU, Memory and Restarts.'
                                  items:
                                    enum:
                                    - CPU
                                    - Errors
                                    - Latency
                                    - Memory
                                    - Restarts
                                    type: string
                                tolerancePercent:
                                  type: integer
                                  minimum: 0
                                  maximum: 10000
                                  description: How much more CPU, memory, errors and latency the new process may have.
                                warmUpSeconds:
                                  type: integer
                                  minimum: 0
                                  maximum: 3600
                                  description: After each change of its weight, a process is not judged for this time. For Latency, it counts from the first user. Errors has none.
                              description: Compares the new process with the old one, without a query.
                          x-kubernetes-validations:
                          - rule: '(has(self.prometheus) ? 1 : 0) + (has(self.webhook) ? 1 : 0) + (has(self.process) ? 1 : 0) == 1'
                            message: must have exactly one of prometheus, webhook, process
                        query:
                          type: string
                          description: 'For Prometheus: PromQL, which may contain $(namespace), $(pods) and $(revision).'
                        success:
                          type: string
                          description: The condition for a good measurement, in CEL.
                        failure:
                          type: string
                          description: The condition for a bad measurement, in CEL.
                        intervalSeconds:
                          type: integer
                          minimum: 1
                          maximum: 3600
                          description: The time between two measurements.
                        count:
                          type: integer
                          minimum: 1
                          maximum: 1000
                          description: Good measurements after which the metric is Successful.
                        failureLimit:
                          type: integer
                          minimum: 0
                          maximum: 1000
                          description: With more bad measurements than this, the new version is rolled back.
                        consecutiveErrorLimit:
                          type: integer
                          minimum: 1
                          maximum: 1000
                          description: After this many failed queries in a row, the upgrade waits until a query succeeds.
                        compareWith:
                          enum:
                          - ''
                          - stable
                          description: '`stable`: the query also runs for the stable revision. Without `success`, a rank test compares the two.'
                          type: string
                        rankTest:
                          type: object
                          properties:
                            windowSeconds:
                              type: integer
                              minimum: 20
                              maximum: 86400
                              description: The time that one measurement covers. At least ten times the longest range in the query.
                            worse:
                              enum:
                              - Higher
                              - Lower
                              description: Which values are worse.
                              type: string
                            tolerancePercent:
                              type: integer
                              minimum: 0
                              maximum: 10000
                              description: How much worse than the stable version the new one may be.
                          description: The settings of that test.
                      required:
                      - name
                  templates:
                    type: array
                    maxItems: 10
                    description: Templates whose metrics are added.
                    items:
                      type: object
                      properties:
                        name:
                          type: string
                          maxLength: 253
                          minLength: 1
                          description: A HotUpgradeAnalysisTemplate in the same namespace.
                        args:
                          type: object
                          maxProperties: 20
                          description: The values of its arguments, by name.
                          additionalProperties:
                            type: string
                            maxLength: 256
                      required:
                      - name
                  errors:
                    description: Turns the comparison of errors off, or changes its tolerance. The measure Errors of the provider `process` runs in every release, without a metric. It never makes a release wait.
                    type: object
                    properties:
                      enabled:
                        type: boolean
                        description: Whether a version that fails more requests than the previous one is rolled back.
                      tolerancePercent:
                        type: integer
                        minimum: 0
                        maximum: 10000
                        description: How much more often than the previous version the new one may fail.
              metrics:
                description: 'Where the app serves its metrics. If this field is set, the agent tries no other port. Default: the agent searches the annotations prometheus.io/*, ports that are named for metrics, the ports of the probes, and then the app''s other ports. Where the app serves its metrics, in the text format of Prometheus.'
                type: object
                properties:
                  port:
                    type: integer
                    minimum: 1
                    maximum: 65535
                    description: The port that the app listens on.
                  path:
                    type: string
                    maxLength: 256
                    description: The path, and a query if needed.
                    x-kubernetes-validations:
                    - rule: self.matches(r'^/')
                      message: must be a path that begins with /
                  scheme:
                    enum:
                    - HTTP
                    - HTTPS
                    description: 'HTTPS: the certificate is not verified, as in a kubelet''s probes.'
                    type: string
                required:
                - port
              trafficRouting:
                description: A route of Istio or the Gateway API. A setWeight step then changes the route's weights, instead of dividing the connections inside each pod. Exactly one of its fields is set.
                type: object
                properties:
                  istio:
                    type: object
                    properties:
                      virtualService:
                        type: object
                        properties:
                          name:
                            type: string
                            maxLength: 253
                            minLength: 1
                            description: In the HotUpgrade's namespace.
                          routes:
                            type: array
                            description: 'Names of HTTP routes. Default: the only HTTP route.'
                            items:
                              type: string
                              minLength: 1
                        required:
                        - name
                        description: The VirtualService whose weights are changed.
                      destinationRule:
                        type: object
                        properties:
                          name:
                            type: string
                            maxLength: 253
                            minLength: 1
                            description: A DestinationRule for the same host. Both subsets of the route must select the workload's pods, and no others. The operator adds missing ones that are named stable or canary.
                        required:
                        - name
                        description: The DestinationRule with the subsets that the weights refer to.
                    required:
                    - virtualService
                    - destinationRule
                    description: A VirtualService.
                  gatewayAPI:
                    description: A route of the Gateway API. Two Services that only the route uses. They select the workload's pods and have the label hotupgrade.io/name. During an upgrade the operator narrows their selectors.
                    type: object
                    properties:
                      httpRoute:
                        type: object
                        properties:
                          name:
                            type: string
                            maxLength: 253
                            minLength: 1
                            description: In the HotUpgrade's namespace.
                          rules:
                            type: array
                            description: 'Names of rules. Default: every rule that has both Services as backends.'
                            items:
                              type: string
                              minLength: 1
                        required:
                        - name
                        description: The HTTPRoute whose weights are changed.
                      grpcRoute:
                        type: object
                        properties:
                          name:
                            type: string
                            maxLength: 253
                            minLength: 1
                            description: In the HotUpgrade's namespace.
                          rules:
                            type: array
                            description: 'Names of rules. Default: every rule that has both Services as backends.'
                            items:
                              type: string
                              minLength: 1
                        required:
                        - name
                        description: A GRPCRoute in its place.
                      stableService:
                        type: string
                        maxLength: 253
                        minLength: 1
                        description: The Service for pods with the stable revision.
                      canaryService:
                        type: string
                        maxLength: 253
                        minLength: 1
                        description: The Service for pods with the new revision.
                    required:
                    - stableService
                    - canaryService
                    x-kubernetes-validations:
                    - rule: '(has(self.httpRoute) ? 1 : 0) + (has(self.grpcRoute) ? 1 : 0) == 1'
                      message: must have exactly one of httpRoute, grpcRoute
                    - rule: self.stableService != self.canaryService
                      message: stableService and canaryService must be different Services
                x-kubernetes-validations:
                - rule: '(has(self.istio) ? 1 : 0) + (has(self.gatewayAPI) ? 1 : 0) == 1'
                  message: must have exactly one of istio, gatewayAPI
              networkPolicy:
                type: object
                properties:
                  mode:
                    enum:
                    - Ignore
                    - Manage
                    - Verify
                    type: string
                    description: 'Verify: reports before an upgrade which connections are blocked, and by which policy. Manage: also creates the policies that are needed; egress is open only while pods fetch. Ignore: neither.'
                  egress:
                    type: array
                    maxItems: 16
                    description: Further places that artifacts come from. DNS is always included, and so is the artifact's host if it is a Service or an IP address. Open while pods fetch.
                    items:
                      description: 'A source of artifacts: a CIDR, or pods by their labels and the labels of their namespaces.


                        podLabels alone selects pods of this namespace, namespaceLabels alone all pods of the selected namespaces.'
                      type: object
                      properties:
                        cidr:
                          type: string
                          maxLength: 64
                          description: Addresses, such as 10.0.0.0/8.
                        namespaceLabels:
                          type: object
                          description: Labels of the pods' namespaces.
                          additionalProperties:
                            type: string
                        podLabels:
                          type: object
                          description: Labels of the pods.
                          additionalProperties:
                            type: string
                        ports:
                          type: array
                          maxItems: 16
                          minItems: 1
                          description: The ports that are opened.
                          items:
                            type: object
                            properties:
                              port:
                                type: integer
                                minimum: 1
                                maximum: 65535
                              protocol:
                                enum:
                                - TCP
                                - UDP
                                type: string
                            required:
                            - port
                      required:
                      - ports
                      x-kubernetes-validations:
                      - rule: has(self.cidr) != (has(self.namespaceLabels) || has(self.podLabels))
                        message: must have either cidr, or namespaceLabels and podLabels
                      - rule: '!has(self.namespaceLabels) || size(self.namespaceLabels) > 0'
                        message: 'namespaceLabels must not be empty: omit it for pods of this namespace'
                      - rule: '!has(self.podLabels) || size(self.podLabels) > 0'
                        message: 'podLabels must not be empty: omit it for all pods of the namespaces'
                x-kubernetes-validations:
                - rule: '!has(self.egress) || size(self.egress) == 0 || has(self.mode) && self.mode == ''Manage'''
                  message: egress requires mode Manage
                description: What happens if NetworkPolicies block the operator or the agents.
              autoscaling:
                type: object
                properties:
                  mode:
                    enum:
                    - Hold
                    - Ignore
                    type: string
                    description: 'Ignore: autoscalers keep running, and releases take no account of them. Hold: autoscalers pause while pods run two processes, which needs autoscaling.enabled in the chart''s values. Default: autoscalers keep running. The pods take turns if an autoscaler on CPU would add more pods than maxSurge. A release falls back to a rolling update if an autoscaler on memory would mistake the second process for load.'
                description: What autoscalers do during an upgrade.
              newPods:
                type: object
                properties:
                  revision:
                    enum:
                    - Latest
                    - Stable
                    type: string
                    description: The revision that a new pod starts with during an upgrade.
                  onFetchFailure:
                    enum:
                    - BootImage
                    - Wait
                    type: string
                    description: 'What a new pod does if it cannot fetch the artifact. Wait: the pod starts only when it has the artifact, from its source or from a running pod. BootImage: the pod starts the program of its image.'
                description: What new pods run during an upgrade.
              missedInjection:
                enum:
                - Keep
                - Replace
                - ReplaceAtInstall
                type: string
                description: 'What happens to a pod that lacks the launcher, or is older than a field that applies to new pods. Replace: the operator replaces the pod, within the workload''s strategy and its PodDisruptionBudgets. ReplaceAtInstall: it replaces only pods that were created just before the HotUpgrade. Keep: the pod stays, as it also does with strategy.type HotOnly. Default: Replace.'
              restartOn:
                type: array
                maxItems: 4
                items:
                  enum:
                  - Checksum
                  - ConfigMap
                  - PodTemplate
                  - Secret
                  type: string
                description: 'Which changes restart the app hot. ConfigMap, Secret: a change of such an object that the app uses; applies to new pods. PodTemplate: new `env` values, new `checksum/*` annotations or a `rollout restart` of a workload whose image is followed. Checksum: those annotations, and `env` values that change together with the image. Default: Checksum, if the image is followed.'
              paused:
                type: boolean
                description: If true, no further pod begins its upgrade. Upgrades that have begun are completed, and failed ones are rolled back.
              progressDeadlineSeconds:
                type: integer
                minimum: 1
                maximum: 86400
                description: After this time without progress, the condition Progressing is False with the reason ProgressDeadlineExceeded.
              progressDeadlineAbort:
                type: boolean
                description: Whether a release that exceeds progressDeadlineSeconds is rolled back.
              revisionHistoryLimit:
                type: integer
                minimum: 0
                maximum: 100
                description: The maximum number of entries in status.history and in status.upgrades.
              notifications:
                type: array
                maxItems: 5
                description: Receivers of messages about releases. The operator needs the right to get each receiver's Secret.
                items:
                  type: object
                  properties:
                    type:
                      enum:
                      - Slack
                      - Teams
                      - Webhook
                      type: string
                      description: 'Webhook: JSON, signed as in Standard Webhooks. Slack: an incoming webhook. Teams: a webhook of Workflows.'
                    secretRef:
                      description: 'A Secret in the namespace of the HotUpgrade with the key url. A Webhook also needs signingSecret: whsec_ and 24 to 64 bytes in base64.'
                      type: object
                      properties:
                        name:
                          type: string
                          maxLength: 253
                          minLength: 1
                      required:
                      - name
                    events:
                      type: array
                      maxItems: 5
                      description: 'Default: all. An upgrade that ends well is Succeeded if it was hot, and Rolled if not.'
                      items:
                        enum:
                        - Rolled
                        - RolledBack
                        - Started
                        - Succeeded
                        - WaitingForPromote
                        type: string
                  required:
                  - type
                  - secretRef
              failureLogLines:
                type: integer
                minimum: 0
                maximum: 100
                description: How many log lines of a failed process appear in status.failureLog, where everybody who may read this HotUpgrade sees them. Needs failureLogs.enabled in the chart's values.
            required:
            - workloadRef
          status:
            type: object
            properties:
              observedGeneration:
                type: integer
                description: The generation of the spec that this status is about.
              haltedTemplate:
                type: string
                description: The digest of the pod template with which a named version has halted.
              acceptedGeneration:
                type: integer
                description: The generation of the last valid spec.
              acceptedSpec:
                type: string
                description: That spec, as JSON in a text. It applies while a later spec is invalid.
              defaults:
                description: What keeps a default from replacing pods, and from changing an upgrade that is under way.
                type: object
                properties:
                  since:
                    type: string
                    description: Since when the present defaults apply. Older pods are not replaced for a default. RFC 3339.
                  scope:
                    enum:
                    - Image
                    - Path
                    type: string
                    description: The default of artifact.source.oci.scope, once there are pods.
                  isFolder:
                    type: boolean
                    description: The app's command or a release has shown that it is a folder, which needs the whole image.
              currentStepIndex:
                type: integer
                description: The index in spec.strategy.steps, from 0; after the last step, the number of steps.
              stableRevision:
                type: string
                description: 'New pods start with it, and a rollback returns to it. `image`: the image''s own program.'
              updateRevision:
                type: string
                description: The revision of the spec.
              stableVersion:
                type: string
                description: The artifact.version of the stable revision, or the tag of the followed image.
              updateVersion:
                type: string
                description: The artifact.version of the update revision.
              imageVersion:
                type: string
                description: 'The tag of the image that all pods were created with: the name of the revision `image`.'
              updatedPods:
                type: integer
                description: Pods with the update revision.
              readyPods:
                type: integer
                description: Pods whose condition Ready is True.
              weights:
                type: object
                properties:
                  stable:
                    type: integer
                  update:
                    type: integer
                description: Shares of new connections in percent, over all pods or on the route. After a rollback, `update` is the share of the rejected version.
              fallbackRevision:
                type: string
                description: The revision to which a rolling update brings the pods; the pods of its template start with it.
              inFlight:
                type: array
                description: UIDs of pods whose hot upgrade has started and not finished; at most 500.
                items:
                  type: string
              rolledToken:
                type: string
                description: The workload's annotation hotupgrade.io/rolled-for during a rolling update.
              rollout:
                description: The last rolling update, or replacement of single pods, that the operator started.
                type: object
                properties:
                  token:
                    type: string
                    description: The value of the pod template's annotation hotupgrade.io/rolled-for. For single pods it begins with `pods/`, and is in no template.
                  count:
                    type: integer
                    description: 'How often it was started: another controller may remove the annotation.'
                  time:
                    type: string
                    description: When it was last started. RFC 3339.
                  workloadGeneration:
                    type: integer
                    description: The workload's generation before it.
                  ended:
                    type: boolean
                    description: Every pod was replaced.
              rollingUpdate:
                type: string
                description: 'How far a rolling update of the release has got: NotBegun, Begun, AwaitsLastPod or Over.'
              knownTemplate:
                type: string
                description: The digest of the last pod template that was seen to roll out or to come hot.
              identitySign:
                type: string
                description: 'With overlap Auto: where the app was seen to connect, if that forbids a second process.'
              expectsRolling:
                type: boolean
                description: Whether an obstacle in the workload or its pods will make the next release replace them.
              injection:
                description: With `refused`, `cannotStart` or `misled`, new pods get neither launcher nor agent.
                type: object
                properties:
                  checking:
                    type: string
                    description: DryRun while a refusal is confirmed, Trial while a short-lived pod runs the agent's image.
                  refused:
                    type: string
                    description: Why a policy or a quota refuses an injected pod.
                  cannotStart:
                    type: string
                    description: Why a node cannot pull or run the agent's image.
                  misled:
                    type: string
                    description: Why an autoscaler would run too few or too many injected pods, and what corrects that.
                  failures:
                    type: integer
                    description: How often in a row that has happened. Each time, the next trial comes later.
                  node:
                    type: string
                    description: Where it has happened. The next trial runs there.
                  untried:
                    type: string
                    description: Why the last trial has no result.
                  kernel:
                    type: string
                    description: The kernel of the last trial's node.
                  triedFor:
                    type: string
                    description: A digest of the spec's generation and the agent's image. Another one gets a new trial.
                  triedAt:
                    type: string
                    description: When the last trial began or ended. RFC 3339.
              sources:
                type: array
                description: 'The sources that are in doubt: that of the spec, if its digest is known under another URL or name, and those that a new pod could not use.'
                items:
                  description: An agent fetches the file again, with growing pauses, until it has the right digest.
                  type: object
                  properties:
                    revision:
                      type: string
                    source:
                      type: string
                      description: A digest of the artifact with its URL and its name.
                    generation:
                      type: integer
                      description: 'The generation of the spec that waits for this check. 0: a new pod could not use the source.'
                    reason:
                      type: string
                      description: 'Of the last failure, such as FetchFailed or DigestMismatch. Empty: none so far.'
                    message:
                      type: string
                    pod:
                      type: string
                      description: The pod in which it failed.
                    time:
                      type: string
                      description: When it last failed, or else when the check began. RFC 3339.
                    failures:
                      type: integer
                  required:
                  - revision
              started:
                description: A version that may have changed data, and is not stable. New pods start with it.
                type: object
                properties:
                  revision:
                    type: string
                  pods:
                    type: array
                    description: 'For a StatefulSet: only pods with these names.'
                    items:
                      type: string
                  image:
                    type: string
                    description: The followed image.
                  replaces:
                    type: string
                    description: The image that the hold would give to new pods.
              dataRevision:
                type: string
                description: The named version that may have changed the app's data. While there is one, a pod is created only if the operator answers.
              unrecordedRevision:
                type: string
                description: The named version that new pods need, unless the workload's annotation has it. While there is one, a pod is created only if the operator answers.
              programs:
                description: The programs of the workload's image that a named version is known to replace.
                type: object
                properties:
                  artifact:
                    type: string
                    description: A digest of the spec.artifact for which this holds.
                  digests:
                    type: array
                    description: Each as ARCHITECTURE/SHA256. Empty until the version has run in pods of one template.
                    items:
                      type: string
                  ignored:
                    type: string
                    description: An image that has come later with another program, which does not run.
              supersededArtifact:
                type: string
                description: A digest of the spec.artifact that a later image had superseded under 0.5.0. The pods keep the program of their image until spec.artifact changes.
              image:
                description: What spec.artifact.source.oci names. Every pod gets this image, also if the tag moves.
                type: object
                properties:
                  ref:
                    type: string
                    description: The ref of the spec.
                  image:
                    type: string
                    description: 'The image that it named when a pod pulled it: NAME@sha256:DIGEST.'
                  path:
                    type: string
                    description: The file or folder of the image that a hot upgrade brings.
                  replaces:
                    type: string
                    description: 'Of a followed image: what that replaces, if the spec does not say.'
                  differences:
                    type: integer
                    description: 'Of a followed image: how many entries in the path differ from a pod''s first image.'
                  compared:
                    type: array
                    description: 'Of a followed image: the pods'' first images that differ from it only in the path.'
                    items:
                      type: string
                  refused:
                    type: string
                    description: 'Why running pods cannot get the image: a rolling update replaces them.'
                  cause:
                    type: string
                    description: The ID of that cause, as in docs/rolling-updates.md.
              imageConfigs:
                type: array
                description: Command and stop signal of the images in use, and of five earlier ones.
                items:
                  description: What a node reported about an image.
                  type: object
                  properties:
                    ref:
                      type: string
                      description: As the pod template named it.
                    alias:
                      type: string
                      description: Its name in a pod, if an admission rule changes it.
                    digest:
                      type: string
                    entrypoint:
                      type: array
                      items:
                        type: string
                      description: Not set if the command was not asked for.
                    cmd:
                      type: array
                      items:
                        type: string
                    stopSignal:
                      type: string
                    problem:
                      type: string
                      description: Why the node did not tell.
                    triedFor:
                      type: string
                      description: 'With a problem: another spec, image or request leads to another try.'
                  required:
                  - ref
              imageCommand:
                type: array
                description: spec.command, if it was the command of the pods' image. Then each image runs its own.
                items:
                  type: string
              inspecting:
                type: boolean
                description: Whether pods that inspect an image may exist.
              restart:
                description: The last restart for new configuration.
                type: object
                properties:
                  number:
                    type: integer
                    minimum: 0
                    maximum: 100000000000
                    description: When it was asked for, in Unix seconds. It is the end of its revision.
                  program:
                    type: string
                    description: 'The revision that starts again. Empty: another version has replaced it.'
                  cause:
                    type: string
                    description: 'For people: a request, or what has changed.'
                  template:
                    type: string
                    description: 'While a change of the pod template is held for it: the digest of the new values.'
                  isRepeated:
                    type: boolean
                    description: That change has had a restart before this one.
                  heldVariables:
                    type: array
                    description: The names of the variables in that change.
                    items:
                      type: string
                  heldAnnotations:
                    type: array
                    description: The names of the annotations in that change.
                    items:
                      type: string
                  variables:
                    type: array
                    description: The names in `env` whose values running pods get from the pod template.
                    items:
                      type: string
              rejectedRevision:
                type: string
                description: The revision that failed. Only `retry`, or an edit that may help, tries it again.
              rejectedGeneration:
                type: integer
                description: The generation of the spec with that revision.
              attempt:
                type: integer
                description: 'Counts upgrades and rollbacks. It is part of each command''s ID: agents carry out an ID once.'
              handledRequest:
                type: string
                description: The last request annotation that was carried out or refused.
              requestRefused:
                type: string
                description: Why it was refused; empty if it was carried out.
              upgradeStartedAt:
                type: string
                description: RFC 3339.
              stableSince:
                type: string
                description: Before upgradeStartedAt, pods served only stable versions since this time.
              stepsDigest:
                type: string
                description: The digest of spec.strategy.steps. Changed steps start again at the first.
              stepStartedAt:
                type: string
              progressedAt:
                type: string
                description: 'The last progress: progressDeadlineSeconds counts from here. Empty: no upgrade.'
              firstWaveAt:
                type: string
                description: 'With spec.strategy.earlyStart: since when the first wave serves.'
              goingBack:
                type: boolean
                description: 'Whether the update revision was stable before: steps, analysis and waves are skipped.'
              windowStartedAt:
                type: string
                description: 'When the last pod was updated: the rollback window starts.'
              paused:
                type: boolean
                description: Whether a request annotation paused the upgrade.
              analysis:
                type: array
                description: One for each metric of spec.analysis.
                items:
                  description: One metric of spec.analysis, measured since startedAt.
                  type: object
                  properties:
                    name:
                      type: string
                    phase:
                      enum:
                      - Error
                      - Failed
                      - Inconclusive
                      - Running
                      - Successful
                      - Waived
                      type: string
                    startedAt:
                      type: string
                      description: RFC 3339.
                    measuredAt:
                      type: string
                    successful:
                      type: integer
                    failed:
                      type: integer
                    inconclusive:
                      type: integer
                    consecutiveErrors:
                      type: integer
                    value:
                      type: string
                      description: The last value, shortened.
                    message:
                      type: string
                      description: Why it is not Successful.
                    mixed:
                      type: boolean
                      description: It was measured while both processes of a pod had traffic. It needs another good measurement when only the new ones have.
                    success:
                      type: string
                      description: 'When a measurement is good: the metric''s condition, or the tolerance of a comparison.'
                    failure:
                      type: string
                      description: The metric's condition for a bad measurement.
                  required:
                  - name
              errors:
                description: The failed requests of the last release, and those of the version before it.
                type: object
                properties:
                  phase:
                    enum:
                    - Failed
                    - NotWatched
                    - Waived
                    - Watched
                    type: string
                    description: Watched also stays after a good release.
                  revision:
                    type: string
                  image:
                    type: string
                    description: It is set if the workload rolls out this image by itself. That has no revision, unless it is rolled back.
                  startedAt:
                    type: string
                    description: When its release began. RFC 3339.
                  readAt:
                    type: string
                    description: When an operator read these counts. The next one makes up for the time since. RFC 3339.
                  requests:
                    type: integer
                    description: That the new version has answered, in the pods that were read.
                  errors:
                    type: integer
                  stableRequests:
                    type: integer
                    description: That the old processes of those pods have answered in their whole life.
                  stableErrors:
                    type: integer
                  message:
                    type: string
                    description: Both rates, or why errors were not watched.
                  reason:
                    type: string
                    description: It is set if the version has not failed by its requests, but in status.secondTry.
                  afterRollback:
                    type: string
                    description: It is set if the previous version has failed as often after the rollback.
              secondTry:
                description: A version has failed beside the old process, so its rolling update gets a rollback window.
                type: object
                properties:
                  version:
                    type: string
                    description: Its revision, or the followed image.
                  since:
                    type: string
                    description: When it failed. RFC 3339.
                  hasWindow:
                    type: boolean
                    description: Whether the pods have it, and status.windowStartedAt is the start of that window.
              history:
                type: array
                description: The revisions that were tried, the newest last.
                items:
                  description: 'A revision that was tried. artifact is needed by new pods and by `undo`. image: the followed image that it is the program of; pods with this image need no artifact.'
                  type: object
                  properties:
                    image:
                      type: string
                    revision:
                      type: string
                    version:
                      type: string
                    result:
                      type: string
                      description: Stable, Rejected or Superseded.
                    reason:
                      type: string
                    message:
                      type: string
                    pod:
                      type: string
                      description: The pod in which it failed.
                    time:
                      type: string
                    artifact:
                      description: 'What the pods run: `sha256` identifies the file, `replaces` the word of the container''s command that it replaces.'
                      type: object
                      properties:
                        source:
                          description: Where the file is fetched from. A change of only the source starts no upgrade, and one pod checks the new source. Exactly one of its fields is set.
                          type: object
                          properties:
                            http:
                              description: A file that is fetched with GET. For https, the server's certificate must be signed by a public CA, or by one that the chart's agent.artifacts.caBundle or secretRef contains.
                              type: object
                              properties:
                                url:
                                  type: string
                                  maxLength: 2048
                                  pattern: ^https?://
                                  description: 'The URL of the file: http://HOST/... or https://HOST/... Path and query are sent as written. Everyone who can read the HotUpgrade can read the URL: put a password into secretRef.'
                              required:
                              - url
                            oci:
                              description: A file or folder in a container image. The node pulls the image, as for any container.
                              type: object
                              properties:
                                ref:
                                  type: string
                                  description: 'The image''s name with a tag or a digest. A tag is resolved once, in the first pod. Default: the image in the workload''s pod template, which is then followed.'
                                path:
                                  type: string
                                  description: 'Its absolute path in the image. Default: the path that it replaces. For a followed image without `replaces`: the file or folder that contains the differences.'
                                scope:
                                  enum:
                                  - Image
                                  - Path
                                  type: string
                                  description: 'How much of the image a hot upgrade brings. Path: the file or folder is copied into the app''s container. Image: the new process runs in the whole new image, for which the pod gets a second container. Image needs a followed image, without `path` and `replaces`. Default: Image if the app is a folder or stops first, and the chart allows it. Otherwise only a program of one file is copied, and other releases fall back to a rolling update.'
                            s3:
                              description: An object in a bucket. An object that is fetched with signed requests. The credentials are AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY in secretRef, or those of the pod's IAM role.
                              type: object
                              properties:
                                endpoint:
                                  type: string
                                  minLength: 1
                                  description: 'The server: HOST, HOST:PORT or http://HOST:PORT. For AWS that of the bucket''s region, for example s3.eu-central-1.amazonaws.com. If a server wants the bucket in its name: BUCKET.HOST.'
                                bucket:
                                  type: string
                                  minLength: 1
                                key:
                                  type: string
                                  minLength: 1
                                  description: The object's name in the bucket.
                              required:
                              - endpoint
                              - bucket
                              - key
                        sha256:
                          type: string
                          maxLength: 512
                          pattern: ^[ \t]*([Ss][Hh][Aa]256:)?[0-9a-fA-F]{64}([ \t][^\r\n]*)?\s*$
                          description: The file's digest; for an archive, that of the archive. It may be the file's line of sha256sum or checksums.txt, or begin with `sha256:`. A file with another digest is never run.
                        version:
                          type: string
                          maxLength: 128
                          pattern: ^[^\x00-\x1f\x7f]*$
                          description: The version's name, which the status and the pods' annotation show. It is not part of the revision.
                        platforms:
                          type: object
                          maxProperties: 16
                          description: 'A file for each platform: linux/amd64, linux/arm64. Replaces source and sha256. Each pod fetches the file of its node''s platform.'
                          additionalProperties:
                            type: object
                            properties:
                              source:
                                description: Where the file is fetched from. All platforms must use the same host and port. Exactly one of its fields is set.
                                type: object
                                properties:
                                  http:
                                    description: A file that is fetched with GET. For https, the server's certificate must be signed by a public CA, or by one that the chart's agent.artifacts.caBundle or secretRef contains.
                                    type: object
                                    properties:
                                      url:
                                        type: string
                                        maxLength: 2048
                                        pattern: ^https?://
                                        description: 'The URL of the file: http://HOST/... or https://HOST/... Path and query are sent as written. Everyone who can read the HotUpgrade can read the URL: put a password into secretRef.'
                                    required:
                                    - url
                                  oci:
                                    description: A file or folder in a container image. The node pulls the image, as for any container.
                                    type: object
                                    properties:
                                      ref:
                                        type: string
                                        description: 'The image''s name with a tag or a digest. A tag is resolved once, in the first pod. Default: the image in the workload''s pod template, which is then followed.'
                                      path:
                                        type: string
                                        description: 'Its absolute path in the image. Default: the path that it replaces. For a followed image without `replaces`: the file or folder that contains the differences.'
                                      scope:
                                        enum:
                                        - Image
                                        - Path
                                        type: string
                                        description: 'How much of the image a hot upgrade brings. Path: the file or folder is copied into the app''s container. Image: the new process runs in the whole new image, for which the pod gets a second container. Image needs a followed image, without `path` and `replaces`. Default: Image if the app is a folder or stops first, and the chart allows it. Otherwise only a program of one file is copied, and other releases fall back to a rolling update.'
                                  s3:
                                    description: An object in a bucket. An object that is fetched with signed requests. The credentials are AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY in secretRef, or those of the pod's IAM role.
                                    type: object
                                    properties:
                                      endpoint:
                                        type: string
                                        minLength: 1
                                        description: 'The server: HOST, HOST:PORT or http://HOST:PORT. For AWS that of the bucket''s region, for example s3.eu-central-1.amazonaws.com. If a server wants the bucket in its name: BUCKET.HOST.'
                                      bucket:
                                        type: string
                                        minLength: 1
                                      key:
                                        type: string
                                        minLength: 1
                                        description: The object's name in the bucket.
                                    required:
                                    - endpoint
                                    - bucket
                                    - key
                              sha256:
                                type: string
                                maxLength: 512
                                pattern: ^[ \t]*([Ss][Hh][Aa]256:)?[0-9a-fA-F]{64}([ \t][^\r\n]*)?\s*$
                                description: The file's digest, as for `artifact.sha256`.
                            required:
                            - source
                            - sha256
                        signature:
                          type: object
                          properties:
                            cosign:
                              description: 'A signature by `cosign sign-blob --key`, as a file beside the artifact: its URL with .sigstore.json (--bundle) or .sig (--output-signature) after the path.'
                              type: object
                              properties:
                                key:
                                  type: string
                                  minLength: 1
                                  description: The key of secretRef whose value is the public key, for example cosign.pub.
                              required:
                              - key
                          required:
                          - cosign
                          description: The signature that the file must have. Without it, the file is not run.
                        secretRef:
                          description: 'The Secret with the source''s credentials, headers and CA, and the signature''s key. A Secret in the namespace of the HotUpgrade. Keys for http sources: username and password; headers, with one NAME: VALUE in each line. For s3: AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY, AWS_SESSION_TOKEN and AWS_REGION. For both: ca.crt, a private CA; tls.crt and tls.key, a client certificate. Only pods that are created later mount it.'
                          type: object
                          properties:
                            name:
                              type: string
                              maxLength: 253
                              minLength: 1
                          required:
                          - name
                        replaces:
                          type: string
                          description: 'What the file replaces: a word of the container''s command, such as a jar, or the path of a compiled program that a script starts. For a folder, write its path in the image, such as /app. Default: the container''s program, even if a script, tini or dumb-init starts it.'
                        format:
                          enum:
                          - Auto
                          - Binary
                          - TarGz
                          - TarZst
                          type: string
                          description: 'Auto: the file is the program, or a tar.gz or tar.zst out of which the program is taken. Binary: the file is used as it is. TarGz, TarZst: the file is a tar archive, compressed with gzip or zstd; its files replace those of a folder.'
                        requires:
                          description: 'Nothing: a hot upgrade is possible. Restart: the pods must be replaced. Nothing: a hot upgrade is possible. Restart: the pods must be replaced.'
                          enum:
                          - Nothing
                          - Restart
                          type: string
                        sizeLimitBytes:
                          type: integer
                          minimum: 1
                          maximum: 68719476736
                          description: The largest file that is fetched. The same limit applies to the total size of the files in an archive.
                    base:
                      description: 'Only releases up to 0.5.0 have written it. What a container has from its image. image: the image''s name. sha256: the digest of the word of the command that the revision replaces, or else of its first word. program: the digest of the image''s file or folder that a named version replaces. What 0.5.0 has stored may have one for each architecture, separated by spaces.'
                      type: object
                      properties:
                        image:
                          type: string
                          maxLength: 1024
                        sha256:
                          type: string
                          maxLength: 64
                        program:
                          type: string
                          maxLength: 520
                    superseded:
                      type: boolean
                      description: 'Only 0.5.0 has written it: the program of a later image had taken this version''s place.'
                  required:
                  - revision
              stableImages:
                type: array
                description: 'If the workload''s image is followed: the images that were stable, the newest last.'
                items:
                  description: A followed image that every pod ran.
                  type: object
                  properties:
                    ref:
                      type: string
                      description: As the pod template named it.
                    digest:
                      type: string
                      description: sha256:DIGEST, if a node reported it.
                    settings:
                      type: string
                      description: 'With restartOn PodTemplate: the digest of the variables and checksums that it ran with.'
                  required:
                  - ref
              about:
                type: array
                description: 'In a line each: what has happened, what serves, and what to do next, if anything.'
                items:
                  type: string
              versions:
                type: array
                description: The versions that get traffic now; at most 10.
                items:
                  type: object
                  properties:
                    version:
                      type: string
                      description: artifact.version, else the image's tag, else the revision.
                    revision:
                      type: string
                    pods:
                      type: integer
                      description: The pods in which it gets traffic. A pod with two processes may count for both.
                    percent:
                      type: integer
                      description: Its share of new connections, or of the route's requests.
                  required:
                  - version
              versionServing:
                type: string
                description: Their names, with commas between them, or `<none>` if the app is down. For a workload without replicas, the stable version.
              workloadGeneration:
                type: integer
                description: The workload's generation, if its image is followed or a named version has halted.
              phase:
                type: string
                description: A summary of the conditions for people.
              stableName:
                type: string
                description: 'The stable version for people: stableVersion, else the image''s tag, else stableRevision.'
              wantedName:
                type: string
                description: 'The version that the spec or the followed image asks for, also if it was rejected or cannot be pulled: artifact.version, else the image''s tag, else the revision.'
              pods:
                type: integer
                description: The workload's pods, without terminating ones.
              fallbackPods:
                type: integer
                description: Pods that the rolling update has replaced.
              awaitsLastPod:
                type: boolean
                description: Whether the workload has begun a rolling update whose last pod is not ready yet.
              lacksFailedPod:
                type: boolean
                description: Whether a halt cannot end by itself, because no pod with its version is left.
              failedPods:
                type: array
                description: The pods whose upgrade has failed, with the reason; at most 20.
                items:
                  type: object
                  properties:
                    name:
                      type: string
                    reason:
                      type: string
                      description: Such as ProbeFailed, NotInjected or AgentUnreachable.
                    message:
                      type: string
                    since:
                      type: string
                      description: Since when the pod has had this reason without interruption. RFC 3339.
                    down:
                      type: boolean
                      description: Whether it serves nobody. Its condition Ready may be True while its clients wait.
                  required:
                  - name
                  - reason
              connections:
                type: array
                description: Pods with something to report, first those whose drain cut connections; at most 20.
                items:
                  description: The established connections of a pod in its current or last upgrade.
                  type: object
                  properties:
                    pod:
                      type: string
                    old:
                      type: integer
                      description: On the process that the upgrade replaces.
                    new:
                      type: integer
                      description: On the process that the upgrade started, while both run.
                    cut:
                      type: integer
                      description: Still open when the old process got its stop signal.
                    probation:
                      type: boolean
                      description: The old process kept the clients. It is drained, and the new one is watched for another rollback window.
                    noUsers:
                      type: boolean
                      description: 'The version was committed although no user was seen: only its probes have tested it.'
                  required:
                  - pod
              delivery:
                description: How the present release reaches the pods, or else the next one.
                type: object
                properties:
                  way:
                    type: string
                    description: SideBySide, StopFirst, Rolling, Blocked, or Unknown while no agent has answered.
                  message:
                    type: string
                    description: Why it is not side by side.
                  cause:
                    type: string
                    description: The ID of that cause, as in docs/rolling-updates.md.
                  remedy:
                    type: string
                    description: 'If the next release would not go hot: the one change that would help.'
              gap:
                description: The last time that each pod stopped its process first.
                type: object
                properties:
                  longestMilliseconds:
                    type: integer
                    description: The longest time in which a pod served no client.
                  pod:
                    type: string
                    description: The pod with that gap.
                  waitedClients:
                    type: integer
                    description: The connections that waited for a new process, in all pods.
              preflight:
                type: array
                description: The results of the checks before a release, the most severe first; at most 20.
                items:
                  description: The result of a preflight check for several pods, of which `pod` is the first, or for a field.
                  type: object
                  properties:
                    check:
                      type: string
                      description: Such as PodsCapable or MemoryHeadroom.
                    level:
                      type: string
                    pod:
                      type: string
                    pods:
                      type: integer
                    field:
                      type: string
                      description: A field of the workload.
                    message:
                      type: string
                  required:
                  - check
                  - level
              waitEndsAt:
                type: string
                description: 'When the present wait ends: a timed pause, the first wave, or the rollback window. RFC 3339.'
              remainingSeconds:
                type: integer
                description: The time until waitEndsAt, rounded up to 10 seconds.
              upgrades:
                type: array
                description: Each upgrade with author, times and result, the newest last.
                items:
                  description: One upgrade. An undo, a retry and a restart have records of their own. The version that the pods had first, and upgrades by earlier releases of the operator, have no startedAt.
                  type: object
                  properties:
                    number:
                      type: integer
                      description: Counts from 1.
                    kind:
                      type: string
                      description: Undo, Retry or Restart. Empty for the release of another version.
                    revision:
                      type: string
                      description: 'Empty while a followed image is checked. `image`: the program of the pods'' own image.'
                    version:
                      type: string
                      description: artifact.version, or else the image's tag.
                    image:
                      type: string
                      description: The image of the workload, if it is followed.
                    previous:
                      type: string
                      description: The name of the version before it.
                    author:
                      description: Who made the edit that started an upgrade. What is not known is empty.
                      type: object
                      properties:
                        user:
                          type: string
                          description: The user that the API server authenticated. Known for a held rollout of a followed image.
                        fieldManager:
                          type: string
                          description: The program that wrote the field, as it names itself in metadata.managedFields.
                        time:
                          type: string
                          description: When the edit was made. RFC 3339.
                    startedAt:
                      type: string
                      description: RFC 3339.
                    stepsEndedAt:
                      type: array
                      description: One for each step that is done.
                      items:
                        type: string
                    endedAt:
                      type: string
                      description: When it got its result.
                    result:
                      type: string
                      description: Stable, Rejected or Superseded. Empty while it is under way.
                    failure:
                      type: string
                      description: Why an undo that is under way has failed so far. Its pods keep trying.
                    method:
                      type: string
                      description: Hot if the pods stayed, or Rolled if pods were replaced. Empty while that is not known.
                    reason:
                      type: string
                      description: Why it was rejected, or else why it was rolled.
                    cause:
                      type: string
                      description: 'Why it was rolled: an ID of docs/rolling-updates.md, such as template-changed.'
                    message:
                      type: string
                    metrics:
                      type: array
                      items:
                        description: A metric of spec.analysis at the end of an upgrade.
                        type: object
                        properties:
                          name:
                            type: string
                          phase:
                            type: string
                          value:
                            type: string
                            description: The last value, shortened.
                        required:
                        - name
                    traceId:
                      type: string
                      description: The ID of its OpenTelemetry trace, if tracing is on.
                  required:
                  - number
              failureLog:
                description: Log lines of the pod whose new process failed last. See spec.failureLogLines.
                type: object
                properties:
                  upgrade:
                    type: integer
                    description: 'The number in status.upgrades. 0: there is no log.'
                  pod:
                    type: string
                  twin:
                    type: string
                    description: The twin's name, if the new process ran there.
                  since:
                    type: string
                    description: When the upgrade of the pod started. RFC 3339.
                  until:
                    type: string
                    description: When it failed.
                  note:
                    type: string
                    description: Which lines these are, or why there are none. Empty until the log is read.
                  lines:
                    type: array
                    items:
                      type: string
              unsent:
                type: array
                description: Notifications and traces that are not delivered yet; at most 50.
                items:
                  description: A notification or a trace. It stays until it is sent or given up.
                  type: object
                  properties:
                    id:
                      type: string
                      description: The same in each try.
                    upgrade:
                      type: integer
                      description: The number in status.upgrades.
                    event:
                      type: string
                      description: An event of spec.notifications, or Trace.
                    time:
                      type: string
                      description: Of the event. RFC 3339.
                    secret:
                      type: string
                      description: The name of the receiver's Secret.
                    text:
                      type: string
                      description: What an upgrade waits for, or why it was undone.
                  required:
                  - id
                  - upgrade
                  - event
              conditions:
                type: array
                items:
                  description: metav1.Condition.
                  type: object
                  properties:
                    type:
                      type: string
                    status:
                      type: string
                      description: True, False or Unknown.
                    reason:
                      type: string
                    message:
                      type: string
                    observedGeneration:
                      type: integer
                    lastTransitionTime:
                      type: string
                      description: RFC 3339.
                  required:
                  - type
                  - status
                  - reason
            default:
              observedGeneration: 0
        x-kubernetes-validations:
        - rule: self.metadata.name.size() <= 63
          message: 'must have at most 63 characters: it is the value of the label hotupgrade.io/name'

---
# Source: hotupgrade/templates/crd.yaml
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: hotupgradeanalysistemplates.hotupgrade.io
  annotations: {helm.sh/resource-policy: keep}
spec:
  group: hotupgrade.io
  names:
    kind: HotUpgradeAnalysisTemplate
    listKind: HotUpgradeAnalysisTemplateList
    plural: hotupgradeanalysistemplates
    singular: hotupgradeanalysistemplate
    shortNames:
    - huat
  scope: Namespaced
  versions:
  - name: v1alpha1
    served: true
    storage: true
    schema:
      openAPIV3Schema:
        type: object
        required:
        - spec
        properties:
          apiVersion:
            type: string
          kind:
            type: string
          metadata:
            type: object
          spec:
            description: 'The spec of a HotUpgradeAnalysisTemplate: metrics that HotUpgrades of a namespace share.'
            type: object
            properties:
              args:
                type: array
                maxItems: 20
                description: What each HotUpgrade may set.
                items:
                  type: object
                  properties:
                    name:
                      type: string
                      maxLength: 63
                      description: $(args.NAME) stands for its value in queries, conditions and a webhook's metadata.
                      x-kubernetes-validations:
                      - rule: self.matches(r'^[A-Za-z0-9._-]+$')
                        message: must consist of letters, digits, ., _ and -
                    value:
                      type: string
                      maxLength: 256
                      description: The default. Without one, each HotUpgrade must give a value.
                  required:
                  - name
              provider:
                description: 'For the metrics that have none. Default: that of the HotUpgrade. Exactly one of its fields is set.'
                type: object
                properties:
                  prometheus:
                    type: object
                    properties:
                      address:
                        type: string
                        maxLength: 2048
                        description: The server's base URL, such as http://prometheus.monitoring.svc:9090.
                        x-kubernetes-validations:
                        - rule: self.matches(r'^https?://')
                          message: must be http://HOST/... or https://HOST/...
                      headers:
                        type: object
                        maxProperties: 20
                        description: Headers that are no secret, such as X-Scope-OrgID.
                        additionalProperties:
                          type: string
                      secretRef:
                        description: 'The Secret with the credentials and the CA. A Secret in the same namespace, which the operator must be allowed to get. Keys: token; username and password; headers; ca.crt; tls.crt and tls.key.'
                        type: object
                        properties:
                          name:
                            type: string
                            maxLength: 253
                            minLength: 1
                        required:
                        - name
                    required:
                    - address
                    description: A server with the HTTP API of Prometheus.
                  webhook:
                    description: A gate or a smoke test. Gets a POST with the versions and their pods. If a step names the metric, it is called only in that step.
                    type: object
                    properties:
                      url:
                        type: string
                        maxLength: 2048
                        description: Its host must be in the chart's analysis.webhook.allowedHosts.
                        x-kubernetes-validations:
                        - rule: self.matches(r'^https?://')
                          message: must be http://HOST/... or https://HOST/...
                      headers:
                        type: object
                        maxProperties: 20
                        description: Headers that are no secret.
                        additionalProperties:
                          type: string
                      secretRef:
                        description: 'The Secret with the credentials and the CA. A Secret in the same namespace, which the operator must be allowed to get. Keys: token; username and password; headers; ca.crt; tls.crt and tls.key.'
                        type: object
                        properties:
                          name:
                            type: string
                            maxLength: 253
                            minLength: 1
                        required:
                        - name
                      metadata:
                        type: object
                        maxProperties: 20
                        description: Sent in the request.
                        additionalProperties:
                          type: string
                      timeoutSeconds:
                        type: integer
                        minimum: 1
                        maximum: 120
                        description: The time for one answer.
                    required:
                    - url
                  process:
                    type: object
                    properties:
                      measures:
                        type: array
                        maxItems: 5
                        description: 'What is compared. Default: CPU, Memory and Restarts.'
                        items:
                          enum:
                          - CPU
                          - Errors
                          - Latency
                          - Memory
                          - Restarts
                          type: string
                      tolerancePercent:
                        type: integer
                        minimum: 0
                        maximum: 10000
                        description: How much more CPU, memory, errors and latency the new process may have.
                      warmUpSeconds:
                        type: integer
                        minimum: 0
                        maximum: 3600
                        description: After each change of its weight, a process is not judged for this time. For Latency, it counts from the first user. Errors has none.
                    description: Compares the new process with the old one, without a query.
                x-kubernetes-validations:
                - rule: '(has(self.prometheus) ? 1 : 0) + (has(self.webhook) ? 1 : 0) + (has(self.process) ? 1 : 0) == 1'
                  message: must have exactly one of prometheus, webhook, process
              metrics:
                type: array
                maxItems: 20
                minItems: 1
                description: What is measured, and what good results are.
                items:
                  description: Without `failure`, a measurement that is no success is a failure. With it, a measurement that is neither is inconclusive.
                  type: object
                  properties:
                    name:
                      type: string
                      minLength: 1
                      description: The metric's name in steps, status and messages.
                    provider:
                      description: 'What measures it. Default: the provider of the analysis. Exactly one of its fields is set.'
                      type: object
                      properties:
                        prometheus:
                          type: object
                          properties:
                            address:
                              type: string
                              maxLength: 2048
                              description: The server's base URL, such as http://prometheus.monitoring.svc:9090.
                              x-kubernetes-validations:
                              - rule: self.matches(r'^https?://')
                                message: must be http://HOST/... or https://HOST/...
                            headers:
                              type: object
                              maxProperties: 20
                              description: Headers that are no secret, such as X-Scope-OrgID.
                              additionalProperties:
                                type: string
                            secretRef:
                              description: 'The Secret with the credentials and the CA. A Secret in the same namespace, which the operator must be allowed to get. Keys: token; username and password; headers; ca.crt; tls.crt and tls.key.'
                              type: object
                              properties:
                                name:
                                  type: string
                                  maxLength: 253
                                  minLength: 1
                              required:
                              - name
                          required:
                          - address
                          description: A server with the HTTP API of Prometheus.
                        webhook:
                          description: A gate or a smoke test. Gets a POST with the versions and their pods. If a step names the metric, it is called only in that step.
                          type: object
                          properties:
                            url:
                              type: string
                              maxLength: 2048
                              description: Its host must be in the chart's analysis.webhook.allowedHosts.
                              x-kubernetes-validations:
                              - rule: self.matches(r'^https?://')
                                message: must be http://HOST/... or https://HOST/...
                            headers:
                              type: object
                              maxProperties: 20
                              description: Headers that are no secret.
                              additionalProperties:
                                type: string
                            secretRef:
                              description: 'The Secret with the credentials and the CA. A Secret in the same namespace, which the operator must be allowed to get. Keys: token; username and password; headers; ca.crt; tls.crt and tls.key.'
                              type: object
                              properties:
                                name:
                                  type: string
                                  maxLength: 253
                                  minLength: 1
                              required:
                              - name
                            metadata:
                              type: object
                              maxProperties: 20
                              description: Sent in the request.
                              additionalProperties:
                                type: string
                            timeoutSeconds:
                              type: integer
                              minimum: 1
                              maximum: 120
                              description: The time for one answer.
                          required:
                          - url
                        process:
                          type: object
                          properties:
                            measures:
                              type: array
                              maxItems: 5
                              description: 'What is compared. Default: CPU, Memory and Restarts.'
                              items:
                                enum:
                                - CPU
                                - Errors
                                - Latency
                                - Memory
                                - Restarts
                                type: string
                            tolerancePercent:
                              type: integer
                              minimum: 0
                              maximum: 10000
                              description: How much more CPU, memory, errors and latency the new process may have.
                            warmUpSeconds:
                              type: integer
                              minimum: 0
                              maximum: 3600
                              description: After each change of its weight, a process is not judged for this time. For Latency, it counts from the first user. Errors has none.
                          description: Compares the new process with the old one, without a query.
                      x-kubernetes-validations:
                      - rule: '(has(self.prometheus) ? 1 : 0) + (has(self.webhook) ? 1 : 0) + (has(self.process) ? 1 : 0) == 1'
                        message: must have exactly one of prometheus, webhook, process
                    query:
                      type: string
                      description: 'For Prometheus: PromQL, which may contain $(namespace), $(pods) and $(revision).'
                    success:
                      type: string
                      description: The condition for a good measurement, in CEL.
                    failure:
                      type: string
                      description: The condition for a bad measurement, in CEL.
                    intervalSeconds:
                      type: integer
                      minimum: 1
                      maximum: 3600
                      description: The time between two measurements.
                    count:
                      type: integer
                      minimum: 1
                      maximum: 1000
                      description: Good measurements after which the metric is Successful.
                    failureLimit:
                      type: integer
                      minimum: 0
                      maximum: 1000
                      description: With more bad measurements than this, the new version is rolled back.
                    consecutiveErrorLimit:
                      type: integer
                      minimum: 1
                      maximum: 1000
                      description: After this many failed queries in a row, the upgrade waits until a query succeeds.
                    compareWith:
                      enum:
                      - ''
                      - stable
                      description: '`stable`: the query also runs for the stable revision. Without `success`, a rank test compares the two.'
                      type: string
                    rankTest:
                      type: object
                      properties:
                        windowSeconds:
                          type: integer
                          minimum: 20
                          maximum: 86400
                          description: The time that one measurement covers. At least ten times the longest range in the query.
                        worse:
                          enum:
                          - Higher
                          - Lower
                          description: Which values are worse.
                          type: string
                        tolerancePercent:
                          type: integer
                          minimum: 0
                          maximum: 10000
                          description: How much worse than the stable version the new one may be.
                      description: The settings of that test.
                  required:
                  - name
            required:
            - metrics

---
# Source: hotupgrade/templates/rbac.yaml
# The operator's permissions, each with its reason. It may not exec into pods, or read other Secrets.
# Admission policies restrict what it writes, which RBAC cannot.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: hotupgrade-operator
  labels:
    app.kubernetes.io/name: "hotupgrade"
    app.kubernetes.io/instance: "hotupgrade"
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: hotupgrade
    app.kubernetes.io/version: "0.6.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: hotupgrade-0.6.0
rules:
- apiGroups: [hotupgrade.io]
  resources: [hotupgrades]
  verbs:
  - get  # a reconcile reads the latest state; the webhook reads the pod's HotUpgrade
  - list  # starts the watch
  - watch  # a change starts a reconcile
- apiGroups: [hotupgrade.io]
  resources: [hotupgrades/status]
  verbs:
  - patch  # writes the status; the operator never writes the spec
- apiGroups: [hotupgrade.io]
  resources: [hotupgradeanalysistemplates]
  verbs:
  - get  # the metrics that a HotUpgrade of the same namespace names
- apiGroups: [""]
  resources: [pods]
  verbs:
  - list  # the pods of a HotUpgrade, and the pods that a NetworkPolicy names as peers
  - watch  # new, ready and ended pods start a reconcile
  - patch  # sets labels and annotations of hotupgrade.io; an admission policy refuses other changes
- apiGroups: [""]
  resources: [pods/resize]
  verbs:
  - patch  # gives a second process memory and CPU, or a twin a part of the CPU request; an admission policy refuses other changes
- apiGroups: [""]
  resources: [persistentvolumeclaims]
  verbs:
  - get  # access modes: whether two processes may write to a volume
- apiGroups: [""]
  resources: [limitranges]
  verbs:
  - list  # the limits for the containers boot and agent in a new pod
- apiGroups: [""]
  resources: [resourcequotas]
  verbs:
  - list  # whether those containers may get a higher CPU limit, and whether the injected pods fit
- apiGroups: [""]
  resources: [services]
  verbs:
  - list  # whether the Services of a pod that stops first also publish unready pods, whether one selects on a version label, and which pods are behind a route's host or a file server
- apiGroups: [policy]
  resources: [poddisruptionbudgets]
  verbs:
  - list  # whether a pod that missed its injection may be replaced now
- apiGroups: [""]
  resources: [events]
  verbs:
  - create  # reports what happened to a HotUpgrade or a pod
- apiGroups: [apps]
  resources: [deployments, statefulsets, daemonsets, replicasets]
  verbs:
  - get  # whether spec.workloadRef exists, and the state of its rollout
- apiGroups: [apps]
  resources: [deployments, statefulsets, daemonsets]
  verbs:
  - list  # starts the watch
  - watch  # a change starts a reconcile; so workloads are read again only then
  - patch  # starts a rolling update by one annotation; an admission policy refuses other changes
- apiGroups: [networking.k8s.io]
  resources: [networkpolicies]
  verbs:
  - list  # the policies that select the pods, and what they block
  - watch  # new policies start a reconcile, and unused ones of the operator are deleted
  - create  # mode Manage: allows the connections that an upgrade needs; an admission policy refuses others
  - delete  # deletes the operator's policies; an admission policy refuses others
- apiGroups: [autoscaling]
  resources: [horizontalpodautoscalers]
  verbs:
  - list  # those that scale the workload of a HotUpgrade
  - watch  # whether the added containers mislead one; held ones are restored even if their HotUpgrade is deleted
- apiGroups: [keda.sh]
  resources: [scaledobjects]
  verbs:
  - list  # those that scale the workload of a HotUpgrade
  - watch  # whether the added containers mislead one; held ones are restored even if their HotUpgrade is deleted
- apiGroups: [""]
  resources: [namespaces]
  verbs:
  - get  # labels, which NetworkPolicies select namespaces by
- apiGroups: [authentication.k8s.io]
  resources: [tokenreviews]
  verbs:
  - create  # checks the token of an agent, which identifies its pod
- apiGroups: [admissionregistration.k8s.io]
  resources: [mutatingwebhookconfigurations]
  resourceNames: ["hotupgrade"]
  verbs:
  - get  # reads its caBundle
  - list  # at the start of each watch
  - watch  # restores its caBundle at once
  - patch  # sets its caBundle; an admission policy refuses other changes

---
# Source: hotupgrade/templates/user-roles.yaml
# Users with the role edit can already run any code in the namespace's workloads, so HotUpgrades give
# them no further permissions.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: hotupgrade-edit
  labels:
    app.kubernetes.io/name: "hotupgrade"
    app.kubernetes.io/instance: "hotupgrade"
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: hotupgrade
    app.kubernetes.io/version: "0.6.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: hotupgrade-0.6.0
    rbac.authorization.k8s.io/aggregate-to-admin: "true"
    rbac.authorization.k8s.io/aggregate-to-edit: "true"
rules:
- apiGroups: [hotupgrade.io]
  resources: [hotupgrades, hotupgradeanalysistemplates]
  verbs:
  - create  # enables hot upgrades of a workload
  - update  # changes the version (kubectl replace, clients)
  - patch  # changes the version (kubectl apply, edit, annotate)
  - delete  # disables hot upgrades of a workload
  - deletecollection  # the same for a whole namespace, as edit allows for Deployments

---
# Source: hotupgrade/templates/user-roles.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: hotupgrade-view
  labels:
    app.kubernetes.io/name: "hotupgrade"
    app.kubernetes.io/instance: "hotupgrade"
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: hotupgrade
    app.kubernetes.io/version: "0.6.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: hotupgrade-0.6.0
    rbac.authorization.k8s.io/aggregate-to-admin: "true"
    rbac.authorization.k8s.io/aggregate-to-edit: "true"
    rbac.authorization.k8s.io/aggregate-to-view: "true"
rules:
- apiGroups: [hotupgrade.io]
  resources: [hotupgrades, hotupgrades/status, hotupgradeanalysistemplates]
  verbs:
  - get  # the state of an upgrade
  - list  # the same for a namespace
  - watch  # changes of it

---
# Source: hotupgrade/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: hotupgrade-operator
  labels:
    app.kubernetes.io/name: "hotupgrade"
    app.kubernetes.io/instance: "hotupgrade"
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: hotupgrade
    app.kubernetes.io/version: "0.6.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: hotupgrade-0.6.0
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: hotupgrade-operator
subjects:
- kind: ServiceAccount
  name: "hotupgrade-operator"
  namespace: "hotupgrade-system"

---
# Source: hotupgrade/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: hotupgrade-operator
  namespace: "hotupgrade-system"
  labels:
    app.kubernetes.io/name: "hotupgrade"
    app.kubernetes.io/instance: "hotupgrade"
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: hotupgrade
    app.kubernetes.io/version: "0.6.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: hotupgrade-0.6.0
rules:
- apiGroups: [""]
  resources: [secrets]
  verbs:
  - create  # the CA, at the first start; an admission policy refuses other Secrets
- apiGroups: [""]
  resources: [secrets]
  resourceNames: [hotupgrade-ca]
  verbs:
  - get  # every replica reads the CA
  - list  # at the start of each watch
  - watch  # restores it at once, and uses what another replica wrote
  - update  # renews the certificates, rotates the CA
- apiGroups: [coordination.k8s.io]
  resources: [leases]
  verbs:
  - create  # the Lease, at the first start; RBAC cannot restrict `create` to a name
- apiGroups: [coordination.k8s.io]
  resources: [leases]
  resourceNames: [hotupgrade-operator]
  verbs:
  - get  # which replica reconciles
  - update  # acquires, renews and releases the Lease

---
# Source: hotupgrade/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: hotupgrade-operator
  namespace: "hotupgrade-system"
  labels:
    app.kubernetes.io/name: "hotupgrade"
    app.kubernetes.io/instance: "hotupgrade"
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: hotupgrade
    app.kubernetes.io/version: "0.6.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: hotupgrade-0.6.0
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: hotupgrade-operator
subjects:
- kind: ServiceAccount
  name: "hotupgrade-operator"
  namespace: "hotupgrade-system"

---
# Source: hotupgrade/templates/service.yaml
apiVersion: v1
kind: Service
metadata:
  name: hotupgrade-operator
  namespace: "hotupgrade-system"
  labels:
    app.kubernetes.io/name: "hotupgrade"
    app.kubernetes.io/instance: "hotupgrade"
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: hotupgrade
    app.kubernetes.io/version: "0.6.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: hotupgrade-0.6.0
spec:
  selector:
    app.kubernetes.io/name: "hotupgrade"
    app.kubernetes.io/instance: "hotupgrade"
    app.kubernetes.io/component: operator
  ports:
  - name: webhook
    port: 443
    targetPort: webhook
    appProtocol: https
  - name: metrics
    port: 9442
    targetPort: metrics
    appProtocol: http

---
# Source: hotupgrade/templates/deployment.yaml
apiVersion: apps/v1
kind: Deployment
metadata:
  name: hotupgrade-operator
  namespace: "hotupgrade-system"
  labels:
    app.kubernetes.io/name: "hotupgrade"
    app.kubernetes.io/instance: "hotupgrade"
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: hotupgrade
    app.kubernetes.io/version: "0.6.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: hotupgrade-0.6.0
spec:
  replicas: 2
  revisionHistoryLimit: 3
  selector:
    matchLabels:
      app.kubernetes.io/name: "hotupgrade"
      app.kubernetes.io/instance: "hotupgrade"
      app.kubernetes.io/component: operator
  strategy:
    type: RollingUpdate
    rollingUpdate: {maxSurge: 1, maxUnavailable: 0}  # the webhook stays available
  template:
    metadata:
      labels:
        istio.io/dataplane-mode: none
        kuma.io/sidecar-injection: disabled
        sidecar.istio.io/inject: "false"
        app.kubernetes.io/name: "hotupgrade"
        app.kubernetes.io/instance: "hotupgrade"
        app.kubernetes.io/component: operator
        app.kubernetes.io/part-of: hotupgrade
        app.kubernetes.io/version: "0.6.0"
        app.kubernetes.io/managed-by: Helm
        helm.sh/chart: hotupgrade-0.6.0
      annotations:
        consul.hashicorp.com/connect-inject: "false"
        linkerd.io/inject: disabled
    spec:
      serviceAccountName: "hotupgrade-operator"
      automountServiceAccountToken: true  # the operator calls the API server
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true  # the image defines the user; OpenShift sets its own
        seccompProfile: {type: RuntimeDefault}
      nodeSelector:
        kubernetes.io/os: linux
      terminationGracePeriodSeconds: 40  # 10 s for preStop, 30 s to stop
      priorityClassName: "hotupgrade-operator"
      topologySpreadConstraints:
      - maxSkew: 1
        topologyKey: kubernetes.io/hostname
        whenUnsatisfiable: ScheduleAnyway  # allows a cluster with one node
        labelSelector:
          matchLabels:
            app.kubernetes.io/name: "hotupgrade"
            app.kubernetes.io/instance: "hotupgrade"
            app.kubernetes.io/component: operator
        matchLabelKeys: [pod-template-hash]
      containers:
      - name: operator
        image: "registry.example.com/hotupgrade/operator:0.6.0"
        env:
        - name: HOTUPGRADE_OPERATOR_NAMESPACE
          valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
        - name: HOTUPGRADE_OPERATOR_POD_NAME
          valueFrom: {fieldRef: {fieldPath: metadata.name}}
        - name: HOTUPGRADE_OPERATOR_POD_LABELS
          value: app.kubernetes.io/name=hotupgrade,app.kubernetes.io/instance=hotupgrade,app.kubernetes.io/component=operator
        - name: HOTUPGRADE_OPERATOR_AGENT_IMAGE
          value: "registry.example.com/hotupgrade/agent:0.6.0"
        - name: HOTUPGRADE_OPERATOR_AGENT_PULL_POLICY
          value: IfNotPresent
        - name: HOTUPGRADE_OPERATOR_AGENT_PULL_SECRETS
          value: ""
        - name: HOTUPGRADE_OPERATOR_AGENT_RESOURCES
          value: "{\"limits\":{\"cpu\":\"200m\",\"memory\":\"96Mi\"},\"requests\":{\"cpu\":\"20m\",\"memory\":\"40Mi\"}}"
        - name: HOTUPGRADE_OPERATOR_AGENT_NO_PROXY
          value: ".svc,.cluster.local"
        - name: HOTUPGRADE_OPERATOR_AGENT_PORT
          value: "9440"
        - name: HOTUPGRADE_OPERATOR_AGENT_METRICS_PORT
          value: "9441"
        - name: HOTUPGRADE_OPERATOR_MEMORY_LIMIT_BYTES
          valueFrom: {resourceFieldRef: {resource: limits.memory, divisor: "1"}}
        - name: HOTUPGRADE_OPERATOR_STORE_LIMIT_BYTES
          value: "3221225472"
        - name: HOTUPGRADE_OPERATOR_PROMETHEUS_ALLOWED
          value: ""
        - name: HOTUPGRADE_OPERATOR_ANALYSIS_WEBHOOKS_ALLOWED
          value: ""
        - name: HOTUPGRADE_OPERATOR_NOTIFICATIONS_ALLOWED
          value: "hooks.slack.com,*.api.powerplatform.com,*.logic.azure.com"
        - name: HOTUPGRADE_OPERATOR_LOG_FORMAT
          value: text
        - name: HOTUPGRADE_OPERATOR_INSPECT_IMAGES
          value: "false"
        - name: HOTUPGRADE_OPERATOR_FOLLOW_IMAGES
          value: "false"
        - name: HOTUPGRADE_OPERATOR_VERSION_LABELS
          value: "version,chart,appVersion,app-version,app_version,app.version,chartVersion,chart-version,chart_version,imageTag,image-tag,build,commit,git-commit,git-sha,app.openshift.io/runtime-version,tags.datadoghq.com/version"
        - name: HOTUPGRADE_OPERATOR_WHOLE_IMAGES
          value: "false"
        - name: HOTUPGRADE_OPERATOR_AUTOSCALING
          value: "false"
        - name: HOTUPGRADE_OPERATOR_RESIZE_PODS
          value: "true"
        - name: HOTUPGRADE_OPERATOR_ISTIO
          value: "false"
        - name: HOTUPGRADE_OPERATOR_GATEWAY_API
          value: "false"
        - name: HOTUPGRADE_OPERATOR_ISTIO_PROPAGATION_SECONDS
          value: "12"
        - name: HOTUPGRADE_OPERATOR_GATEWAY_PROPAGATION_SECONDS
          value: "30"
        - name: HOTUPGRADE_OPERATOR_WEBHOOK_PORT
          value: "9443"
        - name: HOTUPGRADE_OPERATOR_METRICS_PORT
          value: "9442"
        - name: HOTUPGRADE_OPERATOR_SECRET_NAME
          value: hotupgrade-ca
        - name: HOTUPGRADE_OPERATOR_LEASE_NAME
          value: hotupgrade-operator
        - name: HOTUPGRADE_OPERATOR_WEBHOOK_SERVICE
          value: hotupgrade-operator
        - name: HOTUPGRADE_OPERATOR_WEBHOOK_CONFIGURATION
          value: "hotupgrade"
        resources:
          limits:
            memory: 1280Mi
          requests:
            cpu: 50m
            memory: 128Mi
        securityContext:
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities: {drop: [ALL]}
        imagePullPolicy: IfNotPresent
        command: [hotupgrade-operator]
        ports:
        - {name: webhook, containerPort: 9443}
        - {name: metrics, containerPort: 9442}
        startupProbe:  # it creates or reads the CA before it is healthy
          httpGet: {path: /healthz, port: metrics}
          periodSeconds: 2
          failureThreshold: 150  # the API server may be restarting, too
        livenessProbe:
          httpGet: {path: /healthz, port: metrics}
          periodSeconds: 10
          timeoutSeconds: 5
        readinessProbe:
          httpGet: {path: /readyz, port: metrics}
          periodSeconds: 2  # the operator reports 503 for 10 s before it stops
          timeoutSeconds: 5  # a slow replica is better than none: the webhooks fail open at once then
          failureThreshold: 2
        lifecycle:
          preStop:
            sleep: {seconds: 10}  # until the API server no longer calls this pod
        volumeMounts:
        - {name: memory, mountPath: /tmp}
      volumes:
      - name: memory  # for the TLS key, which Python loads only from a file
        emptyDir: {medium: Memory, sizeLimit: 16Mi}

---
# Source: hotupgrade/templates/webhook.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingWebhookConfiguration
metadata:
  name: "hotupgrade"
  labels:
    app.kubernetes.io/name: "hotupgrade"
    app.kubernetes.io/instance: "hotupgrade"
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: hotupgrade
    app.kubernetes.io/version: "0.6.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: hotupgrade-0.6.0
  annotations:
    # Otherwise AKS edits each namespaceSelector, and Helm 4 reports a conflict at the next upgrade.
    admissions.enforcer/disabled: "true"
webhooks:
- name: inject.hotupgrade.io
  admissionReviewVersions: [v1]
  clientConfig:
    # The operator sets caBundle to its own CA.
    service:
      name: hotupgrade-operator
      namespace: "hotupgrade-system"
      path: /inject
      port: 443
  rules:
  - apiGroups: [""]
    apiVersions: [v1]
    operations: [CREATE]
    resources: [pods]
    scope: Namespaced
  objectSelector:  # other pods are never sent to the webhook
    matchExpressions:
    - {key: hotupgrade.io/name, operator: Exists}
  # admission-inspections.yaml trusts what webhooks add, so the operator must not add to its own pods.
  matchConditions:
  - name: not-created-by-the-operator
    expression: >-
      request.?dryRun.orValue(false) ||
      request.userInfo.username != 'system:serviceaccount:hotupgrade-system:hotupgrade-operator'
  failurePolicy: Ignore  # pods start without the operator, too, which then reports that they lack a launcher
  reinvocationPolicy: IfNeeded  # a later webhook may add the container to upgrade
  matchPolicy: Equivalent
  sideEffects: None
  timeoutSeconds: 5
# A workload that is created again after --cascade=orphan gets the annotation hotupgrade.io/rolled-for
# of its pods. Without it, its controller would replace them.
- name: recreate.hotupgrade.io
  admissionReviewVersions: [v1]
  clientConfig:
    service:
      name: hotupgrade-operator
      namespace: "hotupgrade-system"
      path: /recreate
      port: 443
  rules:
  - apiGroups: [apps]
    apiVersions: [v1]
    operations: [CREATE]
    resources: [deployments, statefulsets, daemonsets]
    scope: Namespaced
  matchConditions:  # other workloads are never sent to the webhook
  - name: has-a-hot-upgrade
    expression: "'hotupgrade.io/name' in object.spec.?template.?metadata.?labels.orValue({})"
  failurePolicy: Ignore  # workloads are created without the operator, too
  matchPolicy: Equivalent
  sideEffects: None
  timeoutSeconds: 10  # a late answer costs every pod
# Only warns: kubectl prints all that a hot upgrade still lacks.
- name: advice.hotupgrade.io
  admissionReviewVersions: [v1]
  clientConfig:
    service:
      name: hotupgrade-operator
      namespace: "hotupgrade-system"
      path: /advice
      port: 443
  rules:
  - apiGroups: [hotupgrade.io]
    apiVersions: [v1alpha1]
    operations: [CREATE, UPDATE]
    resources: [hotupgrades]
    scope: Namespaced
  matchConditions:  # a request to abort or promote never waits for it
  - name: changes-the-spec
    expression: oldObject == null || object.?spec != oldObject.?spec
  failurePolicy: Ignore
  matchPolicy: Equivalent
  sideEffects: None
  timeoutSeconds: 3
# Refuses an autoscaler that the added containers would mislead, and says what to write instead.
- name: autoscaler.hotupgrade.io
  admissionReviewVersions: [v1]
  clientConfig:
    service:
      name: hotupgrade-operator
      namespace: "hotupgrade-system"
      path: /autoscaler
      port: 443
  rules:
  - apiGroups: [autoscaling]
    apiVersions: [v2]
    operations: [CREATE, UPDATE]
    resources: [horizontalpodautoscalers]
    scope: Namespaced
  - apiGroups: [keda.sh]
    apiVersions: [v1alpha1]
    operations: [CREATE, UPDATE]
    resources: [scaledobjects]
    scope: Namespaced
  matchConditions:  # other autoscalers, and a hold, never wait for it
  - name: changes-the-metrics
    expression: >-
      oldObject == null || object.?spec.?metrics != oldObject.?spec.?metrics ||
      object.?spec.?triggers != oldObject.?spec.?triggers ||
      object.?spec.?scaleTargetRef != oldObject.?spec.?scaleTargetRef
  - name: measures-cpu-or-memory
    expression: >-
      object.?spec.?metrics.orValue([]).exists(m, m.?type.orValue('').endsWith('Resource')) ||
      object.?spec.?triggers.orValue([]).exists(t, t.?type.orValue('') in ['cpu', 'memory'])
  failurePolicy: Ignore
  matchPolicy: Equivalent
  sideEffects: None
  timeoutSeconds: 3
# The same for resources with which the pods of a named version would mislead an existing autoscaler.
- name: resources.hotupgrade.io
  admissionReviewVersions: [v1]
  clientConfig:
    service:
      name: hotupgrade-operator
      namespace: "hotupgrade-system"
      path: /autoscaler
      port: 443
  rules:
  - apiGroups: [apps]
    apiVersions: [v1]
    operations: [UPDATE]
    resources: [deployments, statefulsets]
    scope: Namespaced
  matchConditions:  # other workloads are never sent to the webhook
  - name: keeps-a-named-version
    expression: >-
      'hotupgrade.io/name' in object.spec.?template.?metadata.?labels.orValue({}) &&
      'hotupgrade.io/data-version' in object.metadata.?annotations.orValue({})
  - name: changes-the-resources
    expression: >-
      object.spec.template.spec.?resources != oldObject.spec.template.spec.?resources ||
      object.spec.template.spec.?containers.orValue([]).map(each, each.?resources.orValue({})) !=
      oldObject.spec.template.spec.containers.map(each, each.?resources.orValue({}))
  failurePolicy: Ignore
  matchPolicy: Equivalent
  sideEffects: None
  timeoutSeconds: 3
# Only warns: the advice for a workload whose HotUpgrade came first, or whose template has changed.
- name: template.hotupgrade.io
  admissionReviewVersions: [v1]
  clientConfig:
    service:
      name: hotupgrade-operator
      namespace: "hotupgrade-system"
      path: /advice
      port: 443
  rules:
  - apiGroups: [apps]
    apiVersions: [v1]
    operations: [CREATE, UPDATE]
    resources: [deployments, statefulsets, daemonsets]
    scope: Namespaced
  matchConditions:  # other workloads, a scaling and the operator's own writes never wait for it
  - name: has-a-hot-upgrade
    expression: "'hotupgrade.io/name' in object.spec.?template.?metadata.?labels.orValue({})"
  - name: changes-the-template
    expression: oldObject == null || object.spec.?template != oldObject.spec.?template
  - name: not-by-the-operator
    expression: request.userInfo.username != 'system:serviceaccount:hotupgrade-system:hotupgrade-operator'
  failurePolicy: Ignore
  matchPolicy: Equivalent
  sideEffects: None
  timeoutSeconds: 3
# Only warns: a named version replaces the program of a new image too.
- name: image.hotupgrade.io
  admissionReviewVersions: [v1]
  clientConfig:
    service:
      name: hotupgrade-operator
      namespace: "hotupgrade-system"
      path: /image
      port: 443
  rules:
  - apiGroups: [apps]
    apiVersions: [v1]
    operations: [UPDATE]
    resources: [deployments, statefulsets, daemonsets]
    scope: Namespaced
  matchConditions:  # other workloads are never sent to the webhook
  - name: keeps-a-named-version
    expression: >-
      'hotupgrade.io/name' in object.spec.?template.?metadata.?labels.orValue({}) &&
      'hotupgrade.io/data-version' in oldObject.metadata.?annotations.orValue({})
  - name: changes-an-image
    expression: >-
      object.spec.template.spec.?containers.orValue([]).map(each, each.?image.orValue('')) !=
      oldObject.spec.template.spec.containers.map(each, each.?image.orValue(''))
  failurePolicy: Ignore
  matchPolicy: Equivalent
  sideEffects: None
  timeoutSeconds: 3
# A restore creates a ReplicaSet before its Deployment. The operator labels it for admission-version.yaml,
# which refuses its pods without their named version. It also scales it down to the pods that are restored
# already, so that it creates none before that policy knows it.
- name: restore.hotupgrade.io
  admissionReviewVersions: [v1]
  clientConfig:
    service:
      name: hotupgrade-operator
      namespace: "hotupgrade-system"
      path: /restore
      port: 443
  rules:
  - apiGroups: [apps]
    apiVersions: [v1]
    operations: [CREATE]
    resources: [replicasets]
    scope: Namespaced
  objectSelector:
    matchExpressions:
    - {key: hotupgrade.io/name, operator: Exists}
  matchConditions:
  - name: restored-with-a-named-version
    expression: >-
      'hotupgrade.io/data-version' in object.metadata.?annotations.orValue({}) &&
      !has(object.metadata.ownerReferences) && object.spec.?replicas.orValue(1) > 0
  failurePolicy: Fail  # nothing is lost: the Deployment creates the ReplicaSet again
  matchPolicy: Equivalent
  sideEffects: None
  timeoutSeconds: 10
# `kubectl rollout undo` would bring back an earlier record of the named version, or remove it.
- name: record.hotupgrade.io
  admissionReviewVersions: [v1]
  clientConfig:
    service:
      name: hotupgrade-operator
      namespace: "hotupgrade-system"
      path: /record
      port: 443
  rules:
  - apiGroups: [apps]
    apiVersions: [v1]
    operations: [UPDATE]
    resources: [deployments, statefulsets, daemonsets]
    scope: Namespaced
  matchConditions:  # other workloads are never sent to the webhook
  - name: has-a-hot-upgrade
    expression: "'hotupgrade.io/name' in object.spec.?template.?metadata.?labels.orValue({})"
  - name: changes-the-record-with-the-template
    expression: >-
      'hotupgrade.io/data-version' in oldObject.metadata.?annotations.orValue({}) &&
      object.metadata.?annotations[?'hotupgrade.io/data-version'] != oldObject.metadata.annotations[?'hotupgrade.io/data-version'] &&
      object.spec.template != oldObject.spec.template
  failurePolicy: Fail  # its new pods would be refused anyway
  matchPolicy: Equivalent
  sideEffects: None
  timeoutSeconds: 10

---
# Source: hotupgrade/templates/admission-watches.yaml
# These policies match no request, and stay after an uninstall or a rollback of the chart. When the last
# policy that reads a built-in kind is deleted, the API server stops watching that kind until it restarts
# (Kubernetes issue 130887). After a reinstall, the other policies would then miss every newer workload,
# and a rejected image could reach the data. On a managed cluster, a user cannot restart the API server.

---
# Source: hotupgrade/templates/admission-analysis.yaml
# The operator sends the Secret of an analysis to the address beside it. So who writes that address
# must be allowed to get the Secret.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: hotupgrade-analysis-authors
  labels:
    app.kubernetes.io/name: "hotupgrade"
    app.kubernetes.io/instance: "hotupgrade"
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: hotupgrade
    app.kubernetes.io/version: "0.6.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: hotupgrade-0.6.0
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
    - apiGroups: [hotupgrade.io]
      apiVersions: ["*"]
      operations: [CREATE, UPDATE]
      resources: [hotupgrades, hotupgradeanalysistemplates]
      scope: Namespaced
  matchConditions:
  - name: has-an-analysis
    expression: request.resource.resource != 'hotupgrades' || has(object.spec.analysis)
  variables:
  - name: analyses  # the new one, and in an update the old one
    expression: >-
      (request.operation == 'CREATE' ? [object] : [object, oldObject]).map(each,
        request.resource.resource == 'hotupgrades' ? each.spec.?analysis.orValue({}) : each.spec)
  - name: providers
    expression: >-
      variables.analyses.map(analysis,
        ([analysis] + analysis.?metrics.orValue([])).filter(each, has(each.provider)).map(each, each.provider))
  # A server that has not changed was checked before: a pipeline may change the version alone.
  - name: names
    expression: >-
      variables.providers[0]
        .filter(each, size(variables.providers) == 1 || !(each in variables.providers[1]))
        .map(each, each.?prometheus.orValue(each.?webhook.orValue({})).?secretRef.?name.orValue(''))
        .filter(name, name != '')
  - name: secrets
    expression: authorizer.group('').resource('secrets').namespace(request.namespace)
  validations:
  # An expression may ask the authorizer only twice.
  - expression: >-
      size(variables.names) == 0 ||
      variables.names.all(name, name == variables.names[0]) &&
        variables.secrets.name(variables.names[0]).check('get').allowed() ||
      variables.secrets.check('get').allowed()
    message: >-
      a provider of the analysis has a secretRef that you may not get; name a Secret that you may get,
      or use a template. To add or change several at once, you must be allowed to get all Secrets
    reason: Forbidden

---
# Source: hotupgrade/templates/admission-authors.yaml
# The operator uses its own permissions to do what a HotUpgrade says. To prevent privilege escalation,
# a user who writes a spec needs the permissions for what the operator then does. Changes outside the
# spec (a request, a label, a finalizer) are not checked.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: hotupgrade-authors
  labels:
    app.kubernetes.io/name: "hotupgrade"
    app.kubernetes.io/instance: "hotupgrade"
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: hotupgrade
    app.kubernetes.io/version: "0.6.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: hotupgrade-0.6.0
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
    - apiGroups: [hotupgrade.io]
      apiVersions: ["*"]
      operations: [CREATE, UPDATE]
      resources: [hotupgrades]
      scope: Namespaced
  matchConditions:
  - name: the-spec-is-new
    expression: request.operation == 'CREATE' || object.spec != oldObject.spec
  variables:
  - name: spec
    expression: object.spec
  - name: ref
    expression: variables.spec.workloadRef
  - name: plurals
    expression: "{'Deployment': 'deployments', 'StatefulSet': 'statefulsets', 'DaemonSet': 'daemonsets'}"
  # Whether the operator may start a rolling update. It supports no other kinds.
  - name: rolls
    expression: >-
      variables.spec.?strategy.?type.orValue('HotIfPossible') != 'HotOnly' &&
      variables.ref.apiVersion.startsWith('apps/') && variables.ref.kind in variables.plurals
  - name: apps
    expression: authorizer.group('apps')
  - name: istio
    expression: authorizer.group('networking.istio.io')
  - name: gateway
    expression: variables.spec.?trafficRouting.?gatewayAPI.orValue({})
  - name: policies
    expression: authorizer.group('networking.k8s.io').resource('networkpolicies').namespace(request.namespace)
  validations:
  - expression: >-
      !variables.rolls || variables.apps.resource(variables.plurals[variables.ref.kind])
        .namespace(request.namespace).name(variables.ref.name).check('patch').allowed()
    messageExpression: >-
      'spec.strategy.type may start a rolling update of ' + variables.ref.kind + ' ' + variables.ref.name +
      ', which you may not patch: must be HotOnly'
    reason: Forbidden
  # Who may patch the workload can mount any Secret.
  - expression: >-
      variables.rolls || variables.spec.?artifact.?secretRef.?name.orValue('') == '' ||
      authorizer.group('').resource('secrets').namespace(request.namespace)
        .name(variables.spec.artifact.secretRef.name).check('get').allowed()
    message: spec.artifact.secretRef names a Secret that you may not get; leave it out, or name one that you may
    reason: Forbidden
  - expression: >-
      !has(variables.spec.trafficRouting) || !has(variables.spec.trafficRouting.istio) ||
      variables.istio.resource('virtualservices').namespace(request.namespace)
        .name(variables.spec.trafficRouting.istio.virtualService.name).check('patch').allowed()
    message: spec.trafficRouting.istio changes a VirtualService that you may not patch; leave it out, or name one that you may
    reason: Forbidden
  - expression: >-
      !has(variables.spec.trafficRouting) || !has(variables.spec.trafficRouting.istio) ||
      variables.istio.resource('destinationrules').namespace(request.namespace)
        .name(variables.spec.trafficRouting.istio.destinationRule.name).check('patch').allowed()
    message: spec.trafficRouting.istio changes a DestinationRule that you may not patch; leave it out, or name one that you may
    reason: Forbidden
  - expression: >-
      !has(variables.gateway.httpRoute) ||
      authorizer.group('gateway.networking.k8s.io').resource('httproutes').namespace(request.namespace)
        .name(variables.gateway.httpRoute.name).check('patch').allowed()
    message: spec.trafficRouting.gatewayAPI changes an HTTPRoute that you may not patch; leave it out, or name one that you may
    reason: Forbidden
  - expression: >-
      !has(variables.gateway.grpcRoute) ||
      authorizer.group('gateway.networking.k8s.io').resource('grpcroutes').namespace(request.namespace)
        .name(variables.gateway.grpcRoute.name).check('patch').allowed()
    message: spec.trafficRouting.gatewayAPI changes a GRPCRoute that you may not patch; leave it out, or name one that you may
    reason: Forbidden
  - expression: >-
      !has(variables.gateway.stableService) ||
      [variables.gateway.stableService, variables.gateway.canaryService].all(name,
        authorizer.group('').resource('services').namespace(request.namespace).name(name)
          .check('patch').allowed())
    message: spec.trafficRouting.gatewayAPI changes a Service that you may not patch; leave it out, or name two that you may
    reason: Forbidden
  - expression: >-
      variables.spec.?networkPolicy.?mode.orValue('Verify') != 'Manage' ||
      variables.policies.check('create').allowed() && variables.policies.check('delete').allowed()
    message: "spec.networkPolicy.mode Manage creates and deletes NetworkPolicies, which you may not: must be Verify or Ignore"
    reason: Forbidden
  # Who may patch the workload can change the resources of its pods. Without the field, the operator resizes
  # only where it may start a rolling update.
  - expression: >-
      variables.spec.?handoff.?resources.orValue('Check') != 'Resize' ||
      variables.ref.apiVersion.startsWith('apps/') && variables.ref.kind in variables.plurals &&
        variables.apps.resource(variables.plurals[variables.ref.kind])
          .namespace(request.namespace).name(variables.ref.name).check('patch').allowed() ||
      authorizer.group('').resource('pods').subresource('resize').namespace(request.namespace)
        .check('patch').allowed()
    message: "spec.handoff.resources Resize changes the resources of pods, and you may not patch their workload: must be Check or Ignore"
    reason: Forbidden
  - expression: >-
      variables.spec.?autoscaling.?mode.orValue('Ignore') != 'Hold' ||
      authorizer.group('autoscaling').resource('horizontalpodautoscalers')
        .namespace(request.namespace).check('patch').allowed()
    message: "spec.autoscaling.mode Hold changes HorizontalPodAutoscalers, which you may not patch: must be Ignore"
    reason: Forbidden
  - expression: >-
      variables.spec.?failureLogLines.orValue(0) == 0 ||
      authorizer.group('').resource('pods').subresource('log').namespace(request.namespace)
        .check('get').allowed()
    message: "spec.failureLogLines copies logs of pods, which you may not get: must be 0"
    reason: Forbidden
  # One for each receiver, because an expression may ask the authorizer only twice.
  - expression: >-
      variables.rolls || size(variables.spec.?notifications.orValue([])) <= 0 ||
      authorizer.group('').resource('secrets').namespace(request.namespace)
        .name(variables.spec.notifications[0].secretRef.name).check('get').allowed()
    message: spec.notifications[0] names a Secret that you may not get; leave it out, or name one that you may
    reason: Forbidden
  # One for each receiver, because an expression may ask the authorizer only twice.
  - expression: >-
      variables.rolls || size(variables.spec.?notifications.orValue([])) <= 1 ||
      authorizer.group('').resource('secrets').namespace(request.namespace)
        .name(variables.spec.notifications[1].secretRef.name).check('get').allowed()
    message: spec.notifications[1] names a Secret that you may not get; leave it out, or name one that you may
    reason: Forbidden
  # One for each receiver, because an expression may ask the authorizer only twice.
  - expression: >-
      variables.rolls || size(variables.spec.?notifications.orValue([])) <= 2 ||
      authorizer.group('').resource('secrets').namespace(request.namespace)
        .name(variables.spec.notifications[2].secretRef.name).check('get').allowed()
    message: spec.notifications[2] names a Secret that you may not get; leave it out, or name one that you may
    reason: Forbidden
  # One for each receiver, because an expression may ask the authorizer only twice.
  - expression: >-
      variables.rolls || size(variables.spec.?notifications.orValue([])) <= 3 ||
      authorizer.group('').resource('secrets').namespace(request.namespace)
        .name(variables.spec.notifications[3].secretRef.name).check('get').allowed()
    message: spec.notifications[3] names a Secret that you may not get; leave it out, or name one that you may
    reason: Forbidden
  # One for each receiver, because an expression may ask the authorizer only twice.
  - expression: >-
      variables.rolls || size(variables.spec.?notifications.orValue([])) <= 4 ||
      authorizer.group('').resource('secrets').namespace(request.namespace)
        .name(variables.spec.notifications[4].secretRef.name).check('get').allowed()
    message: spec.notifications[4] names a Secret that you may not get; leave it out, or name one that you may
    reason: Forbidden

---
# Source: hotupgrade/templates/admission-autoscalers.yaml
# Restrict the operator to what holds an autoscaler and restores it, which RBAC cannot. A stolen token of
# the operator can therefore not change limits or metrics. They apply even if the chart does not let the
# operator patch autoscalers.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: hotupgrade-operator-horizontal-pod-autoscalers
  labels:
    app.kubernetes.io/name: "hotupgrade"
    app.kubernetes.io/instance: "hotupgrade"
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: hotupgrade
    app.kubernetes.io/version: "0.6.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: hotupgrade-0.6.0
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
    - apiGroups: [autoscaling]
      apiVersions: [v2]  # requests in other versions are converted
      operations: [UPDATE]
      resources: [horizontalpodautoscalers, "horizontalpodautoscalers/*"]
      scope: Namespaced
  matchConditions:
  - name: by-the-operator
    expression: request.userInfo.username == 'system:serviceaccount:hotupgrade-system:hotupgrade-operator'
  variables:
  - name: directions
    expression: "['scaleUp', 'scaleDown']"
  - name: behavior
    expression: object.spec.?behavior.orValue({})
  - name: oldBehavior
    expression: oldObject.spec.?behavior.orValue({})
  validations:
  - expression: "!has(request.subResource) || request.subResource == ''"
    message: the operator may not change a HorizontalPodAutoscaler's status
  - expression: >-
      [object, oldObject].all(one, [object, oldObject].all(other,
        one.metadata.?labels.orValue({}).all(key, value, key == 'hotupgrade.io/held' ||
          other.metadata.?labels[?key] == optional.of(value)))) &&
      [object, oldObject].all(one, one.metadata.?annotations.orValue({}).all(key, key in ['hotupgrade.io/autoscaling'] ||
        object.metadata.?annotations[?key] == oldObject.metadata.?annotations[?key] ||
        !key.startsWith('hotupgrade.io/') && key in object.metadata.?annotations.orValue({}) &&
        dyn(object.metadata).?managedFields.orValue([]).size() > 0 &&
        !dyn(object.metadata).managedFields.exists(entry, entry.?fieldsV1[?'f:metadata'][?'f:annotations'][?('f:' + key)].hasValue()) &&
        (false || dyn(object.metadata).managedFields != dyn(oldObject.metadata).?managedFields.orValue([])))) &&
      object.metadata.?ownerReferences == oldObject.metadata.?ownerReferences &&
      object.metadata.?finalizers == oldObject.metadata.?finalizers
    message: the operator may change of a HorizontalPodAutoscaler's metadata only what holds it
  - expression: >-
      dyn(object.spec).all(key, value, key == 'behavior' ||
        key in dyn(oldObject.spec) && value == dyn(oldObject.spec)[key]) &&
      dyn(oldObject.spec).all(key, key == 'behavior' || key in dyn(object.spec))
    message: &policies the operator may change of a HorizontalPodAutoscaler only selectPolicy in its behavior
  # If there was no behavior, the operator adds one, and removes it later.
  - expression: >-
      size(variables.behavior) == 0 || size(variables.oldBehavior) == 0 ||
      variables.directions.all(direction,
        dyn(variables.behavior[direction]).all(key, value, key == 'selectPolicy' ||
          key in variables.oldBehavior[direction] && value == variables.oldBehavior[direction][key]) &&
        dyn(variables.oldBehavior[direction]).all(key, key == 'selectPolicy' ||
          key in variables.behavior[direction]))
    message: *policies
  - expression: >-
      'hotupgrade.io/held' in oldObject.metadata.?labels.orValue({}) ||
      variables.directions.all(direction,
        variables.behavior[?direction].?selectPolicy.orValue('') == 'Disabled')
    message: the operator may only disable a HorizontalPodAutoscaler that it does not hold

---
# Source: hotupgrade/templates/admission-autoscalers.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: hotupgrade-operator-scaled-objects
  labels:
    app.kubernetes.io/name: "hotupgrade"
    app.kubernetes.io/instance: "hotupgrade"
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: hotupgrade
    app.kubernetes.io/version: "0.6.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: hotupgrade-0.6.0
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
    - apiGroups: [keda.sh]
      apiVersions: ["*"]
      operations: [UPDATE]
      resources: [scaledobjects, "scaledobjects/*"]
      scope: Namespaced
  matchConditions:
  - name: by-the-operator
    expression: request.userInfo.username == 'system:serviceaccount:hotupgrade-system:hotupgrade-operator'
  validations:
  - expression: "!has(request.subResource) || request.subResource == ''"
    message: the operator may not change a ScaledObject's status
  - expression: >-
      [object, oldObject].all(one, [object, oldObject].all(other,
        one.metadata.?labels.orValue({}).all(key, value, key == 'hotupgrade.io/held' ||
          other.metadata.?labels[?key] == optional.of(value)))) &&
      [object, oldObject].all(one, one.metadata.?annotations.orValue({}).all(key, key in ['hotupgrade.io/autoscaling','autoscaling.keda.sh/paused'] ||
        object.metadata.?annotations[?key] == oldObject.metadata.?annotations[?key] ||
        !key.startsWith('hotupgrade.io/') && key in object.metadata.?annotations.orValue({}) &&
        dyn(object.metadata).?managedFields.orValue([]).size() > 0 &&
        !dyn(object.metadata).managedFields.exists(entry, entry.?fieldsV1[?'f:metadata'][?'f:annotations'][?('f:' + key)].hasValue()) &&
        (false || dyn(object.metadata).managedFields != dyn(oldObject.metadata).?managedFields.orValue([])))) &&
      object.metadata.?ownerReferences == oldObject.metadata.?ownerReferences &&
      object.metadata.?finalizers == oldObject.metadata.?finalizers
    message: the operator may change of a ScaledObject's metadata only what holds it
  - expression: object.spec == oldObject.spec
    message: the operator may not change a ScaledObject's spec

---
# Source: hotupgrade/templates/admission-data.yaml
# Like admission-version.yaml, but for what the status of the HotUpgrade says: for a workload that has no
# record, such as one of a custom kind, and for an app whose data a named version may have migrated.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: hotupgrade-operator-data
  labels:
    app.kubernetes.io/name: "hotupgrade"
    app.kubernetes.io/instance: "hotupgrade"
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: hotupgrade
    app.kubernetes.io/version: "0.6.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: hotupgrade-0.6.0
spec:
  failurePolicy: Ignore  # the pods of other workloads must also start without the CRD
  paramKind: {apiVersion: hotupgrade.io/v1alpha1, kind: HotUpgrade}
  matchConstraints:
    objectSelector:
      matchExpressions:
      - {key: hotupgrade.io/name, operator: Exists}
    resourceRules:
    - apiGroups: [""]
      apiVersions: [v1]
      operations: [CREATE]
      resources: [pods]
      scope: Namespaced
  matchConditions:
  - name: of-this-hot-upgrade
    expression: params != null && object.metadata.labels['hotupgrade.io/name'] == params.metadata.name
  - name: needs-a-named-version
    expression: >-
      params != null && has(params.spec.artifact) && (
      params.?status.?dataRevision.orValue('') != '' ? params.spec.?handoff.?goBack.orValue('Auto') != 'Always' :
      params.?status.?unrecordedRevision.orValue('') != '' && params.spec.?newPods.?onFetchFailure.orValue('Wait') != 'BootImage')
  - name: not-created-by-the-operator
    expression: request.userInfo.username != 'system:serviceaccount:hotupgrade-system:hotupgrade-operator'
  - name: not-a-pod-of-the-operator
    expression: >-
      request.namespace != 'hotupgrade-system' ||
      object.?spec.?serviceAccountName.orValue('') != 'hotupgrade-operator'
  variables:
  - name: record
    expression: object.metadata.?annotations[?'hotupgrade.io/injected'].orValue('')
  - name: wayOut
    expression: >-
      params.?status.?dataRevision.orValue('') == '' ?
      'to start the older program of its image instead, set spec.newPods.onFetchFailure to BootImage in the HotUpgrade' :
      'the program of its image could damage the newer data; if it can read them, set spec.handoff.goBack to Always in the ' +
      'HotUpgrade, and remove the annotation hotupgrade.io/data-version from the workload'
  validations:
  - expression: >-
      variables.record != '' && !variables.record.contains('"withoutSpec":true') &&
      !variables.record.contains('"suspended":true')
    message: the operator of hotupgrade cannot give this pod its named version now
    messageExpression: "'the operator of hotupgrade cannot give this pod its named version now; ' + variables.wayOut"
  # Pods of Jobs and of other workloads rightly get no version. Only the webhook can tell them from
  # those of a ReplicaSet that the Deployment has adopted.
  - expression: >-
      !variables.record.contains('"refused":"') || variables.record.contains('"notMember":true')
    message: this pod cannot get its named version
    messageExpression: "'this pod cannot get its named version: ' + variables.record + '; ' + variables.wayOut"

---
# Source: hotupgrade/templates/admission-images.yaml
# Restricts which ephemeral containers the operator may add, which RBAC cannot: only those that check or
# compare their image, or copy a file of it into the store of a pod that has the launcher. With images.whole,
# also copies of the pod's init containers, with another image of the app's repository.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: hotupgrade-operator-images
  labels:
    app.kubernetes.io/name: "hotupgrade"
    app.kubernetes.io/instance: "hotupgrade"
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: hotupgrade
    app.kubernetes.io/version: "0.6.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: hotupgrade-0.6.0
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
    - apiGroups: [""]
      apiVersions: [v1]
      operations: [UPDATE]
      resources: [pods/ephemeralcontainers]
      scope: Namespaced
  matchConditions:
    - name: by-the-operator
      expression: request.userInfo.username == 'system:serviceaccount:hotupgrade-system:hotupgrade-operator'
  variables:
  - name: known
    expression: oldObject.spec.?ephemeralContainers.orValue([]).map(container, container.name)
  - name: all
    expression: >-
      object.spec.?ephemeralContainers.orValue([]).filter(container, !(container.name in variables.known))
  - name: copies
    expression: >-
      variables.all.filter(container, false && container.name.startsWith('hotupgrade-image-init-'))
  - name: added
    expression: variables.all.filter(container, !variables.copies.exists(copy, copy.name == container.name))
  validations:
  - expression: >-
      'hotupgrade.io/name' in object.metadata.?labels.orValue({}) &&
      object.spec.?initContainers.orValue([]).exists(container, container.name == 'hotupgrade-agent')
    message: the operator may add containers only to pods that have its agent
  - expression: >-
      variables.added.all(container, container.name.startsWith('hotupgrade-image-') &&
        !has(container.args) && !has(container.targetContainerName) && !has(container.workingDir))
    message: a container of the operator must have no arguments or target
  - expression: >-
      variables.added.all(container, container.?env.orValue([]).all(variable,
          variable.name == 'HOTUPGRADE_POD_SETTINGS' && !has(variable.valueFrom) ||
          variable.name.startsWith('HOTUPGRADE_POD_SETS_') && variable.?value.orValue('') == '' && (
            !has(variable.valueFrom) ||
            (has(variable.valueFrom.configMapKeyRef) || has(variable.valueFrom.secretKeyRef)) &&
            object.spec.containers.exists(other, other.?env.orValue([]).exists(own,
              'HOTUPGRADE_POD_SETS_' + own.name == variable.name &&
              own.?valueFrom.configMapKeyRef.name == variable.?valueFrom.configMapKeyRef.name &&
              own.?valueFrom.configMapKeyRef.key == variable.?valueFrom.configMapKeyRef.key &&
              own.?valueFrom.secretKeyRef.name == variable.?valueFrom.secretKeyRef.name &&
              own.?valueFrom.secretKeyRef.key == variable.?valueFrom.secretKeyRef.key)))) &&
        container.?envFrom.orValue([]).all(source, source.?prefix.orValue('').startsWith('HOTUPGRADE_POD_SETS_') &&
          object.spec.containers.exists(other, other.?envFrom.orValue([]).exists(own,
            own.?configMapRef.name == source.?configMapRef.name && own.?secretRef.name == source.?secretRef.name))))
    message: a container of the operator may only get the names of the variables that the pod's containers have
  - expression: >-
      variables.added.all(container,
        container.?command.orValue([]).size() >= 4 &&
        container.command[0] == '/hotupgrade/store/bin/hotupgrade-launcher' && (
          container.command[1] == 'take' && (
            container.command[2] == '--check' && container.command.size() == 4 ||
            container.command[2] == '--to' && (container.command.size() == 5 ||
              container.command.size() == 6 && container.command[4] == '--followed' ||
              container.command.size() == 7 && container.command[4] == '--runner') &&
            container.command[3].matches('^/hotupgrade/store/images/[0-9a-f]{16}$')) &&
          container.command[container.command.size() - 1].startsWith('/') ||
          container.command[1] == 'take' && container.command[2] == '--settings' && container.command.size() == 4 &&
          container.command[3].matches('^/hotupgrade/store/images/[0-9a-f]{16}[.]settings$') ||
          container.command[1] == 'compare' && (
            container.command[2] == '--list' && container.command.size() == 4 ||
            container.command[2] == '--with' && container.command.size() == 5 && container.command[4].startsWith('{')) &&
          container.command[3].matches('^/hotupgrade/store/images/[0-9a-f]{16}[.]list$')))
    message: a container of the operator may only copy a path of its image or the pod's settings into the store, or check or compare its image
  # These containers have the values of the app's Secrets, and the operator can read their message in
  # the pod's status. An error there may repeat a word of the command.
  - expression: >-
      variables.added.all(container,
        !container.?command.orValue([]).exists(word, (word.contains('$(') && word.matches('(^|[^$])([$][$])*[$][(][^)]*[)]'))) &&
        !container.?env.orValue([]).exists(each, has(each.value) && (each.value.contains('$(') && each.value.matches('(^|[^$])([$][$])*[$][(][^)]*[)]'))))
    message: a container of the operator may not use $(NAME) in its command or variables
  - expression: >-
      variables.added.all(container, container.?terminationMessagePath.orValue('') in ['', '/dev/termination-log'])
    message: a container of the operator may not take its message from another file
  - expression: >-
      variables.added.all(container, container.?volumeDevices.orValue([]).size() == 0 &&
        container.?volumeMounts.orValue([]).exists(mount, mount.name == 'hotupgrade-store') && container.volumeMounts.all(mount,
          (mount.name == 'hotupgrade-store' && mount.mountPath == '/hotupgrade/store' ||
            mount.name == 'hotupgrade-store-memory' && mount.mountPath == '/hotupgrade/store-memory') &&
          !has(mount.subPath) && !has(mount.subPathExpr)))
    message: a container of the operator may mount only the store, at its usual path
  # OpenShift's SCC anyuid allows no seccomp profile, and drops one more capability by its name.
  - expression: >-
      variables.added.all(container, has(container.securityContext) &&
        container.securityContext.?readOnlyRootFilesystem.orValue(false) &&
        !container.securityContext.?allowPrivilegeEscalation.orValue(true) &&
        !container.securityContext.?privileged.orValue(false) &&
        'ALL' in container.securityContext.?capabilities.drop.orValue([]) &&
        (container.securityContext.?seccompProfile.type.orValue('') == 'RuntimeDefault' ||
          !has(container.securityContext.seccompProfile) && 'openshift.io/scc' in object.metadata.?annotations.orValue({}) &&
          !object.spec.?securityContext.seccompProfile.hasValue() &&
          object.spec.containers.exists(app, !app.?securityContext.seccompProfile.hasValue() &&
            app.?volumeMounts.orValue([]).exists(mount, mount.name == 'hotupgrade-socket'))))
    message: a container of the operator must be restricted
  # To read a followed image, it has the user of the app's container.
  - expression: >-
      variables.added.all(container,
        container.?securityContext.runAsNonRoot.orValue(false) &&
          container.?securityContext.capabilities.add.orValue([]).size() == 0 ||
        object.spec.containers.exists(app,
          app.?volumeMounts.orValue([]).exists(mount, mount.name == 'hotupgrade-socket') &&
          app.?securityContext.runAsUser == container.?securityContext.runAsUser &&
          app.?securityContext.runAsGroup == container.?securityContext.runAsGroup &&
          app.?securityContext.runAsNonRoot == container.?securityContext.runAsNonRoot &&
          container.?securityContext.capabilities.add.orValue([]).all(added, added == 'DAC_OVERRIDE' &&
            !app.?securityContext.capabilities.drop.orValue([]).exists(dropped,
              dropped.upperAscii() in ['ALL', 'DAC_OVERRIDE', 'CAP_DAC_OVERRIDE']))))
    message: a container of the operator must be restricted, or have the user of the app and no more rights

---
# Source: hotupgrade/templates/admission-inspections.yaml
# Restricts which pods the operator may create and delete, which RBAC cannot: only short-lived ones
# without identity, data or privileges, in which a node reports an image's command and stop signal,
# or checks that a container could start with an image.
# admission-replacements.yaml restricts which pods of workloads it deletes.
#
# Other webhooks may add to such a pod. The API server lists the fields of the request in managedFields
# before it calls them, so whatever is not listed is theirs. Without that list, all is the operator's.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: hotupgrade-operator-inspections
  labels:
    app.kubernetes.io/name: "hotupgrade"
    app.kubernetes.io/instance: "hotupgrade"
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: hotupgrade
    app.kubernetes.io/version: "0.6.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: hotupgrade-0.6.0
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
    - apiGroups: [""]
      apiVersions: [v1]
      operations: [CREATE, DELETE]
      resources: [pods]
      scope: Namespaced
  matchConditions:
    - name: by-the-operator
      expression: request.userInfo.username == 'system:serviceaccount:hotupgrade-system:hotupgrade-operator'
    - name: not-a-dry-run-of-a-new-pod  # it creates nothing, and shows what admission makes of a template
      expression: request.operation != 'CREATE' || !request.?dryRun.orValue(false)
  variables:
  - name: deletes
    expression: request.operation == 'DELETE'
  - name: metadata
    expression: "(variables.deletes ? oldObject : object).metadata"
  - name: spec
    expression: dyn(object.spec)
  - name: unlisted
    expression: dyn(object.metadata).?managedFields.orValue([]).size() != 1
  - name: sent
    expression: dyn(object.metadata).managedFields[0].fieldsV1
  - name: containers  # those of the operator
    expression: >-
      variables.deletes ? [] : (variables.spec.containers + variables.spec.?initContainers.orValue([])).filter(each,
        variables.unlisted || ['f:containers', 'f:initContainers'].exists(part,
          variables.sent['f:spec'][?part][?('k:{"name":"' + each.name + '"}')].hasValue()))
  - name: launcher
    expression: "'/hotupgrade/inspection/launcher'"
  validations:
  # Not by a label: the operator may add its labels to any pod.
  - expression: >-
      variables.metadata.name.startsWith('hotupgrade-inspect-') &&
      variables.metadata.?ownerReferences.orValue([]).map(owner, owner.kind) == ['HotUpgrade'] &&
      variables.metadata.ownerReferences[0].?controller.orValue(false)
    message: the operator may create and delete only pods that inspect an image for a HotUpgrade
  # A Service selects by values. The API server copies the topology labels from the node.
  - expression: >-
      variables.deletes ||
      (!has(variables.metadata.finalizers) || !variables.unlisted && !('f:finalizers' in variables.sent['f:metadata'])) &&
      variables.metadata.?labels.orValue({}).all(key, value, key.startsWith('hotupgrade.io/') ? key == 'hotupgrade.io/inspects-for' :
        value == 'hotupgrade-inspection' || key.startsWith('topology.kubernetes.io/') ||
        key == 'sidecar.istio.io/inject' && value == 'false' ||
        !variables.unlisted && !variables.sent['f:metadata'][?'f:labels'][?('f:' + key)].hasValue())
    message: a pod of the operator must have no finalizer, and no label that a Service could select
  - expression: >-
      variables.deletes || variables.metadata.?annotations.orValue({}).all(key, value,
        key.startsWith('hotupgrade.io/') || key == 'linkerd.io/inject' && value == 'disabled' ||
        !variables.unlisted && !variables.sent['f:metadata'][?'f:annotations'][?('f:' + key)].hasValue())
    message: a pod of the operator must have no annotation that could ask another webhook for something
  # EKS Fargate gives every pod a priority of the system.
  - expression: >-
      variables.deletes || variables.spec.restartPolicy == 'Never' &&
      variables.spec.?activeDeadlineSeconds.orValue(601) <= 600 &&
      variables.spec.?terminationGracePeriodSeconds.orValue(30) <= 30 &&
      (variables.spec.?priority.orValue(0) <= 1000000000 ||
        !variables.unlisted && !['f:priority', 'f:priorityClassName'].exists(key, key in variables.sent['f:spec']))
    message: a pod of the operator must end within ten minutes, and ask for no priority of the system
  - expression: >-
      variables.deletes || variables.spec.?serviceAccountName.orValue('default') == 'default' &&
      !variables.spec.?automountServiceAccountToken.orValue(true) &&
      variables.spec.?volumes.orValue([]).all(volume, volume.name == 'inspection' ? has(volume.emptyDir) :
        !variables.unlisted && !variables.sent['f:spec'][?'f:volumes'][?('k:{"name":"' + volume.name + '"}')].hasValue())
    message: a pod of the operator must get no identity and no data
  # managedFields would have other characters of a name with escapes.
  - expression: >-
      variables.containers.all(container, (
        container.?env.orValue([]).filter(each, has(each.valueFrom)).map(each, ['f:env', 'name', string(each.name)]) +
        container.?volumeMounts.orValue([]).filter(each, each.name != 'inspection').
          map(each, ['f:volumeMounts', 'mountPath', string(each.mountPath)])
      ).all(item, !variables.unlisted && item[2].matches('^[-./_0-9A-Za-z]+$') && !['f:containers', 'f:initContainers'].exists(part,
        variables.sent['f:spec'][?part][?('k:{"name":"' + container.name + '"}')]
          [?item[0]][?('k:{"' + item[1] + '":"' + item[2] + '"}')].hasValue())))
    message: a pod of the operator must not refer to data in its variables and mounts
  # The operator chooses the image, which could pass them on.
  - expression: >-
      variables.containers.all(container,
        container.?env.orValue([]).all(variable, !variable.?valueFrom.?secretKeyRef.hasValue()) &&
        container.?envFrom.orValue([]).all(source, !has(source.secretRef)) &&
        container.?volumeMounts.orValue([]).all(mount, variables.spec.volumes.all(volume, volume.name != mount.name ||
          !has(volume.secret) && !has(volume.persistentVolumeClaim) && volume.?projected.?sources.orValue([]).all(source,
            has(source.configMap) || has(source.downwardAPI) || has(source.clusterTrustBundle)))))
    message: a pod of the operator must get no Secret, token or claim in its own containers, not even from a webhook
  # Lists of what is allowed also cover the fields that Kubernetes adds later.
  - expression: >-
      variables.deletes || variables.spec.all(key, key in [
        'activeDeadlineSeconds', 'affinity', 'automountServiceAccountToken', 'containers', 'dnsConfig', 'dnsPolicy',
        'enableServiceLinks', 'hostUsers', 'imagePullSecrets', 'initContainers', 'nodeName', 'nodeSelector',
        'overhead', 'preemptionPolicy', 'priority', 'priorityClassName', 'restartPolicy', 'runtimeClassName',
        'schedulerName', 'securityContext', 'serviceAccount', 'serviceAccountName',
        'terminationGracePeriodSeconds', 'tolerations', 'volumes'] ||
        key in ['hostAliases', 'readinessGates', 'resources', 'schedulingGates', 'topologySpreadConstraints'] &&
        !variables.unlisted && !(('f:' + key) in variables.sent['f:spec'])) &&
      variables.containers.size() <= 3 && variables.containers.all(container, container.all(key, key in [
        'args', 'command', 'env', 'image', 'imagePullPolicy', 'lifecycle', 'livenessProbe', 'name', 'readinessProbe',
        'resizePolicy', 'resources', 'securityContext', 'terminationMessagePath', 'terminationMessagePolicy',
        'volumeMounts', 'workingDir'] ||
        key == 'envFrom' && !variables.unlisted && !['f:containers', 'f:initContainers'].exists(part,
          variables.sent['f:spec'][?part][?('k:{"name":"' + container.name + '"}')][?'f:envFrom'].hasValue())) &&
        container.?resources.limits.orValue({}).all(key, key in ['cpu', 'memory', 'ephemeral-storage']))
    message: a pod of the operator may have only the fields that an inspection needs
  - expression: >-
      variables.containers.all(container,
        (dyn(container.?command.orValue([]) + container.?args.orValue([])) in
          [dyn([]), dyn([variables.launcher]), dyn(['hotupgrade-launcher', 'inspect-image', '--copy', variables.launcher])] ||
          !has(container.args) && container.command.size() == 3 &&
          container.command[0] == variables.launcher && container.command[1] == 'fits') &&
        ['livenessProbe', 'readinessProbe'].all(probe, !(probe in container) ||
          container[probe].?exec.command.orValue([]) == [variables.launcher, 'version']) &&
        (!has(container.lifecycle) || !has(container.lifecycle.preStop) &&
          container.lifecycle.?postStart.exec.command.orValue([]) == [variables.launcher, 'inspect-image', '--stop']))
    message: a pod of the operator may name no command but the launcher's inspection
  - expression: >-
      variables.deletes || variables.containers.all(container,
        container.?securityContext.readOnlyRootFilesystem.orValue(false) &&
        !container.securityContext.?allowPrivilegeEscalation.orValue(true) &&
        !container.securityContext.?privileged.orValue(false) &&
        'ALL' in container.securityContext.?capabilities.drop.orValue([]) &&
        !has(container.securityContext.capabilities.add) &&
        container.securityContext.?seccompProfile.type.orValue('') == 'RuntimeDefault') &&
      (variables.containers + [variables.spec]).all(part, !has(part.securityContext) ||
        part.securityContext.all(key, !(key in ['appArmorProfile', 'procMount', 'sysctls', 'windowsOptions'])) &&
        part.securityContext.?seLinuxOptions.type.orValue('') == '')
    message: a pod of the operator must be restricted

---
# Source: hotupgrade/templates/admission-network-policies.yaml
# Restricts which NetworkPolicies the operator may create and delete, which RBAC cannot. They must have
# its label and name prefix, select pods of one HotUpgrade, and extend another policy, their owner.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: hotupgrade-operator-network-policies
  labels:
    app.kubernetes.io/name: "hotupgrade"
    app.kubernetes.io/instance: "hotupgrade"
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: hotupgrade
    app.kubernetes.io/version: "0.6.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: hotupgrade-0.6.0
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
    - apiGroups: [networking.k8s.io]
      apiVersions: [v1]
      operations: [CREATE, UPDATE, DELETE]
      resources: [networkpolicies]
      scope: Namespaced
  matchConditions:
  - name: by-the-operator
    expression: request.userInfo.username == 'system:serviceaccount:hotupgrade-system:hotupgrade-operator'
  variables:
  - name: policy
    expression: "request.operation == 'DELETE' ? oldObject : object"
  - name: labels
    expression: variables.policy.metadata.?labels.orValue({})
  - name: selected
    expression: variables.policy.spec.?podSelector.matchLabels.orValue({})
  validations:
  - expression: request.operation != 'UPDATE'
    message: the operator may not change a NetworkPolicy
  - expression: >-
      variables.labels[?'app.kubernetes.io/managed-by'].orValue('') == 'hotupgrade' &&
      variables.policy.metadata.name.startsWith('hotupgrade-')
    message: the operator may create and delete only its own NetworkPolicies
  - expression: >-
      variables.labels[?'hotupgrade.io/name'].orValue('') != '' &&
      variables.selected[?'hotupgrade.io/name'].orValue('') == variables.labels['hotupgrade.io/name']
    message: a NetworkPolicy of the operator must select the pods of one HotUpgrade
  - expression: >-
      request.operation == 'DELETE' || (
        size(variables.policy.metadata.?ownerReferences.orValue([])) == 1 &&
        variables.policy.metadata.ownerReferences[0].kind == 'NetworkPolicy')
    message: a NetworkPolicy of the operator must have one owner, the NetworkPolicy that it extends
  # With both, it would restrict a direction that its owner does not.
  - expression: variables.policy.spec.?policyTypes.orValue([]).size() == 1
    message: a NetworkPolicy of the operator must have one policy type, Ingress or Egress

---
# Source: hotupgrade/templates/admission-policy.yaml
# Restricts which parts of a pod the operator may patch, which RBAC cannot. A stolen token of the
# operator can therefore not change a pod's spec, status or other labels. With images.whole, it can
# change two images in the spec, and those of init containers with the app's image.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: hotupgrade-operator-pods
  labels:
    app.kubernetes.io/name: "hotupgrade"
    app.kubernetes.io/instance: "hotupgrade"
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: hotupgrade
    app.kubernetes.io/version: "0.6.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: hotupgrade-0.6.0
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
    - apiGroups: [""]
      apiVersions: [v1]
      operations: [UPDATE]
      # RBAC does not grant the subresource, but the policy does not rely on that.
      resources: [pods, pods/status]
      scope: Namespaced
  matchConditions:
  - name: by-the-operator
    expression: request.userInfo.username == 'system:serviceaccount:hotupgrade-system:hotupgrade-operator'
  variables:
  - name: labels
    expression: object.metadata.?labels.orValue({})
  - name: oldLabels
    expression: oldObject.metadata.?labels.orValue({})
  - name: annotations
    expression: object.metadata.?annotations.orValue({})
  - name: oldAnnotations
    expression: oldObject.metadata.?annotations.orValue({})
  - name: versionLabels
    expression: >-
      (false && 'hotupgrade.io/name' in variables.oldLabels ?
        ['app.kubernetes.io/version', 'helm.sh/chart'] : [])
  # A pod of an enabled Deployment leaves its ReplicaSet until a successor is ready, and then returns.
  # That is only for one without an agent, or one that was created before its HotUpgrade.
  - name: detaches
    expression: >-
      'hotupgrade.io/name' in variables.oldLabels && 'pod-template-hash' in variables.oldLabels &&
      !('pod-template-hash' in variables.labels) &&
      (!oldObject.spec.?initContainers.orValue([]).exists(each, each.name == 'hotupgrade-agent') ||
        variables.oldAnnotations[?'hotupgrade.io/injected'].orValue('').contains('"withoutSpec":true')) &&
      variables.labels[?'hotupgrade.io/detached-from'] == variables.oldLabels[?'pod-template-hash']
  - name: attaches
    expression: >-
      'hotupgrade.io/name' in variables.oldLabels && !('pod-template-hash' in variables.oldLabels) &&
      variables.labels[?'pod-template-hash'] == variables.oldLabels[?'hotupgrade.io/detached-from']
  validations:
  - expression: object.spec == oldObject.spec
    message: the operator may not change a pod's spec
  - expression: object.?status == oldObject.?status
    message: the operator may not change a pod's status
  # The garbage collector would delete a pod whose owner has another name or UID.
  - expression: >-
      (object.metadata.?ownerReferences == oldObject.metadata.?ownerReferences || variables.detaches &&
        object.metadata.?ownerReferences.orValue([]).all(owner, !owner.?controller.orValue(false)) &&
        object.metadata.?ownerReferences.orValue([]).map(owner, [owner.apiVersion, owner.kind, owner.name, owner.uid]) ==
        oldObject.metadata.?ownerReferences.orValue([]).map(owner, [owner.apiVersion, owner.kind, owner.name, owner.uid])) &&
      object.metadata.?finalizers == oldObject.metadata.?finalizers
    message: the operator may not change a pod's owners or finalizers
  - expression: variables.annotations[?'hotupgrade.io/injected'] == variables.oldAnnotations[?'hotupgrade.io/injected']
    message: the operator may not change the record of a pod's injection
  # Otherwise the pod could return to another ReplicaSet.
  - expression: >-
      variables.detaches ||
      variables.labels[?'hotupgrade.io/detached-from'] == variables.oldLabels[?'hotupgrade.io/detached-from']
    message: the operator may set the label hotupgrade.io/detached-from only to the hash that it removes
  # Users set hotupgrade.io/name: it is the HotUpgrade that the pod belongs to.
  - expression: >-
      variables.labels.all(key,
        key.startsWith('hotupgrade.io/') && key != 'hotupgrade.io/name' || key == 'controller-revision-hash' ||
        key in variables.versionLabels || key == 'pod-template-hash' && variables.attaches ||
        key in variables.oldLabels && variables.labels[key] == variables.oldLabels[key]) &&
      variables.oldLabels.all(key,
        key.startsWith('hotupgrade.io/') && key != 'hotupgrade.io/name' ||
        key == 'pod-template-hash' && variables.detaches ||
        key == 'pod-template-generation' && 'hotupgrade.io/name' in variables.oldLabels ||
        key in variables.versionLabels || key in variables.labels)
    message: the operator may change only labels of hotupgrade.io and controller-revision-hash, and not hotupgrade.io/name; in an enabled pod also the version labels, and those that tie it to its template
  - expression: >-
      variables.annotations.all(key,
        key.startsWith('hotupgrade.io/') ||
        key == 'controller.kubernetes.io/pod-deletion-cost' && variables.detaches ||
        key in variables.oldAnnotations && variables.annotations[key] == variables.oldAnnotations[key] ||
        !key.startsWith('hotupgrade.io/') && key in object.metadata.?annotations.orValue({}) &&
        dyn(object.metadata).?managedFields.orValue([]).size() > 0 &&
        !dyn(object.metadata).managedFields.exists(entry, entry.?fieldsV1[?'f:metadata'][?'f:annotations'][?('f:' + key)].hasValue()) &&
        ('hotupgrade.io/name' in variables.oldLabels || dyn(object.metadata).managedFields != dyn(oldObject.metadata).?managedFields.orValue([]))) &&
      variables.oldAnnotations.all(key,
        key.startsWith('hotupgrade.io/') || key in variables.annotations)
    message: the operator may change only annotations of hotupgrade.io

---
# Source: hotupgrade/templates/admission-policy.yaml
# The operator may change only one annotation in a workload's pod template, to start a rolling update.
# It may begin only a hold that the webhook has prepared for a user's new image, and cannot write its record.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: hotupgrade-operator-workloads
  labels:
    app.kubernetes.io/name: "hotupgrade"
    app.kubernetes.io/instance: "hotupgrade"
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: hotupgrade
    app.kubernetes.io/version: "0.6.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: hotupgrade-0.6.0
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
    - apiGroups: [apps]
      apiVersions: [v1]
      operations: [UPDATE]
      resources: [deployments, statefulsets, daemonsets, "*/scale", "*/status"]
      scope: Namespaced
  matchConditions:
  - name: by-the-operator
    expression: request.userInfo.username == 'system:serviceaccount:hotupgrade-system:hotupgrade-operator'
  variables:
  - name: annotations
    expression: object.spec.template.metadata.?annotations.orValue({})
  - name: oldAnnotations
    expression: oldObject.spec.template.metadata.?annotations.orValue({})
  - name: enabled
    expression: >-
      'hotupgrade.io/name' in oldObject.spec.template.metadata.?labels.orValue({}) ||
      'hotupgrade.io/held' in oldObject.metadata.?labels.orValue({})
  - name: releases  # the operator ends a hold that an earlier release made by a field
    expression: >-
      'hotupgrade.io/held' in oldObject.metadata.?labels.orValue({}) &&
      !('hotupgrade.io/hold' in oldObject.metadata.?annotations.orValue({})) &&
      !('hotupgrade.io/held' in object.metadata.?labels.orValue({})) &&
      !object.spec.?paused.orValue(false) && object.spec.?updateStrategy.type.orValue('') != 'OnDelete'
  - name: wasHeld
    expression: "'hotupgrade.io/held' in oldObject.metadata.?labels.orValue({})"
  - name: holds
    expression: >-
      'hotupgrade.io/hold-prepared' in oldObject.metadata.?labels.orValue({}) &&
      object.metadata.?labels[?'hotupgrade.io/held'] == oldObject.spec.template.metadata.?labels[?'hotupgrade.io/name'] &&
      object.spec.template.spec.containers.exists(each, object.metadata.?annotations[?'hotupgrade.io/hold'].orValue('').startsWith(
        '{"container":"' + each.name + '","image":"' + each.image + '"'))
  validations:
  - expression: "!has(request.subResource) || request.subResource == ''"
    message: the operator may not scale a workload, or change its status
  - expression: >-
      object.spec.template.spec == oldObject.spec.template.spec &&
      object.spec.template.metadata.?labels == oldObject.spec.template.metadata.?labels
    message: the operator may not change what a workload's pods run
  - expression: >-
      variables.annotations.all(key, key == 'hotupgrade.io/rolled-for' ||
        key in variables.oldAnnotations && variables.annotations[key] == variables.oldAnnotations[key]) &&
      variables.oldAnnotations.all(key, key in variables.annotations)
    message: the operator may change only the annotation hotupgrade.io/rolled-for of the pod template
  # The webhook gives the version in this annotation to new pods.
  - expression: >-
      variables.enabled || !('hotupgrade.io/data-version' in object.metadata.?annotations.orValue({})) ||
      object.metadata.annotations[?'hotupgrade.io/data-version'] == oldObject.metadata.?annotations[?'hotupgrade.io/data-version']
    message: the operator may record a named version only on an enabled workload
  - expression: >-
      object.spec.selector == oldObject.spec.selector &&
      dyn(object.spec).?replicas == dyn(oldObject.spec).?replicas &&
      dyn(object.spec).?strategy == dyn(oldObject.spec).?strategy &&
      (dyn(object.spec).?updateStrategy == dyn(oldObject.spec).?updateStrategy || variables.releases) &&
      (dyn(object.spec).?paused == dyn(oldObject.spec).?paused || variables.releases) &&
      dyn(object.spec).?minReadySeconds == dyn(oldObject.spec).?minReadySeconds &&
      dyn(object.spec).?progressDeadlineSeconds == dyn(oldObject.spec).?progressDeadlineSeconds &&
      dyn(object.spec).?revisionHistoryLimit == dyn(oldObject.spec).?revisionHistoryLimit &&
      dyn(object.spec).?podManagementPolicy == dyn(oldObject.spec).?podManagementPolicy &&
      dyn(object.spec).?serviceName == dyn(oldObject.spec).?serviceName &&
      dyn(object.spec).?volumeClaimTemplates == dyn(oldObject.spec).?volumeClaimTemplates &&
      dyn(object.spec).?persistentVolumeClaimRetentionPolicy == dyn(oldObject.spec).?persistentVolumeClaimRetentionPolicy &&
      dyn(object.spec).?ordinals == dyn(oldObject.spec).?ordinals
    message: the operator may not change a workload's replicas, selector or update strategy
  # The API server changes this annotation of a DaemonSet when the pod template changes.
  - expression: >-
      object.metadata.?labels.orValue({}).all(key,
        key == 'hotupgrade.io/held' && variables.holds || key == 'hotupgrade.io/hold-prepared' && variables.wasHeld ||
        key in oldObject.metadata.?labels.orValue({}) &&
        object.metadata.labels[key] == oldObject.metadata.labels[key]) &&
      oldObject.metadata.?labels.orValue({}).all(key, key in ['hotupgrade.io/held', 'hotupgrade.io/hold-prepared'] ||
        key in object.metadata.?labels.orValue({})) &&
      object.metadata.?annotations.orValue({}).all(key,
        key in ['deprecated.daemonset.template.generation', 'hotupgrade.io/hold-state', 'hotupgrade.io/hold-replaced', 'hotupgrade.io/hold-started',
          'hotupgrade.io/hold-guarded', 'hotupgrade.io/data-version', 'hotupgrade.io/pods-retried-at'] ||
        key in oldObject.metadata.?annotations.orValue({}) &&
        object.metadata.annotations[key] == oldObject.metadata.annotations[key] ||
        !key.startsWith('hotupgrade.io/') && key in object.metadata.?annotations.orValue({}) &&
        dyn(object.metadata).?managedFields.orValue([]).size() > 0 &&
        !dyn(object.metadata).managedFields.exists(entry, entry.?fieldsV1[?'f:metadata'][?'f:annotations'][?('f:' + key)].hasValue()) &&
        (variables.enabled || dyn(object.metadata).managedFields != dyn(oldObject.metadata).?managedFields.orValue([]))) &&
      oldObject.metadata.?annotations.orValue({}).all(key,
        key in ['hotupgrade.io/hold', 'hotupgrade.io/hold-state', 'hotupgrade.io/hold-replaced', 'hotupgrade.io/hold-started',
          'hotupgrade.io/hold-guarded', 'hotupgrade.io/data-version'] ||
        key in object.metadata.?annotations.orValue({})) &&
      object.metadata.?ownerReferences == oldObject.metadata.?ownerReferences &&
      object.metadata.?finalizers == oldObject.metadata.?finalizers
    message: the operator may not change a workload's metadata

---
# Source: hotupgrade/templates/admission-replica-sets.yaml
# Restricts which ReplicaSets the operator may write, which RBAC cannot: it may change the image of a
# Deployment's ReplicaSet, and add one without pods. It applies even if images.follow is false.
# admission-replacements.yaml restricts how it scales them.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: hotupgrade-operator-replica-sets
  labels:
    app.kubernetes.io/name: "hotupgrade"
    app.kubernetes.io/instance: "hotupgrade"
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: hotupgrade
    app.kubernetes.io/version: "0.6.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: hotupgrade-0.6.0
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
    - apiGroups: [apps]
      apiVersions: [v1]
      operations: [CREATE, UPDATE]
      resources: [replicasets]
      scope: Namespaced
  matchConditions:
    - name: by-the-operator
      expression: request.userInfo.username == 'system:serviceaccount:hotupgrade-system:hotupgrade-operator'
  variables:
  - name: before
    expression: "request.operation == 'CREATE' ? dyn(object) : dyn(oldObject)"
  - name: templates
    expression: "[dyn(object.spec.template), variables.before.spec.template]"
  validations:
  - expression: >-
      variables.templates.all(each, 'hotupgrade.io/name' in each.metadata.?labels.orValue({})) &&
      'hotupgrade.io/name' in object.metadata.?labels.orValue({}) &&
      object.metadata.?ownerReferences.orValue([]).exists(owner, owner.kind == 'Deployment' && owner.?controller.orValue(false))
    message: the operator may write only ReplicaSets of a Deployment whose pods have a HotUpgrade
  - expression: "request.operation == 'CREATE' ? object.spec.?replicas.orValue(1) == 0 : object.spec.?replicas == oldObject.spec.?replicas"
    message: the operator may not scale a ReplicaSet, or create one with pods
  - expression: >-
      object.metadata.?labels == variables.before.metadata.?labels &&
      object.metadata.?ownerReferences == variables.before.metadata.?ownerReferences &&
      object.metadata.?finalizers == variables.before.metadata.?finalizers &&
      object.spec.?minReadySeconds == variables.before.spec.?minReadySeconds
    message: the operator may not change a ReplicaSet's labels, owners, finalizers or minReadySeconds
  - expression: >-
      variables.templates.all(one, variables.templates.all(other,
        one.spec.containers.map(each, each.name) == other.spec.containers.map(each, each.name) &&
        one.spec.containers.all(mine, other.spec.containers.all(theirs, mine.name != theirs.name ||
          mine.all(key, key in ['image', 'env'] || key in theirs && mine[key] == theirs[key]) &&
          mine.?env.orValue([]).map(each, each.name) == theirs.?env.orValue([]).map(each, each.name) &&
          mine.?env.orValue([]).filter(each, has(each.valueFrom)) == theirs.?env.orValue([]).filter(each, has(each.valueFrom))))))
    message: the operator may change only the image of a ReplicaSet's containers, and values in their env
  - expression: >-
      [variables.templates.map(one, one.spec.containers.map(container, container.?env.orValue([]).map(each,
        has(each.value) && (each.value.contains('$(') && each.value.matches('(^|[^$])([$][$])*[$][(][^)]*[)]')) ? each.value : '')))].
        all(both, both[0] == both[1] || both.all(one, one.all(values, values.all(value, value == ''))))
    message: the operator may not change a value in env that uses $(NAME), or make it use one
  - expression: >-
      variables.templates.all(one, variables.templates.all(other,
        one.spec.all(key, key in ['containers', 'initContainers'] || key in other.spec && one.spec[key] == other.spec[key]) &&
        one.metadata.?annotations.orValue({}).all(key,
          key.startsWith('checksum/') || key in ['kubectl.kubernetes.io/restartedAt', 'hotupgrade.io/stored-early'] ||
          other.metadata.?annotations[?key] == one.metadata.annotations[?key]) &&
        one.metadata.?finalizers == other.metadata.?finalizers &&
        one.metadata.?labels.orValue({}).all(key,
          key in ['app.kubernetes.io/version', 'helm.sh/chart', 'pod-template-hash'] ||
          key in [] ||
          other.metadata.?labels[?key] == one.metadata.labels[?key])))
    message: the operator may not change a ReplicaSet's pods besides their image
  - expression: >-
      variables.templates.all(one, variables.templates.all(other,
        one.spec.?initContainers.orValue([]).map(each, each.name) == other.spec.?initContainers.orValue([]).map(each, each.name) &&
        one.spec.?initContainers.orValue([]).all(mine, other.spec.initContainers.all(theirs, mine.name != theirs.name ||
          mine.all(key, key in theirs && mine[key] == theirs[key] ||
            false && key == 'image' && one.spec.containers.exists(app, app.image == mine.image))))))
    message: the operator may change of a ReplicaSet's init containers only the app's image, and only with images.whole

---
# Source: hotupgrade/templates/admission-resize.yaml
# Restricts how the operator may resize a pod, which RBAC cannot: only the memory and CPU of one container,
# in a pod that has its agent. With images.whole, it may move CPU requests between the app and its twin.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: hotupgrade-operator-resize
  labels:
    app.kubernetes.io/name: "hotupgrade"
    app.kubernetes.io/instance: "hotupgrade"
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: hotupgrade
    app.kubernetes.io/version: "0.6.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: hotupgrade-0.6.0
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
    - apiGroups: [""]
      apiVersions: [v1]
      operations: [UPDATE]
      resources: [pods/resize]
      scope: Namespaced
  matchConditions:
    - name: by-the-operator
      expression: request.userInfo.username == 'system:serviceaccount:hotupgrade-system:hotupgrade-operator'
  variables:
  - name: changed
    expression: >-
      object.spec.containers.filter(container, !oldObject.spec.containers.exists(old, old == container))
  - name: movesCPU
    expression: "false"
  validations:
  - expression: >-
      'hotupgrade.io/name' in object.metadata.?labels.orValue({}) &&
      object.spec.?initContainers.orValue([]).exists(container, container.name == 'hotupgrade-agent')
    message: the operator may resize only pods that have its agent
  - expression: >-
      (variables.changed.size() <= 1 || variables.movesCPU) &&
      object.spec.?initContainers == oldObject.spec.?initContainers &&
      object.spec.?resources == oldObject.spec.?resources &&
      object.spec.?volumes == oldObject.spec.?volumes
    message: the operator may resize only one container of a pod
  # The API server refuses changes of other resources than memory and CPU.
  - expression: >-
      variables.changed.all(container, oldObject.spec.containers.exists(old, old.name == container.name &&
        old.?resizePolicy == container.?resizePolicy))
    message: the operator may change only the memory and CPU of a container

---
# Source: hotupgrade/templates/admission-routes.yaml
# Restrict which parts of routes and Services the operator may patch, which RBAC cannot. A stolen token
# of the operator can therefore not send requests to other destinations. They apply even if the chart
# does not let the operator patch routes.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: hotupgrade-operator-virtual-services
  labels:
    app.kubernetes.io/name: "hotupgrade"
    app.kubernetes.io/instance: "hotupgrade"
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: hotupgrade
    app.kubernetes.io/version: "0.6.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: hotupgrade-0.6.0
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
    - apiGroups: [networking.istio.io]
      apiVersions: ["*"]
      operations: [UPDATE]
      resources: [virtualservices, "virtualservices/*"]
      scope: Namespaced
  matchConditions:
  - name: by-the-operator
    expression: request.userInfo.username == 'system:serviceaccount:hotupgrade-system:hotupgrade-operator'
  variables:
  - name: http
    expression: object.spec.?http.orValue([])
  - name: oldHttp
    expression: oldObject.spec.?http.orValue([])
  validations:
  - expression: "!has(request.subResource) || request.subResource == ''"
    message: the operator may not change a VirtualService's status
  - expression: >-
      object.metadata.?labels == oldObject.metadata.?labels &&
      [object, oldObject].all(one, one.metadata.?annotations.orValue({}).all(key, key in ['hotupgrade.io/traffic'] ||
        object.metadata.?annotations[?key] == oldObject.metadata.?annotations[?key] ||
        !key.startsWith('hotupgrade.io/') && key in object.metadata.?annotations.orValue({}) &&
        dyn(object.metadata).?managedFields.orValue([]).size() > 0 &&
        !dyn(object.metadata).managedFields.exists(entry, entry.?fieldsV1[?'f:metadata'][?'f:annotations'][?('f:' + key)].hasValue()) &&
        (false || dyn(object.metadata).managedFields != dyn(oldObject.metadata).?managedFields.orValue([])))) &&
      object.metadata.?ownerReferences == oldObject.metadata.?ownerReferences &&
      object.metadata.?finalizers == oldObject.metadata.?finalizers
    message: the operator may change of a VirtualService's metadata only the annotation hotupgrade.io/traffic
  - expression: >-
      dyn(object.spec).all(key, value, key == 'http' ||
        key in oldObject.spec && value == oldObject.spec[key]) &&
      dyn(oldObject.spec).all(key, key in object.spec)
    message: &weightsOfSubsets the operator may change of a VirtualService only weights of the subsets stable and canary, or between two subsets of one host
  - expression: >-
      size(variables.http) == size(variables.oldHttp) && dyn(variables.http).all(i, route,
        size(route) == size(variables.oldHttp[i]) && route.all(key, value,
          key in variables.oldHttp[i] && (key == 'route' || value == variables.oldHttp[i][key])))
    message: *weightsOfSubsets
  - expression: >-
      dyn(variables.http).all(i, route, !has(route.route) ||
        size(route.route) == size(variables.oldHttp[i].route) && route.route.all(j, part,
          part.all(key, value, key == 'weight' ||
            key in variables.oldHttp[i].route[j] && value == variables.oldHttp[i].route[j][key]) &&
          variables.oldHttp[i].route[j].all(key, key == 'weight' || key in part) &&
          (part.?weight == variables.oldHttp[i].route[j].?weight ||
            part.destination.?subset.orValue('') in ['stable', 'canary'] ||
            size(route.route) == 2 && route.route.all(each, has(each.destination.subset) &&
              each.destination.host == part.destination.host))))
    message: *weightsOfSubsets

---
# Source: hotupgrade/templates/admission-routes.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: hotupgrade-operator-destination-rules
  labels:
    app.kubernetes.io/name: "hotupgrade"
    app.kubernetes.io/instance: "hotupgrade"
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: hotupgrade
    app.kubernetes.io/version: "0.6.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: hotupgrade-0.6.0
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
    - apiGroups: [networking.istio.io]
      apiVersions: ["*"]
      operations: [UPDATE]
      resources: [destinationrules, "destinationrules/*"]
      scope: Namespaced
  matchConditions:
  - name: by-the-operator
    expression: request.userInfo.username == 'system:serviceaccount:hotupgrade-system:hotupgrade-operator'
  variables:
  - name: subsets
    expression: object.spec.?subsets.orValue([])
  - name: oldSubsets
    expression: oldObject.spec.?subsets.orValue([])
  - name: tracks
    expression: "['stable', 'canary']"
  # The revision in a subset takes all other pods out of it. Two subsets of one workload never give a
  # label different values. Those of two workloads do, so a stolen token cannot disconnect them.
  - name: narrowable
    expression: >-
      variables.tracks + dyn(variables.oldSubsets).filter(one, dyn(variables.oldSubsets).exists(other,
        other.name != one.name && one.?labels.orValue({}).all(key, value, key == 'hotupgrade.io/revision' ||
          other.?labels[?key].orValue(value) == value))).map(one, string(one.name))
  validations:
  - expression: "!has(request.subResource) || request.subResource == ''"
    message: the operator may not change a DestinationRule's status
  - expression: >-
      object.metadata.?labels == oldObject.metadata.?labels &&
      [object, oldObject].all(one, one.metadata.?annotations.orValue({}).all(key,
        object.metadata.?annotations[?key] == oldObject.metadata.?annotations[?key] ||
        !key.startsWith('hotupgrade.io/') && key in object.metadata.?annotations.orValue({}) &&
        dyn(object.metadata).?managedFields.orValue([]).size() > 0 &&
        !dyn(object.metadata).managedFields.exists(entry, entry.?fieldsV1[?'f:metadata'][?'f:annotations'][?('f:' + key)].hasValue()) &&
        (false || dyn(object.metadata).managedFields != dyn(oldObject.metadata).?managedFields.orValue([])))) &&
      object.metadata.?ownerReferences == oldObject.metadata.?ownerReferences &&
      object.metadata.?finalizers == oldObject.metadata.?finalizers
    message: the operator may not change a DestinationRule's metadata
  - expression: >-
      dyn(object.spec).all(key, value, key == 'subsets' ||
        key in oldObject.spec && value == oldObject.spec[key]) &&
      dyn(oldObject.spec).all(key, key == 'subsets' || key in object.spec)
    message: &labelOfSubsets the operator may change of a DestinationRule only the label hotupgrade.io/revision of the subsets stable and canary, or of two that can select the same pods
  - expression: >-
      size(variables.subsets) >= size(variables.oldSubsets) &&
      dyn(variables.oldSubsets).all(i, old,
        old.all(key, value, key == 'labels' ||
          key in variables.subsets[i] && value == variables.subsets[i][key]) &&
        variables.subsets[i].all(key, key == 'labels' || key in old))
    message: *labelOfSubsets
  - expression: >-
      dyn(variables.oldSubsets).all(i, old,
        old.?labels.orValue({}).all(key, value,
          key == 'hotupgrade.io/revision' &&
            (old.name in variables.narrowable || !(key in variables.subsets[i].?labels.orValue({}))) ||
          key in variables.subsets[i].?labels.orValue({}) && value == variables.subsets[i].labels[key]) &&
        variables.subsets[i].?labels.orValue({}).all(key,
          key == 'hotupgrade.io/revision' && old.name in variables.narrowable ||
          key in old.?labels.orValue({})))
    message: *labelOfSubsets
  # The operator may add a missing subset, stable or canary.
  - expression: >-
      dyn(variables.subsets).all(i, subset, i < size(variables.oldSubsets) ||
        size(subset) == 2 && subset.name in variables.tracks &&
        !variables.oldSubsets.exists(old, old.name == subset.name) &&
        subset.labels.all(key, key == 'hotupgrade.io/revision'))
    message: *labelOfSubsets

---
# Source: hotupgrade/templates/admission-routes.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: hotupgrade-operator-http-routes
  labels:
    app.kubernetes.io/name: "hotupgrade"
    app.kubernetes.io/instance: "hotupgrade"
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: hotupgrade
    app.kubernetes.io/version: "0.6.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: hotupgrade-0.6.0
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
    - apiGroups: [gateway.networking.k8s.io]
      apiVersions: ["*"]
      operations: [UPDATE]
      resources: [httproutes, "httproutes/*", grpcroutes, "grpcroutes/*"]
      scope: Namespaced
  matchConditions:
  - name: by-the-operator
    expression: request.userInfo.username == 'system:serviceaccount:hotupgrade-system:hotupgrade-operator'
  variables:
  - name: rules
    expression: object.spec.?rules.orValue([])
  - name: oldRules
    expression: oldObject.spec.?rules.orValue([])
  validations:
  - expression: "!has(request.subResource) || request.subResource == ''"
    message: the operator may not change an HTTPRoute's status
  - expression: >-
      object.metadata.?labels == oldObject.metadata.?labels &&
      [object, oldObject].all(one, one.metadata.?annotations.orValue({}).all(key, key in ['hotupgrade.io/traffic'] ||
        object.metadata.?annotations[?key] == oldObject.metadata.?annotations[?key] ||
        !key.startsWith('hotupgrade.io/') && key in object.metadata.?annotations.orValue({}) &&
        dyn(object.metadata).?managedFields.orValue([]).size() > 0 &&
        !dyn(object.metadata).managedFields.exists(entry, entry.?fieldsV1[?'f:metadata'][?'f:annotations'][?('f:' + key)].hasValue()) &&
        (false || dyn(object.metadata).managedFields != dyn(oldObject.metadata).?managedFields.orValue([])))) &&
      object.metadata.?ownerReferences == oldObject.metadata.?ownerReferences &&
      object.metadata.?finalizers == oldObject.metadata.?finalizers
    message: the operator may change of an HTTPRoute's metadata only the annotation hotupgrade.io/traffic
  - expression: >-
      dyn(object.spec).all(key, value, key == 'rules' ||
        key in oldObject.spec && value == oldObject.spec[key]) &&
      dyn(oldObject.spec).all(key, key in object.spec)
    message: &weightsOfBackends the operator may change of an HTTPRoute only weights of backends
  - expression: >-
      size(variables.rules) == size(variables.oldRules) && dyn(variables.rules).all(i, rule,
        size(rule) == size(variables.oldRules[i]) && rule.all(key, value,
          key in variables.oldRules[i] && (key == 'backendRefs' || value == variables.oldRules[i][key])))
    message: *weightsOfBackends
  - expression: >-
      dyn(variables.rules).all(i, rule, !has(rule.backendRefs) ||
        size(rule.backendRefs) == size(variables.oldRules[i].backendRefs) && rule.backendRefs.all(j, backend,
          backend.all(key, value, key == 'weight' ||
            key in variables.oldRules[i].backendRefs[j] && value == variables.oldRules[i].backendRefs[j][key]) &&
          variables.oldRules[i].backendRefs[j].all(key, key == 'weight' || key in backend)))
    message: *weightsOfBackends

---
# Source: hotupgrade/templates/admission-routes.yaml
# The operator may narrow the selector of a Service only if its owner set the label hotupgrade.io/name.
# Otherwise it could disconnect any Service of the cluster from its pods.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: hotupgrade-operator-services
  labels:
    app.kubernetes.io/name: "hotupgrade"
    app.kubernetes.io/instance: "hotupgrade"
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: hotupgrade
    app.kubernetes.io/version: "0.6.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: hotupgrade-0.6.0
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
    - apiGroups: [""]
      apiVersions: [v1]
      operations: [UPDATE]
      resources: [services, "services/*"]
      scope: Namespaced
  matchConditions:
  - name: by-the-operator
    expression: request.userInfo.username == 'system:serviceaccount:hotupgrade-system:hotupgrade-operator'
  variables:
  - name: selector
    expression: object.spec.?selector.orValue({})
  - name: oldSelector
    expression: oldObject.spec.?selector.orValue({})
  validations:
  - expression: "!has(request.subResource) || request.subResource == ''"
    message: the operator may not change a Service's status
  - expression: >-
      object.metadata.?labels == oldObject.metadata.?labels &&
      [object, oldObject].all(one, one.metadata.?annotations.orValue({}).all(key,
        object.metadata.?annotations[?key] == oldObject.metadata.?annotations[?key] ||
        !key.startsWith('hotupgrade.io/') && key in object.metadata.?annotations.orValue({}) &&
        dyn(object.metadata).?managedFields.orValue([]).size() > 0 &&
        !dyn(object.metadata).managedFields.exists(entry, entry.?fieldsV1[?'f:metadata'][?'f:annotations'][?('f:' + key)].hasValue()) &&
        (false || dyn(object.metadata).managedFields != dyn(oldObject.metadata).?managedFields.orValue([])))) &&
      object.metadata.?ownerReferences == oldObject.metadata.?ownerReferences &&
      object.metadata.?finalizers == oldObject.metadata.?finalizers
    message: the operator may not change a Service's metadata
  - expression: >-
      dyn(object.spec).all(key, value, key == 'selector' ||
        key in dyn(oldObject.spec) && value == dyn(oldObject.spec)[key]) &&
      dyn(oldObject.spec).all(key, key in dyn(object.spec)) &&
      object.?status == oldObject.?status
    message: &revisionOfSelector the operator may change of a Service only hotupgrade.io/revision of its selector
  - expression: >-
      variables.selector.all(key, value, key == 'hotupgrade.io/revision' ||
        key in variables.oldSelector && value == variables.oldSelector[key]) &&
      variables.oldSelector.all(key, key == 'hotupgrade.io/revision' || key in variables.selector) &&
      size(variables.oldSelector) > 0
    message: *revisionOfSelector
  - expression: >-
      variables.selector[?'hotupgrade.io/revision'] == variables.oldSelector[?'hotupgrade.io/revision'] ||
      !('hotupgrade.io/revision' in variables.selector) ||
      'hotupgrade.io/name' in oldObject.metadata.?labels.orValue({})
    message: the operator may narrow only the selector of a Service with the label hotupgrade.io/name

---
# Source: hotupgrade/templates/admission-secrets.yaml
# RBAC cannot restrict `create` to a name, or Secrets to a type. Without this policy, a stolen token of
# the operator could replace its Secret with a token Secret of any service account in this namespace,
# and read that. The chart does not create the Secret, because an uninstall, a pruning GitOps tool or
# `helm upgrade --force` would then delete the CA.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: hotupgrade-operator-secrets
  labels:
    app.kubernetes.io/name: "hotupgrade"
    app.kubernetes.io/instance: "hotupgrade"
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: hotupgrade
    app.kubernetes.io/version: "0.6.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: hotupgrade-0.6.0
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
    - apiGroups: [""]
      apiVersions: [v1]
      operations: [CREATE, UPDATE]
      resources: [secrets]
      scope: Namespaced
  matchConditions:
  - name: by-the-operator
    expression: request.userInfo.username == 'system:serviceaccount:hotupgrade-system:hotupgrade-operator'
  validations:
  - expression: >-
      request.namespace == 'hotupgrade-system' &&
      object.metadata.name == 'hotupgrade-ca'
    message: the operator may write only its own Secret
  - expression: object.?type.orValue('') == 'Opaque'
    message: the operator's Secret must have the type Opaque
  # The operator must be able to renew its Secret, and only users may delete it.
  - expression: >-
      size(object.metadata.?ownerReferences.orValue([])) == 0 &&
      size(object.metadata.?finalizers.orValue([])) == 0 &&
      !object.?immutable.orValue(false)
    message: the operator's Secret must not have owners or finalizers, or be immutable

---
# Source: hotupgrade/templates/admission-version.yaml
# Only the webhook gives a named version to a new pod, and it fails open. Such a pod would start the older
# program of its image. So it is not created if this Deployment records a version, and its controller tries
# again. A user can end this without the operator, which writes the record again when it returns.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: hotupgrade-operator-deployment-version
  labels:
    app.kubernetes.io/name: "hotupgrade"
    app.kubernetes.io/instance: "hotupgrade"
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: hotupgrade
    app.kubernetes.io/version: "0.6.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: hotupgrade-0.6.0
spec:
  failurePolicy: Ignore  # an error must not keep the pods of other workloads from starting
  paramKind: {apiVersion: apps/v1, kind: Deployment}
  matchConstraints:
    objectSelector:
      matchExpressions:
      - {key: hotupgrade.io/name, operator: Exists}
    resourceRules:
    - apiGroups: [""]
      apiVersions: [v1]
      operations: [CREATE]
      resources: [pods]
      scope: Namespaced
  matchConditions:
  - name: of-this-workload
    expression: >-
      params != null && object.metadata.?ownerReferences.orValue([]).exists(owner,
      owner.kind == 'ReplicaSet' &&
      owner.name == params.metadata.name + '-' + object.metadata.labels[?'pod-template-hash'].orValue(''))
  - name: records-a-named-version
    expression: >-
      params != null && 'hotupgrade.io/data-version' in params.metadata.?annotations.orValue({})
  - name: not-created-by-the-operator
    expression: request.userInfo.username != 'system:serviceaccount:hotupgrade-system:hotupgrade-operator'
  - name: not-a-pod-of-the-operator
    expression: >-
      request.namespace != 'hotupgrade-system' ||
      object.?spec.?serviceAccountName.orValue('') != 'hotupgrade-operator'
  variables:
  - name: record
    expression: object.metadata.?annotations[?'hotupgrade.io/injected'].orValue('')
  - name: version  # JSON: objects/records/data_version.py
    expression: params.metadata.annotations['hotupgrade.io/data-version']
  - name: mayStartItsImage
    expression: >-
      variables.version.contains('"onFetchFailure":"BootImage"') ||
      variables.version.contains('"superseded":true') ||
      !variables.version.contains('"stable":') && variables.version.contains('"token":"') &&
        !variables.version.contains('"token":"' + object.metadata.?annotations[?'hotupgrade.io/rolled-for'].orValue('') + '"')
  validations:
  - expression: >-
      variables.mayStartItsImage || variables.record != '' && !variables.record.contains('"withoutOwner":true')
    message: >-
      this pod needs a named version, and the operator of hotupgrade does not answer; to start the older
      program of its image instead, remove the annotation hotupgrade.io/data-version from the Deployment
  # A webhook that has read the record may rightly give no version, for example to the pod of a Job.
  - expression: >-
      variables.mayStartItsImage || !variables.record.contains('"refused":"') || variables.record.contains('"notMember":true')
    message: this pod needs a named version, and cannot get it
    messageExpression: >-
      'this pod needs a named version, and cannot get it; ' + (variables.record.contains('"withoutSpec":true') ?
      'create its HotUpgrade again, or start the program of its image: remove the annotation hotupgrade.io/data-version from the Deployment' :
      'remove the cause, or go back to the program of its image with a HotUpgrade without spec.artifact') + ': ' + variables.record

---
# Source: hotupgrade/templates/admission-version.yaml
# Only the webhook gives a named version to a new pod, and it fails open. Such a pod would start the older
# program of its image. So it is not created if this ReplicaSet records a version, and its controller tries
# again. A user can end this without the operator, which writes the record again when it returns.
# A restore creates it before its Deployment, whose policy applies once that has adopted it.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: hotupgrade-operator-replicaset-version
  labels:
    app.kubernetes.io/name: "hotupgrade"
    app.kubernetes.io/instance: "hotupgrade"
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: hotupgrade
    app.kubernetes.io/version: "0.6.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: hotupgrade-0.6.0
spec:
  failurePolicy: Ignore  # an error must not keep the pods of other workloads from starting
  paramKind: {apiVersion: apps/v1, kind: ReplicaSet}
  matchConstraints:
    objectSelector:
      matchExpressions:
      - {key: hotupgrade.io/name, operator: Exists}
    resourceRules:
    - apiGroups: [""]
      apiVersions: [v1]
      operations: [CREATE]
      resources: [pods]
      scope: Namespaced
  matchConditions:
  - name: of-this-workload
    expression: >-
      params != null && object.metadata.?ownerReferences.orValue([]).exists(owner,
      owner.uid == params.metadata.uid)
  - name: records-a-named-version
    expression: >-
      params != null && 'hotupgrade.io/data-version' in params.metadata.?annotations.orValue({}) &&
      params.metadata.?ownerReferences.orValue([]).size() == 0
  - name: not-created-by-the-operator
    expression: request.userInfo.username != 'system:serviceaccount:hotupgrade-system:hotupgrade-operator'
  - name: not-a-pod-of-the-operator
    expression: >-
      request.namespace != 'hotupgrade-system' ||
      object.?spec.?serviceAccountName.orValue('') != 'hotupgrade-operator'
  variables:
  - name: record
    expression: object.metadata.?annotations[?'hotupgrade.io/injected'].orValue('')
  - name: version  # JSON: objects/records/data_version.py
    expression: params.metadata.annotations['hotupgrade.io/data-version']
  - name: mayStartItsImage
    expression: >-
      variables.version.contains('"onFetchFailure":"BootImage"') ||
      variables.version.contains('"superseded":true') ||
      !variables.version.contains('"stable":') && variables.version.contains('"token":"') &&
        !variables.version.contains('"token":"' + object.metadata.?annotations[?'hotupgrade.io/rolled-for'].orValue('') + '"')
  validations:
  - expression: >-
      variables.mayStartItsImage || variables.record != '' && !variables.record.contains('"withoutOwner":true')
    message: >-
      this pod needs a named version, and the operator of hotupgrade does not answer; to start the older
      program of its image instead, remove the annotation hotupgrade.io/data-version from the ReplicaSet
  # A webhook that has read the record may rightly give no version, for example to the pod of a Job.
  - expression: >-
      variables.mayStartItsImage || !variables.record.contains('"refused":"') || variables.record.contains('"notMember":true')
    message: this pod needs a named version, and cannot get it
    messageExpression: >-
      'this pod needs a named version, and cannot get it; ' + (variables.record.contains('"withoutSpec":true') ?
      'create its HotUpgrade again, or start the program of its image: remove the annotation hotupgrade.io/data-version from the ReplicaSet' :
      'remove the cause, or go back to the program of its image with a HotUpgrade without spec.artifact') + ': ' + variables.record

---
# Source: hotupgrade/templates/admission-version.yaml
# Only the webhook gives a named version to a new pod, and it fails open. Such a pod would start the older
# program of its image. So it is not created if this StatefulSet records a version, and its controller tries
# again. A user can end this without the operator, which writes the record again when it returns.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: hotupgrade-operator-statefulset-version
  labels:
    app.kubernetes.io/name: "hotupgrade"
    app.kubernetes.io/instance: "hotupgrade"
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: hotupgrade
    app.kubernetes.io/version: "0.6.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: hotupgrade-0.6.0
spec:
  failurePolicy: Ignore  # an error must not keep the pods of other workloads from starting
  paramKind: {apiVersion: apps/v1, kind: StatefulSet}
  matchConstraints:
    objectSelector:
      matchExpressions:
      - {key: hotupgrade.io/name, operator: Exists}
    resourceRules:
    - apiGroups: [""]
      apiVersions: [v1]
      operations: [CREATE]
      resources: [pods]
      scope: Namespaced
  matchConditions:
  - name: of-this-workload
    expression: >-
      params != null && object.metadata.?ownerReferences.orValue([]).exists(owner,
      owner.uid == params.metadata.uid)
  - name: records-a-named-version
    expression: >-
      params != null && 'hotupgrade.io/data-version' in params.metadata.?annotations.orValue({})
  - name: not-created-by-the-operator
    expression: request.userInfo.username != 'system:serviceaccount:hotupgrade-system:hotupgrade-operator'
  - name: not-a-pod-of-the-operator
    expression: >-
      request.namespace != 'hotupgrade-system' ||
      object.?spec.?serviceAccountName.orValue('') != 'hotupgrade-operator'
  variables:
  - name: record
    expression: object.metadata.?annotations[?'hotupgrade.io/injected'].orValue('')
  - name: version  # JSON: objects/records/data_version.py
    expression: params.metadata.annotations['hotupgrade.io/data-version']
  - name: mayStartItsImage
    expression: >-
      variables.version.contains('"onFetchFailure":"BootImage"') ||
      variables.version.contains('"superseded":true') ||
      !variables.version.contains('"stable":') && variables.version.contains('"token":"') &&
        !variables.version.contains('"token":"' + object.metadata.?annotations[?'hotupgrade.io/rolled-for'].orValue('') + '"')
  validations:
  - expression: >-
      variables.mayStartItsImage || variables.record != '' && !variables.record.contains('"withoutOwner":true')
    message: >-
      this pod needs a named version, and the operator of hotupgrade does not answer; to start the older
      program of its image instead, remove the annotation hotupgrade.io/data-version from the StatefulSet
  # A webhook that has read the record may rightly give no version, for example to the pod of a Job.
  - expression: >-
      variables.mayStartItsImage || !variables.record.contains('"refused":"') || variables.record.contains('"notMember":true')
    message: this pod needs a named version, and cannot get it
    messageExpression: >-
      'this pod needs a named version, and cannot get it; ' + (variables.record.contains('"withoutSpec":true') ?
      'create its HotUpgrade again, or start the program of its image: remove the annotation hotupgrade.io/data-version from the StatefulSet' :
      'remove the cause, or go back to the program of its image with a HotUpgrade without spec.artifact') + ': ' + variables.record

---
# Source: hotupgrade/templates/admission-version.yaml
# Only the webhook gives a named version to a new pod, and it fails open. Such a pod would start the older
# program of its image. So it is not created if this DaemonSet records a version, and its controller tries
# again. A user can end this without the operator, which writes the record again when it returns.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: hotupgrade-operator-daemonset-version
  labels:
    app.kubernetes.io/name: "hotupgrade"
    app.kubernetes.io/instance: "hotupgrade"
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: hotupgrade
    app.kubernetes.io/version: "0.6.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: hotupgrade-0.6.0
spec:
  failurePolicy: Ignore  # an error must not keep the pods of other workloads from starting
  paramKind: {apiVersion: apps/v1, kind: DaemonSet}
  matchConstraints:
    objectSelector:
      matchExpressions:
      - {key: hotupgrade.io/name, operator: Exists}
    resourceRules:
    - apiGroups: [""]
      apiVersions: [v1]
      operations: [CREATE]
      resources: [pods]
      scope: Namespaced
  matchConditions:
  - name: of-this-workload
    expression: >-
      params != null && object.metadata.?ownerReferences.orValue([]).exists(owner,
      owner.uid == params.metadata.uid)
  - name: records-a-named-version
    expression: >-
      params != null && 'hotupgrade.io/data-version' in params.metadata.?annotations.orValue({})
  - name: not-created-by-the-operator
    expression: request.userInfo.username != 'system:serviceaccount:hotupgrade-system:hotupgrade-operator'
  - name: not-a-pod-of-the-operator
    expression: >-
      request.namespace != 'hotupgrade-system' ||
      object.?spec.?serviceAccountName.orValue('') != 'hotupgrade-operator'
  variables:
  - name: record
    expression: object.metadata.?annotations[?'hotupgrade.io/injected'].orValue('')
  - name: version  # JSON: objects/records/data_version.py
    expression: params.metadata.annotations['hotupgrade.io/data-version']
  - name: mayStartItsImage
    expression: >-
      variables.version.contains('"onFetchFailure":"BootImage"') ||
      variables.version.contains('"superseded":true') ||
      !variables.version.contains('"stable":') && variables.version.contains('"token":"') &&
        !variables.version.contains('"token":"' + object.metadata.?annotations[?'hotupgrade.io/rolled-for'].orValue('') + '"')
  validations:
  - expression: >-
      variables.mayStartItsImage || variables.record != '' && !variables.record.contains('"withoutOwner":true')
    message: >-
      this pod needs a named version, and the operator of hotupgrade does not answer; to start the older
      program of its image instead, remove the annotation hotupgrade.io/data-version from the DaemonSet
  # A webhook that has read the record may rightly give no version, for example to the pod of a Job.
  - expression: >-
      variables.mayStartItsImage || !variables.record.contains('"refused":"') || variables.record.contains('"notMember":true')
    message: this pod needs a named version, and cannot get it
    messageExpression: >-
      'this pod needs a named version, and cannot get it; ' + (variables.record.contains('"withoutSpec":true') ?
      'create its HotUpgrade again, or start the program of its image: remove the annotation hotupgrade.io/data-version from the DaemonSet' :
      'remove the cause, or go back to the program of its image with a HotUpgrade without spec.artifact') + ': ' + variables.record

---
# Source: hotupgrade/templates/admission-watches.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: hotupgrade-watch-deployment.hotupgrade.hotupgrade-system
  annotations: {helm.sh/resource-policy: keep}
  labels:
    app.kubernetes.io/name: "hotupgrade"
    app.kubernetes.io/instance: "hotupgrade"
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: hotupgrade
    app.kubernetes.io/version: "0.6.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: hotupgrade-0.6.0
spec:
  failurePolicy: Ignore
  paramKind: {apiVersion: apps/v1, kind: Deployment}
  matchConstraints:
    resourceRules:
    - apiGroups: [hotupgrade.io]
      apiVersions: [v1alpha1]
      operations: [CONNECT]
      resources: [hotupgrades]
  validations:
  - expression: "true"

---
# Source: hotupgrade/templates/admission-watches.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: hotupgrade-watch-replicaset.hotupgrade.hotupgrade-system
  annotations: {helm.sh/resource-policy: keep}
  labels:
    app.kubernetes.io/name: "hotupgrade"
    app.kubernetes.io/instance: "hotupgrade"
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: hotupgrade
    app.kubernetes.io/version: "0.6.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: hotupgrade-0.6.0
spec:
  failurePolicy: Ignore
  paramKind: {apiVersion: apps/v1, kind: ReplicaSet}
  matchConstraints:
    resourceRules:
    - apiGroups: [hotupgrade.io]
      apiVersions: [v1alpha1]
      operations: [CONNECT]
      resources: [hotupgrades]
  validations:
  - expression: "true"

---
# Source: hotupgrade/templates/admission-watches.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: hotupgrade-watch-statefulset.hotupgrade.hotupgrade-system
  annotations: {helm.sh/resource-policy: keep}
  labels:
    app.kubernetes.io/name: "hotupgrade"
    app.kubernetes.io/instance: "hotupgrade"
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: hotupgrade
    app.kubernetes.io/version: "0.6.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: hotupgrade-0.6.0
spec:
  failurePolicy: Ignore
  paramKind: {apiVersion: apps/v1, kind: StatefulSet}
  matchConstraints:
    resourceRules:
    - apiGroups: [hotupgrade.io]
      apiVersions: [v1alpha1]
      operations: [CONNECT]
      resources: [hotupgrades]
  validations:
  - expression: "true"

---
# Source: hotupgrade/templates/admission-watches.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: hotupgrade-watch-daemonset.hotupgrade.hotupgrade-system
  annotations: {helm.sh/resource-policy: keep}
  labels:
    app.kubernetes.io/name: "hotupgrade"
    app.kubernetes.io/instance: "hotupgrade"
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: hotupgrade
    app.kubernetes.io/version: "0.6.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: hotupgrade-0.6.0
spec:
  failurePolicy: Ignore
  paramKind: {apiVersion: apps/v1, kind: DaemonSet}
  matchConstraints:
    resourceRules:
    - apiGroups: [hotupgrade.io]
      apiVersions: [v1alpha1]
      operations: [CONNECT]
      resources: [hotupgrades]
  validations:
  - expression: "true"

---
# Source: hotupgrade/templates/admission-webhook.yaml
# Restricts the operator to one field of its webhook configuration, which RBAC cannot. Otherwise a stolen
# token of the operator could make the API server send every object of the cluster to another server.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: hotupgrade-operator-webhook
  labels:
    app.kubernetes.io/name: "hotupgrade"
    app.kubernetes.io/instance: "hotupgrade"
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: hotupgrade
    app.kubernetes.io/version: "0.6.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: hotupgrade-0.6.0
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
    - apiGroups: [admissionregistration.k8s.io]
      apiVersions: [v1]
      operations: [UPDATE]
      resources: [mutatingwebhookconfigurations]
      scope: Cluster
  matchConditions:
  - name: by-the-operator
    expression: request.userInfo.username == 'system:serviceaccount:hotupgrade-system:hotupgrade-operator'
  variables:
  - name: webhooks
    expression: object.?webhooks.orValue([])
  - name: oldWebhooks
    expression: oldObject.?webhooks.orValue([])
  validations:
  - expression: >-
      size(variables.webhooks) == size(variables.oldWebhooks) &&
      variables.webhooks.all(new, variables.oldWebhooks.exists(old,
        new.name == old.name &&
        new.clientConfig.?url == old.clientConfig.?url &&
        new.clientConfig.?service == old.clientConfig.?service &&
        new.?rules == old.?rules &&
        new.?objectSelector == old.?objectSelector &&
        new.?namespaceSelector == old.?namespaceSelector &&
        new.?matchConditions == old.?matchConditions &&
        new.?matchPolicy == old.?matchPolicy &&
        new.?failurePolicy == old.?failurePolicy &&
        new.?reinvocationPolicy == old.?reinvocationPolicy &&
        new.?timeoutSeconds == old.?timeoutSeconds &&
        new.sideEffects == old.sideEffects &&
        new.admissionReviewVersions == old.admissionReviewVersions))
    message: the operator may change only the caBundle of its webhook
  - expression: >-
      object.metadata.?labels == oldObject.metadata.?labels &&
      object.metadata.?annotations == oldObject.metadata.?annotations &&
      object.metadata.?ownerReferences == oldObject.metadata.?ownerReferences &&
      object.metadata.?finalizers == oldObject.metadata.?finalizers
    message: the operator may not change the metadata of its webhook

---
# Source: hotupgrade/templates/admission-analysis.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: hotupgrade-analysis-authors
  labels:
    app.kubernetes.io/name: "hotupgrade"
    app.kubernetes.io/instance: "hotupgrade"
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: hotupgrade
    app.kubernetes.io/version: "0.6.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: hotupgrade-0.6.0
spec:
  policyName: hotupgrade-analysis-authors
  validationActions: [Deny, Audit]

---
# Source: hotupgrade/templates/admission-authors.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: hotupgrade-authors
  labels:
    app.kubernetes.io/name: "hotupgrade"
    app.kubernetes.io/instance: "hotupgrade"
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: hotupgrade
    app.kubernetes.io/version: "0.6.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: hotupgrade-0.6.0
spec:
  policyName: hotupgrade-authors
  validationActions: [Deny, Audit]

---
# Source: hotupgrade/templates/admission-autoscalers.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: hotupgrade-operator-horizontal-pod-autoscalers
  labels:
    app.kubernetes.io/name: "hotupgrade"
    app.kubernetes.io/instance: "hotupgrade"
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: hotupgrade
    app.kubernetes.io/version: "0.6.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: hotupgrade-0.6.0
spec:
  policyName: hotupgrade-operator-horizontal-pod-autoscalers
  validationActions: [Deny, Audit]

---
# Source: hotupgrade/templates/admission-autoscalers.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: hotupgrade-operator-scaled-objects
  labels:
    app.kubernetes.io/name: "hotupgrade"
    app.kubernetes.io/instance: "hotupgrade"
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: hotupgrade
    app.kubernetes.io/version: "0.6.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: hotupgrade-0.6.0
spec:
  policyName: hotupgrade-operator-scaled-objects
  validationActions: [Deny, Audit]

---
# Source: hotupgrade/templates/admission-data.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: hotupgrade-operator-data
  labels:
    app.kubernetes.io/name: "hotupgrade"
    app.kubernetes.io/instance: "hotupgrade"
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: hotupgrade
    app.kubernetes.io/version: "0.6.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: hotupgrade-0.6.0
spec:
  policyName: hotupgrade-operator-data
  validationActions: [Deny, Audit]
  paramRef:
    selector: {}  # every HotUpgrade of the request's namespace
    parameterNotFoundAction: Allow

---
# Source: hotupgrade/templates/admission-images.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: hotupgrade-operator-images
  labels:
    app.kubernetes.io/name: "hotupgrade"
    app.kubernetes.io/instance: "hotupgrade"
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: hotupgrade
    app.kubernetes.io/version: "0.6.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: hotupgrade-0.6.0
spec:
  policyName: hotupgrade-operator-images
  validationActions: [Deny, Audit]

---
# Source: hotupgrade/templates/admission-inspections.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: hotupgrade-operator-inspections
  labels:
    app.kubernetes.io/name: "hotupgrade"
    app.kubernetes.io/instance: "hotupgrade"
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: hotupgrade
    app.kubernetes.io/version: "0.6.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: hotupgrade-0.6.0
spec:
  policyName: hotupgrade-operator-inspections
  validationActions: [Deny, Audit]

---
# Source: hotupgrade/templates/admission-network-policies.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: hotupgrade-operator-network-policies
  labels:
    app.kubernetes.io/name: "hotupgrade"
    app.kubernetes.io/instance: "hotupgrade"
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: hotupgrade
    app.kubernetes.io/version: "0.6.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: hotupgrade-0.6.0
spec:
  policyName: hotupgrade-operator-network-policies
  validationActions: [Deny, Audit]

---
# Source: hotupgrade/templates/admission-policy.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: hotupgrade-operator-pods
  labels:
    app.kubernetes.io/name: "hotupgrade"
    app.kubernetes.io/instance: "hotupgrade"
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: hotupgrade
    app.kubernetes.io/version: "0.6.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: hotupgrade-0.6.0
spec:
  policyName: hotupgrade-operator-pods
  validationActions: [Deny, Audit]

---
# Source: hotupgrade/templates/admission-policy.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: hotupgrade-operator-workloads
  labels:
    app.kubernetes.io/name: "hotupgrade"
    app.kubernetes.io/instance: "hotupgrade"
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: hotupgrade
    app.kubernetes.io/version: "0.6.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: hotupgrade-0.6.0
spec:
  policyName: hotupgrade-operator-workloads
  validationActions: [Deny, Audit]

---
# Source: hotupgrade/templates/admission-replica-sets.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: hotupgrade-operator-replica-sets
  labels:
    app.kubernetes.io/name: "hotupgrade"
    app.kubernetes.io/instance: "hotupgrade"
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: hotupgrade
    app.kubernetes.io/version: "0.6.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: hotupgrade-0.6.0
spec:
  policyName: hotupgrade-operator-replica-sets
  validationActions: [Deny, Audit]

---
# Source: hotupgrade/templates/admission-resize.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: hotupgrade-operator-resize
  labels:
    app.kubernetes.io/name: "hotupgrade"
    app.kubernetes.io/instance: "hotupgrade"
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: hotupgrade
    app.kubernetes.io/version: "0.6.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: hotupgrade-0.6.0
spec:
  policyName: hotupgrade-operator-resize
  validationActions: [Deny, Audit]

---
# Source: hotupgrade/templates/admission-routes.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: hotupgrade-operator-virtual-services
  labels:
    app.kubernetes.io/name: "hotupgrade"
    app.kubernetes.io/instance: "hotupgrade"
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: hotupgrade
    app.kubernetes.io/version: "0.6.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: hotupgrade-0.6.0
spec:
  policyName: hotupgrade-operator-virtual-services
  validationActions: [Deny, Audit]

---
# Source: hotupgrade/templates/admission-routes.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: hotupgrade-operator-destination-rules
  labels:
    app.kubernetes.io/name: "hotupgrade"
    app.kubernetes.io/instance: "hotupgrade"
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: hotupgrade
    app.kubernetes.io/version: "0.6.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: hotupgrade-0.6.0
spec:
  policyName: hotupgrade-operator-destination-rules
  validationActions: [Deny, Audit]

---
# Source: hotupgrade/templates/admission-routes.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: hotupgrade-operator-http-routes
  labels:
    app.kubernetes.io/name: "hotupgrade"
    app.kubernetes.io/instance: "hotupgrade"
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: hotupgrade
    app.kubernetes.io/version: "0.6.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: hotupgrade-0.6.0
spec:
  policyName: hotupgrade-operator-http-routes
  validationActions: [Deny, Audit]

---
# Source: hotupgrade/templates/admission-routes.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: hotupgrade-operator-services
  labels:
    app.kubernetes.io/name: "hotupgrade"
    app.kubernetes.io/instance: "hotupgrade"
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: hotupgrade
    app.kubernetes.io/version: "0.6.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: hotupgrade-0.6.0
spec:
  policyName: hotupgrade-operator-services
  validationActions: [Deny, Audit]

---
# Source: hotupgrade/templates/admission-secrets.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: hotupgrade-operator-secrets
  labels:
    app.kubernetes.io/name: "hotupgrade"
    app.kubernetes.io/instance: "hotupgrade"
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: hotupgrade
    app.kubernetes.io/version: "0.6.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: hotupgrade-0.6.0
spec:
  policyName: hotupgrade-operator-secrets
  validationActions: [Deny, Audit]

---
# Source: hotupgrade/templates/admission-version.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: hotupgrade-operator-deployment-version
  labels:
    app.kubernetes.io/name: "hotupgrade"
    app.kubernetes.io/instance: "hotupgrade"
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: hotupgrade
    app.kubernetes.io/version: "0.6.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: hotupgrade-0.6.0
spec:
  policyName: hotupgrade-operator-deployment-version
  validationActions: [Deny, Audit]
  paramRef:
    selector: {}  # every Deployment of the request's namespace
    parameterNotFoundAction: Allow

---
# Source: hotupgrade/templates/admission-version.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: hotupgrade-operator-replicaset-version
  labels:
    app.kubernetes.io/name: "hotupgrade"
    app.kubernetes.io/instance: "hotupgrade"
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: hotupgrade
    app.kubernetes.io/version: "0.6.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: hotupgrade-0.6.0
spec:
  policyName: hotupgrade-operator-replicaset-version
  validationActions: [Deny, Audit]
  paramRef:
    selector:  # each selected object costs an evaluation for each new pod, and ReplicaSets are many
      matchExpressions:
      - {key: hotupgrade.io/restored, operator: Exists}
    parameterNotFoundAction: Allow

---
# Source: hotupgrade/templates/admission-version.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: hotupgrade-operator-statefulset-version
  labels:
    app.kubernetes.io/name: "hotupgrade"
    app.kubernetes.io/instance: "hotupgrade"
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: hotupgrade
    app.kubernetes.io/version: "0.6.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: hotupgrade-0.6.0
spec:
  policyName: hotupgrade-operator-statefulset-version
  validationActions: [Deny, Audit]
  paramRef:
    selector: {}  # every StatefulSet of the request's namespace
    parameterNotFoundAction: Allow

---
# Source: hotupgrade/templates/admission-version.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: hotupgrade-operator-daemonset-version
  labels:
    app.kubernetes.io/name: "hotupgrade"
    app.kubernetes.io/instance: "hotupgrade"
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: hotupgrade
    app.kubernetes.io/version: "0.6.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: hotupgrade-0.6.0
spec:
  policyName: hotupgrade-operator-daemonset-version
  validationActions: [Deny, Audit]
  paramRef:
    selector: {}  # every DaemonSet of the request's namespace
    parameterNotFoundAction: Allow

---
# Source: hotupgrade/templates/admission-watches.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: hotupgrade-watch-deployment.hotupgrade.hotupgrade-system
  annotations: {helm.sh/resource-policy: keep}
  labels:
    app.kubernetes.io/name: "hotupgrade"
    app.kubernetes.io/instance: "hotupgrade"
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: hotupgrade
    app.kubernetes.io/version: "0.6.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: hotupgrade-0.6.0
spec:
  policyName: hotupgrade-watch-deployment.hotupgrade.hotupgrade-system
  validationActions: [Audit]

---
# Source: hotupgrade/templates/admission-watches.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: hotupgrade-watch-replicaset.hotupgrade.hotupgrade-system
  annotations: {helm.sh/resource-policy: keep}
  labels:
    app.kubernetes.io/name: "hotupgrade"
    app.kubernetes.io/instance: "hotupgrade"
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: hotupgrade
    app.kubernetes.io/version: "0.6.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: hotupgrade-0.6.0
spec:
  policyName: hotupgrade-watch-replicaset.hotupgrade.hotupgrade-system
  validationActions: [Audit]

---
# Source: hotupgrade/templates/admission-watches.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: hotupgrade-watch-statefulset.hotupgrade.hotupgrade-system
  annotations: {helm.sh/resource-policy: keep}
  labels:
    app.kubernetes.io/name: "hotupgrade"
    app.kubernetes.io/instance: "hotupgrade"
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: hotupgrade
    app.kubernetes.io/version: "0.6.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: hotupgrade-0.6.0
spec:
  policyName: hotupgrade-watch-statefulset.hotupgrade.hotupgrade-system
  validationActions: [Audit]

---
# Source: hotupgrade/templates/admission-watches.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: hotupgrade-watch-daemonset.hotupgrade.hotupgrade-system
  annotations: {helm.sh/resource-policy: keep}
  labels:
    app.kubernetes.io/name: "hotupgrade"
    app.kubernetes.io/instance: "hotupgrade"
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: hotupgrade
    app.kubernetes.io/version: "0.6.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: hotupgrade-0.6.0
spec:
  policyName: hotupgrade-watch-daemonset.hotupgrade.hotupgrade-system
  validationActions: [Audit]

---
# Source: hotupgrade/templates/admission-webhook.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: hotupgrade-operator-webhook
  labels:
    app.kubernetes.io/name: "hotupgrade"
    app.kubernetes.io/instance: "hotupgrade"
    app.kubernetes.io/component: operator
    app.kubernetes.io/part-of: hotupgrade
    app.kubernetes.io/version: "0.6.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: hotupgrade-0.6.0
spec:
  policyName: hotupgrade-operator-webhook
  validationActions: [Deny, Audit]
