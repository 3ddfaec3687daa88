# Generated from the types in crds/src by `make crds`; a test fails when this file is stale. Change the types instead.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    lbstack.dev/crd-number: "12"
  name: bgppeers.lbstack.dev
spec:
  group: lbstack.dev
  names:
    categories:
    - lbstack
    kind: BGPPeer
    plural: bgppeers
    shortNames:
    - lbpeer
    singular: bgppeer
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.peerAddress
      name: Address
      type: string
    - jsonPath: .spec.peerASN
      name: ASN
      type: string
    - jsonPath: .spec.bfdProfile
      name: BFD Profile
      type: string
    - jsonPath: .spec.ebgpMultiHop
      name: Multi Hops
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
        description: A router that the speakers open BGP sessions to.
        properties:
          spec:
            description: The settings of the BGP sessions between the nodes and one router.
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
                default: false
                description: Deprecated. As in MetalLB, it is accepted and ignored.
                type: boolean
              dualStackAddressFamily:
                default: false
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
                default: 179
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
            - myASN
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
            - message: "one of peerASN and dynamicASN is required: set peerASN to the router's AS number"
              reason: FieldValueRequired
              rule: has(self.peerASN) || has(self.dynamicASN)
            - message: "one of peerAddress, interface and defaultGateway is required: set peerAddress to the router's address"
              reason: FieldValueRequired
              rule: has(self.peerAddress) || has(self.interface) || has(self.defaultGateway)
            - message: "a link-local peerAddress needs its interface: set interface, or write the address like fe80::1%eth0"
              reason: FieldValueRequired
              rule: "!has(self.peerAddress) || has(self.interface) || !self.peerAddress.matches('^[fF][eE][89abAB][0-9a-fA-F]:[^%]*$')"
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
          status:
            default:
              observedGeneration: -1
            description: Reports whether the object is part of the active configuration.
            properties:
              conditions:
                description: The conditions of the object. They follow the kstatus conventions.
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
              observedGeneration:
                description: >-
                  The generation of the spec that this status describes, or -1 before the first
                  reconciliation.
                format: int64
                type: integer
            type: object
        required:
        - spec
        title: BGPPeer
        type: object
    served: true
    storage: true
    subresources:
      status: {}
