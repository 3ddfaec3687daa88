# shellcheck shell=bash disable=SC2154 # tools/build sets `tools`, `cache`, `bin` and `kubernetes`
# A Debian 12 disk with systemd and kubeadm, the images that kubeadm asks for, and systemd-nspawn to boot the disk.

if ! has_apt || ! has_conda; then
  log "the kubeadm nodes need apt-get, and micromamba, mamba or conda"
  exit 1
fi

# Installs Debian into a directory, and prints that.
debian_disk() {
  local out mirror installer packages
  out=$cache/debian-disk-$(cache_key)
  if [ ! -d "$out" ]; then
    log "from Debian 12: a disk with systemd"
    rm -rf "$out.partial"
    # shellcheck disable=SC2016 # apt expands the field
    mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Label: Debian' | sed -n 1p)
    installer=$(from_debian mmdebstrap)/usr/bin/mmdebstrap
    packages=(systemd-sysv dbus containerd runc containernetworking-plugins iproute2 nftables ufw conntrack procps netbase)
    unshare --mount "$installer" --quiet --variant=essential --format=directory --include="${packages[*]}" \
      bookworm "$out.partial" "${mirror:-http://deb.debian.org/debian}" >&2
    mv "$out.partial" "$out"
  fi
  echo "$out"
}

# with_libraries PROGRAM: prints the arguments of tools/image for the libraries of one of this machine's programs.
with_libraries() { ldd "$1" | grep -oE '/[^ ]+' | sed 's/.*/&:&/'; }

kubeadm=$(dirname "$(realpath "$bin/kubelet")")/kubeadm
images=$bin/kubeadm-images
nft=$(PATH=$PATH:/usr/sbin command -v nft)
for image in $("$kubeadm" config images list --kubernetes-version "v$kubernetes"); do
  program=$(basename "${image%:*}")
  # conda-forge's programs name the dynamic loader, although they need no library.
  mapfile -t files < <(with_libraries "$nft")
  case $program in
    coredns) continue ;;
    pause) pause=$image entrypoint='/busybox sh /pause' files=(/bin/busybox "$tools/sets/kubeadm/pause") ;;
    kube-proxy) entrypoint=/usr/local/bin/kube-proxy files+=("$bin/$program:$entrypoint" "$nft" /etc/protocols:/etc/protocols) ;;
    *) entrypoint=/$program files+=("$bin/$program") ;;
  esac
  IMAGE_USER=0:0 "$tools/image" "$images/$program.tar" "$image" "$entrypoint" "${files[@]}"
done

cat > "$images/containerd.toml" << TOML
version = 2
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "$pause"
# The lab may lack the right to lower a process's OOM score.
restrict_oom_score_adj = true
cni.bin_dir = "/usr/lib/cni"
containerd.runtimes.runc.runtime_type = "io.containerd.runc.v2"
containerd.runtimes.runc.options.SystemdCgroup = true
TOML

provide "$kubeadm"
provide "$(debian_disk)" kubeadm-disk
provide "$(from_debian systemd-container libsystemd-shared)" nspawn
