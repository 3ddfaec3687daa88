# shellcheck shell=bash disable=SC2154 # tools/build sets `tools` and `cache`
# guests=ARCH: QEMU, Debian 12's kernel and an initial RAM disk for guests of one architecture, amd64 or arm64.

has_apt || { log "the guests' kernel comes from a Debian package, and this machine has no apt-get"; exit 1; }

# unpack_guest ARCH: unpacks the kernel's package into kernel/ and the programs into root/, and prints their parent.
unpack_guest() {
  local out mirror keyring
  out=$cache/guest-$1-$(cache_key)
  if [ ! -d "$out" ]; then
    log "from Debian 12: a kernel and network tools for $1"
    rm -rf "$out.partial"
    mkdir -p "$out.partial"/apt/{lists,archives}/partial
    # shellcheck disable=SC2016 # apt expands the field
    mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Label: Debian' | sed -n 1p)
    keyring=$(from_debian debian-archive-keyring)/usr/share/keyrings/debian-archive-keyring.gpg
    (
      cd "$out.partial" || exit
      echo "deb [signed-by=$keyring] ${mirror:-http://deb.debian.org/debian} bookworm main" > apt/sources.list
      touch apt/status
      options=(-qq -o APT::Sandbox::User=root -o Dir::Etc::sourcelist="$PWD/apt/sources.list" -o Dir::Etc::sourceparts=-
        -o Dir::State="$PWD/apt" -o Dir::State::status="$PWD/apt/status" -o Dir::Cache="$PWD/apt"
        -o APT::Architecture="$1" -o APT::Architectures="$1")
      apt-get "${options[@]}" update
      apt-get "${options[@]}" install --download-only --no-install-recommends --yes \
        busybox-static dash iproute2 nftables iptables ipset kmod netbase chrony
      for package in apt/archives/*.deb; do dpkg-deb --extract "$package" root; done
      apt-get "${options[@]}" download "$(apt-cache "${options[@]}" depends "linux-image-$1" | awk '$1 == "Depends:" { print $2 }')"
      dpkg-deb --extract linux-image-*.deb kernel
      rm -rf apt linux-image-*.deb root/usr/share root/usr/lib/*/{gconv,perl-base}
    ) >&2
    mv "$out.partial" "$out"
  fi
  echo "$out"
}

# Copies the modules that a node's network can need, with their dependencies. All modules would take 400 MB of each guest's memory.
copy_modules() (
  cd "$1"/kernel/lib/modules/* || exit
  release=${PWD##*/}
  wanted='net/(8021q|bridge|netfilter|sched/sch_fq|ipv[46]/netfilter|9p/9pnet_virtio)|fs/9p|crypto/crc32c|drivers/(virtio|char/virtio_console)'
  wanted+='|drivers/net/(bonding|dummy|veth|virtio_net|vrf|ethernet/intel/e1000/)'
  [ -e modules.dep ] || depmod --basedir "$1/kernel" "$release"
  { grep -E "^kernel/($wanted)" modules.dep | tr -s ': ' '\n' | sort -u; printf '%s\n' modules.{order,builtin*}; } \
    | cpio --quiet --pass-through --make-directories --unconditional "$1/root/lib/modules/$release"
  depmod --basedir "$1/root" "$release"
)

case $1 in
  amd64) qemu='qemu-system-x86_64:qemu-system-x86' ;;
  arm64) qemu='qemu-system-aarch64:qemu-system-arm' ;;
  *) log "guests=$1 names no architecture; use guests=amd64 or guests=arm64"; exit 1 ;;
esac
"$tools/setup" "$qemu" cpio:cpio depmod:kmod
PATH=$PATH:/usr/sbin:/sbin

prefix=$(unpack_guest "$1")
copy_modules "$prefix"
install "$tools/sets/guests/init" "$prefix/root/init"
(cd "$prefix/root" && find . | cpio --quiet --create --format=newc) > "$prefix/initrd"
provide "$prefix/initrd" "initrd-$1"
provide "$prefix"/kernel/boot/vmlinuz-* "vmlinuz-$1"
