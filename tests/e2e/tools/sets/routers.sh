# shellcheck shell=bash disable=SC2154 # tools/build sets `tools` and `bin`
# The routers that BGP is tested against: FRR, BIRD and GoBGP, unpacked from the distribution's packages.

has_apt || { log "FRR, BIRD and GoBGP come from Debian or Ubuntu packages, and this machine has no apt-get"; exit 1; }
# shellcheck source=tests/e2e/tools/wrappers.sh
source "$tools/wrappers.sh"

packages=(frr bird2 gobgpd)
prefix=$(from_debian "${packages[@]}")
library_path=$(dirname "$prefix"/usr/lib/*/frr/libfrr.so.0)
libraries=$(missing_libraries "${packages[@]}")

wrap_routers "$bin" "env LD_LIBRARY_PATH=\"$library_path${libraries:+:$libraries}\"" "$prefix"
for name in gobgpd gobgp; do provide "$prefix/usr/bin/$name"; done
