# shellcheck shell=sh disable=SC2154 # the lab sets `number`, the last part of the node's addresses
# The functions with which a setup configures a guest's network.

# addresses DEVICE IPV4_PREFIX IPV6_PREFIX
addresses() {
  ip link set "$1" up
  ip address add "$2$number/24" dev "$1"
  ip address add "$3$number/64" dev "$1" nodad
}

# node_network DEVICE IPV4_PREFIX IPV6_PREFIX: the node's own addresses and its default routes.
node_network() {
  addresses "$@"
  ip route add default via "${2}1"
  ip route add default via "${3}1"
}

# untagged DEVICE: the lab's segment is the node's only network.
untagged() { node_network "$1" 192.168.33. fd00:33::; }

# tagged DEVICE [OPTION...]: the node's own network has no tag, and the lab's segment is VLAN 20.
tagged() {
  node_network "$1" 10.99.100. fd00:99:100::
  ip link add link "$@" name vlan20 type vlan id 20
  addresses vlan20 192.168.33. fd00:33::
}

# bond MODE: makes bond0 of eth0 and eth1.
bond() {
  modprobe bonding max_bonds=0
  ip link add bond0 up type bond mode "$1" miimon 100
  ip link set eth0 master bond0
  ip link set eth1 master bond0
}

# switch CARD...: gives cards to a switch. It is a namespace of the guest, because the lab's kernel may lack VLANs and bonds.
switch() {
  ip netns add switch
  ip netns exec switch sysctl -qw net.ipv6.conf.default.disable_ipv6=1
  for card; do ip link set "$card" netns switch; done
}

# trunk PORT NATIVE SEGMENT: makes a port of the switch carry the networks of two others, the second one as VLAN 20.
trunk() {
  ip -n switch link add fabric up type bridge vlan_filtering 1 mcast_snooping 0
  for port; do ip -n switch link set "$port" master fabric up; done
  bridge -n switch vlan add dev "$1" vid 20
  bridge -n switch vlan del dev "$3" vid 1
  bridge -n switch vlan add dev "$3" vid 20 pvid untagged
}
