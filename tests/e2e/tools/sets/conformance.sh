# shellcheck shell=bash disable=SC2154 # tools/build sets `tools` and `bin`
# Kubernetes' network tests, the image of their pods, and a DNS server.

# shellcheck source=tests/e2e/tools/wrappers.sh
source "$tools/wrappers.sh"
"$tools/setup" dash:dash nc.openbsd:netcat-openbsd wget:wget

provide "$(from_go sets/conformance conformance.test . "" "$(< "$tools/sets/conformance/main.go")")"
provide "$(from_go sets/conformance ginkgo github.com/onsi/ginkgo/v2/ginkgo)"

# The tests expect one attempt, as busybox's wget makes. Debian's static busybox crashes on their `wget -T`.
echo 'tries = 1' > "$bin/wgetrc"
files=("$(from_go sets/conformance agnhost k8s.io/kubernetes/test/images/agnhost)" "$bin/wgetrc:/etc/wgetrc")
for entry in dash:/bin/sh dash:/sh nc.openbsd:/nc curl:/curl wget:/wget grep:/grep seq:/seq sleep:/sleep; do
  program=$(command -v "${entry%:*}")
  files+=("$program:${entry#*:}")
  for library in $(ldd "$program" | grep -oE '/[^ ]+'); do files+=("$library:$library"); done
done
IMAGE_USER=0:0 "$tools/image" "$bin/agnhost.tar" lab.local/agnhost:2.56 /agnhost "${files[@]}"

prefix=$(from_debian dnsmasq-base)
wrap "$bin" "env LD_LIBRARY_PATH=\"$(missing_libraries dnsmasq-base)\"" "$prefix/usr/sbin/dnsmasq"
