# Generated from the types in crds/src by `make crds`; a test fails when this file is stale. Change the types instead.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    lbstack.dev/crd-number: "12"
  name: bgpadvertisements.lbstack.dev
spec:
  group: lbstack.dev
  names:
    categories:
    - lbstack
    kind: BGPAdvertisement
    plural: bgpadvertisements
    shortNames:
    - lbbgp
    singular: bgpadvertisement
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.ipAddressPools
      name: IPAddressPools
      type: string
    - jsonPath: .spec.ipAddressPoolSelectors
      name: IPAddressPool Selectors
      type: string
    - jsonPath: .spec.peers
      name: Peers
      type: string
    - jsonPath: .spec.nodeSelectors
      name: Node Selectors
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
        description: Announces pools to routers with BGP.
        properties:
          spec:
            default: {}
            description: >-
              Selects the addresses that are announced with BGP, and sets the attributes of
              their routes.
            properties:
              aggregationLength:
                default: 32
                description: "The prefix length of IPv4 routes, 1 to 32. A value below 32 announces the enclosing prefix, which must not be larger than any range of the pool. A `Local` Service gets its host route too. Default: 32."
                format: int32
                maximum: 32.0
                minimum: 1.0
                type: integer
              aggregationLengthV6:
                default: 128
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
            type: object
            x-kubernetes-validations:
            - fieldPath: .serviceSelectors
              message: "an aggregate cannot be limited to some Services: leave aggregationLength at 32 and aggregationLengthV6 at 128, or remove serviceSelectors"
              reason: FieldValueInvalid
              rule: "!has(self.serviceSelectors) || self.serviceSelectors.size() == 0 || ((!has(self.aggregationLength) || self.aggregationLength == 32) && (!has(self.aggregationLengthV6) || self.aggregationLengthV6 == 128))"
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
        title: BGPAdvertisement
        type: object
    served: true
    storage: true
    subresources:
      status: {}
