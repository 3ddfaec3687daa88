- name: a CIDR, a range and a single address of either family are accepted
  spec: {addresses: [192.0.2.0/26, 192.0.2.100-192.0.2.120, 192.0.2.200, "2001:db8:1::/112", "2001:db8::10-2001:db8::20", "2001:db8::99"]}
  becomes: {addresses: [192.0.2.0/26, 192.0.2.100-192.0.2.120, 192.0.2.200, "2001:db8:1::/112", "2001:db8::10-2001:db8::20", "2001:db8::99"], autoAssign: true, avoidBuggyIPs: false}
- name: spaces around the hyphen of a range are accepted
  form: Inline
  spec: {addresses: ["192.0.2.100 - 192.0.2.120", "2001:db8::10 - 2001:db8::20"]}
- name: short ranges are accepted
  form: Inline
  spec: {addresses: [192.0.2.240-250, 192.0.2.10 - .20, "2001:db8::10-1f"], exclude: [192.0.2.241-243]}
- name: pasted dashes, stray spaces and stray commas are accepted
  form: Inline
  spec: {addresses: ["192.0.2.240\u2013192.0.2.250", "192.0.2.0/28 ", " 192.0.2.20", "192.0.2.32/28,"], exclude: ["192.0.2.1\u00a0"]}
- name: several ranges in one entry are accepted
  form: Inline
  spec:
    addresses:
      - "198.151.100.100-198.151.100.109,198.151.100.120-198.151.100.129,198.151.100.140-198.151.100.149,198.151.100.160-198.151.100.169,198.151.100.180-198.151.100.189"
      - "192.0.2.1-192.0.2.5 192.0.2.16/28"
    exclude: ["192.0.2.2; 192.0.2.4"]
- name: reservations are accepted as people type them
  form: Inline
  spec:
    addresses: [192.0.2.0/26]
    reservations: [{service: web/shop, addresses: ["192.0.2.10, 2001:db8::10"]}, {service: web/blog, addresses: [192.0.2.11/32, "2001:db8::11 "]}]
- name: a range with a prefix length is refused with the cause
  spec: {addresses: [192.0.2.10-192.0.2.20/24]}
  refused: {field: "addresses[0]", message: a range takes no prefix length}
- name: a leading zero in a range is refused with the cause
  spec: {addresses: [192.0.2.0/26], exclude: [192.0.2.001 - 192.0.2.009]}
  refused: {field: "exclude[0]", message: remove the leading zero}
- name: a leading zero in a reservation is refused with the cause
  spec: {addresses: [192.0.2.0/26], reservations: [{service: web/shop, addresses: [192.0.2.010]}]}
  refused: {field: "reservations[0].addresses[0]", message: remove the leading zero}
- name: IPv6 ends that sort otherwise as text are accepted
  form: Inline
  spec: {addresses: ["2001:db8:9:10::-2001:db8:10:9::", "2001:db8::fff-2001:db8::1:0", "2001:db8::a-2001:DB8::B", "2001:db8::ff-2001:db8::100"]}
- name: a CIDR with host bits is accepted
  form: Inline
  spec: {addresses: [10.252.252.101/30]}
- name: a range of one address is accepted
  form: Inline
  spec: {addresses: [192.0.2.10-192.0.2.10, "2001:db8::a-2001:db8:0::a"]}
- name: every field is accepted
  spec:
    addresses: [192.0.2.0/26]
    exclude: [192.0.2.1, 192.0.2.2-192.0.2.5, 192.0.2.32/28]
    autoAssign: false
    avoidBuggyIPs: true
    serviceAllocation:
      priority: 10
      namespaces: [web, shop]
      namespaceSelectors: [{matchLabels: {team: web}}]
      serviceSelectors: [{matchExpressions: [{key: tier, operator: In, values: [front]}]}]
      quota: 3
    advertise: None
    paused: true
    allowNodeAddresses: true
    protectedPorts: [{port: 2222}, {port: 51820, protocol: UDP}]
    reservations: [{service: web/shop, addresses: [192.0.2.10, "2001:db8::10"]}, {service: web/blog, addresses: [192.0.2.11]}]
- name: a protected port of 0 is refused
  spec: {addresses: [192.0.2.1], protectedPorts: [{port: 0}]}
  refused: {field: "protectedPorts[0].port", message: should be greater than or equal to 1}
- name: a pool without addresses is refused
  form: Direct
  spec: {}
  refused: {field: addresses, message: Required value}
- name: a pool with an empty list of addresses is refused
  form: Direct
  spec: {addresses: []}
  refused: {field: addresses, message: should have at least 1 items}
- name: a pool of a stack may get its addresses from values
  form: Inline
  spec: {autoAssign: false}
- name: a malformed address is refused
  spec: {addresses: [192.0.2.0/26, 192.0.2.300]}
  refused: {field: "addresses[1]", message: "must be a CIDR (192.0.2.0/26), a range (192.0.2.100-192.0.2.120) or a single address"}
