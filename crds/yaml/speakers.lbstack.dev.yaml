# Generated from the types in crds/src by `make crds`; a test fails when this file is stale. Change the types instead.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    lbstack.dev/crd-number: "12"
  name: speakers.lbstack.dev
spec:
  group: lbstack.dev
  names:
    categories:
    - lbstack
    kind: Speaker
    plural: speakers
    shortNames:
    - lbspeaker
    singular: speaker
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .status.announcingCount
      name: Announcing
      type: integer
    - jsonPath: .status.withheldCount
      name: Withheld
      type: integer
    - jsonPath: .status.sessions
      name: Sessions
      type: string
    - jsonPath: .status.bgp.announcingCount
      name: Routed
      type: integer
    - jsonPath: .status.configuration
      name: Configuration
      priority: 1
      type: integer
    - jsonPath: .status.conditions[?(@.type=="Ready")].status
      name: Ready
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].message
      name: Status
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    - jsonPath: .status.unannouncedCount
      name: Unannounced
      type: integer
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: >-
          The addresses that the speaker of one node announces or withholds. The operator
          creates it, and the speaker writes its status.
        properties:
          spec:
            default: {}
            description: Identifies the node of a speaker.
            properties:
              nodeName:
                description: The name of the Node that this speaker runs on.
                maxLength: 253
                type: string
            type: object
          status:
            default:
              observedGeneration: -1
            description: The state of a speaker, as the speaker reports it.
            properties:
              addressGroups:
                description: >-
                  All BGP addresses, and the layer-2 addresses that do not fit into `announcing`
                  and `withheld`, as compact ranges.
                items:
                  description: >-
                    Addresses that one protocol announces from this node, or withholds for one
                    reason.
                  properties:
                    addresses:
                      description: "The addresses and ranges, ascending and separated by commas: `192.0.2.1-192.0.2.9,192.0.2.20`."
                      type: string
                    message:
                      description: A human-readable explanation of the reason.
                      type: string
                    protocol:
                      description: The protocol that announces or withholds the addresses.
                      enum:
                      - layer2
                      - bgp
                      type: string
                    reason:
                      description: >-
                        The reason why the addresses are withheld, as one CamelCase word. It is absent
                        if they are announced.
                      type: string
                  required:
                  - addresses
                  - protocol
                  type: object
                type: array
              announcing:
                description: The first 200 addresses that this node announces in layer 2, in ascending order.
                items:
                  description: An address that a speaker announces in layer 2.
                  properties:
                    address:
                      description: The announced address.
                      type: string
                    claimedBy:
                      description: The MAC address of a host outside the cluster that also claims the address.
                      type: string
                    interfaces:
                      description: The interfaces on which the speaker answers for the address.
                      items:
                        type: string
                      type: array
                    note:
                      description: A remark about the announcement, such as `OffSubnet`.
                      type: string
                    services:
                      description: The Services that hold the address, as `namespace/name`.
                      items:
                        type: string
                      type: array
                    unasked:
                      description: >-
                        The address is outside the subnets of those interfaces, and no host has asked
                        this speaker for it by ARP or NDP.
                      type: boolean
                  required:
                  - address
                  type: object
                type: array
              announcingCount:
                description: The number of addresses that this node announces in layer 2.
                format: int64
                type: integer
              bgp:
                description: >-
                  The BGP sessions and announcements of this node. It is absent if the node has
                  no peers. The fields `announcing` and `withheld` describe layer 2 only.
                properties:
                  announcingCount:
                    default: 0
                    description: >-
                      The number of addresses that this node announces over an established session.
                      `addressGroups` lists them.
                    format: int64
                    type: integer
                  sessions:
                    description: One entry for each peer that selects this node.
                    items:
                      description: One BGP session.
                      properties:
                        address:
                          description: >-
                            The address of the peer. It is absent while a default gateway or an unnumbered
                            neighbor is unknown.
                          type: string
                        bfd:
                          description: State of a BFD session (RFC 5880).
                          enum:
                          - AdminDown
                          - Down
                          - Init
                          - Up
                          type: string
                        families:
                          description: "The address families that the established session can send: both sides have enabled them, and the node has a next hop for them."
                          items:
                            description: An address family.
                            enum:
                            - IPv4
                            - IPv6
                            type: string
                          type: array
                        holdTimeSeconds:
                          description: >-
                            The hold time that both sides have agreed on, in seconds. It is absent unless
                            the session is established.
                          format: int32
                          maximum: 65535.0
                          minimum: 0.0
                          type: integer
                        lacksPassword:
                          description: >-
                            Whether the speaker does not connect because it lacks the peer's password. In a
                            rollout, the node's next speaker then does not wait for that password.
                          type: boolean
                        lastError:
                          description: The reason why the session last failed, or the problem that currently limits it.
                          type: string
                        peer:
                          description: The name of the peer.
                          type: string
                        prefixesSent:
                          default: 0
                          description: >-
                            The number of prefixes sent. BGP does not tell the speaker whether the router
                            accepted them.
                          format: int64
                          type: integer
                        since:
                          description: The time when the session last entered or left the state Established.
                          format: date-time
                          type: string
                        state:
                          description: The state of the session, as defined in RFC 4271.
                          enum:
                          - Idle
                          - Connect
                          - OpenSent
                          - OpenConfirm
                          - Established
                          type: string
                      required:
                      - peer
                      - state
                      type: object
                    type: array
                type: object
              conditions:
                description: The conditions of the speaker. They follow the kstatus conventions.
                items:
                  description: >-
                    Condition contains details for one aspect of the current state of this API
                    Resource.
                  properties:
                    lastTransitionTime:
                      description: >-
                        lastTransitionTime is the last time the condition transitioned from one status
                        to another. This should be when the underlying condition changed. If that is not
                        known, then using the time when the API field changed is acceptable.
                      format: date-time
                      type: string
                    message:
                      description: >-
                        message is a human readable message indicating details about the transition.
                        This may be an empty string.
                      type: string
                    observedGeneration:
                      description: >-
                        observedGeneration represents the .metadata.generation that the condition was
                        set based upon. For instance, if .metadata.generation is currently 12, but the
                        .status.conditions[x].observedGeneration is 9, the condition is out of date with
                        respect to the current state of the instance.
                      format: int64
                      type: integer
                    reason:
                      description: >-
                        reason contains a programmatic identifier indicating the reason for the
                        condition's last transition. Producers of specific condition types may define expected
                        values and meanings for this field, and whether the values are considered a
                        guaranteed API. The value should be a CamelCase string. This field may not be empty.
                      type: string
                    status:
                      description: status of the condition, one of True, False, Unknown.
                      type: string
                    type:
                      description: type of condition in CamelCase or in foo.example.com/CamelCase.
                      type: string
                  required:
                  - lastTransitionTime
                  - message
                  - reason
                  - status
                  - type
                  type: object
                type: array
                x-kubernetes-list-map-keys:
                - type
                x-kubernetes-list-type: map
              configuration:
                description: The number of the accepted configuration that the speaker is using.
                format: int64
                minimum: 0.0
                type: integer
              deadNodes:
                description: >-
                  The first 200 nodes whose speakers this one considers dead, sorted by name.
                  With BGP alone, speakers watch each other only for `fastFailover.pods`,
                  `fastFailover.routes`, `nodeRules` or `apiServer`.
                items:
                  type: string
                type: array
              failedNodes:
                description: "The first 200 nodes that this speaker finds dead or hung, sorted by name: their speakers are down, and their kubelets have stopped responding. It is set only with `fastFailover.pods`, which needs a majority of these votes."
                items:
                  type: string
                type: array
              holdDownUntil:
                description: >-
                  The end of this node's hold-down, by its own clock. A node that returns after
                  it was declared dead takes no layer-2 address from another node until then. It is
                  absent without a hold-down.
                format: date-time
                type: string
              localEndpoints:
                description: "The nodes that have the pods of the Services with `externalTrafficPolicy: Local`. Only a few speakers report them, because all would report the same. The list has at most 200 entries and 1,000 names, with the shortest first."
                items:
                  description: Addresses that only the same few nodes can serve.
                  properties:
                    addresses:
                      description: The addresses, in the format of `addressGroups[].addresses`.
                      type: string
                    nodes:
                      description: The nodes with a usable endpoint of every `Local` Service of those addresses.
                      items:
                        type: string
                      type: array
                  required:
                  - addresses
                  type: object
                type: array
              lostNodes:
                description: >-
                  The first 200 nodes whose speakers this one no longer hears, while it hears
                  none that could confirm a death.
                items:
                  type: string
                type: array
              member:
                description: The facts about this node that all speakers use in elections.
                properties:
                  apiServerNotReady:
                    description: >-
                      Whether the API server on this node fails its readiness check. It is set only
                      with `spec.apiServer`.
                    type: boolean
                  boot:
                    description: An identifier that changes when the node boots.
                    type: string
                  draining:
                    default: false
                    description: >-
                      Whether the node is being drained. It keeps answering until other nodes have
                      taken over its addresses.
                    type: boolean
                  fault:
                    description: Why the node may not forward, if the cause is not its kube-proxy.
                    properties:
                      kubeProxy:
                        default: Unknown
                        description: The health of the node's kube-proxy.
                        enum:
                        - Unknown
                        - Healthy
                        - Sick
                        type: string
                      reason:
                        description: "`Booting`: the node's network plugin or its pods have not started. `TakenOut`: `fastFailover.paths` has taken the node out."
                        type: string
                    required:
                    - reason
                    type: object
                  interfaces:
                    description: The interfaces on which the node could answer ARP and NDP.
                    items:
                      description: An interface on which a node could answer ARP and NDP.
                      properties:
                        carrier:
                          description: Whether the interface has carrier.
                          type: boolean
                        defaultRoute:
                          default: false
                          description: Whether the default route uses the interface.
                          type: boolean
                        mac:
                          description: The MAC address of the interface, such as `02:00:00:00:00:01`.
                          type: string
                        name:
                          description: The name of the interface.
                          type: string
                        subnets:
                          description: The on-link subnets of the interface, as CIDRs.
                          items:
                            type: string
                          type: array
                      required:
                      - carrier
                      - mac
                      - name
                      type: object
                    type: array
                  kubeProxy:
                    default: Unknown
                    description: "The health of the node's kube-proxy. `Unknown`: it has never responded. `Healthy`: its health check returns 200. `Sick`: its health check returns 503, or it refuses connections while kube-proxy on another live node is healthy."
                    enum:
                    - Unknown
                    - Healthy
                    - Sick
                    type: string
                  ownPods:
                    description: "While `fastFailover.paths` has taken the node out: the value of `probes[].ownPods` that decides which addresses the node keeps."
                    type: string
                  rule:
                    description: The highest version of the election rule that this speaker supports.
                    format: int64
                    minimum: 0.0
                    type: integer
                required:
                - rule
                type: object
              nodeAddresses:
                description: >-
                  The node's own addresses and its gateways. lbstack neither allocates nor
                  announces them.
                items:
                  description: An address that belongs to a node or to its network.
                  properties:
                    address:
                      description: The IPv4 or IPv6 address.
                      type: string
                    interface:
                      description: The interface that has the address, or that leads to the gateway.
                      type: string
                    role:
                      description: "What the node uses the address for: `Interface` if it is bound to the interface, `Gateway` if it is the next hop of a default route."
                      enum:
                      - Interface
                      - Gateway
                      type: string
                  required:
                  - address
                  - interface
                  - role
                  type: object
                type: array
              observedGeneration:
                description: >-
                  The generation of the spec that this status describes, or -1 before the
                  speaker's first report.
                format: int64
                type: integer
              openConnections:
                description: >-
                  The number of clients' TCP connections that still pass through this node while
                  it is drained. It needs `nodeRules`. It is absent instead of 0 for as long as the
                  node announces an address whose connections are kept.
                format: int64
                minimum: 0.0
                type: integer
              probes:
                description: >-
                  The results of the reachability probes that this speaker sends through other
                  nodes.
                items:
                  description: What a speaker has found for one port of some addresses, through one node.
                  properties:
                    addresses:
                      description: The addresses, in the format of `addressGroups[].addresses`.
                      type: string
                    hasAnswered:
                      description: Whether a silent port has answered before, or through another node.
                      type: boolean
                    node:
                      description: The node to which the probes were sent.
                      type: string
                    ownPods:
                      description: "If the speaker holds the failure against the node: whether the node's own pods are `Answering` or `Failing` through it, or whether that is `Unknown`."
                      type: string
                    pinned:
                      description: >-
                        Whether the node's proxy sends all probes to the same pods, by session affinity
                        or by topology.
                      type: boolean
                    port:
                      description: The port, such as `443/TCP`.
                      type: string
                    reason:
                      description: The result, as a reason of the condition `lbstack.dev/Reachable`.
                      type: string
                    suspectsPod:
                      description: "Whether a pod is the likelier cause of a failure: the speaker has not shown that the node is at fault."
                      type: boolean
                  required:
                  - addresses
                  - node
                  - port
                  - reason
                  type: object
                type: array
              reportOnly:
                description: >-
                  Whether the speaker's last write left `member`, `nodeAddresses` and the
                  established sessions unchanged. Other speakers read only those, and their watches skip
                  such a write.
                type: boolean
              sessions:
                description: >-
                  The number of BGP sessions, as `established/desired`. It is absent if the node
                  has no peers.
                type: string
              suspectSettings:
                description: >-
                  The sysctls and firewall settings of this node that could explain a failed
                  probe through it. By themselves they are no problem.
                items:
                  type: string
                type: array
              unannouncedCount:
                description: >-
                  The number of addresses in `withheld`, including those beyond the first 200.
                  `kubectl get` shows it.
                format: int64
                type: integer
              unreadyServices:
                description: >-
                  The first 200 Services, as `namespace/name`, that have pods of which none is
                  ready. Their addresses may still be announced. Only a few speakers report them,
                  because all would report the same.
                items:
                  type: string
                type: array
              unserved:
                description: >-
                  The first 200 Services that get no traffic on an address even if it is
                  announced. Only a few speakers report them, because all would report the same.
                items:
                  description: A Service that gets no traffic on one of its addresses.
                  properties:
                    address:
                      description: The address.
                      type: string
                    nodes:
                      description: >-
                        The nodes that have the Service's ready endpoints, if the reason is that they
                        seem dead.
                      items:
                        type: string
                      type: array
                    reason:
                      description: The reason, as one CamelCase word.
                      type: string
                    service:
                      description: The Service, as `namespace/name`.
                      type: string
                  required:
                  - address
                  - reason
                  - service
                  type: object
                type: array
              warnings:
                description: >-
                  What may stop or weaken traffic although this node announces. The stack's
                  condition `Degraded` collects them.
                items:
                  description: >-
                    A problem that a speaker has found. It concerns some addresses, one peer, or
                    else the whole node.
                  properties:
                    addresses:
                      description: The affected addresses, in the format of `addressGroups[].addresses`.
                      type: string
                    fix:
                      description: What the user can do.
                      type: string
                    message:
                      description: What the speaker found.
                      type: string
                    peer:
                      description: The name of the affected peer.
                      type: string
                    reason:
                      description: The kind of problem, as one CamelCase word.
                      type: string
                    subnets:
                      description: "With `RelayBlocked`: the node's subnets in which its relay is off. If the list is empty, it is off in all."
                      items:
                        type: string
                      type: array
                  required:
                  - message
                  - reason
                  type: object
                type: array
              withheld:
                description: >-
                  The first 200 addresses that this node withholds although no other node
                  announces them, in ascending order. If the reason is the same on every node, such as
                  `NoEndpoints`, only the first three live speakers by name list the address, here or
                  in `addressGroups`.
                items:
                  description: An address that a speaker does not announce.
                  properties:
                    address:
                      description: The withheld address.
                      type: string
                    message:
                      description: A human-readable explanation of the reason.
                      type: string
                    reason:
                      description: The reason why the address is withheld, as one CamelCase word.
                      type: string
                    services:
                      description: The Services that hold the address, as `namespace/name`.
                      items:
                        type: string
                      type: array
                  required:
                  - address
                  - reason
                  type: object
                type: array
              withheldCount:
                description: >-
                  The number of addresses that this node withholds in layer 2, including those
                  that another node announces. It may lag, because a change of it causes no write.
                format: int64
                type: integer
              withheldReasons:
                description: >-
                  The number of withheld addresses for each reason. The numbers may lag like
                  `withheldCount`.
                items:
                  description: The number of addresses that are withheld for one reason.
                  properties:
                    count:
                      description: The number of addresses.
                      format: int64
                      type: integer
                    reason:
                      description: The reason, as one CamelCase word.
                      type: string
                  required:
                  - count
                  - reason
                  type: object
                type: array
            type: object
        title: Speaker
        type: object
    selectableFields:
    - jsonPath: .status.reportOnly
    served: true
    storage: true
    subresources:
      status: {}
