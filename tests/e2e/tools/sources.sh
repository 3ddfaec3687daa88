# shellcheck shell=bash
# The three sources of the lab's programs: conda-forge, Debian and Go modules. Each function fills one directory of
# the cache, once, and prints its path. None of them installs anything on the host or starts a service.

tools=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
cache=${LBSTACK_CACHE:-${XDG_CACHE_HOME:-$HOME/.cache}/lbstack}/tools

log() { printf 'lab tools: %s\n' "$*" >&2; }

digest() { sha256sum | cut -c1-16; }

# cache_key INPUT...: covers the calling function's text too, so that a changed recipe never finds the old product.
cache_key() { { declare -f "${FUNCNAME[1]}"; printf '%s\n' "$@"; } | digest; }

conda_client() { command -v micromamba || command -v mamba || command -v conda; }

has_conda() { conda_client > /dev/null; }

has_apt() { command -v apt-get > /dev/null; }

# from_conda PACKAGE=VERSION...
from_conda() {
  local out
  out=$cache/conda-$(cache_key "$@")
  if [ ! -e "$out/.complete" ]; then
    log "from conda-forge: $*"
    rm -rf "$out"
    CONDA_PKGS_DIRS=$cache/conda-packages "$(conda_client)" create --yes --quiet --prefix "$out" \
      --override-channels --channel conda-forge "$@" >&2
    touch "$out/.complete"
  fi
  echo "$out"
}

# from_debian PACKAGE...: unpacks the distribution's packages, so that their install scripts and services never run.
from_debian() {
  local out package
  out=$cache/debian-$(cache_key "$(< /etc/os-release)" "$@")
  if [ ! -d "$out" ]; then
    rm -rf "$out.partial"
    mkdir -p "$out.partial"
    (
      cd "$out.partial" || exit
      download() { apt-get -qq -o APT::Sandbox::User=root download "$@"; }
      # The package lists may be missing or stale.
      download "$@" 2> /dev/null || { apt-get -qq update && download "$@"; }
      for package in *.deb; do
        log "from the distribution: ${package%_*}"
        dpkg-deb --extract "$package" .
        rm "$package"
      done
    ) >&2
    mv "$out.partial" "$out"
  fi
  echo "$out"
}

# missing_libraries PACKAGE...: unpacks the libraries that the packages need and this machine lacks, and prints their
# search path. Their names differ between releases, so apt names them.
missing_libraries() {
  local missing libraries unpacked
  missing=$(apt-get install --simulate --no-install-recommends "$@" | awk '$1 == "Inst" && $2 ~ /^lib/ { print $2 }')
  [ -n "$missing" ] || return 0
  mapfile -t libraries <<< "$missing"
  unpacked=$(from_debian "${libraries[@]}")
  find "$unpacked" -name 'lib*.so.*' -printf '%h\n' | sort -u | paste -sd:
}

# from_debian_release RELEASE PACKAGE...: unpacks packages of one Debian release with all that they depend on, including
# the C library, so that they run on any host. apt gets package lists and a cache of its own.
from_debian_release() {
  local out release=$1 mirror keyring
  out=$cache/debian-$release-$(cache_key "$@")
  shift
  if [ ! -d "$out" ]; then
    log "from Debian $release: $*"
    rm -rf "$out.partial"
    mkdir -p "$out.partial"/apt/{lists,archives}/partial
    # shellcheck disable=SC2016 # apt expands the field
    mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Label: Debian' | sed -n 1p)
    keyring=$(from_debian debian-archive-keyring)/usr/share/keyrings/debian-archive-keyring.gpg
    (
      cd "$out.partial" || exit
      echo "deb [signed-by=$keyring] ${mirror:-http://deb.debian.org/debian} $release main" > apt/sources.list
      touch apt/status
      apt=(apt-get -qq -o APT::Sandbox::User=root -o Dir::Etc::sourcelist="$PWD/apt/sources.list" -o Dir::Etc::sourceparts=-
        -o Dir::State="$PWD/apt" -o Dir::State::status="$PWD/apt/status" -o Dir::Cache="$PWD/apt")
      "${apt[@]}" update
      "${apt[@]}" install --download-only --no-install-recommends --yes "$@"
      for package in apt/archives/*.deb; do dpkg-deb --extract "$package" .; done
      rm -r apt
    ) >&2
    mv "$out.partial" "$out"
  fi
  echo "$out"
}

# from_go MODULE NAME PACKAGE [LINKER_FLAGS]: builds PACKAGE of the module in tools/MODULE and prints the program's path.
from_go() {
  local module=$1 name=$2 package=$3 started=$SECONDS out
  out=$cache/go-$name-$(cache_key "$@" "$(cat "$tools/$module"/go.{mod,sum})")
  if [ ! -x "$out/$name" ]; then
    log "from its Go module: $name"
    mkdir -p "$out"
    # Inlining and debug information cost compile time, and the lab needs neither. Flux is large and mostly idle, so it is not
    # optimized either.
    local flags='-l -dwarf=false' unoptimized=
    case $module in flux) unoptimized=-N ;; esac
    CGO_ENABLED=0 GOTOOLCHAIN=local go -C "$tools/$module" build -buildvcs=false -mod=readonly -trimpath \
      -gcflags="all=$flags $unoptimized" -gcflags="std=$flags" -ldflags "-s -w ${4:-}" -o "$out/.$name" "$package" >&2
    mv "$out/.$name" "$out/$name"
    log "$name built in $((SECONDS - started)) s"
  fi
  echo "$out/$name"
}

# go_source MODULE DEPENDENCY: prints the directory that holds the source of one of the module's dependencies.
go_source() { GOTOOLCHAIN=local go -C "$tools/$1" list -mod=readonly -m -f '{{.Dir}}' "$2"; }