- name: a malformed CIDR is refused
  spec: {addresses: [192.0.2.0/33]}
  refused: {field: "addresses[0]", message: must be a CIDR}
- name: a range with a malformed end is refused
  spec: {addresses: [192.0.2.1-192.0.2]}
  refused: {field: "addresses[0]", message: must be a CIDR}
- name: a range with three ends is refused
  spec: {addresses: [192.0.2.1-192.0.2.2-192.0.2.3]}
  refused: {field: "addresses[0]", message: must be a CIDR}
- name: a range of CIDRs is refused
  spec: {addresses: [192.0.2.0/28-192.0.2.16/28]}
  refused: {field: "addresses[0]", message: must be a CIDR}
- name: an empty entry is refused
  spec: {addresses: [""]}
  refused: {field: "addresses[0]", message: must be a CIDR}
- name: a leading zero is refused
  spec: {addresses: [192.0.2.010]}
  refused: {field: "addresses[0]", message: must be a CIDR}
- name: an IPv4-mapped address is refused
  spec: {addresses: ["::ffff:192.0.2.1"]}
  refused: {field: "addresses[0]", message: must be a CIDR}
- name: a range from IPv4 to IPv6 is refused
  spec: {addresses: ["192.0.2.1-2001:db8::1"]}
  refused: {field: "addresses[0]", message: "a range must not mix address families: write the IPv4 and the IPv6 part as two entries"}
- name: a reversed IPv4 range is refused
  spec: {addresses: [192.0.2.20-192.0.2.10]}
  refused: {field: "addresses[0]", message: swap the two addresses}
- name: a range reversed by its first octet is refused
  spec: {addresses: [193.0.2.10-192.0.2.200]}
  refused: {field: "addresses[0]", message: swap the two addresses}
- name: octets are compared as numbers
  form: Inline
  spec: {addresses: [192.0.2.9-192.0.2.10, 9.0.0.0-10.0.0.0]}
- name: a reversed IPv6 range is refused
  spec: {addresses: ["2001:db8::20-2001:db8::10"]}
  refused: {field: "addresses[0]", message: swap the two addresses}
- name: an IPv6 range reversed by its last bit is refused
  spec: {addresses: ["2001:db8::11-2001:db8::10"]}
  refused: {field: "addresses[0]", message: swap the two addresses}
- name: an IPv6 range reversed by its first bits is refused
  spec: {addresses: ["3001:db8::10-2001:db8::20"]}
  refused: {field: "addresses[0]", message: swap the two addresses}
- name: an IPv6 range over a group boundary is accepted
  form: Inline
  spec: {addresses: ["2001:db8::ffff-2001:db8::1:0", "2001:db8:0:9::-2001:db8:0:10::", "2001:db8::9-2001:db8::a", "2001:db8::-3fff::"]}
- name: loopback addresses are refused
  spec: {addresses: [127.0.0.1-127.0.0.9]}
  refused: {field: "addresses[0]", message: must be unicast addresses}
- name: a multicast CIDR is refused
  spec: {addresses: [224.0.0.0/24]}
  refused: {field: "addresses[0]", message: must be unicast addresses}
- name: link-local addresses are refused
  spec: {addresses: ["fe80::1"]}
  refused: {field: "addresses[0]", message: must be unicast addresses}
- name: a malformed exclusion is refused
  spec: {addresses: [192.0.2.0/26], exclude: [gateway]}
  refused: {field: "exclude[0]", message: must be a CIDR}
- name: a reversed exclusion is refused
  spec: {addresses: [192.0.2.0/26], exclude: [192.0.2.9-192.0.2.5]}
  refused: {field: "exclude[0]", message: swap the two addresses}
- name: an exclusion of two families is refused
  spec: {addresses: [192.0.2.0/26], exclude: ["192.0.2.9-2001:db8::1"]}
  refused: {field: "exclude[0]", message: a range must not mix address families}
- name: more entries than the rules can be paid for are refused
  form: Inline
  spec: {addresses: [192.0.2.1, 192.0.2.2, 192.0.2.3, 192.0.2.4, 192.0.2.5, 192.0.2.6, 192.0.2.7, 192.0.2.8, 192.0.2.9, 192.0.2.10, 192.0.2.11, 192.0.2.12, 192.0.2.13, 192.0.2.14, 192.0.2.15, 192.0.2.16, 192.0.2.17, 192.0.2.18, 192.0.2.19, 192.0.2.20, 192.0.2.21, 192.0.2.22, 192.0.2.23, 192.0.2.24, 192.0.2.25, 192.0.2.26, 192.0.2.27, 192.0.2.28, 192.0.2.29, 192.0.2.30, 192.0.2.31, 192.0.2.32, 192.0.2.33, 192.0.2.34, 192.0.2.35, 192.0.2.36, 192.0.2.37, 192.0.2.38, 192.0.2.39, 192.0.2.40, 192.0.2.41, 192.0.2.42, 192.0.2.43, 192.0.2.44, 192.0.2.45, 192.0.2.46, 192.0.2.47, 192.0.2.48, 192.0.2.49, 192.0.2.50, 192.0.2.51, 192.0.2.52, 192.0.2.53, 192.0.2.54, 192.0.2.55, 192.0.2.56, 192.0.2.57, 192.0.2.58, 192.0.2.59, 192.0.2.60, 192.0.2.61]}
  refused: {field: addresses, message: must have at most 60 items}
