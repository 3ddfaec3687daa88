# shellcheck shell=bash
# Writes the scripts that start programs from unpacked packages.

# wrap DIRECTORY LAUNCHER PROGRAM [COMMANDS]: writes a script that runs COMMANDS, then `LAUNCHER PROGRAM`.
wrap() {
  local script=$1/${3##*/}
  printf '#!/bin/sh\nset -e\n%s\nexec %s "%s" "$@"\n' "${4:-}" "$2" "$3" > "$script.new"
  chmod +x "$script.new"
  mv "$script.new" "$script"
}

# wrap_routers DIRECTORY LAUNCHER PREFIX: wraps FRR and BIRD, whose packages are unpacked in PREFIX.
wrap_routers() {
  local directory=$1 launcher=$2 prefix=$3 as_installed name

  # The accounts that FRR's install script would add. FRR does not run as root.
  printf '%s\n' 'root:x:0:0::/:/bin/sh' 'frr:x:64179:64179::/:/bin/false' > "$prefix/etc/passwd"
  printf '%s\n' 'root:x:0:' 'frr:x:64179:' 'frrvty:x:64180:frr,root' > "$prefix/etc/group"
  # PAM's fallback includes files that only an install script writes.
  rm -f "$prefix/etc/pam.d/other"
  printf '%s sufficient pam_permit.so\n' auth account > "$prefix/etc/pam.d/frr"

  # Each FRR program sees those accounts and that PAM file in a mount namespace of its own. /var/tmp is read-only
  # there and /var/lib is empty, because the daemons would leave crash logs and state on the host.
  as_installed="[ -n \"\${FRR_MOUNTS:-}\" ] || FRR_MOUNTS=private exec unshare --mount \"\$0\" \"\$@\"
for file in passwd group pam.d; do mount --no-mtab --bind \"$prefix/etc/\$file\" \"/etc/\$file\"; done
mount --no-mtab --bind --read-only /var/tmp /var/tmp
mount --no-mtab --types tmpfs tmpfs /var/lib
mkdir --mode=777 /var/lib/frr"

  for name in lib/frr/{mgmtd,zebra,bgpd,bfdd} bin/vtysh; do
    # FRR 8 has no mgmtd.
    [ ! -e "$prefix/usr/$name" ] || wrap "$directory" "$launcher" "$prefix/usr/$name" "$as_installed"
  done
  for name in bird birdc; do wrap "$directory" "$launcher" "$prefix/usr/sbin/$name"; done
}
