# shellcheck shell=bash disable=SC2154 # tools/build sets `tools` and `bin`
# FRR 10.3 and BIRD 3.1 from Debian 13, for LBSTACK_ROUTERS=current. They run with that release's own C library.

has_apt || { log "FRR 10.3 and BIRD 3.1 come from Debian packages, and this machine has no apt-get"; exit 1; }
# shellcheck source=tests/e2e/tools/wrappers.sh
source "$tools/wrappers.sh"

prefix=$(from_debian_release trixie frr bird3)
libraries=$(dirname "$prefix"/usr/lib/*/libc.so.6)
loader=$(echo "$libraries"/ld-linux-*.so.*)

mkdir -p "$bin/current-routers"
wrap_routers "$bin/current-routers" "\"$loader\" --library-path \"$libraries:$libraries/frr\"" "$prefix"
