# Generated from the types in crds/src by `make crds`; a test fails when this file is stale. Change the types instead.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    lbstack.dev/crd-number: "12"
  name: bfdprofiles.lbstack.dev
spec:
  group: lbstack.dev
  names:
    categories:
    - lbstack
    kind: BFDProfile
    plural: bfdprofiles
    shortNames:
    - lbbfd
    singular: bfdprofile
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.passiveMode
      name: Passive Mode
      type: boolean
    - jsonPath: .spec.transmitInterval
      name: Transmit Interval
      type: integer
    - jsonPath: .spec.receiveInterval
      name: Receive Interval
      type: integer
    - jsonPath: .spec.detectMultiplier
      name: Multiplier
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
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: The timers of BFD sessions. A BGP peer refers to a profile by name.
        properties:
          spec:
            default: {}
            description: The timers of BFD sessions.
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
        title: BFDProfile
        type: object
    served: true
    storage: true
    subresources:
      status: {}
