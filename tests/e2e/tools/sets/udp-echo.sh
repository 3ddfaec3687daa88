# shellcheck shell=bash disable=SC2154 # tools/build sets `tools` and `bin`
# A UDP server for the workload's pods, because podinfo has none.

CGO_ENABLED=0 GOTOOLCHAIN=local go -C "$tools/sets/udp-echo" build -buildvcs=false -trimpath -gcflags='all=-l -dwarf=false' -o "$bin/udp-echo" .
