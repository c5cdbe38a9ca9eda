{{- /* written by `make crd` from api/hotupgrade_api; change the types */}}
{{- if .Values.crds.enabled }}
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: hotupgrades.hotupgrade.io
  {{- if .Values.crds.keep }}
  annotations: {helm.sh/resource-policy: keep}
  {{- end }}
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
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: hotupgradeanalysistemplates.hotupgrade.io
  {{- if .Values.crds.keep }}
  annotations: {helm.sh/resource-policy: keep}
  {{- end }}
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
{{- end }}
