# shellcheck shell=bash disable=SC2154 # tools/build sets `bin`, `kubernetes` and `compiled_kubernetes`
# The programs that every lab runs: Kubernetes, etcd, containerd, two of Flux's controllers and podinfo.

kubernetes_programs=(kube-apiserver kube-controller-manager kube-proxy kube-scheduler kubectl kubelet)
containerd_programs=(containerd containerd-shim-runc-v2 ctr)

if [ "$kubernetes" != "$compiled_kubernetes" ]; then
  prefix=$(from_conda "kubernetes-server=$kubernetes" "kubernetes-client=$kubernetes")
  for name in "${kubernetes_programs[@]}"; do provide "$prefix/bin/$name"; done
else
  # An unstamped Kubernetes reports v0.0.0-master, which fails version constraints and skew checks.
  stamp=
  for field in "gitVersion=v$kubernetes" gitMajor=1 "gitMinor=$(cut -d. -f2 <<< "$kubernetes")" gitCommit=none gitTreeState=clean; do
    stamp+=" -X k8s.io/component-base/version.$field"
  done
  for name in "${kubernetes_programs[@]}"; do
    provide "$(from_go kubernetes "$name" "k8s.io/kubernetes/cmd/$name" "$stamp")"
  done
fi

# With conda-forge's etcd 3.4, the API server serves no streaming lists.
provide "$(from_go kubernetes etcd go.etcd.io/etcd/server/v3)"

if has_apt; then
  prefix=$(from_debian containerd)
  for name in "${containerd_programs[@]}"; do provide "$prefix/usr/bin/$name"; done
else
  for name in "${containerd_programs[@]}"; do
    provide "$(from_go containerd "$name" "github.com/containerd/containerd/v2/cmd/$name")"
  done
fi

provide "$(from_go workload podinfo github.com/stefanprodan/podinfo/cmd/podinfo)"

mkdir -p "$bin/flux-crds"
for name in source-controller kustomize-controller; do
  provide "$(from_go flux "$name" "github.com/fluxcd/$name")"
  install -m 644 "$(go_source flux "github.com/fluxcd/$name")"/config/crd/bases/*.yaml "$bin/flux-crds/"
done
