stack:
  rollout: Guarded
  speakers: {preempt: false} # A node that returns takes no address back.
  pools: [{name: production, addresses: [192.0.2.240/28]}] # In your nodes' subnet, unused, and outside the DHCP range.