- name: a namespace twice is refused
  spec: {addresses: [192.0.2.0/26], serviceAllocation: {namespaces: [web, web]}}
  refused: {field: "serviceAllocation.namespaces[1]", message: Duplicate value}
- name: a namespace that cannot exist is refused
  spec: {addresses: [192.0.2.0/26], serviceAllocation: {namespaces: [Web]}}
  refused: {field: "serviceAllocation.namespaces[0]", message: should match}
- name: a quota of one, and nothing else, is accepted
  form: Inline
  spec: {addresses: [192.0.2.0/26], serviceAllocation: {quota: 1}}
- name: the greatest quota is accepted
  form: Inline
  spec: {addresses: [192.0.2.0/26], serviceAllocation: {quota: 2147483647}}
- name: a quota of zero is refused
  spec: {addresses: [192.0.2.0/26], serviceAllocation: {quota: 0}}
  refused: {field: serviceAllocation.quota, message: should be greater than or equal to 1}
- name: a negative quota is refused
  spec: {addresses: [192.0.2.0/26], serviceAllocation: {quota: -1}}
  refused: {field: serviceAllocation.quota, message: should be greater than or equal to 1}
- name: a quota above what a number can hold is refused
  spec: {addresses: [192.0.2.0/26], serviceAllocation: {quota: 2147483648}}
  refused: {field: serviceAllocation.quota, message: should be less than or equal to}
- name: a quota with a fraction is refused
  spec: {addresses: [192.0.2.0/26], serviceAllocation: {quota: 1.5}}
  refused: {field: serviceAllocation.quota, message: must be of type int}
- name: a quota as a text is refused
  spec: {addresses: [192.0.2.0/26], serviceAllocation: {quota: "2"}}
  refused: {field: serviceAllocation.quota, message: must be of type int}
- name: a quota as a list is refused
  spec: {addresses: [192.0.2.0/26], serviceAllocation: {quota: [2]}}
  refused: {field: serviceAllocation.quota, message: must be of type int}
- name: a quota of percent is refused
  spec: {addresses: [192.0.2.0/26], serviceAllocation: {quota: 10%}}
  refused: {field: serviceAllocation.quota, message: must be of type int}
- name: a selector twice does no harm
  spec: {addresses: [192.0.2.0/26], serviceAllocation: {serviceSelectors: [{matchLabels: {a: b}}, {matchLabels: {a: b}}]}}
  becomes: {addresses: [192.0.2.0/26], autoAssign: true, avoidBuggyIPs: false, serviceAllocation: {serviceSelectors: [{matchLabels: {a: b}}, {matchLabels: {a: b}}]}}
- name: an unknown word for advertise is refused
  spec: {addresses: [192.0.2.0/26], advertise: Never}
  refused: {field: advertise, message: "supported values: \"Auto\", \"None\""}
- name: a reservation for a Service without namespace is refused
  spec: {addresses: [192.0.2.0/26], reservations: [{service: shop, addresses: [192.0.2.10]}]}
  refused: {field: "reservations[0].service", message: must be namespace/name of a Service}
- name: a reservation of no address is refused
  spec: {addresses: [192.0.2.0/26], reservations: [{service: web/shop, addresses: []}]}
  refused: {field: "reservations[0].addresses", message: should have at least 1 items}
- name: a reservation of a range is refused
  spec: {addresses: [192.0.2.0/26], reservations: [{service: web/shop, addresses: [192.0.2.10-192.0.2.12]}]}
  refused: {field: "reservations[0].addresses[0]", message: must be an IPv4 or IPv6 address}
- name: a reservation of two addresses of one family is accepted
  spec: {addresses: [192.0.2.0/26], reservations: [{service: web/shop, addresses: [192.0.2.10, 192.0.2.11]}]}
  becomes: {addresses: [192.0.2.0/26], reservations: [{service: web/shop, addresses: [192.0.2.10, 192.0.2.11]}], autoAssign: true, avoidBuggyIPs: false}
- name: two reservations for one Service are refused
  spec: {addresses: [192.0.2.0/26], reservations: [{service: web/shop, addresses: [192.0.2.10]}, {service: web/shop, addresses: [192.0.2.11]}]}
  refused: {field: "reservations[1]", message: Duplicate value}
- name: null is no value
  form: Direct
  spec: {addresses: [192.0.2.0/26], avoidBuggyIPs: null, paused: null}
  becomes: {addresses: [192.0.2.0/26], autoAssign: true, avoidBuggyIPs: false}
