# shellcheck shell=bash disable=SC2154 # tools/build sets `tools` and `bin`
# Cilium's agent, operator and CNI plugin, and the sources and the compiler of its BPF programs, for LBSTACK_NETWORK=cilium.

# shellcheck source=tests/e2e/tools/wrappers.sh
source "$tools/wrappers.sh"
"$tools/setup" iptables:iptables ipset:ipset

module=github.com/cilium/cilium
provide "$(from_go sets/cilium cilium-agent $module/daemon)"
provide "$(from_go sets/cilium cilium-operator $module/operator)"
provide "$(from_go sets/cilium cilium-cni $module/plugins/cilium-cni)"

mkdir -p "$bin"/cilium/{bin,objects}
rm -rf "$bin/cilium/bpf"
cp -r --no-preserve=mode "$(go_source sets/cilium $module)/bpf" "$bin/cilium/bpf"
install "$tools"/sets/cilium/{clang,isolate} "$bin/cilium/bin"
prefix=$(from_debian clang-19 libclang-cpp19 libllvm19)
libraries=$(find "$prefix" -name 'lib*.so.*' -printf '%h:')$(missing_libraries libllvm19)
wrap "$bin/cilium/bin" "env LD_LIBRARY_PATH=\"${libraries%:}\"" "$prefix/usr/bin/clang-19"
