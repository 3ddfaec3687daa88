pools:
  - name: mail
    addresses: [198.51.100.1-198.51.100.9]
    serviceAllocation:
      namespaceSelectors: [{matchLabels: {team: mail}}]
      serviceSelectors: [{matchLabels: {exposed: mail}}]
