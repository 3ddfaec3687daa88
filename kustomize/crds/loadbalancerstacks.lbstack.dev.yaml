# Generated from the types in crds/src by `make crds`; a test fails when this file is stale. Change the types instead.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    kustomize.toolkit.fluxcd.io/prune: disabled
    lbstack.dev/crd-number: "12"
  name: loadbalancerstacks.lbstack.dev
spec:
  group: lbstack.dev
  names:
    categories:
    - lbstack
    - all
    kind: LoadBalancerStack
    plural: loadbalancerstacks
    shortNames:
    - lbs
    singular: loadbalancerstack
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .status.summary.pools
      name: Pools
      type: string
    - jsonPath: .status.summary.speakers
      name: Speakers
      type: string
    - jsonPath: .status.summary.peers
      name: Peers
      type: string
    - jsonPath: .status.source.revision
      name: Revision
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].status
      name: Ready
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].message
      name: Status
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: "The whole load balancer of a cluster: pools, advertisements, peers and speakers."
        properties:
          spec:
            description: The desired state of a cluster's load balancer.
            properties:
              apiServer:
                description: >-
                  Gives the Kubernetes API a highly available address. Without `nodeRules`,
                  kubelets, the service proxy and the network plugin must not depend on it, so it cannot
                  be kubeadm's `controlPlaneEndpoint`.
                properties:
                  addresses:
                    description: >-
                      One address, or one of each family. They need not be in a pool, and no other
                      Service gets them. They form the pool `apiServer`, which advertisements can name.
                      To change the family of the first one, remove `apiServer` first.
                    items:
                      maxLength: 39
                      type: string
                      x-kubernetes-validations:
                      - message: must be an IPv4 or IPv6 address, such as 192.0.2.10 or 2001:db8::10
                        reason: FieldValueInvalid
                        rule: isIP(self)
                    maxItems: 2
                    type: array
                    x-kubernetes-validations:
                    - message: "a Service has at most one address per family: one IPv4 and one IPv6 address"
                      reason: FieldValueInvalid
                      rule: >-
                        self.size() < 2 || !self.all(a, isIP(a)) || ip(self[0]).family() !=
                        ip(self[1]).family()
                  extraPorts:
                    description: >-
                      Further TCP ports to forward to the nodes of the API servers, such as 9345 for
                      RKE2.
                    items:
                      format: int32
                      maximum: 65535.0
                      minimum: 1.0
                      type: integer
                    maxItems: 16
                    type: array
                    x-kubernetes-list-type: set
                type: object
              approved:
                description: >-
                  The IDs of the changes that the guard lets through. The condition `Stalled` and
                  `lbstack plan` give them.
                x-kubernetes-preserve-unknown-fields: true
              bfdProfiles:
                description: The BFD profiles, with the fields of a BFDProfile.
                items:
                  description: A BFDProfile that is defined in the stack.
                  properties:
                    detectMultiplier:
                      description: "The number of packets that the router may miss before it declares the session down, 2 to 255. Default: 3."
                      format: int64
                      maximum: 255.0
                      minimum: 2.0
                      type: integer
                    echoInterval:
                      description: "The interval of echo packets, 10 to 60000 ms. It applies only to `echoMode`. Default: 50."
                      format: int64
                      maximum: 60000.0
                      minimum: 10.0
                      type: integer
                    echoMode:
                      description: "Accepted for compatibility with MetalLB, but has no effect: the speaker sends no echo packets and detects failures with control packets alone. Default: false."
                      type: boolean
                    minimumTtl:
                      description: "The lowest TTL that a packet of a multihop session may arrive with, 1 to 254. Lower it by one for each further router on the way. BIRD sends with TTL 64. Default: 254."
                      format: int64
                      maximum: 254.0
                      minimum: 1.0
                      type: integer
                    name:
                      description: The name of this entry. It must be unique within the list.
                      maxLength: 253
                      type: string
                      x-kubernetes-validations:
                      - message: "must be a valid object name: lower case letters, digits, '-' and '.', such as production"
                        reason: FieldValueInvalid
                        rule: >-
                          self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                    passiveMode:
                      description: "The speaker waits for the first packet from the router before it sends any. Default: false."
                      type: boolean
                    receiveInterval:
                      description: "The shortest interval at which the speaker accepts control packets, 10 to 60000 ms. Default: 300."
                      format: int64
                      maximum: 60000.0
                      minimum: 10.0
                      type: integer
                    transmitInterval:
                      description: "The shortest interval at which the speaker sends control packets, 10 to 60000 ms. Default: 300."
                      format: int64
                      maximum: 60000.0
                      minimum: 10.0
                      type: integer
                  required:
                  - name
                  type: object
                maxItems: 100
                type: array
                x-kubernetes-list-map-keys:
                - name
                x-kubernetes-list-type: map
              bgpAdvertisements:
                description: The BGP advertisements, with the fields of a BGPAdvertisement.
                items:
                  description: A BGPAdvertisement that is defined in the stack.
                  properties:
                    aggregationLength:
                      description: "The prefix length of IPv4 routes, 1 to 32. A value below 32 announces the enclosing prefix, which must not be larger than any range of the pool. A `Local` Service gets its host route too. Default: 32."
                      format: int32
                      maximum: 32.0
                      minimum: 1.0
                      type: integer
                    aggregationLengthV6:
                      description: "The prefix length of IPv6 routes, 1 to 128. Default: 128."
                      format: int32
                      maximum: 128.0
                      minimum: 1.0
                      type: integer
                    asPathPrepend:
                      description: "How many extra times the local AS number is prepended to the AS_PATH towards external peers, 0 to 10. Default: 0."
                      format: int64
                      maximum: 10.0
                      minimum: 0.0
                      type: integer
                    communities:
                      description: >-
                        The communities of the routes. Each is a standard community (`65535:65282`), a
                        large one (`large:1:2:3`) or the name of an alias.
                      items:
                        maxLength: 63
                        type: string
                        x-kubernetes-validations:
                        - message: >-
                            must be a community of two numbers up to 65535 (65535:65282), a large one of
                            three numbers up to 4294967295 (large:64500:1:2), or the name of an alias
                          reason: FieldValueInvalid
                          rule: "self.contains(':') ? (self.matches('^[0-9]{1,5}:[0-9]{1,5}$') ? self.split(':').all(n, int(n) <= 65535) : self.matches('^large:[0-9]{1,10}:[0-9]{1,10}:[0-9]{1,10}$') && self.substring(6).split(':').all(n, int(n) <= 4294967295)) : self.matches('^[^:[:space:]]+$')"
                      maxItems: 40
                      type: array
                      x-kubernetes-list-type: set
                    ipAddressPoolSelectors:
                      description: Selects further pools by their labels.
                      items:
                        description: >-
                          A label selector is a label query over a set of resources. The result of
                          matchLabels and matchExpressions are ANDed. An empty label selector matches all
                          objects. A null label selector matches no objects.
                        properties:
                          matchExpressions:
                            description: >-
                              matchExpressions is a list of label selector requirements. The requirements are
                              ANDed.
                            items:
                              description: >-
                                A label selector requirement is a selector that contains values, a key, and an
                                operator that relates the key and values.
                              properties:
                                key:
                                  description: key is the label key that the selector applies to.
                                  type: string
                                operator:
                                  description: >-
                                    operator represents a key's relationship to a set of values. Valid operators
                                    are In, NotIn, Exists and DoesNotExist.
                                  enum:
                                  - In
                                  - NotIn
                                  - Exists
                                  - DoesNotExist
                                  type: string
                                values:
                                  description: >-
                                    values is an array of string values. If the operator is In or NotIn, the values
                                    array must be non-empty. If the operator is Exists or DoesNotExist, the values
                                    array must be empty. This array is replaced during a strategic merge patch.
                                  items:
                                    type: string
                                  type: array
                              required:
                              - key
                              - operator
                              type: object
                            type: array
                          matchLabels:
                            additionalProperties:
                              type: string
                            description: >-
                              matchLabels is a map of {key,value} pairs. A single {key,value} in the
                              matchLabels map is equivalent to an element of matchExpressions, whose key field is
                              "key", the operator is "In", and the values array contains only "value". The
                              requirements are ANDed.
                            type: object
                        type: object
                        x-kubernetes-map-type: atomic
                      type: array
                    ipAddressPools:
                      description: >-
                        The names of the pools to announce. If this and `ipAddressPoolSelectors` are
                        empty, all pools are announced.
                      items:
                        maxLength: 253
                        type: string
                      maxItems: 256
                      type: array
                      x-kubernetes-list-type: set
                    localPref:
                      description: "The LOCAL_PREF attribute, which only internal peers receive. Routers prefer the higher value. Default, or 0: 100."
                      format: int64
                      maximum: 4294967295.0
                      minimum: 0.0
                      type: integer
                    med:
                      description: "The MULTI_EXIT_DISC attribute. Routers prefer the lower value. Default: the attribute is not sent."
                      format: int64
                      maximum: 4294967295.0
                      minimum: 0.0
                      type: integer
                    name:
                      description: The name of this entry. It must be unique within the list.
                      maxLength: 253
                      type: string
                      x-kubernetes-validations:
                      - message: "must be a valid object name: lower case letters, digits, '-' and '.', such as production"
                        reason: FieldValueInvalid
                        rule: >-
                          self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                    nodeSelectors:
                      description: "A node announces the routes if it matches any of these selectors. Default: all nodes."
                      items:
                        description: >-
                          A label selector is a label query over a set of resources. The result of
                          matchLabels and matchExpressions are ANDed. An empty label selector matches all
                          objects. A null label selector matches no objects.
                        properties:
                          matchExpressions:
                            description: >-
                              matchExpressions is a list of label selector requirements. The requirements are
                              ANDed.
                            items:
                              description: >-
                                A label selector requirement is a selector that contains values, a key, and an
                                operator that relates the key and values.
                              properties:
                                key:
                                  description: key is the label key that the selector applies to.
                                  type: string
                                operator:
                                  description: >-
                                    operator represents a key's relationship to a set of values. Valid operators
                                    are In, NotIn, Exists and DoesNotExist.
                                  enum:
                                  - In
                                  - NotIn
                                  - Exists
                                  - DoesNotExist
                                  type: string
                                values:
                                  description: >-
                                    values is an array of string values. If the operator is In or NotIn, the values
                                    array must be non-empty. If the operator is Exists or DoesNotExist, the values
                                    array must be empty. This array is replaced during a strategic merge patch.
                                  items:
                                    type: string
                                  type: array
                              required:
                              - key
                              - operator
                              type: object
                            type: array
                          matchLabels:
                            additionalProperties:
                              type: string
                            description: >-
                              matchLabels is a map of {key,value} pairs. A single {key,value} in the
                              matchLabels map is equivalent to an element of matchExpressions, whose key field is
                              "key", the operator is "In", and the values array contains only "value". The
                              requirements are ANDed.
                            type: object
                        type: object
                        x-kubernetes-map-type: atomic
                      type: array
                    peers:
                      description: "The names of the peers that receive the routes. Default: all peers."
                      items:
                        maxLength: 253
                        type: string
                      maxItems: 256
                      type: array
                      x-kubernetes-list-type: set
                    serviceSelectors:
                      description: "A Service is announced if it matches any of these selectors. This cannot be combined with aggregation. Default: all Services."
                      items:
                        description: >-
                          A label selector is a label query over a set of resources. The result of
                          matchLabels and matchExpressions are ANDed. An empty label selector matches all
                          objects. A null label selector matches no objects.
                        properties:
                          matchExpressions:
                            description: >-
                              matchExpressions is a list of label selector requirements. The requirements are
                              ANDed.
                            items:
                              description: >-
                                A label selector requirement is a selector that contains values, a key, and an
                                operator that relates the key and values.
                              properties:
                                key:
                                  description: key is the label key that the selector applies to.
                                  type: string
                                operator:
                                  description: >-
                                    operator represents a key's relationship to a set of values. Valid operators
                                    are In, NotIn, Exists and DoesNotExist.
                                  enum:
                                  - In
                                  - NotIn
                                  - Exists
                                  - DoesNotExist
                                  type: string
                                values:
                                  description: >-
                                    values is an array of string values. If the operator is In or NotIn, the values
                                    array must be non-empty. If the operator is Exists or DoesNotExist, the values
                                    array must be empty. This array is replaced during a strategic merge patch.
                                  items:
                                    type: string
                                  type: array
                              required:
                              - key
                              - operator
                              type: object
                            type: array
                          matchLabels:
                            additionalProperties:
                              type: string
                            description: >-
                              matchLabels is a map of {key,value} pairs. A single {key,value} in the
                              matchLabels map is equivalent to an element of matchExpressions, whose key field is
                              "key", the operator is "In", and the values array contains only "value". The
                              requirements are ANDed.
                            type: object
                        type: object
                        x-kubernetes-map-type: atomic
                      type: array
                    weightByEndpoints:
                      description: "Weights each node's route to a Service with `externalTrafficPolicy: Local` by its number of ready endpoints, as a link-bandwidth extended community of 1 Mbit/s each. Default: false."
                      type: boolean
                  required:
                  - name
                  type: object
                  x-kubernetes-validations:
                  - fieldPath: .serviceSelectors
                    message: "an aggregate cannot be limited to some Services: leave aggregationLength at 32 and aggregationLengthV6 at 128, or remove serviceSelectors"
                    reason: FieldValueInvalid
                    rule: "!has(self.serviceSelectors) || self.serviceSelectors.size() == 0 || ((!has(self.aggregationLength) || self.aggregationLength == 32) && (!has(self.aggregationLengthV6) || self.aggregationLengthV6 == 128))"
                maxItems: 100
                type: array
                x-kubernetes-list-map-keys:
                - name
                x-kubernetes-list-type: map
              bgpPeers:
                description: The BGP routers, with the fields of a BGPPeer.
                items:
                  description: A BGPPeer that is defined in the stack.
                  properties:
                    bfdMultiHop:
                      description: "The BFD mode, which must be the router's: true is multihop (UDP port 4784), false is single hop (3784). Default: multihop with `ebgpMultiHop`, with `ttlSecurity` above 1, or for an internal router in no subnet of the node."
                      type: boolean
                    bfdProfile:
                      description: "The name of a BFD profile. Default: the session does not use BFD."
                      maxLength: 253
                      type: string
                    bfdStrictMode:
                      description: "Starts BFD before BGP, for a router that accepts BGP only once BFD is up. Default: false."
                      type: boolean
                    connectTime:
                      description: "The time between connection attempts, in whole seconds from `1s` to `65535s`. Default: 1 s, doubling up to 5 s."
                      maxLength: 32
                      type: string
                      x-kubernetes-validations:
                      - message: must be a duration, such as 90s or 1m30s
                        reason: FieldValueInvalid
                        rule: self.matches('^(0|([0-9]{1,9}([.][0-9]{1,9})?(ms|s|m|h))+)$')
                      - message: must be whole seconds, 1s to 65535s
                        reason: FieldValueInvalid
                        rule: "!self.matches('^(0|([0-9]{1,9}([.][0-9]{1,9})?(ms|s|m|h))+)$') || (duration(self) >= duration('1s') && duration(self) <= duration('65535s') && duration(self).getMilliseconds() % 1000 == 0)"
                    defaultGateway:
                      description: >-
                        Each node connects to its own default gateway of this family, so one entry
                        serves all racks. Set this instead of `peerAddress` and `interface`.
                      enum:
                      - IPv4
                      - IPv6
                      type: string
                    disableMP:
                      description: Deprecated. As in MetalLB, it is accepted and ignored.
                      type: boolean
                    dualStackAddressFamily:
                      description: "Sends both IPv4 and IPv6 routes over this session. Default: false, which sends only the family of the router's address."
                      type: boolean
                    dynamicASN:
                      description: "Accepts the router's AS number without naming it: `internal` requires the nodes' own number, `external` any other."
                      enum:
                      - internal
                      - external
                      type: string
                    ebgpMultiHop:
                      description: "Allows an external router to be more than one hop away. Default: false."
                      type: boolean
                    enableGracefulRestart:
                      description: "Asks the router to keep the routes for up to 120 s after a speaker crashes (RFC 4724). Default: false."
                      type: boolean
                    holdTime:
                      description: "The hold time that the speaker offers: `3s` or more, or `0s` for no keepalives. Default: three times `keepaliveTime` if that is set, otherwise `9s`, or `90s` if the router refuses that. Without either field, the speaker also outlasts a router's pause of up to 90 s."
                      maxLength: 32
                      type: string
                      x-kubernetes-validations:
                      - message: must be a duration, such as 90s or 1m30s
                        reason: FieldValueInvalid
                        rule: self.matches('^(0|([0-9]{1,9}([.][0-9]{1,9})?(ms|s|m|h))+)$')
                      - message: must be 0s (no keepalives) or 3s to 65535s
                        reason: FieldValueInvalid
                        rule: "!self.matches('^(0|([0-9]{1,9}([.][0-9]{1,9})?(ms|s|m|h))+)$') || duration(self) == duration('0s') || (duration(self) >= duration('3s') && duration(self) <= duration('65535s'))"
                    interface:
                      description: >-
                        The node's interface that leads to the router. Without `peerAddress`, the
                        speaker discovers the only IPv6 neighbor on it (BGP unnumbered, RFC 8950), sends it
                        router advertisements with lifetime 0, and announces both families.
                      maxLength: 127
                      type: string
                    keepaliveTime:
                      description: "The interval between KEEPALIVE messages. Default: a third of the hold time."
                      maxLength: 32
                      type: string
                      x-kubernetes-validations:
                      - message: must be a duration, such as 90s or 1m30s
                        reason: FieldValueInvalid
                        rule: self.matches('^(0|([0-9]{1,9}([.][0-9]{1,9})?(ms|s|m|h))+)$')
                    localASN:
                      description: The AS number that the nodes present to this router in place of `myASN`.
                      format: int64
                      maximum: 4294967295.0
                      minimum: 1.0
                      type: integer
                    myASN:
                      description: "The AS number of the nodes. Write a dotted number `X.Y` as X × 65536 + Y: YAML tools turn `65001.0` into 65001."
                      format: int64
                      maximum: 4294967295.0
                      minimum: 1.0
                      type: integer
                    name:
                      description: The name of this entry. It must be unique within the list.
                      maxLength: 253
                      type: string
                      x-kubernetes-validations:
                      - message: "must be a valid object name: lower case letters, digits, '-' and '.', such as production"
                        reason: FieldValueInvalid
                        rule: >-
                          self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                    nodeSelectors:
                      description: "A node connects to this router if it matches any of these selectors. Default: all nodes."
                      items:
                        description: >-
                          A label selector is a label query over a set of resources. The result of
                          matchLabels and matchExpressions are ANDed. An empty label selector matches all
                          objects. A null label selector matches no objects.
                        properties:
                          matchExpressions:
                            description: >-
                              matchExpressions is a list of label selector requirements. The requirements are
                              ANDed.
                            items:
                              description: >-
                                A label selector requirement is a selector that contains values, a key, and an
                                operator that relates the key and values.
                              properties:
                                key:
                                  description: key is the label key that the selector applies to.
                                  type: string
                                operator:
                                  description: >-
                                    operator represents a key's relationship to a set of values. Valid operators
                                    are In, NotIn, Exists and DoesNotExist.
                                  enum:
                                  - In
                                  - NotIn
                                  - Exists
                                  - DoesNotExist
                                  type: string
                                values:
                                  description: >-
                                    values is an array of string values. If the operator is In or NotIn, the values
                                    array must be non-empty. If the operator is Exists or DoesNotExist, the values
                                    array must be empty. This array is replaced during a strategic merge patch.
                                  items:
                                    type: string
                                  type: array
                              required:
                              - key
                              - operator
                              type: object
                            type: array
                          matchLabels:
                            additionalProperties:
                              type: string
                            description: >-
                              matchLabels is a map of {key,value} pairs. A single {key,value} in the
                              matchLabels map is equivalent to an element of matchExpressions, whose key field is
                              "key", the operator is "In", and the values array contains only "value". The
                              requirements are ANDed.
                            type: object
                        type: object
                        x-kubernetes-map-type: atomic
                      type: array
                    optional:
                      description: "Lets the stack be Ready while this router's sessions are down. Default: false."
                      type: boolean
                    password:
                      description: >-
                        The TCP MD5 password (RFC 2385), at most 80 bytes. Everyone who can read this
                        object can read it, so prefer `passwordSecret`.
                      maxLength: 80
                      type: string
                    passwordSecret:
                      description: >-
                        A Secret of type `kubernetes.io/basic-auth` whose key `password` holds the TCP
                        MD5 password. Set either this or `password`.
                      properties:
                        name:
                          description: The name of the Secret, in the operator's namespace.
                          maxLength: 253
                          type: string
                        namespace:
                          description: "As in MetalLB, this is accepted and ignored: the Secret must be in the operator's namespace."
                          type: string
                      type: object
                    peerASN:
                      description: The AS number of the router. Set either this or `dynamicASN`.
                      format: int64
                      maximum: 4294967295.0
                      minimum: 1.0
                      type: integer
                    peerAddress:
                      description: "The address of the router. An IPv6 link-local address also needs its interface: set `interface`, or append it as in `ADDRESS%eth0`. FRR 10.3 installs no routes from a link-local session unless it is unnumbered."
                      maxLength: 55
                      type: string
                      x-kubernetes-validations:
                      - message: >-
                          must be an IPv4 or IPv6 address, such as 192.0.2.10 or 2001:db8::10, or a
                          link-local one with its interface, such as fe80::1%eth0
                        reason: FieldValueInvalid
                        rule: >-
                          isIP(self) ||
                          self.matches('^[fF][eE][89abAB][0-9a-fA-F]:[0-9a-fA-F:]+%[^%/[:space:]]+$')
                    peerPort:
                      description: "The TCP port of the router. Default: 179."
                      format: int32
                      maximum: 65535.0
                      minimum: 1.0
                      type: integer
                    routerID:
                      description: "The BGP identifier of the speakers, written like an IPv4 address. Default: an IPv4 address of the node, or else a number derived from its name."
                      maxLength: 39
                      type: string
                      x-kubernetes-validations:
                      - message: "must be a BGP identifier, written like an IPv4 address: 192.0.2.1"
                        reason: FieldValueInvalid
                        rule: isIP(self) && ip(self).family() == 4 && !ip(self).isUnspecified()
                    sourceAddress:
                      description: "The local address of the BGP and BFD sessions. It must exist on every selected node. Default: the kernel chooses."
                      maxLength: 39
                      type: string
                      x-kubernetes-validations:
                      - message: must be an IPv4 or IPv6 address, such as 192.0.2.10 or 2001:db8::10
                        reason: FieldValueInvalid
                        rule: isIP(self)
                    ttlSecurity:
                      description: "Sends with TTL 255 and accepts packets only from a router at most this many hops away (RFC 5082), 1 to 254. The router needs the same setting. Default: off."
                      format: int64
                      maximum: 254.0
                      minimum: 1.0
                      type: integer
                    vrf:
                      description: "The VRF device that the sessions are bound to. Default: none."
                      maxLength: 127
                      type: string
                  required:
                  - name
                  type: object
                  x-kubernetes-validations:
                  - fieldPath: .dynamicASN
                    message: "excludes peerASN: remove one of the two"
                    reason: FieldValueForbidden
                    rule: "!has(self.peerASN) || !has(self.dynamicASN)"
                  - fieldPath: .interface
                    message: "excludes peerAddress: remove one of the two, unless the address is link-local and has no % suffix"
                    reason: FieldValueForbidden
                    rule: "!has(self.peerAddress) || !has(self.interface) || self.peerAddress.matches('^[fF][eE][89abAB][0-9a-fA-F]:[^%]*$')"
                  - fieldPath: .defaultGateway
                    message: "excludes peerAddress and interface: remove it or them"
                    reason: FieldValueForbidden
                    rule: "!has(self.defaultGateway) || (!has(self.peerAddress) && !has(self.interface))"
                  - fieldPath: .passwordSecret
                    message: "excludes password: remove one of the two"
                    reason: FieldValueForbidden
                    rule: "!has(self.password) || self.password == '' || !has(self.passwordSecret) || !has(self.passwordSecret.name) || self.passwordSecret.name == ''"
                  - fieldPath: .keepaliveTime
                    message: must not be longer than holdTime; a third of it is usual
                    reason: FieldValueInvalid
                    rule: "!has(self.keepaliveTime) || !has(self.holdTime) || !self.keepaliveTime.matches('^(0|([0-9]{1,9}([.][0-9]{1,9})?(ms|s|m|h))+)$') || !self.holdTime.matches('^(0|([0-9]{1,9}([.][0-9]{1,9})?(ms|s|m|h))+)$') || duration(self.keepaliveTime) <= duration(self.holdTime)"
                  - fieldPath: .sourceAddress
                    message: must have the same address family as peerAddress
                    reason: FieldValueInvalid
                    rule: "!has(self.sourceAddress) || !has(self.peerAddress) || !isIP(self.sourceAddress) || !isIP(self.peerAddress) || ip(self.sourceAddress).family() == ip(self.peerAddress).family()"
                  - fieldPath: .ebgpMultiHop
                    message: "is for external peers: an internal one (myASN equal to peerASN) may be any number of hops away without it"
                    reason: FieldValueInvalid
                    rule: "!has(self.ebgpMultiHop) || !self.ebgpMultiHop || !has(self.myASN) || !has(self.peerASN) || self.myASN != self.peerASN"
                maxItems: 200
                type: array
                x-kubernetes-list-map-keys:
                - name
                x-kubernetes-list-type: map
              communities:
                description: The aliases of BGP communities that advertisements can use.
                items:
                  description: A name for one community.
                  properties:
                    name:
                      description: The name that advertisements use.
                      maxLength: 63
                      type: string
                      x-kubernetes-validations:
                      - message: "must be an alias: a word without colons and spaces, such as no-advertise"
                        reason: FieldValueInvalid
                        rule: self.matches('^[^:[:space:]]+$')
                    value:
                      description: >-
                        A standard community such as `65535:65282` (RFC 1997), or a large one such as
                        `large:1:2:3` (RFC 8092).
                      maxLength: 63
                      type: string
                      x-kubernetes-validations:
                      - message: >-
                          must be a community of two numbers up to 65535 (65535:65282) or a large one of
                          three numbers up to 4294967295 (large:64500:1:2)
                        reason: FieldValueInvalid
                        rule: "self.contains(':') && (self.matches('^[0-9]{1,5}:[0-9]{1,5}$') ? self.split(':').all(n, int(n) <= 65535) : self.matches('^large:[0-9]{1,10}:[0-9]{1,10}:[0-9]{1,10}$') && self.substring(6).split(':').all(n, int(n) <= 4294967295))"
                  required:
                  - name
                  type: object
                maxItems: 200
                type: array
                x-kubernetes-list-map-keys:
                - name
                x-kubernetes-list-type: map
              drainFor:
                description: "How long a Service keeps its old address in addition to the new one with `onRemoval: Renumber`, as a duration above `0s` and up to `24h`. Default: `5m`."
                maxLength: 32
                pattern: ^([0-9]+(\.[0-9]+)?(ms|s|m|h))+$
                type: string
                x-kubernetes-validations:
                - message: must be a duration, such as 90s or 1m30s
                  reason: FieldValueInvalid
                  rule: self.matches('^(0|([0-9]{1,9}([.][0-9]{1,9})?(ms|s|m|h))+)$')
                - message: must be more than 0s and at most 24h, such as 5m
                  reason: FieldValueInvalid
                  rule: "!self.matches('^(0|([0-9]{1,9}([.][0-9]{1,9})?(ms|s|m|h))+)$') || (duration(self) > duration('0s') && duration(self) <= duration('24h'))"
              fastFailover:
                description: >-
                  Shortens the outage after a node dies or stops forwarding. `pods` and `routes`
                  make the speakers run the membership protocol, also in a stack with BGP alone.
                properties:
                  paths:
                    description: "Moves addresses and routes away from a node that the probes show not to forward. It has no effect with `reachabilityProbes: false`. Default: true."
                    type: boolean
                  pods:
                    description: "Marks the pods of a dead node as not ready, which takes them out of their Services. The operator needs the permission to patch `pods/status`. With `nodeRules`, the speakers also avoid the pods of a failed node themselves, which needs no control plane. Default: false."
                    type: boolean
                  routes:
                    description: "Makes the surviving speakers lower their MED, so that a router without BFD stops using a dead node's routes. Default: false."
                    type: boolean
                type: object
              interval:
                description: "How often the operator reconciles all objects even if nothing has changed, as a duration. Default: `10m`."
                maxLength: 32
                pattern: ^([0-9]+(\.[0-9]+)?(ms|s|m|h))+$
                type: string
                x-kubernetes-validations:
                - message: must be a duration, such as 90s or 1m30s
                  reason: FieldValueInvalid
                  rule: self.matches('^(0|([0-9]{1,9}([.][0-9]{1,9})?(ms|s|m|h))+)$')
              l2Advertisements:
                description: >-
                  The layer-2 advertisements, with the fields of an L2Advertisement. A pool that
                  no advertisement selects gets an implicit one.
                items:
                  description: An L2Advertisement that is defined in the stack.
                  properties:
                    gateways:
                      description: "The router on the announcing interface: one address, or one of each family. Replies that would leave through the interface of the default route go to this router instead. It needs the stack's `nodeRules` and Linux 5.16. For a link-local router, the advertisement must select exactly one interface of each node. Default: replies follow the node's routes."
                      items:
                        maxLength: 39
                        type: string
                        x-kubernetes-validations:
                        - message: must be an IPv4 or IPv6 address, such as 192.0.2.10 or 2001:db8::10
                          reason: FieldValueInvalid
                          rule: isIP(self)
                      maxItems: 2
                      type: array
                      x-kubernetes-validations:
                      - message: must have at most one IPv4 and one IPv6 gateway
                        reason: FieldValueInvalid
                        rule: >-
                          self.size() < 2 || !self.all(a, isIP(a)) || ip(self[0]).family() !=
                          ip(self[1]).family()
                    interfacePatterns:
                      description: "Regular expressions of interface names, such as `^enp`, for nodes that have none of `interfaces`. One matching interface of a node answers: the one in the address's subnet, or else the one with the default route, or else the first by name."
                      items:
                        maxLength: 256
                        type: string
                        x-kubernetes-validations:
                        - message: must be a regular expression, such as ^tun[0-9]+$
                          reason: FieldValueInvalid
                          rule: "''.matches(self) ? true : true"
                      maxItems: 32
                      type: array
                    interfaces:
                      description: "The exact names of the interfaces to answer on. Default: the speaker chooses suitable interfaces."
                      items:
                        maxLength: 127
                        type: string
                      maxItems: 256
                      type: array
                      x-kubernetes-list-type: set
                    ipAddressPoolSelectors:
                      description: Selects further pools by their labels.
                      items:
                        description: >-
                          A label selector is a label query over a set of resources. The result of
                          matchLabels and matchExpressions are ANDed. An empty label selector matches all
                          objects. A null label selector matches no objects.
                        properties:
                          matchExpressions:
                            description: >-
                              matchExpressions is a list of label selector requirements. The requirements are
                              ANDed.
                            items:
                              description: >-
                                A label selector requirement is a selector that contains values, a key, and an
                                operator that relates the key and values.
                              properties:
                                key:
                                  description: key is the label key that the selector applies to.
                                  type: string
                                operator:
                                  description: >-
                                    operator represents a key's relationship to a set of values. Valid operators
                                    are In, NotIn, Exists and DoesNotExist.
                                  enum:
                                  - In
                                  - NotIn
                                  - Exists
                                  - DoesNotExist
                                  type: string
                                values:
                                  description: >-
                                    values is an array of string values. If the operator is In or NotIn, the values
                                    array must be non-empty. If the operator is Exists or DoesNotExist, the values
                                    array must be empty. This array is replaced during a strategic merge patch.
                                  items:
                                    type: string
                                  type: array
                              required:
                              - key
                              - operator
                              type: object
                            type: array
                          matchLabels:
                            additionalProperties:
                              type: string
                            description: >-
                              matchLabels is a map of {key,value} pairs. A single {key,value} in the
                              matchLabels map is equivalent to an element of matchExpressions, whose key field is
                              "key", the operator is "In", and the values array contains only "value". The
                              requirements are ANDed.
                            type: object
                        type: object
                        x-kubernetes-map-type: atomic
                      type: array
                    ipAddressPools:
                      description: >-
                        The names of the pools to announce. If this and `ipAddressPoolSelectors` are
                        empty, all pools are announced.
                      items:
                        maxLength: 253
                        type: string
                      maxItems: 256
                      type: array
                      x-kubernetes-list-type: set
                    name:
                      description: The name of this entry. It must be unique within the list.
                      maxLength: 253
                      type: string
                      x-kubernetes-validations:
                      - message: "must be a valid object name: lower case letters, digits, '-' and '.', such as production"
                        reason: FieldValueInvalid
                        rule: >-
                          self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                    nodeSelectors:
                      description: "A node may announce the addresses if it matches any of these selectors. Default: all nodes."
                      items:
                        description: >-
                          A label selector is a label query over a set of resources. The result of
                          matchLabels and matchExpressions are ANDed. An empty label selector matches all
                          objects. A null label selector matches no objects.
                        properties:
                          matchExpressions:
                            description: >-
                              matchExpressions is a list of label selector requirements. The requirements are
                              ANDed.
                            items:
                              description: >-
                                A label selector requirement is a selector that contains values, a key, and an
                                operator that relates the key and values.
                              properties:
                                key:
                                  description: key is the label key that the selector applies to.
                                  type: string
                                operator:
                                  description: >-
                                    operator represents a key's relationship to a set of values. Valid operators
                                    are In, NotIn, Exists and DoesNotExist.
                                  enum:
                                  - In
                                  - NotIn
                                  - Exists
                                  - DoesNotExist
                                  type: string
                                values:
                                  description: >-
                                    values is an array of string values. If the operator is In or NotIn, the values
                                    array must be non-empty. If the operator is Exists or DoesNotExist, the values
                                    array must be empty. This array is replaced during a strategic merge patch.
                                  items:
                                    type: string
                                  type: array
                              required:
                              - key
                              - operator
                              type: object
                            type: array
                          matchLabels:
                            additionalProperties:
                              type: string
                            description: >-
                              matchLabels is a map of {key,value} pairs. A single {key,value} in the
                              matchLabels map is equivalent to an element of matchExpressions, whose key field is
                              "key", the operator is "In", and the values array contains only "value". The
                              requirements are ANDed.
                            type: object
                        type: object
                        x-kubernetes-map-type: atomic
                      type: array
                    preferredNodeSelectors:
                      description: "Prefers certain nodes in the election. The weights of all entries that match a node are added up, and the eligible node with the highest sum wins. Default: no preference."
                      items:
                        description: A weighted preference for nodes.
                        properties:
                          preference:
                            description: Selects the preferred nodes by their labels.
                            properties:
                              matchExpressions:
                                description: >-
                                  matchExpressions is a list of label selector requirements. The requirements are
                                  ANDed.
                                items:
                                  description: >-
                                    A label selector requirement is a selector that contains values, a key, and an
                                    operator that relates the key and values.
                                  properties:
                                    key:
                                      description: key is the label key that the selector applies to.
                                      type: string
                                    operator:
                                      description: >-
                                        operator represents a key's relationship to a set of values. Valid operators
                                        are In, NotIn, Exists and DoesNotExist.
                                      enum:
                                      - In
                                      - NotIn
                                      - Exists
                                      - DoesNotExist
                                      type: string
                                    values:
                                      description: >-
                                        values is an array of string values. If the operator is In or NotIn, the values
                                        array must be non-empty. If the operator is Exists or DoesNotExist, the values
                                        array must be empty. This array is replaced during a strategic merge patch.
                                      items:
                                        type: string
                                      type: array
                                  required:
                                  - key
                                  - operator
                                  type: object
                                type: array
                              matchLabels:
                                additionalProperties:
                                  type: string
                                description: >-
                                  matchLabels is a map of {key,value} pairs. A single {key,value} in the
                                  matchLabels map is equivalent to an element of matchExpressions, whose key field is
                                  "key", the operator is "In", and the values array contains only "value". The
                                  requirements are ANDed.
                                type: object
                            type: object
                            x-kubernetes-map-type: atomic
                          weight:
                            description: The weight that each matching node gains, 1 to 100.
                            format: int32
                            maximum: 100.0
                            minimum: 1.0
                            type: integer
                        required:
                        - preference
                        - weight
                        type: object
                      type: array
                    serviceSelectors:
                      description: "A Service is announced if it matches any of these selectors. Default: all Services."
                      items:
                        description: >-
                          A label selector is a label query over a set of resources. The result of
                          matchLabels and matchExpressions are ANDed. An empty label selector matches all
                          objects. A null label selector matches no objects.
                        properties:
                          matchExpressions:
                            description: >-
                              matchExpressions is a list of label selector requirements. The requirements are
                              ANDed.
                            items:
                              description: >-
                                A label selector requirement is a selector that contains values, a key, and an
                                operator that relates the key and values.
                              properties:
                                key:
                                  description: key is the label key that the selector applies to.
                                  type: string
                                operator:
                                  description: >-
                                    operator represents a key's relationship to a set of values. Valid operators
                                    are In, NotIn, Exists and DoesNotExist.
                                  enum:
                                  - In
                                  - NotIn
                                  - Exists
                                  - DoesNotExist
                                  type: string
                                values:
                                  description: >-
                                    values is an array of string values. If the operator is In or NotIn, the values
                                    array must be non-empty. If the operator is Exists or DoesNotExist, the values
                                    array must be empty. This array is replaced during a strategic merge patch.
                                  items:
                                    type: string
                                  type: array
                              required:
                              - key
                              - operator
                              type: object
                            type: array
                          matchLabels:
                            additionalProperties:
                              type: string
                            description: >-
                              matchLabels is a map of {key,value} pairs. A single {key,value} in the
                              matchLabels map is equivalent to an element of matchExpressions, whose key field is
                              "key", the operator is "In", and the values array contains only "value". The
                              requirements are ANDed.
                            type: object
                        type: object
                        x-kubernetes-map-type: atomic
                      type: array
                  required:
                  - name
                  type: object
                maxItems: 100
                type: array
                x-kubernetes-list-map-keys:
                - name
                x-kubernetes-list-type: map
              loadBalancerClass:
                description: "The `loadBalancerClass` of the Services to serve, in addition to `lbstack.dev/lbstack`. Default: empty, which serves the Services without a class."
                maxLength: 317
                type: string
                x-kubernetes-validations:
                - message: must be a class, such as example.com/internal, or empty
                  reason: FieldValueInvalid
                  rule: >-
                    self == '' ||
                    self.matches('^([a-z0-9]([-.a-z0-9]*[a-z0-9])?/)?[A-Za-z0-9]([-._A-Za-z0-9]{0,61}[A-Za-z0-9])?$')
              metallbObjects:
                description: "Also serves the `metallb.io` pools, advertisements, peers, BFD profiles and communities of the operator's namespace, or MetalLB's legacy ConfigMap. The operator creates their CRDs if they are missing, and waits while MetalLB's controller runs. Default: false."
                type: boolean
              nodeRules:
                description: "Lets each speaker keep nftables rules on its node. They keep open TCP connections when traffic moves to another node, refuse wrong ports, answer ping, send replies to an advertisement's `gateways`, and forward the address of `apiServer` without the service proxy. The speakers run the membership protocol, and get the capability `NET_ADMIN`, which the install must allow. A change replaces the speaker pods. Default: false."
                type: boolean
              onDeletion:
                description: "What happens when the stack is deleted. `Keep`: its last configuration stays active, so the addresses stay served. `Clear`: 30 s later, the speakers stop, and the addresses that lbstack wrote leave the Service statuses. Default: `Keep`."
                enum:
                - Keep
                - Clear
                type: string
              onRemoval:
                description: "What happens to Services whose addresses are removed from the pools. `Drain`: they keep the addresses, which stay announced until they are released. `Renumber`: they get new addresses and keep the old ones for `drainFor`. `Release`: they lose the addresses, which needs an approval. The last two act 2 s after the change is applied. Default: `Drain`."
                enum:
                - Drain
                - Renumber
                - Release
                type: string
              pools:
                description: >-
                  The address pools, with the fields of an IPAddressPool. The stack can hold 100
                  pools of 60 entries each; create IPAddressPool objects for more.
                items:
                  description: An IPAddressPool that is defined in the stack.
                  properties:
                    addresses:
                      description: "The IPv4 and IPv6 addresses of the pool, as CIDRs (`192.0.2.0/26`), ranges (`192.0.2.100-192.0.2.120` or `192.0.2.100-120`) or single addresses. An entry may list several, separated by commas, semicolons or spaces. A CIDR with host bits starts at the address that you typed: `192.0.2.200/28` gives out `.200` to `.207`, and `.192` to `.199` only to a Service that holds or requests one, or for which it is reserved or retained. Ambiguous text, such as a leading zero, is refused, and so are multicast, loopback, link-local, unspecified and IPv4-mapped addresses. Ranges are used in the order listed, lowest address first."
                      items:
                        maxLength: 160
                        type: string
                        x-kubernetes-validations:
                        - message: >-
                            must be a CIDR (192.0.2.0/26), a range (192.0.2.100-192.0.2.120) or a single
                            address (192.0.2.10)
                          messageExpression: "!self.contains(':') && self.matches('(^|[-. ])0[0-9]') ? 'must be a CIDR (192.0.2.0/26), a range (192.0.2.100-192.0.2.120) or a single address (192.0.2.10): remove the leading zero, which some programs read as octal' : self.contains('-') && self.contains('/') ? 'must be a CIDR (192.0.2.0/26), a range (192.0.2.100-192.0.2.120) or a single address (192.0.2.10): a range takes no prefix length' : 'must be a CIDR (192.0.2.0/26), a range (192.0.2.100-192.0.2.120) or a single address (192.0.2.10)'"
                          reason: FieldValueInvalid
                          rule: "(self.contains('-') ? isIP(self.substring(0, self.indexOf('-')).trim()) && isIP(self.substring(self.indexOf('-') + 1).trim()) : isIP(self) || isCIDR(self)) || self.matches('[,;]|[^ -~]|^ | $|[^- ] +[^- ]|- *[.]?[0-9a-fA-F]{1,4}$')"
                        - message: "a range must not mix address families: write the IPv4 and the IPv6 part as two entries"
                          reason: FieldValueInvalid
                          rule: "!self.contains('-') || [self.substring(0, self.indexOf('-')).trim()].all(a, [self.substring(self.indexOf('-') + 1).trim()].all(b, !isIP(a) || !isIP(b) || ip(a).family() == ip(b).family()))"
                        - message: "a range must start with its lower address: swap the two addresses"
                          reason: FieldValueInvalid
                          rule: "!self.contains('-') || [self.substring(0, self.indexOf('-')).trim()].all(a, [self.substring(self.indexOf('-') + 1).trim()].all(b, !isIP(a) || !isIP(b) || a.contains(':') || b.contains(':') || [a.split('.', 4), b.split('.', 4)].map(o, ((int(o[0]) * 256 + int(o[1])) * 256 + int(o[2])) * 256 + int(o[3])).isSorted()))"
                        - message: "a range must start with its lower address: swap the two addresses"
                          reason: FieldValueInvalid
                          rule: "!self.contains('-') || [self.substring(0, self.indexOf('-')).trim()].all(a, [self.substring(self.indexOf('-') + 1).trim()].all(b, !isIP(a) || !isIP(b) || a.contains('.') || a.lowerAscii() <= b.lowerAscii() || (a.indexOf(':') != 4 || b.indexOf(':') != 4 || cidr(a + '/16').containsIP(ip(b))) && (a.size() != b.size() || a.lastIndexOf(':') != b.lastIndexOf(':') || !cidr(a + '/112').containsIP(ip(b)))))"
                        - message: "must be unicast addresses: no multicast, loopback, link-local or unspecified ones"
                          reason: FieldValueInvalid
                          rule: "self.contains('-') ? [self.substring(0, self.indexOf('-')).trim(), self.substring(self.indexOf('-') + 1).trim()].all(a, !isIP(a) || ip(a).isGlobalUnicast()) : isIP(self) ? ip(self).isGlobalUnicast() : !isCIDR(self) || cidr(self).masked().ip().isGlobalUnicast()"
                      maxItems: 60
                      type: array
                    advertise:
                      description: "Whether the pool's addresses are announced. `Auto` announces them through the advertisements that select the pool; a pool in the stack gets an implicit advertisement if none selects it. `None` never announces them. Default: `Auto`."
                      enum:
                      - Auto
                      - None
                      type: string
                    allowNodeAddresses:
                      description: "Also allocates the pool's addresses that a node has on an interface. Such an address is not announced and cannot fail over. Services share it if their ports differ, and none gets it with one of the `protectedPorts`. Default: false."
                      type: boolean
                    autoAssign:
                      description: "Allocates addresses from this pool to Services that do not request a specific pool. Default: true."
                      type: boolean
                    avoidBuggyIPs:
                      description: "Skips IPv4 addresses that end in .0 or .255, which some old devices mistake for smurf attacks. Default: false."
                      type: boolean
                    exclude:
                      description: >-
                        The addresses, CIDRs or ranges within `addresses` that are never allocated,
                        such as those of routers and other hosts.
                      items:
                        maxLength: 160
                        type: string
                        x-kubernetes-validations:
                        - message: >-
                            must be a CIDR (192.0.2.0/26), a range (192.0.2.100-192.0.2.120) or a single
                            address (192.0.2.10)
                          messageExpression: "!self.contains(':') && self.matches('(^|[-. ])0[0-9]') ? 'must be a CIDR (192.0.2.0/26), a range (192.0.2.100-192.0.2.120) or a single address (192.0.2.10): remove the leading zero, which some programs read as octal' : self.contains('-') && self.contains('/') ? 'must be a CIDR (192.0.2.0/26), a range (192.0.2.100-192.0.2.120) or a single address (192.0.2.10): a range takes no prefix length' : 'must be a CIDR (192.0.2.0/26), a range (192.0.2.100-192.0.2.120) or a single address (192.0.2.10)'"
                          reason: FieldValueInvalid
                          rule: "(self.contains('-') ? isIP(self.substring(0, self.indexOf('-')).trim()) && isIP(self.substring(self.indexOf('-') + 1).trim()) : isIP(self) || isCIDR(self)) || self.matches('[,;]|[^ -~]|^ | $|[^- ] +[^- ]|- *[.]?[0-9a-fA-F]{1,4}$')"
                        - message: "a range must not mix address families: write the IPv4 and the IPv6 part as two entries"
                          reason: FieldValueInvalid
                          rule: "!self.contains('-') || [self.substring(0, self.indexOf('-')).trim()].all(a, [self.substring(self.indexOf('-') + 1).trim()].all(b, !isIP(a) || !isIP(b) || ip(a).family() == ip(b).family()))"
                        - message: "a range must start with its lower address: swap the two addresses"
                          reason: FieldValueInvalid
                          rule: "!self.contains('-') || [self.substring(0, self.indexOf('-')).trim()].all(a, [self.substring(self.indexOf('-') + 1).trim()].all(b, !isIP(a) || !isIP(b) || a.contains(':') || b.contains(':') || [a.split('.', 4), b.split('.', 4)].map(o, ((int(o[0]) * 256 + int(o[1])) * 256 + int(o[2])) * 256 + int(o[3])).isSorted()))"
                        - message: "a range must start with its lower address: swap the two addresses"
                          reason: FieldValueInvalid
                          rule: "!self.contains('-') || [self.substring(0, self.indexOf('-')).trim()].all(a, [self.substring(self.indexOf('-') + 1).trim()].all(b, !isIP(a) || !isIP(b) || a.contains('.') || a.lowerAscii() <= b.lowerAscii() || (a.indexOf(':') != 4 || b.indexOf(':') != 4 || cidr(a + '/16').containsIP(ip(b))) && (a.size() != b.size() || a.lastIndexOf(':') != b.lastIndexOf(':') || !cidr(a + '/112').containsIP(ip(b)))))"
                      maxItems: 60
                      type: array
                    name:
                      description: The name of this entry. It must be unique within the list.
                      maxLength: 253
                      type: string
                      x-kubernetes-validations:
                      - message: "must be a valid object name: lower case letters, digits, '-' and '.', such as production"
                        reason: FieldValueInvalid
                        rule: >-
                          self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                    paused:
                      description: "Stops allocating from the pool. Services keep the addresses that they already hold. Default: false."
                      type: boolean
                    protectedPorts:
                      description: "The ports that the nodes need, which no Service may take on a node's own address. The list replaces the default, and an empty one protects nothing. A Service that already holds such a port keeps it, with a warning. Default: TCP 22 (SSH), 2379 and 2380 (etcd), 6443 and 16443 (API server), 9345 (RKE2), 10250 (kubelet), 50000 and 50001 (Talos); UDP 4789 and 8472 (VXLAN), 51820, 51821 and 51871 (WireGuard), 3784 and 4784 (BFD); and the two `speakers.ports`."
                      items:
                        description: A port that the nodes need.
                        properties:
                          port:
                            description: The number of the port.
                            format: int32
                            maximum: 65535.0
                            minimum: 1.0
                            type: integer
                          protocol:
                            description: "The protocol of the port. Default: `TCP`."
                            enum:
                            - TCP
                            - UDP
                            - SCTP
                            type: string
                        required:
                        - port
                        type: object
                      maxItems: 100
                      type: array
                    reservations:
                      description: >-
                        Reserves addresses for specific Services. No other Service gets a reserved
                        address.
                      items:
                        description: Addresses that are reserved for one Service.
                        properties:
                          addresses:
                            description: >-
                              The reserved addresses, at most eight. An entry can list several, with commas.
                              The Service gets one of each family, unless it requests more.
                            items:
                              maxLength: 64
                              type: string
                              x-kubernetes-validations:
                              - message: must be an IPv4 or IPv6 address, such as 192.0.2.10 or 2001:db8::10
                                messageExpression: "!self.contains(':') && self.matches('(^|[-. ])0[0-9]') ? 'must be an IPv4 or IPv6 address, such as 192.0.2.10 or 2001:db8::10: remove the leading zero, which some programs read as octal' : self.contains('-') && self.contains('/') ? 'must be an IPv4 or IPv6 address, such as 192.0.2.10 or 2001:db8::10: a range takes no prefix length' : 'must be an IPv4 or IPv6 address, such as 192.0.2.10 or 2001:db8::10'"
                                reason: FieldValueInvalid
                                rule: isIP(self) || self.matches('[,;]|[^!-~]|/(32|128)$')
                            maxItems: 2
                            minItems: 1
                            type: array
                          service:
                            description: The Service, as `namespace/name`.
                            maxLength: 127
                            type: string
                            x-kubernetes-validations:
                            - message: must be namespace/name of a Service, such as web/shop
                              reason: FieldValueInvalid
                              rule: >-
                                self.matches('^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?/[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$')
                        required:
                        - addresses
                        - service
                        type: object
                      maxItems: 100
                      type: array
                      x-kubernetes-list-map-keys:
                      - service
                      x-kubernetes-list-type: map
                    serviceAllocation:
                      description: "Restricts the pool to certain namespaces or Services. Default: every Service may use it."
                      properties:
                        namespaceSelectors:
                          description: A namespace may also use the pool if it matches any of these selectors.
                          items:
                            description: >-
                              A label selector is a label query over a set of resources. The result of
                              matchLabels and matchExpressions are ANDed. An empty label selector matches all
                              objects. A null label selector matches no objects.
                            properties:
                              matchExpressions:
                                description: >-
                                  matchExpressions is a list of label selector requirements. The requirements are
                                  ANDed.
                                items:
                                  description: >-
                                    A label selector requirement is a selector that contains values, a key, and an
                                    operator that relates the key and values.
                                  properties:
                                    key:
                                      description: key is the label key that the selector applies to.
                                      type: string
                                    operator:
                                      description: >-
                                        operator represents a key's relationship to a set of values. Valid operators
                                        are In, NotIn, Exists and DoesNotExist.
                                      enum:
                                      - In
                                      - NotIn
                                      - Exists
                                      - DoesNotExist
                                      type: string
                                    values:
                                      description: >-
                                        values is an array of string values. If the operator is In or NotIn, the values
                                        array must be non-empty. If the operator is Exists or DoesNotExist, the values
                                        array must be empty. This array is replaced during a strategic merge patch.
                                      items:
                                        type: string
                                      type: array
                                  required:
                                  - key
                                  - operator
                                  type: object
                                type: array
                              matchLabels:
                                additionalProperties:
                                  type: string
                                description: >-
                                  matchLabels is a map of {key,value} pairs. A single {key,value} in the
                                  matchLabels map is equivalent to an element of matchExpressions, whose key field is
                                  "key", the operator is "In", and the values array contains only "value". The
                                  requirements are ANDed.
                                type: object
                            type: object
                            x-kubernetes-map-type: atomic
                          type: array
                        namespaces:
                          description: >-
                            The names of the namespaces that may use the pool. If this and
                            `namespaceSelectors` are empty, all namespaces may.
                          items:
                            maxLength: 63
                            pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                            type: string
                          type: array
                          x-kubernetes-list-type: set
                        priority:
                          description: "The order in which restricted pools are tried: the lowest number first, but 0 last. Default: 0."
                          format: int32
                          type: integer
                        quota:
                          description: "The maximum number of addresses, IPv4 and IPv6 together, that the Services of one namespace may hold from this pool. Default: no limit."
                          format: int32
                          maximum: 2147483647.0
                          minimum: 1.0
                          type: integer
                        serviceSelectors:
                          description: "A Service in an allowed namespace may use the pool if it matches any of these selectors. Default: all Services."
                          items:
                            description: >-
                              A label selector is a label query over a set of resources. The result of
                              matchLabels and matchExpressions are ANDed. An empty label selector matches all
                              objects. A null label selector matches no objects.
                            properties:
                              matchExpressions:
                                description: >-
                                  matchExpressions is a list of label selector requirements. The requirements are
                                  ANDed.
                                items:
                                  description: >-
                                    A label selector requirement is a selector that contains values, a key, and an
                                    operator that relates the key and values.
                                  properties:
                                    key:
                                      description: key is the label key that the selector applies to.
                                      type: string
                                    operator:
                                      description: >-
                                        operator represents a key's relationship to a set of values. Valid operators
                                        are In, NotIn, Exists and DoesNotExist.
                                      enum:
                                      - In
                                      - NotIn
                                      - Exists
                                      - DoesNotExist
                                      type: string
                                    values:
                                      description: >-
                                        values is an array of string values. If the operator is In or NotIn, the values
                                        array must be non-empty. If the operator is Exists or DoesNotExist, the values
                                        array must be empty. This array is replaced during a strategic merge patch.
                                      items:
                                        type: string
                                      type: array
                                  required:
                                  - key
                                  - operator
                                  type: object
                                type: array
                              matchLabels:
                                additionalProperties:
                                  type: string
                                description: >-
                                  matchLabels is a map of {key,value} pairs. A single {key,value} in the
                                  matchLabels map is equivalent to an element of matchExpressions, whose key field is
                                  "key", the operator is "In", and the values array contains only "value". The
                                  requirements are ANDed.
                                type: object
                            type: object
                            x-kubernetes-map-type: atomic
                          type: array
                      type: object
                  required:
                  - name
                  type: object
                maxItems: 100
                type: array
                x-kubernetes-list-map-keys:
                - name
                x-kubernetes-list-type: map
              profile:
                description: "The protections to turn on. A field that is set wins over the profile. `Recommended`: `rollout: Guarded` and `fastFailover.paths`, and only a preferred node preempts. `Production`: also `requireApproval`, `nodeRules`, `fastFailover.pods` and `speakers.drainOn.cordon`, for which the install must grant two privileges. Default: `Recommended`."
                enum:
                - Recommended
                - Production
                type: string
              reachabilityProbes:
                description: "Lets the speakers send TCP SYNs to each Service through each other's nodes, and report the result in the Service's condition `lbstack.dev/Reachable`. Default: true."
                type: boolean
              readyPolicy:
                description: "Which problems make the stack not Ready. `Lenient`: only failures of the load balancer itself. `Strict`: exhausted pools too. Default: `Lenient`."
                enum:
                - Lenient
                - Strict
                type: string
              requireApproval:
                description: "Widens the guard to every change that can take an address from a Service, stop an announcement, remove a peer or turn this field off, even if no Service is affected yet. It also overrides `onDeletion: Clear`. Default: false."
                type: boolean
              rollout:
                description: "How a change reaches the speakers. `Staged`: an edit that resets BGP sessions goes to one node first, and the others follow once it works there. `Guarded`: the operator also holds back a change that takes a subnet or a router from an address in use, or that announces a hidden Service. `Immediate`: all nodes change at once. Default: `Guarded`."
                enum:
                - Staged
                - Guarded
                - Immediate
                type: string
              speakers:
                description: The settings of the speakers and their DaemonSet.
                properties:
                  affinity:
                    description: The affinity of the speaker pods, in the format of a pod's `spec.affinity`.
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                  annotations:
                    additionalProperties:
                      type: string
                    description: Further annotations of the speaker pods.
                    type: object
                  controlPlane:
                    description: "Runs speakers on control-plane nodes too. Default: true."
                    type: boolean
                  drainOn:
                    description: "The Node states that move a node's addresses to other nodes. Default: only the annotation or label `lbstack.dev/drain` does."
                    properties:
                      cordon:
                        description: "Drains a node when it is cordoned, which is the first step of `kubectl drain`. Default: false."
                        type: boolean
                      taints:
                        description: >-
                          Drains a node that has a taint with one of these keys, such as
                          `karpenter.sh/disrupted`, regardless of its value and effect.
                        items:
                          maxLength: 317
                          type: string
                          x-kubernetes-validations:
                          - message: must be a taint key without value or effect, such as karpenter.sh/disrupted
                            reason: FieldValueInvalid
                            rule: >-
                              self.matches('^([a-z0-9]([-.a-z0-9]*[a-z0-9])?/)?[A-Za-z0-9]([-._A-Za-z0-9]{0,61}[A-Za-z0-9])?$')
                        maxItems: 64
                        type: array
                        x-kubernetes-list-type: set
                    type: object
                  excludeInterfaces:
                    description: >-
                      Regular expressions of interface names never to answer on, in addition to lo
                      and the prefixes docker, cbr, dummy, virbr, veth, cali, tunl, flannel, kube-ipvs,
                      cni, nodelocaldns and lxc.
                    items:
                      maxLength: 256
                      type: string
                      x-kubernetes-validations:
                      - message: must be a regular expression, such as ^tun[0-9]+$
                        reason: FieldValueInvalid
                        rule: "''.matches(self) ? true : true"
                    maxItems: 64
                    type: array
                  ignoreExcludeLabel:
                    description: "Lets nodes labelled `node.kubernetes.io/exclude-from-external-load-balancers` announce. Default: false."
                    type: boolean
                  image:
                    description: "The container image of the speakers. Default: the operator's image."
                    type: string
                  imagePullSecrets:
                    description: The Secrets for pulling the image.
                    items:
                      description: >-
                        LocalObjectReference contains enough information to let you locate the
                        referenced object inside the same namespace.
                      properties:
                        name:
                          description: "Name of the referent. This field is effectively required, but due to backwards compatibility is allowed to be empty. Instances of this type with an empty value here are almost certainly wrong. More info: https://kubernetes.io/docs/concepts/overview/working-with-objects/names/#names"
                          type: string
                      required:
                      - name
                      type: object
                    type: array
                  labels:
                    additionalProperties:
                      type: string
                    description: Further labels of the speaker pods.
                    type: object
                  logLevel:
                    description: "The log level of the speakers: `error`, `warn`, `info`, `debug` or `trace`. Default: `info`."
                    enum:
                    - error
                    - warn
                    - info
                    - debug
                    - trace
                    type: string
                  metricsTLSSecret:
                    description: "The name of a Secret in the operator's namespace with `tls.crt`, `tls.key` and `ca.crt`. The metrics port then uses TLS, and needs a client certificate of that CA. It is closed while the Secret is missing or invalid. Default: plain HTTP."
                    maxLength: 253
                    type: string
                  nodeSelector:
                    additionalProperties:
                      type: string
                    description: Runs speakers only on the nodes that have these labels.
                    type: object
                  ports:
                    description: The ports that the speakers open on their nodes.
                    properties:
                      gossip:
                        description: "The UDP port with which speakers detect node failures. Addresses may move while a change rolls out. Default: 7945."
                        format: int32
                        maximum: 65535.0
                        minimum: 1.0
                        type: integer
                      metrics:
                        description: "The TCP port for metrics, or 0 for none. Default: 7947, which avoids MetalLB's ports 9120 and 7946."
                        format: int32
                        maximum: 65535.0
                        minimum: 0.0
                        type: integer
                    type: object
                  preempt:
                    description: "Whether a node that joins or returns takes over the layer-2 addresses for which it wins the election. If false, the current owner keeps them. Default: only a node with a higher weight in `preferredNodeSelectors` takes them over, and an address prefers a node with its pods."
                    type: boolean
                  priorityClassName:
                    description: "The priority class of the speaker pods. Default: `system-node-critical`."
                    type: string
                  resources:
                    description: "The resources of the speaker container. Default: requests of 250m CPU and 32Mi, and a limit of 256Mi. A lower CPU request or any CPU limit can delay heartbeats and BFD packets on a busy node, and a request below 28m can get the cgroup weight of a best-effort pod. A rollout runs two speakers on a node for a moment."
                    properties:
                      claims:
                        description: >-
                          Claims lists the names of resources, defined in spec.resourceClaims, that are
                          used by this container. This is an alpha field and requires enabling the
                          DynamicResourceAllocation feature gate. This field is immutable. It can only be set for
                          containers.
                        items:
                          description: ResourceClaim references one entry in PodSpec.ResourceClaims.
                          properties:
                            name:
                              description: >-
                                Name must match the name of one entry in pod.spec.resourceClaims of the Pod
                                where this field is used. It makes that resource available inside a container.
                              type: string
                            request:
                              description: >-
                                Request is the name chosen for a request in the referenced claim. If empty,
                                everything from the claim is made available, otherwise only the result of this
                                request.
                              type: string
                          required:
                          - name
                          type: object
                        type: array
                      limits:
                        additionalProperties:
                          description: A quantity such as `100m` or `64Mi`.
                          x-kubernetes-int-or-string: true
                        description: "Limits describes the maximum amount of compute resources allowed. More info: https://kubernetes.io/docs/concepts/configuration/manage-resources-containers/"
                        type: object
                      requests:
                        additionalProperties:
                          description: A quantity such as `100m` or `64Mi`.
                          x-kubernetes-int-or-string: true
                        description: "Requests describes the minimum amount of compute resources required. If Requests is omitted for a container, it defaults to Limits if that is explicitly specified, otherwise to an implementation-defined value. Requests cannot exceed Limits. More info: https://kubernetes.io/docs/concepts/configuration/manage-resources-containers/"
                        type: object
                    type: object
                  tolerations:
                    description: >-
                      Further tolerations of the speaker pods. They already tolerate the taints of
                      control-plane nodes and of unhealthy nodes. With `apiServer`, they also tolerate
                      `CriticalAddonsOnly` and `node-role.kubernetes.io/etcd`.
                    items:
                      description: >-
                        The pod this Toleration is attached to tolerates any taint that matches the
                        triple <key,value,effect> using the matching operator <operator>.
                      properties:
                        effect:
                          description: >-
                            Effect indicates the taint effect to match. Empty means match all taint
                            effects. When specified, allowed values are NoSchedule, PreferNoSchedule and NoExecute.
                          type: string
                        key:
                          description: >-
                            Key is the taint key that the toleration applies to. Empty means match all
                            taint keys. If the key is empty, operator must be Exists; this combination means to
                            match all values and all keys.
                          type: string
                        operator:
                          description: >-
                            Operator represents a key's relationship to the value. Valid operators are
                            Exists and Equal. Defaults to Equal. Exists is equivalent to wildcard for value, so
                            that a pod can tolerate all taints of a particular category.
                          type: string
                        tolerationSeconds:
                          description: >-
                            TolerationSeconds represents the period of time the toleration (which must be
                            of effect NoExecute, otherwise this field is ignored) tolerates the taint. By
                            default, it is not set, which means tolerate the taint forever (do not evict). Zero
                            and negative values will be treated as 0 (evict immediately) by the system.
                          format: int64
                          type: integer
                        value:
                          description: >-
                            Value is the taint value the toleration matches to. If the operator is Exists,
                            the value should be empty, otherwise just a regular string.
                          type: string
                      type: object
                    type: array
                  updateStrategy:
                    description: "The update strategy of the DaemonSet. Default: a rolling update with `maxSurge: 1`, which starts the new speaker before it stops the old one."
                    properties:
                      rollingUpdate:
                        description: Rolling update config params. Present only if type = "RollingUpdate".
                        properties:
                          maxSurge:
                            description: "The maximum number of nodes with an existing available DaemonSet pod that can have an updated DaemonSet pod during during an update. Value can be an absolute number (ex: 5) or a percentage of desired pods (ex: 10%). This can not be 0 if MaxUnavailable is 0. Absolute number is calculated from percentage by rounding up to a minimum of 1. Default value is 0. Example: when this is set to 30%, at most 30% of the total number of nodes that should be running the daemon pod (i.e. status.desiredNumberScheduled) can have their a new pod created before the old pod is marked as deleted. The update starts by launching new pods on 30% of nodes. Once an updated pod is available (Ready for at least minReadySeconds) the old DaemonSet pod on that node is marked deleted. If the old pod becomes unavailable for any reason (Ready transitions to false, is evicted, or is drained) an updated pod is immediatedly created on that node without considering surge limits. Allowing surge implies the possibility that the resources consumed by the daemonset on any given node can double if the readiness check fails, and so resource intensive daemonsets should take into account that they may cause evictions during disruption."
                            x-kubernetes-int-or-string: true
                          maxUnavailable:
                            description: "The maximum number of DaemonSet pods that can be unavailable during the update. Value can be an absolute number (ex: 5) or a percentage of total number of DaemonSet pods at the start of the update (ex: 10%). Absolute number is calculated from percentage by rounding up. This cannot be 0 if MaxSurge is 0 Default value is 1. Example: when this is set to 30%, at most 30% of the total number of nodes that should be running the daemon pod (i.e. status.desiredNumberScheduled) can have their pods stopped for an update at any given time. The update starts by stopping at most 30% of those DaemonSet pods and then brings up new DaemonSet pods in their place. Once the new pods are available, it then proceeds onto other DaemonSet pods, thus ensuring that at least 70% of original number of DaemonSet pods are available at all times during the update."
                            x-kubernetes-int-or-string: true
                        type: object
                      type:
                        description: >-
                          Type of daemon set update. Can be "RollingUpdate" or "OnDelete". Default is
                          RollingUpdate.
                        type: string
                    type: object
                type: object
              suspend:
                description: "Freezes the configuration, including BGP passwords. Addresses are still allocated and announced. Default: false."
                type: boolean
              valuesFrom:
                description: >-
                  The ConfigMaps that supply further fields of this spec, except `valuesFrom` and
                  `suspend`. They are merged in order, and the spec itself comes last. Maps merge,
                  lists of named entries merge by name, and other values are replaced. A key
                  without a value is unset, and an unknown key stalls the stack.
                items:
                  description: A reference to a ConfigMap with values for the stack.
                  properties:
                    kind:
                      description: The kind of the referenced object. Only `ConfigMap` is supported.
                      enum:
                      - ConfigMap
                      type: string
                    name:
                      description: The name of the ConfigMap, in the stack's namespace.
                      maxLength: 253
                      type: string
                      x-kubernetes-validations:
                      - message: "must be a valid object name: lower case letters, digits, '-' and '.', such as production"
                        reason: FieldValueInvalid
                        rule: >-
                          self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                    optional:
                      description: "Ignores this reference if the ConfigMap or the key is missing. Default: false."
                      type: boolean
                    valuesKey:
                      description: "The key that holds the values as YAML. Default: `values.yaml`."
                      maxLength: 253
                      type: string
                  required:
                  - name
                  type: object
                maxItems: 16
                type: array
            type: object
          status:
            default:
              observedGeneration: -1
            description: The state of a stack, as the operator reports it.
            properties:
              conditions:
                description: The conditions of the stack. They follow the kstatus conventions.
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
                description: The active configuration.
                properties:
                  digest:
                    description: The SHA-256 of the configuration's content.
                    type: string
                  number:
                    description: The number of the configuration. It increases with every change.
                    format: int64
                    minimum: 0.0
                    type: integer
                required:
                - digest
                - number
                type: object
              history:
                description: The last five configurations, newest first.
                items:
                  description: A configuration that is or was active.
                  properties:
                    digest:
                      description: The SHA-256 of the configuration's content.
                      type: string
                    firstReconciled:
                      description: The time when the configuration became active.
                      format: date-time
                      type: string
                    revision:
                      description: The revision that introduced the configuration, if Flux applied it.
                      type: string
                  required:
                  - digest
                  type: object
                type: array
              inventory:
                description: >-
                  The objects that the operator created for this stack, and deletes when they are
                  no longer needed.
                properties:
                  entries:
                    description: One entry for each object.
                    items:
                      description: One object that the operator created for a stack.
                      properties:
                        id:
                          description: >-
                            The identity of the object, in Flux's format
                            `<namespace>_<name>_<group>_<kind>`.
                          type: string
                        v:
                          description: The API version of the object.
                          type: string
                      required:
                      - id
                      - v
                      type: object
                    type: array
                type: object
              lacksNetAdmin:
                description: "`spec.nodeRules` has no effect, because the install does not allow the speakers the capability `NET_ADMIN`."
                type: boolean
              lastHandledReconcileAt:
                description: >-
                  The last value of the annotation `reconcile.fluxcd.io/requestedAt` that the
                  operator handled.
                type: string
              lastReadyGeneration:
                description: >-
                  The latest generation of the spec that has been Ready. If it is the present
                  one, no edit of the stack has caused a failure.
                format: int64
                type: integer
              nodesDown:
                description: The first 200 nodes for which the condition `Degraded` reports `NodeDown`.
                items:
                  type: string
                type: array
              observedGeneration:
                description: >-
                  The generation of the spec that this status describes, or -1 before the first
                  reconciliation.
                format: int64
                type: integer
              peers:
                description: The first 200 active BGP peers.
                items:
                  description: The state of an active BGP peer.
                  properties:
                    name:
                      description: The name of the peer.
                      type: string
                    sessions:
                      description: The number of sessions with this peer, as `established/desired`.
                      type: string
                  required:
                  - name
                  type: object
                type: array
                x-kubernetes-list-map-keys:
                - name
                x-kubernetes-list-type: map
              pools:
                description: The first 200 active pools.
                items:
                  description: The state of an active pool.
                  properties:
                    advertisedBy:
                      description: >-
                        The names of the advertisements that announce the pool. For an implicit one, it
                        also gives the reason.
                      type: string
                    assignedIPv4:
                      description: The number of IPv4 addresses that Services hold.
                      format: int64
                      type: integer
                    assignedIPv6:
                      description: The number of IPv6 addresses that Services hold.
                      format: int64
                      type: integer
                    availableIPv4:
                      description: The number of IPv4 addresses that can still be allocated.
                      format: int64
                      type: integer
                    availableIPv6:
                      description: The number of IPv6 addresses that can still be allocated.
                      format: int64
                      type: integer
                    blocked:
                      description: "The number of addresses that cannot be allocated because they are in use: Node addresses, external IPs, addresses of another controller's Services, and the network and broadcast addresses of subnets. It is absent if zero."
                      format: int64
                      type: integer
                    draining:
                      description: >-
                        The number of addresses that were removed from the pool but that Services still
                        hold. It is absent if zero.
                      format: int64
                      type: integer
                    name:
                      description: The name of the pool.
                      type: string
                    origin:
                      description: "Where the pool is defined: `Stack`, `Direct` for an IPAddressPool object, or `MetalLB` for one of `metallb.io`."
                      type: string
                    reserved:
                      description: The number of reserved addresses. It is absent if zero.
                      format: int64
                      type: integer
                    resting:
                      description: >-
                        The number of available addresses that are retained for their last holder. It
                        is absent if zero.
                      format: int64
                      type: integer
                    totalIPv4:
                      description: >-
                        The number of IPv4 addresses in the pool, allocated or not. All counts are
                        capped at 2^63-1.
                      format: int64
                      type: integer
                    totalIPv6:
                      description: The number of IPv6 addresses in the pool, allocated or not.
                      format: int64
                      type: integer
                  required:
                  - name
                  type: object
                type: array
                x-kubernetes-list-map-keys:
                - name
                x-kubernetes-list-type: map
              source:
                description: The Flux object that applied the stack. It is absent without Flux.
                properties:
                  kind:
                    description: "The kind of the Flux object: `Kustomization` or `HelmRelease`."
                    type: string
                  name:
                    description: The name of the Flux object.
                    type: string
                  namespace:
                    description: The namespace of the Flux object.
                    type: string
                  revision:
                    description: The revision that was applied, in Flux's format, such as `main@sha1:…`.
                    type: string
                required:
                - kind
                - name
                - namespace
                type: object
              steps:
                description: The steps of the last reconciliation, in order.
                items:
                  description: One step of a reconciliation.
                  properties:
                    lastTransitionTime:
                      description: The time when `status` last changed.
                      format: date-time
                      type: string
                    message:
                      description: What the step did, or what it is waiting for.
                      type: string
                    name:
                      description: The name of the step.
                      type: string
                    status:
                      description: "The state of the step: `Pending`, `Progressing`, `Succeeded` or `Failed`."
                      type: string
                  required:
                  - name
                  - status
                  type: object
                type: array
                x-kubernetes-list-map-keys:
                - name
                x-kubernetes-list-type: map
              summary:
                description: The values that `kubectl get` shows.
                properties:
                  peers:
                    description: The number of BGP sessions, as `established/desired`.
                    type: string
                  pools:
                    description: The number of active pools.
                    type: string
                  speakers:
                    description: The number of speakers, as `ready/desired`.
                    type: string
                type: object
            type: object
        required:
        - spec
        title: LoadBalancerStack
        type: object
    served: true
    storage: true
    subresources:
      status: {}
