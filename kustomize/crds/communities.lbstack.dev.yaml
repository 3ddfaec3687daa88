# Generated from the types in crds/src by `make crds`; a test fails when this file is stale. Change the types instead.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    lbstack.dev/crd-number: "12"
  name: communities.lbstack.dev
spec:
  group: lbstack.dev
  names:
    categories:
    - lbstack
    kind: Community
    plural: communities
    shortNames:
    - lbcommunity
    singular: community
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.communities[*].name
      name: Communities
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
        description: Names for BGP communities, to be used in BGPAdvertisements.
        properties:
          spec:
            default: {}
            description: Aliases of BGP communities.
            properties:
              communities:
                description: >-
                  The aliases. Each name must be unique across all Community objects and the
                  stack.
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
                  - value
                  type: object
                maxItems: 200
                type: array
                x-kubernetes-list-map-keys:
                - name
                x-kubernetes-list-type: map
            type: object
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
        title: Community
        type: object
    served: true
    storage: true
    subresources:
      status: {}
