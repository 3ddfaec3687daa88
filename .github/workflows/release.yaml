# A tag such as v1.2.3 publishes the image, the chart and the manifests to this repository's registry, signs them, and
# attaches the files of `make dist` to a GitHub release.
name: release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

defaults:
  run:
    # A login shell activates the environment of setup-micromamba.
    shell: bash -el {0}

jobs:
  ci:
    uses: ./.github/workflows/ci.yaml

  publish:
    needs: ci
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    permissions:
      contents: write # the GitHub release
      packages: write # the registry
      id-token: write # cosign's keyless signatures
    env:
      SOURCE_URL: ${{ github.server_url }}/${{ github.repository }}
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v2
        with:
          environment-file: release/environment.yaml
      - run: make check-tag advisories cross-tools TAG="$GITHUB_REF_NAME"
      - uses: actions/download-artifact@v5
        with:
          name: macos
          path: target/macos
      - uses: docker/login-action@v3
        with:
          registry: ghcr.io
          username: ${{ github.actor }}
          password: ${{ github.token }}
      # A registry accepts only lower-case names.
      - run: make release sign MACOS="target/macos" REGISTRY="ghcr.io/${GITHUB_REPOSITORY,,}"
      - run: make github-release
        env:
          GH_TOKEN: ${{ github.token }}

  # New packages can be private. After you have made them public, repeat only this job.
  anonymous-pull:
    needs: publish
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v2
        with:
          environment-file: release/environment.yaml
      - run: make anonymous-pull REGISTRY="ghcr.io/${GITHUB_REPOSITORY,,}"
