# Refuses a metallb.io object in the operator's namespace that breaks a rule or a bound of the same kind of lbstack.dev.
# Generated from crds/src/schema by `make crds`. Change the rules there instead.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: lbstack-operator-metallb-objects
spec:
  failurePolicy: Ignore
  matchConditions:
  - expression: oldObject == null || dyn(object).?spec != dyn(oldObject).?spec
    name: new-spec
  - expression: >-
      authorizer.serviceAccount(request.namespace,
      'lbstack-operator').group('metallb.io').resource('ipaddresspools').namespace(request.namespace).check('list').allowed()
    name: in-the-operators-namespace
  matchConstraints:
    resourceRules:
    - apiGroups:
      - metallb.io
      apiVersions:
      - v1beta1
      - v1beta2
      operations:
      - CREATE
      - UPDATE
      resources:
      - ipaddresspools
      - l2advertisements
      - bgpadvertisements
      - bgppeers
      - bfdprofiles
      - communities
  validations:
  - expression: "request.kind.kind != 'IPAddressPool' || ([dyn(object).?spec.?addresses].filter(it, it.hasValue()).map(it, it.value()) + [[]])[0].filter(it, !string(it).matches('^(0+(ms|s|m|h)?)*$')).all(self, (self.contains('-') ? isIP(self.substring(0, self.indexOf('-')).trim()) && isIP(self.substring(self.indexOf('-') + 1).trim()) : isIP(self) || isCIDR(self)) || self.matches('[,;]|[^ -~]|^ | $|[^- ] +[^- ]|- *[.]?[0-9a-fA-F]{1,4}$'))"
    message: "spec.addresses: must be a CIDR (192.0.2.0/26), a range (192.0.2.100-192.0.2.120) or a single address (192.0.2.10)"
    messageExpression: "'spec.addresses: ' + strings.quote(string(([dyn(object).?spec.?addresses].filter(it, it.hasValue()).map(it, it.value()) + [[]])[0].filter(it, !string(it).matches('^(0+(ms|s|m|h)?)*$')).filter(self, !((self.contains('-') ? isIP(self.substring(0, self.indexOf('-')).trim()) && isIP(self.substring(self.indexOf('-') + 1).trim()) : isIP(self) || isCIDR(self)) || self.matches('[,;]|[^ -~]|^ | $|[^- ] +[^- ]|- *[.]?[0-9a-fA-F]{1,4}$')))[0])) + \": must be a CIDR (192.0.2.0/26), a range (192.0.2.100-192.0.2.120) or a single address (192.0.2.10)\""
    reason: Invalid
  - expression: >-
      request.kind.kind != 'IPAddressPool' ||
      ([dyn(object).?spec.?addresses].filter(it, it.hasValue()).map(it, it.value()) + [[]])[0].filter(it,
      !string(it).matches('^(0+(ms|s|m|h)?)*$')).all(self, !self.contains('-') || [self.substring(0,
      self.indexOf('-')).trim()].all(a, [self.substring(self.indexOf('-') + 1).trim()].all(b,
      !isIP(a) || !isIP(b) || ip(a).family() == ip(b).family())))
    message: "spec.addresses: a range must not mix address families: write the IPv4 and the IPv6 part as two entries"
    messageExpression: "'spec.addresses: ' + strings.quote(string(([dyn(object).?spec.?addresses].filter(it, it.hasValue()).map(it, it.value()) + [[]])[0].filter(it, !string(it).matches('^(0+(ms|s|m|h)?)*$')).filter(self, !(!self.contains('-') || [self.substring(0, self.indexOf('-')).trim()].all(a, [self.substring(self.indexOf('-') + 1).trim()].all(b, !isIP(a) || !isIP(b) || ip(a).family() == ip(b).family()))))[0])) + \": a range must not mix address families: write the IPv4 and the IPv6 part as two entries\""
    reason: Invalid
  - expression: >-
      request.kind.kind != 'IPAddressPool' ||
      ([dyn(object).?spec.?addresses].filter(it, it.hasValue()).map(it, it.value()) + [[]])[0].filter(it,
      !string(it).matches('^(0+(ms|s|m|h)?)*$')).all(self, !self.contains('-') || [self.substring(0,
      self.indexOf('-')).trim()].all(a, [self.substring(self.indexOf('-') + 1).trim()].all(b,
      !isIP(a) || !isIP(b) || a.contains(':') || b.contains(':') || [a.split('.', 4),
      b.split('.', 4)].map(o, ((int(o[0]) * 256 + int(o[1])) * 256 + int(o[2])) * 256 +
      int(o[3])).isSorted())))
    message: "spec.addresses: a range must start with its lower address: swap the two addresses"
    messageExpression: "'spec.addresses: ' + strings.quote(string(([dyn(object).?spec.?addresses].filter(it, it.hasValue()).map(it, it.value()) + [[]])[0].filter(it, !string(it).matches('^(0+(ms|s|m|h)?)*$')).filter(self, !(!self.contains('-') || [self.substring(0, self.indexOf('-')).trim()].all(a, [self.substring(self.indexOf('-') + 1).trim()].all(b, !isIP(a) || !isIP(b) || a.contains(':') || b.contains(':') || [a.split('.', 4), b.split('.', 4)].map(o, ((int(o[0]) * 256 + int(o[1])) * 256 + int(o[2])) * 256 + int(o[3])).isSorted()))))[0])) + \": a range must start with its lower address: swap the two addresses\""
    reason: Invalid
  - expression: >-
      request.kind.kind != 'IPAddressPool' ||
      ([dyn(object).?spec.?addresses].filter(it, it.hasValue()).map(it, it.value()) + [[]])[0].filter(it,
      !string(it).matches('^(0+(ms|s|m|h)?)*$')).all(self, !self.contains('-') || [self.substring(0,
      self.indexOf('-')).trim()].all(a, [self.substring(self.indexOf('-') + 1).trim()].all(b,
      !isIP(a) || !isIP(b) || a.contains('.') || a.lowerAscii() <= b.lowerAscii() ||
      (a.indexOf(':') != 4 || b.indexOf(':') != 4 || cidr(a + '/16').containsIP(ip(b)))
      && (a.size() != b.size() || a.lastIndexOf(':') != b.lastIndexOf(':') || !cidr(a +
      '/112').containsIP(ip(b))))))
    message: "spec.addresses: a range must start with its lower address: swap the two addresses"
    messageExpression: "'spec.addresses: ' + strings.quote(string(([dyn(object).?spec.?addresses].filter(it, it.hasValue()).map(it, it.value()) + [[]])[0].filter(it, !string(it).matches('^(0+(ms|s|m|h)?)*$')).filter(self, !(!self.contains('-') || [self.substring(0, self.indexOf('-')).trim()].all(a, [self.substring(self.indexOf('-') + 1).trim()].all(b, !isIP(a) || !isIP(b) || a.contains('.') || a.lowerAscii() <= b.lowerAscii() || (a.indexOf(':') != 4 || b.indexOf(':') != 4 || cidr(a + '/16').containsIP(ip(b))) && (a.size() != b.size() || a.lastIndexOf(':') != b.lastIndexOf(':') || !cidr(a + '/112').containsIP(ip(b)))))))[0])) + \": a range must start with its lower address: swap the two addresses\""
    reason: Invalid
  - expression: "request.kind.kind != 'IPAddressPool' || ([dyn(object).?spec.?addresses].filter(it, it.hasValue()).map(it, it.value()) + [[]])[0].filter(it, !string(it).matches('^(0+(ms|s|m|h)?)*$')).all(self, self.contains('-') ? [self.substring(0, self.indexOf('-')).trim(), self.substring(self.indexOf('-') + 1).trim()].all(a, !isIP(a) || ip(a).isGlobalUnicast()) : isIP(self) ? ip(self).isGlobalUnicast() : !isCIDR(self) || cidr(self).masked().ip().isGlobalUnicast())"
    message: "spec.addresses: must be unicast addresses: no multicast, loopback, link-local or unspecified ones"
    messageExpression: "'spec.addresses: ' + strings.quote(string(([dyn(object).?spec.?addresses].filter(it, it.hasValue()).map(it, it.value()) + [[]])[0].filter(it, !string(it).matches('^(0+(ms|s|m|h)?)*$')).filter(self, !(self.contains('-') ? [self.substring(0, self.indexOf('-')).trim(), self.substring(self.indexOf('-') + 1).trim()].all(a, !isIP(a) || ip(a).isGlobalUnicast()) : isIP(self) ? ip(self).isGlobalUnicast() : !isCIDR(self) || cidr(self).masked().ip().isGlobalUnicast()))[0])) + \": must be unicast addresses: no multicast, loopback, link-local or unspecified ones\""
    reason: Invalid
  - expression: >-
      request.kind.kind != 'IPAddressPool' ||
      [dyn(object).?spec.?serviceAllocation].filter(it, it.hasValue()).map(it, it.value()).filter(it, has(it.quota)).map(it,
      it.quota).filter(it, !string(it).matches('^(0+(ms|s|m|h)?)*$')).all(self, self >=
      1 && self <= 2147483647)
    message: "spec.serviceAllocation.quota: must be 1 to 2147483647"
    messageExpression: "'spec.serviceAllocation.quota: ' + strings.quote(string([dyn(object).?spec.?serviceAllocation].filter(it, it.hasValue()).map(it, it.value()).filter(it, has(it.quota)).map(it, it.quota).filter(it, !string(it).matches('^(0+(ms|s|m|h)?)*$')).filter(self, !(self >= 1 && self <= 2147483647))[0])) + \": must be 1 to 2147483647\""
    reason: Invalid
  - expression: >-
      request.kind.kind != 'IPAddressPool' ||
      [dyn(object).?spec.orValue({})].all(self, has(self.addresses) && self.addresses != [])
    message: "spec.addresses: is required"
    reason: Invalid
  - expression: >-
      request.kind.kind != 'L2Advertisement' ||
      ([dyn(object).?spec.?preferredNodeSelectors].filter(it, it.hasValue()).map(it, it.value()) + [[]])[0].filter(it,
      has(it.weight)).map(it, it.weight).filter(it,
      !string(it).matches('^(0+(ms|s|m|h)?)*$')).all(self, self >= 1 && self <= 100)
    message: "spec.preferredNodeSelectors.weight: must be 1 to 100"
    messageExpression: "'spec.preferredNodeSelectors.weight: ' + strings.quote(string(([dyn(object).?spec.?preferredNodeSelectors].filter(it, it.hasValue()).map(it, it.value()) + [[]])[0].filter(it, has(it.weight)).map(it, it.weight).filter(it, !string(it).matches('^(0+(ms|s|m|h)?)*$')).filter(self, !(self >= 1 && self <= 100))[0])) + \": must be 1 to 100\""
    reason: Invalid
  - expression: >-
      request.kind.kind != 'BGPAdvertisement' ||
      [dyn(object).?spec.?aggregationLength].filter(it, it.hasValue()).map(it, it.value()).filter(it,
      !string(it).matches('^(0+(ms|s|m|h)?)*$')).all(self, self >= 1 && self <= 32)
    message: "spec.aggregationLength: must be 1 to 32"
    messageExpression: "'spec.aggregationLength: ' + strings.quote(string([dyn(object).?spec.?aggregationLength].filter(it, it.hasValue()).map(it, it.value()).filter(it, !string(it).matches('^(0+(ms|s|m|h)?)*$')).filter(self, !(self >= 1 && self <= 32))[0])) + \": must be 1 to 32\""
    reason: Invalid
  - expression: >-
      request.kind.kind != 'BGPAdvertisement' ||
      [dyn(object).?spec.?aggregationLengthV6].filter(it, it.hasValue()).map(it, it.value()).filter(it,
      !string(it).matches('^(0+(ms|s|m|h)?)*$')).all(self, self >= 1 && self <= 128)
    message: "spec.aggregationLengthV6: must be 1 to 128"
    messageExpression: "'spec.aggregationLengthV6: ' + strings.quote(string([dyn(object).?spec.?aggregationLengthV6].filter(it, it.hasValue()).map(it, it.value()).filter(it, !string(it).matches('^(0+(ms|s|m|h)?)*$')).filter(self, !(self >= 1 && self <= 128))[0])) + \": must be 1 to 128\""
    reason: Invalid
  - expression: >-
      request.kind.kind != 'BGPAdvertisement' ||
      [dyn(object).?spec.?asPathPrepend].filter(it, it.hasValue()).map(it, it.value()).filter(it,
      !string(it).matches('^(0+(ms|s|m|h)?)*$')).all(self, self >= 0 && self <= 10)
    message: "spec.asPathPrepend: must be 0 to 10"
    messageExpression: "'spec.asPathPrepend: ' + strings.quote(string([dyn(object).?spec.?asPathPrepend].filter(it, it.hasValue()).map(it, it.value()).filter(it, !string(it).matches('^(0+(ms|s|m|h)?)*$')).filter(self, !(self >= 0 && self <= 10))[0])) + \": must be 0 to 10\""
    reason: Invalid
  - expression: "request.kind.kind != 'BGPAdvertisement' || ([dyn(object).?spec.?communities].filter(it, it.hasValue()).map(it, it.value()) + [[]])[0].filter(it, !string(it).matches('^(0+(ms|s|m|h)?)*$')).all(self, self.contains(':') ? (self.matches('^[0-9]{1,5}:[0-9]{1,5}$') ? self.split(':').all(n, int(n) <= 65535) : self.matches('^large:[0-9]{1,10}:[0-9]{1,10}:[0-9]{1,10}$') && self.substring(6).split(':').all(n, int(n) <= 4294967295)) : self.matches('^[^:[:space:]]+$'))"
    message: "spec.communities: must be a community of two numbers up to 65535 (65535:65282), a large one of three numbers up to 4294967295 (large:64500:1:2), or the name of an alias"
    messageExpression: "'spec.communities: ' + strings.quote(string(([dyn(object).?spec.?communities].filter(it, it.hasValue()).map(it, it.value()) + [[]])[0].filter(it, !string(it).matches('^(0+(ms|s|m|h)?)*$')).filter(self, !(self.contains(':') ? (self.matches('^[0-9]{1,5}:[0-9]{1,5}$') ? self.split(':').all(n, int(n) <= 65535) : self.matches('^large:[0-9]{1,10}:[0-9]{1,10}:[0-9]{1,10}$') && self.substring(6).split(':').all(n, int(n) <= 4294967295)) : self.matches('^[^:[:space:]]+$')))[0])) + \": must be a community of two numbers up to 65535 (65535:65282), a large one of three numbers up to 4294967295 (large:64500:1:2), or the name of an alias\""
    reason: Invalid
  - expression: >-
      request.kind.kind != 'BGPAdvertisement' ||
      [dyn(object).?spec.?localPref].filter(it, it.hasValue()).map(it, it.value()).filter(it,
      !string(it).matches('^(0+(ms|s|m|h)?)*$')).all(self, self >= 0 && self <= 4294967295)
    message: "spec.localPref: must be 0 to 4294967295"
    messageExpression: "'spec.localPref: ' + strings.quote(string([dyn(object).?spec.?localPref].filter(it, it.hasValue()).map(it, it.value()).filter(it, !string(it).matches('^(0+(ms|s|m|h)?)*$')).filter(self, !(self >= 0 && self <= 4294967295))[0])) + \": must be 0 to 4294967295\""
    reason: Invalid
  - expression: >-
      request.kind.kind != 'BGPAdvertisement' ||
      [dyn(object).?spec.orValue({})].all(self, !has(self.serviceSelectors) || self.serviceSelectors.size() == 0 ||
      ((!has(self.aggregationLength) || self.aggregationLength == 32) &&
      (!has(self.aggregationLengthV6) || self.aggregationLengthV6 == 128)))
    message: "spec.serviceSelectors: an aggregate cannot be limited to some Services: leave aggregationLength at 32 and aggregationLengthV6 at 128, or remove serviceSelectors"
    reason: Invalid
  - expression: >-
      request.kind.kind != 'BGPPeer' || [dyn(object).?spec.?connectTime].filter(it,
      it.hasValue()).map(it, it.value()).filter(it,
      !string(it).matches('^(0+(ms|s|m|h)?)*$')).all(self, self.matches('^(0|([0-9]{1,9}([.][0-9]{1,9})?(ms|s|m|h))+)$'))
    message: "spec.connectTime: must be a duration, such as 90s or 1m30s"
    messageExpression: "'spec.connectTime: ' + strings.quote(string([dyn(object).?spec.?connectTime].filter(it, it.hasValue()).map(it, it.value()).filter(it, !string(it).matches('^(0+(ms|s|m|h)?)*$')).filter(self, !(self.matches('^(0|([0-9]{1,9}([.][0-9]{1,9})?(ms|s|m|h))+)$')))[0])) + \": must be a duration, such as 90s or 1m30s\""
    reason: Invalid
  - expression: >-
      request.kind.kind != 'BGPPeer' || [dyn(object).?spec.?connectTime].filter(it,
      it.hasValue()).map(it, it.value()).filter(it,
      !string(it).matches('^(0+(ms|s|m|h)?)*$')).all(self, !self.matches('^(0|([0-9]{1,9}([.][0-9]{1,9})?(ms|s|m|h))+)$')
      || (duration(self) >= duration('1s') && duration(self) <= duration('65535s') &&
      duration(self).getMilliseconds() % 1000 == 0))
    message: "spec.connectTime: must be whole seconds, 1s to 65535s"
    messageExpression: "'spec.connectTime: ' + strings.quote(string([dyn(object).?spec.?connectTime].filter(it, it.hasValue()).map(it, it.value()).filter(it, !string(it).matches('^(0+(ms|s|m|h)?)*$')).filter(self, !(!self.matches('^(0|([0-9]{1,9}([.][0-9]{1,9})?(ms|s|m|h))+)$') || (duration(self) >= duration('1s') && duration(self) <= duration('65535s') && duration(self).getMilliseconds() % 1000 == 0)))[0])) + \": must be whole seconds, 1s to 65535s\""
    reason: Invalid
  - expression: >-
      request.kind.kind != 'BGPPeer' || [dyn(object).?spec.?holdTime].filter(it,
      it.hasValue()).map(it, it.value()).filter(it,
      !string(it).matches('^(0+(ms|s|m|h)?)*$')).all(self, self.matches('^(0|([0-9]{1,9}([.][0-9]{1,9})?(ms|s|m|h))+)$'))
    message: "spec.holdTime: must be a duration, such as 90s or 1m30s"
    messageExpression: "'spec.holdTime: ' + strings.quote(string([dyn(object).?spec.?holdTime].filter(it, it.hasValue()).map(it, it.value()).filter(it, !string(it).matches('^(0+(ms|s|m|h)?)*$')).filter(self, !(self.matches('^(0|([0-9]{1,9}([.][0-9]{1,9})?(ms|s|m|h))+)$')))[0])) + \": must be a duration, such as 90s or 1m30s\""
    reason: Invalid
  - expression: >-
      request.kind.kind != 'BGPPeer' || [dyn(object).?spec.?holdTime].filter(it,
      it.hasValue()).map(it, it.value()).filter(it,
      !string(it).matches('^(0+(ms|s|m|h)?)*$')).all(self, !self.matches('^(0|([0-9]{1,9}([.][0-9]{1,9})?(ms|s|m|h))+)$') ||
      duration(self) == duration('0s') || (duration(self) >= duration('3s') &&
      duration(self) <= duration('65535s')))
    message: "spec.holdTime: must be 0s (no keepalives) or 3s to 65535s"
    messageExpression: "'spec.holdTime: ' + strings.quote(string([dyn(object).?spec.?holdTime].filter(it, it.hasValue()).map(it, it.value()).filter(it, !string(it).matches('^(0+(ms|s|m|h)?)*$')).filter(self, !(!self.matches('^(0|([0-9]{1,9}([.][0-9]{1,9})?(ms|s|m|h))+)$') || duration(self) == duration('0s') || (duration(self) >= duration('3s') && duration(self) <= duration('65535s'))))[0])) + \": must be 0s (no keepalives) or 3s to 65535s\""
    reason: Invalid
  - expression: >-
      request.kind.kind != 'BGPPeer' || [dyn(object).?spec.?keepaliveTime].filter(it,
      it.hasValue()).map(it, it.value()).filter(it,
      !string(it).matches('^(0+(ms|s|m|h)?)*$')).all(self, self.matches('^(0|([0-9]{1,9}([.][0-9]{1,9})?(ms|s|m|h))+)$'))
    message: "spec.keepaliveTime: must be a duration, such as 90s or 1m30s"
    messageExpression: "'spec.keepaliveTime: ' + strings.quote(string([dyn(object).?spec.?keepaliveTime].filter(it, it.hasValue()).map(it, it.value()).filter(it, !string(it).matches('^(0+(ms|s|m|h)?)*$')).filter(self, !(self.matches('^(0|([0-9]{1,9}([.][0-9]{1,9})?(ms|s|m|h))+)$')))[0])) + \": must be a duration, such as 90s or 1m30s\""
    reason: Invalid
  - expression: >-
      request.kind.kind != 'BGPPeer' || [dyn(object).?spec.?localASN].filter(it,
      it.hasValue()).map(it, it.value()).filter(it,
      !string(it).matches('^(0+(ms|s|m|h)?)*$')).all(self, self >= 1 && self <= 4294967295)
    message: "spec.localASN: must be 1 to 4294967295"
    messageExpression: "'spec.localASN: ' + strings.quote(string([dyn(object).?spec.?localASN].filter(it, it.hasValue()).map(it, it.value()).filter(it, !string(it).matches('^(0+(ms|s|m|h)?)*$')).filter(self, !(self >= 1 && self <= 4294967295))[0])) + \": must be 1 to 4294967295\""
    reason: Invalid
  - expression: >-
      request.kind.kind != 'BGPPeer' || [dyn(object).?spec.?myASN].filter(it,
      it.hasValue()).map(it, it.value()).filter(it,
      !string(it).matches('^(0+(ms|s|m|h)?)*$')).all(self, self >= 1 && self <= 4294967295)
    message: "spec.myASN: must be 1 to 4294967295"
    messageExpression: "'spec.myASN: ' + strings.quote(string([dyn(object).?spec.?myASN].filter(it, it.hasValue()).map(it, it.value()).filter(it, !string(it).matches('^(0+(ms|s|m|h)?)*$')).filter(self, !(self >= 1 && self <= 4294967295))[0])) + \": must be 1 to 4294967295\""
    reason: Invalid
  - expression: >-
      request.kind.kind != 'BGPPeer' || [dyn(object).?spec.?peerASN].filter(it,
      it.hasValue()).map(it, it.value()).filter(it,
      !string(it).matches('^(0+(ms|s|m|h)?)*$')).all(self, self >= 1 && self <= 4294967295)
    message: "spec.peerASN: must be 1 to 4294967295"
    messageExpression: "'spec.peerASN: ' + strings.quote(string([dyn(object).?spec.?peerASN].filter(it, it.hasValue()).map(it, it.value()).filter(it, !string(it).matches('^(0+(ms|s|m|h)?)*$')).filter(self, !(self >= 1 && self <= 4294967295))[0])) + \": must be 1 to 4294967295\""
    reason: Invalid
  - expression: >-
      request.kind.kind != 'BGPPeer' || [dyn(object).?spec.?peerAddress].filter(it,
      it.hasValue()).map(it, it.value()).filter(it,
      !string(it).matches('^(0+(ms|s|m|h)?)*$')).all(self, isIP(self) ||
      self.matches('^[fF][eE][89abAB][0-9a-fA-F]:[0-9a-fA-F:]+%[^%/[:space:]]+$'))
    message: "spec.peerAddress: must be an IPv4 or IPv6 address, such as 192.0.2.10 or 2001:db8::10, or a link-local one with its interface, such as fe80::1%eth0"
    messageExpression: "'spec.peerAddress: ' + strings.quote(string([dyn(object).?spec.?peerAddress].filter(it, it.hasValue()).map(it, it.value()).filter(it, !string(it).matches('^(0+(ms|s|m|h)?)*$')).filter(self, !(isIP(self) || self.matches('^[fF][eE][89abAB][0-9a-fA-F]:[0-9a-fA-F:]+%[^%/[:space:]]+$')))[0])) + \": must be an IPv4 or IPv6 address, such as 192.0.2.10 or 2001:db8::10, or a link-local one with its interface, such as fe80::1%eth0\""
    reason: Invalid
  - expression: >-
      request.kind.kind != 'BGPPeer' || [dyn(object).?spec.?peerPort].filter(it,
      it.hasValue()).map(it, it.value()).filter(it,
      !string(it).matches('^(0+(ms|s|m|h)?)*$')).all(self, self >= 1 && self <= 65535)
    message: "spec.peerPort: must be 1 to 65535"
    messageExpression: "'spec.peerPort: ' + strings.quote(string([dyn(object).?spec.?peerPort].filter(it, it.hasValue()).map(it, it.value()).filter(it, !string(it).matches('^(0+(ms|s|m|h)?)*$')).filter(self, !(self >= 1 && self <= 65535))[0])) + \": must be 1 to 65535\""
    reason: Invalid
  - expression: >-
      request.kind.kind != 'BGPPeer' || [dyn(object).?spec.?routerID].filter(it,
      it.hasValue()).map(it, it.value()).filter(it,
      !string(it).matches('^(0+(ms|s|m|h)?)*$')).all(self, isIP(self) && ip(self).family() == 4 && !ip(self).isUnspecified())
    message: "spec.routerID: must be a BGP identifier, written like an IPv4 address: 192.0.2.1"
    messageExpression: "'spec.routerID: ' + strings.quote(string([dyn(object).?spec.?routerID].filter(it, it.hasValue()).map(it, it.value()).filter(it, !string(it).matches('^(0+(ms|s|m|h)?)*$')).filter(self, !(isIP(self) && ip(self).family() == 4 && !ip(self).isUnspecified()))[0])) + \": must be a BGP identifier, written like an IPv4 address: 192.0.2.1\""
    reason: Invalid
  - expression: >-
      request.kind.kind != 'BGPPeer' || [dyn(object).?spec.?sourceAddress].filter(it,
      it.hasValue()).map(it, it.value()).filter(it,
      !string(it).matches('^(0+(ms|s|m|h)?)*$')).all(self, isIP(self))
    message: "spec.sourceAddress: must be an IPv4 or IPv6 address, such as 192.0.2.10 or 2001:db8::10"
    messageExpression: "'spec.sourceAddress: ' + strings.quote(string([dyn(object).?spec.?sourceAddress].filter(it, it.hasValue()).map(it, it.value()).filter(it, !string(it).matches('^(0+(ms|s|m|h)?)*$')).filter(self, !(isIP(self)))[0])) + \": must be an IPv4 or IPv6 address, such as 192.0.2.10 or 2001:db8::10\""
    reason: Invalid
  - expression: >-
      request.kind.kind != 'BGPPeer' || [dyn(object).?spec.orValue({})].all(self,
      has(self.myASN) && self.myASN != [])
    message: "spec.myASN: is required"
    reason: Invalid
  - expression: >-
      request.kind.kind != 'BGPPeer' || [dyn(object).?spec.orValue({})].all(self,
      has(self.peerASN) || has(self.dynamicASN))
    message: "spec: one of peerASN and dynamicASN is required: set peerASN to the router's AS number"
    reason: Invalid
  - expression: >-
      request.kind.kind != 'BGPPeer' || [dyn(object).?spec.orValue({})].all(self,
      has(self.peerAddress) || has(self.interface) || has(self.defaultGateway))
    message: "spec: one of peerAddress, interface and defaultGateway is required: set peerAddress to the router's address"
    reason: Invalid
  - expression: >-
      request.kind.kind != 'BFDProfile' ||
      [dyn(object).?spec.?detectMultiplier].filter(it, it.hasValue()).map(it, it.value()).filter(it,
      !string(it).matches('^(0+(ms|s|m|h)?)*$')).all(self, self >= 2 && self <= 255)
    message: "spec.detectMultiplier: must be 2 to 255"
    messageExpression: "'spec.detectMultiplier: ' + strings.quote(string([dyn(object).?spec.?detectMultiplier].filter(it, it.hasValue()).map(it, it.value()).filter(it, !string(it).matches('^(0+(ms|s|m|h)?)*$')).filter(self, !(self >= 2 && self <= 255))[0])) + \": must be 2 to 255\""
    reason: Invalid
  - expression: >-
      request.kind.kind != 'BFDProfile' ||
      [dyn(object).?spec.?echoInterval].filter(it, it.hasValue()).map(it, it.value()).filter(it,
      !string(it).matches('^(0+(ms|s|m|h)?)*$')).all(self, self >= 10 && self <= 60000)
    message: "spec.echoInterval: must be 10 to 60000"
    messageExpression: "'spec.echoInterval: ' + strings.quote(string([dyn(object).?spec.?echoInterval].filter(it, it.hasValue()).map(it, it.value()).filter(it, !string(it).matches('^(0+(ms|s|m|h)?)*$')).filter(self, !(self >= 10 && self <= 60000))[0])) + \": must be 10 to 60000\""
    reason: Invalid
  - expression: >-
      request.kind.kind != 'BFDProfile' || [dyn(object).?spec.?minimumTtl].filter(it,
      it.hasValue()).map(it, it.value()).filter(it,
      !string(it).matches('^(0+(ms|s|m|h)?)*$')).all(self, self >= 1 && self <= 254)
    message: "spec.minimumTtl: must be 1 to 254"
    messageExpression: "'spec.minimumTtl: ' + strings.quote(string([dyn(object).?spec.?minimumTtl].filter(it, it.hasValue()).map(it, it.value()).filter(it, !string(it).matches('^(0+(ms|s|m|h)?)*$')).filter(self, !(self >= 1 && self <= 254))[0])) + \": must be 1 to 254\""
    reason: Invalid
  - expression: >-
      request.kind.kind != 'BFDProfile' ||
      [dyn(object).?spec.?receiveInterval].filter(it, it.hasValue()).map(it, it.value()).filter(it,
      !string(it).matches('^(0+(ms|s|m|h)?)*$')).all(self, self >= 10 && self <= 60000)
    message: "spec.receiveInterval: must be 10 to 60000"
    messageExpression: "'spec.receiveInterval: ' + strings.quote(string([dyn(object).?spec.?receiveInterval].filter(it, it.hasValue()).map(it, it.value()).filter(it, !string(it).matches('^(0+(ms|s|m|h)?)*$')).filter(self, !(self >= 10 && self <= 60000))[0])) + \": must be 10 to 60000\""
    reason: Invalid
  - expression: >-
      request.kind.kind != 'BFDProfile' ||
      [dyn(object).?spec.?transmitInterval].filter(it, it.hasValue()).map(it, it.value()).filter(it,
      !string(it).matches('^(0+(ms|s|m|h)?)*$')).all(self, self >= 10 && self <= 60000)
    message: "spec.transmitInterval: must be 10 to 60000"
    messageExpression: "'spec.transmitInterval: ' + strings.quote(string([dyn(object).?spec.?transmitInterval].filter(it, it.hasValue()).map(it, it.value()).filter(it, !string(it).matches('^(0+(ms|s|m|h)?)*$')).filter(self, !(self >= 10 && self <= 60000))[0])) + \": must be 10 to 60000\""
    reason: Invalid
  - expression: >-
      request.kind.kind != 'Community' ||
      ([dyn(object).?spec.?communities].filter(it, it.hasValue()).map(it, it.value()) + [[]])[0].filter(it, has(it.name)).map(it,
      it.name).filter(it, !string(it).matches('^(0+(ms|s|m|h)?)*$')).all(self,
      self.matches('^[^:[:space:]]+$'))
    message: "spec.communities.name: must be an alias: a word without colons and spaces, such as no-advertise"
    messageExpression: "'spec.communities.name: ' + strings.quote(string(([dyn(object).?spec.?communities].filter(it, it.hasValue()).map(it, it.value()) + [[]])[0].filter(it, has(it.name)).map(it, it.name).filter(it, !string(it).matches('^(0+(ms|s|m|h)?)*$')).filter(self, !(self.matches('^[^:[:space:]]+$')))[0])) + \": must be an alias: a word without colons and spaces, such as no-advertise\""
    reason: Invalid
  - expression: "request.kind.kind != 'Community' || ([dyn(object).?spec.?communities].filter(it, it.hasValue()).map(it, it.value()) + [[]])[0].filter(it, has(it.value)).map(it, it.value).filter(it, !string(it).matches('^(0+(ms|s|m|h)?)*$')).all(self, self.contains(':') && (self.matches('^[0-9]{1,5}:[0-9]{1,5}$') ? self.split(':').all(n, int(n) <= 65535) : self.matches('^large:[0-9]{1,10}:[0-9]{1,10}:[0-9]{1,10}$') && self.substring(6).split(':').all(n, int(n) <= 4294967295)))"
    message: "spec.communities.value: must be a community of two numbers up to 65535 (65535:65282) or a large one of three numbers up to 4294967295 (large:64500:1:2)"
    messageExpression: "'spec.communities.value: ' + strings.quote(string(([dyn(object).?spec.?communities].filter(it, it.hasValue()).map(it, it.value()) + [[]])[0].filter(it, has(it.value)).map(it, it.value).filter(it, !string(it).matches('^(0+(ms|s|m|h)?)*$')).filter(self, !(self.contains(':') && (self.matches('^[0-9]{1,5}:[0-9]{1,5}$') ? self.split(':').all(n, int(n) <= 65535) : self.matches('^large:[0-9]{1,10}:[0-9]{1,10}:[0-9]{1,10}$') && self.substring(6).split(':').all(n, int(n) <= 4294967295))))[0])) + \": must be a community of two numbers up to 65535 (65535:65282) or a large one of three numbers up to 4294967295 (large:64500:1:2)\""
    reason: Invalid
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: lbstack-operator-metallb-objects
spec:
  policyName: lbstack-operator-metallb-objects
  validationActions:
  - Deny
