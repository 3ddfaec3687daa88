# shellcheck shell=bash disable=SC2154 # tools/build sets `tools` and `bin`
# The routers that BGP is tested against: FRR, BIRD and GoBGP, unpacked from the distribution's packages.

has_apt || { log "FRR, BIRD and GoBGP come from Debian or Ubuntu packages, and this machine has no apt-get"; exit 1; }
# shellcheck source=tests/e2e/tools/wrappers.sh
source "$tools/wrappers.sh"

packages=(frr bird2 gobgpd)
prefix=$(from_debian "${packages[@]}")
library_path=$(dirname "$prefix"/usr/lib/*/frr/libfrr.so.0)

# The names of the libraries differ between releases, so apt names those that this machine lacks.
missing=$(apt-get install --simulate --no-install-recommends "${packages[@]}" | awk '$1 == "Inst" && $2 ~ /^lib/ { print $2 }')
if [ -n "$missing" ]; then
  mapfile -t libraries <<< "$missing"
  unpacked=$(from_debian "${libraries[@]}")
  library_path+=$(find "$unpacked" -name 'lib*.so.*' -printf ':%h\n' | sort -u | tr -d '\n')
fi

wrap_routers "$bin" "env LD_LIBRARY_PATH=\"$library_path\"" "$prefix"
for name in gobgpd gobgp; do provide "$prefix/usr/bin/$name"; done
