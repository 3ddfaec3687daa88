# shellcheck shell=bash disable=SC2154 # tools/build sets `tools` and `bin`
# The programs that install, release and monitor lbstack: Helm, Flux's command and helm-controller, OpenTofu with its Helm
# provider, a registry, skopeo, promtool, Lua (for Argo CD's health check) and podinfo's chart.

if ! has_conda || ! has_apt; then
  log "the set 'installers' needs apt-get, and micromamba, mamba or conda on the PATH"
  exit 1
fi
# shellcheck source=tests/e2e/tools/wrappers.sh
source "$tools/wrappers.sh"

prefix=$(from_conda kubernetes-helm=4.2.0 flux=2.8.8 opentofu=1.11.5 terraform-provider-helm=3.1.2)
for name in helm flux tofu; do provide "$prefix/bin/$name"; done
provide "$prefix/plugins" tofu-providers

# Debian's skopeo needs shared libraries that the host may not have.
provide "$(from_conda skopeo=1.22.0)/bin/skopeo"

prefix=$(from_debian docker-registry lua5.1)
provide "$prefix/usr/bin/docker-registry"
# A minimal Debian 13 has no libreadline.
libraries=$(missing_libraries lua5.1)
wrap "$bin" "env LD_LIBRARY_PATH=\"$libraries\"" "$prefix/usr/bin/lua5.1"

# Debian 13 and Ubuntu 25.10 moved promtool into a package of its own. The download above has fetched the package lists.
if apt-cache show promtool 2> /dev/null | grep '^Filename:' > /dev/null; then package=promtool; else package=prometheus; fi
provide "$(from_debian "$package")/usr/bin/promtool"

provide "$(from_go flux helm-controller github.com/fluxcd/helm-controller)"
# These are copies, so that the cache works without Go's.
rm -rf "$bin"/{helm-controller-crds,podinfo-chart}
cp -r --no-preserve=mode "$(go_source flux github.com/fluxcd/helm-controller)/config/crd/bases" "$bin/helm-controller-crds"
cp -r --no-preserve=mode "$(go_source workload github.com/stefanprodan/podinfo)/charts/podinfo" "$bin/podinfo-chart"
