# shellcheck shell=bash disable=SC2034 # the scripts that source this file use its variables
# Shared by the scripts of this directory, which run in the repository's root.

cd "$(dirname "${BASH_SOURCE[0]}")/.." || exit
version=$(sed -n 's/^version = "\(.*\)"$/\1/p' Cargo.toml)
dist=${DIST:-target/dist}
# The image, the chart and the Flux artifact, below the registry.
packages=(lbstack charts/lbstack manifests/lbstack)

fail() { echo "release: $*" >&2; exit 1; }

# machine_of ARCH: the name that Rust and uname use for an architecture.
machine_of() {
  case $1 in
    amd64) echo x86_64 ;;
    arm64) echo aarch64 ;;
    *) fail "unknown architecture $1; use amd64 or arm64" ;;
  esac
}

# use_registry REGISTRY: sets `registry`, and `plain` and `tls` to true or false. A registry on loopback is reached by plain HTTP.
use_registry() {
  registry=${1%/}
  [[ $registry =~ ^[a-z0-9][a-z0-9.:-]*(/[a-z0-9._-]+)*$ ]] \
    || fail "REGISTRY=$registry: name the registry as in REGISTRY=registry.example.com/team, in lower case and without a scheme"
  case ${registry%%[:/]*} in localhost | 127.0.0.1) plain=true tls=false ;; *) plain=false tls=true ;; esac
}
