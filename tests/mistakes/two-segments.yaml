# Each pool has clients on two segments. One advertisement names both interfaces, or each interface has its own.
apiVersion: lbstack.dev/v1alpha1
kind: LoadBalancerStack
metadata: {name: lbstack, namespace: lbstack-system}
spec:
  pools:
    - {name: dmz, addresses: [198.51.100.16/28]}
    - {name: office, addresses: [192.0.2.240/28, "2001:db8:1::f000/116"]}
  l2Advertisements:
    - name: both
      ipAddressPools: [dmz]
      interfaces: [eth0, eth1]
    - name: inside
      ipAddressPools: [office]
      interfaces: [eth0]
      serviceSelectors: [{matchLabels: {tier: public}}]
    - name: outside
      ipAddressPools: [office]
      interfaces: [eth1]
      serviceSelectors: [{matchLabels: {tier: public}}]
