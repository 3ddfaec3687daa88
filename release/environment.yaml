# The programs that `make release` and `make sign` call: micromamba create --file release/environment.yaml
name: lbstack-release
channels: [conda-forge]
dependencies: [cosign=3.0.4, flux=2.8.8, kubernetes-helm=4.2.0, skopeo=1.22.0]
