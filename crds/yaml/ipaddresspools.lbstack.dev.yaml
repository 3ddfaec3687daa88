# Generated from the types in crds/src by `make crds`; a test fails when this file is stale. Change the types instead.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    lbstack.dev/crd-number: "12"
  name: ipaddresspools.lbstack.dev
spec:
  group: lbstack.dev
  names:
    categories:
    - lbstack
    kind: IPAddressPool
    plural: ipaddresspools
    shortNames:
    - lbpool
    singular: ipaddresspool
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .status.summary.assigned
      name: Assigned
      type: string
    - jsonPath: .status.summary.available
      name: Available
      type: string
    - jsonPath: .status.draining
      name: Draining
      type: integer
    - jsonPath: .status.resting
      name: Resting
      priority: 1
      type: integer
    - jsonPath: .status.reserved
      name: Reserved
      priority: 1
      type: integer
    - jsonPath: .status.blocked
      name: Blocked
      priority: 1
      type: integer
    - jsonPath: .spec.autoAssign
      name: Auto Assign
      priority: 1
      type: boolean
    - jsonPath: .spec.avoidBuggyIPs
      name: Avoid Buggy IPs
      priority: 1
      type: boolean
    - jsonPath: .spec.paused
      name: Paused
      priority: 1
      type: boolean
    - jsonPath: .spec.addresses
      name: Addresses
      priority: 1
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
        description: Addresses that can be allocated to Services of type LoadBalancer.
        properties:
          spec:
            description: >-
              The addresses that can be allocated to Services, and the rules for allocating
              them.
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
                maxItems: 1024
                minItems: 1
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
                default: true
                description: "Allocates addresses from this pool to Services that do not request a specific pool. Default: true."
                type: boolean
              avoidBuggyIPs:
                default: false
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
                maxItems: 1024
                type: array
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
                      maxItems: 8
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
            - addresses
            type: object
          status:
            default:
              observedGeneration: -1
            description: The state of a pool, as the operator reports it.
            properties:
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
                description: "The number of addresses that cannot be allocated because they are in use: Node addresses, external IPs, addresses of another controller's Services, and the network and broadcast addresses of subnets."
                format: int64
                type: integer
              conditions:
                description: The conditions of the pool. They follow the kstatus conventions.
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
              draining:
                description: >-
                  The number of addresses that were removed from the pool but that Services still
                  hold.
                format: int64
                type: integer
              observedGeneration:
                description: >-
                  The generation of the spec that this status describes, or -1 before the first
                  reconciliation.
                format: int64
                type: integer
              reserved:
                description: The number of addresses that `reservations` reserves.
                format: int64
                type: integer
              resting:
                description: >-
                  The number of available addresses that are retained for their last holder.
                  Other Services get them only when no other address is free.
                format: int64
                type: integer
              summary:
                description: The values that `kubectl get` shows.
                properties:
                  assigned:
                    description: "The number of allocated addresses: `3`, or `3 v4, 1 v6` if the pool has both families."
                    type: string
                  available:
                    description: >-
                      The number of available addresses, in the same format as `assigned`. Large
                      numbers appear as `>999999`.
                    type: string
                type: object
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
            type: object
        required:
        - spec
        title: IPAddressPool
        type: object
    served: true
    storage: true
    subresources:
      status: {}
