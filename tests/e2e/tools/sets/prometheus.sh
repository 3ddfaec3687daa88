# shellcheck shell=bash
# A Prometheus server. It comes from conda-forge, because Debian 12 builds it without Kubernetes discovery.

if ! has_conda; then
  log "the set 'prometheus' needs micromamba, mamba or conda on the PATH"
  exit 1
fi
provide "$(from_conda prometheus=2.34.0)/bin/prometheus"
