pools: {lan: [192.0.2.16/28]}
l2: [lan]
bgp: []
peers: []
stack:
  nodeRules: true
  apiServer: {addresses: [192.0.2.240, "2001:db8::240"]}
  speakers:
    tolerations: [{effect: NoSchedule, operator: Exists}, {effect: NoExecute, operator: Exists}]
  l2Advertisements:
    - {name: lan, ipAddressPools: [lan]}
    - {name: api-server, ipAddressPools: [apiServer], interfaces: [eth1]}
must_warn: [controlPlaneEndpoint]
must_not_warn: [session]
