# shellcheck shell=bash
# kine, the datastore of k3s, for LBSTACK_NETWORK=flannel.

# `from_go` turns cgo off, but k3s uses the SQLite that is written in C.
go() { CGO_ENABLED=1 command go "$@"; }
provide "$(from_go sets/kine kine github.com/k3s-io/kine)"
