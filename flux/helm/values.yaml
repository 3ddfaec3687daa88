stack:
  profile: Recommended
  pools: [{name: lan, addresses: [192.0.2.240/28]}] # In your nodes' subnet, unused, and outside the DHCP range.
