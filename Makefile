# Recipes that people and CI run under the same names. `make help` lists them.
SHELL := bash
.SHELLFLAGS := -eu -o pipefail -c
.DEFAULT_GOAL := help
MAKEFLAGS += --no-print-directory

PACKAGES := resolved crds operator-core operator speaker-core speaker runtime gitops lbstack e2e
CARGO := cargo
LOCKED ?= --locked
# The image's binary is statically linked for the host architecture.
TRIPLE = $(shell rustc -vV | sed -n 's/^host: //p')
BINARY = target/$(TRIPLE)/release/lbstack
VERSION = $(shell sed -n 's/^version = "\(.*\)"$$/\1/p' Cargo.toml)
# The directory of the lab's programs. Missing ones are built unless LBSTACK_LAB_BIN is set.
LAB_PROGRAMS = $${LBSTACK_LAB_BIN:-$$(tests/e2e/tools/build)}
INSTALLER_PROGRAMS = $${LBSTACK_LAB_BIN:-$$(tests/e2e/tools/build installers)}
IMAGE = docker.io/library/lbstack:$(VERSION)
# ARCHES names the architectures to build, unless BINARIES names prebuilt binaries: "amd64=PATH arm64=PATH".
HOST_ARCH = $(subst x86_64,amd64,$(subst aarch64,arm64,$(shell uname -m)))
ALL_ARCHES := amd64 arm64
binaries = $(if $(BINARIES),"$(BINARIES)",$$(release/build $(or $(ARCHES),$(1))))
AREA ?=
# The parts of that area, and further arguments: make bench AREA=layer2 PART="drains crashes --quick"
PART ?=
# How long `make sim` runs 500 nodes on a lossy network.
MINUTES ?=
# How many times `make soak` repeats the tests.
ROUNDS ?= 20
BENCH_AREAS := plan allocator latency addresses layer2 bgp failover api-server many backlog large simulation
BENCH = $(RELEASE_IMAGE) target/release/bench
# All builds select the whole workspace and then targets within it: dependencies are compiled once, with one set of features.
# Selecting an example also enables the features that tests add, so programs and tests share their dependencies.
BUILD = $(CARGO) build $(LOCKED) --workspace --example cases
INTEGRATION_TESTS = $(patsubst %,--test %,$(basename $(notdir $(wildcard */tests/*.rs */core/tests/*.rs))))
LAB_TESTS = $(patsubst %,--test %,$(basename $(notdir $(wildcard tests/e2e/tests/*.rs))))
# The lab's suites and the demo mostly wait, so they run in three lanes side by side.
LANES := "install lab single_node large" "layer2 allocation reconfiguration api_server upgrade" "demo bgp stack node_rules"
LONG_LANES := "stack install demo large node_rules" "layer2 allocation reconfiguration lab" "bgp api_server single_node upgrade"
RELEASE_IMAGE = LBSTACK_IMAGE=$(CURDIR)/target/image/lbstack.tar
# The tests of the suite `bgp` that also run against FRR 10.3 and BIRD 3.1. FRR 10.3 installs no route from a neighbor
# that is configured by its link-local address.
CURRENT_ROUTER_TESTS := examples:: sessions:: rollout_loses_no_route bfd_removes_the_path graceful_restart hold_time_0 \
  rebooting_node --skip link_local_peer
# The pod networks besides the lab's default, and the tests that also run on each of them.
NETWORKS ?= flannel
NETWORK_SUITES := layer2 reconfiguration bgp api_server single_node node_rules
NETWORK_TESTS := families:: kube_proxy_fields:: successive_node_failures deleting_a_speaker_pod pod_of_a_node_that_loses_power rolling:: \
  frr_bird_and_gobgp bfd_removes_the_path rollout_loses_no_route survivors_outbid kubectl_works_after node_address:: \
  addresses:: return_path:: lifecycle:: node_rules::

# Steps that fail quickly come first.
STEPS := setup fmt shellcheck workflows javascript clippy unit doc crates-alone cores-pure deny crds-fresh fuzz tools kustomize manifests installers

.PHONY: help test test-all $(STEPS) debug-image image release e2e e2e-all e2e-current-routers e2e-networks crds docs demo lab sim soak bench bench-programs bench-page
.PHONY: dist cross-tools test-arm64 test-install kustomize-all check-tag sign github-release runner-disk

help: ## List the recipes
	@sed -n 's/^\([a-z][a-z0-9-]*\):.*## /\1\t/p' $(MAKEFILE_LIST) | awk -F'\t' '{printf "  %-20s %s\n", $$1, $$2}'

test: ## Run what CI runs: lints, unit tests, lab tests of every feature, the demo and the README's commands
	@.ci/steps $(STEPS) debug-image image e2e

test-all: ## Run `make test`, and add the long fault, rollout and scale tests
	@.ci/steps $(STEPS) kustomize-all debug-image image e2e-all e2e-current-routers e2e-networks

setup: ## Check the prerequisites; install missing packages on Debian, or list what is missing
	@tests/e2e/tools/setup --build

tools: ## Fetch or build the programs that the lab runs (Kubernetes, Flux, containerd, podinfo), once
	@[ -n "$${LBSTACK_LAB_BIN:-}" ] || tests/e2e/tools/build > /dev/null

fmt: ## Check the formatting
	@$(CARGO) fmt --all --check

shellcheck: ## Lint the shell scripts
	@.ci/shellcheck

workflows: ## Lint the GitHub Actions workflows, and check that they only call these recipes
	@.ci/workflows

javascript: ## Lint and type-check the page of `lbstack ui`
	@.ci/javascript

clippy: ## Lint everything; a warning fails
	@$(CARGO) clippy $(LOCKED) --workspace --all-targets -- -D warnings

unit: ## Run the unit tests
	@$(CARGO) test $(LOCKED) --workspace --lib --bins $(INTEGRATION_TESTS)
	@$(CARGO) test $(LOCKED) --workspace --doc

# `unit` runs the same cases without kubectl.
kustomize: ## Test `plan` with the real kustomize: the recorded cases, and a sample of their mutations
	@programs=$(LAB_PROGRAMS); LBSTACK_TEST_PROGRAMS=$$programs $(CARGO) test $(LOCKED) --workspace --test commands -- \
	  --include-ignored cases:: commits:: confinement:: mutation:: --skip ::long_

kustomize-all: ## Test `plan` on every mutation of the recorded cases
	@programs=$(LAB_PROGRAMS); LBSTACK_TEST_PROGRAMS=$$programs $(CARGO) test $(LOCKED) --workspace --test commands -- \
	  --ignored --show-output mutation::long_

doc: ## Build the documentation; a broken link fails
	@RUSTDOCFLAGS="-D warnings" $(CARGO) doc $(LOCKED) --workspace --no-deps

crates-alone: ## Check that each package compiles without the features that other packages enable
	@for package in $(PACKAGES); do echo "$$package"; $(CARGO) check $(LOCKED) --quiet -p $$package; done

cores-pure: ## Check the dependency rules: the cores have no async runtime and no client
	@.ci/cores-pure

deny: ## Check licences, bans and sources of all dependencies
	@.ci/deny

crds: ## Generate the CRDs and their reference page, copy them to kustomize/ and the chart, and refresh the chart
	@$(BUILD) --quiet --bin crdgen
	@target/debug/crdgen crds/yaml
	@target/debug/crdgen --markdown > docs/crds.md
	@cp crds/yaml/*.yaml kustomize/crds/
	@cp crds/yaml/loadbalancerstacks.lbstack.dev.yaml kustomize/base/
	@target/debug/crdgen --stack-json | charts/refresh charts/lbstack /dev/stdin

docs: ## Generate the tables of docs/conditions.md and docs/metrics.md from the code
	@LBSTACK_WRITE_DOCS=1 $(CARGO) test $(LOCKED) --quiet --workspace --lib --test docs -- generated_docs

crds-fresh: ## Check that the committed CRDs and their reference page match the Rust types
	@$(BUILD) --quiet --bin crdgen
	@.ci/crds-fresh

manifests: ## Build every kustomization and check its output
	@.ci/manifests $(LAB_PROGRAMS)

installers: ## Lint the chart and compare it with kustomize/; test the alert rules and the Argo CD health check
	@.ci/installers $(INSTALLER_PROGRAMS)

fuzz: ## Fuzz every parser of network input, 10 s each
	@tests/e2e/tools/setup c++:build-essential
	@.ci/fuzz

image: ## Build the static binary and its image, target/image/lbstack.tar
	@RUSTFLAGS="-C target-feature=+crt-static" $(CARGO) build $(LOCKED) --release --target $(TRIPLE) -p lbstack
	@tests/e2e/tools/image target/image/lbstack.tar $(IMAGE) /lbstack $(BINARY)

dist: ## Write the image archive, install.yaml, the chart and the command line to target/dist; needs no registry
	@[ "$$(uname -s)" = Linux ] && hash cargo jq || { echo "make dist: this needs Linux, Rust and jq" >&2; exit 1; }
	@binaries=$(call binaries,$(HOST_ARCH)); release/dist $$binaries

release: ## Push the image, the chart and the manifests, and write target/dist: make release REGISTRY=registry.example.com
	@[ -n "$(REGISTRY)" ] || { echo "make release: name the registry, such as REGISTRY=registry.example.com" >&2; exit 1; }
	@binaries=$(call binaries,$(ALL_ARCHES)); release/publish $(REGISTRY) $$binaries

sign: ## Sign what `make release` has published: make sign REGISTRY=registry.example.com COSIGN_FLAGS="--key cosign.key"
	@release/sign "$(REGISTRY)" $(COSIGN_FLAGS)

check-tag: ## Check that TAG is the tag of this version
	@[ "$${TAG:-}" = v$(VERSION) ] || { echo "make check-tag: TAG is '$${TAG:-}', but the version in Cargo.toml needs v$(VERSION)" >&2; exit 1; }

github-release: ## Attach the signed files of target/dist to a new GitHub release
	@release/github

# GitHub promises 14 GB, which is less than `make setup` asks for.
runner-disk: ## Free disk space on a GitHub-hosted runner by deleting its .NET, Haskell and Android tools; does nothing elsewhere
	@[ "$${RUNNER_ENVIRONMENT:-}" != github-hosted ] || rm -rf /usr/share/dotnet /usr/local/.ghcup /opt/ghc /usr/local/lib/android

cross-tools: ## Install the Rust target, the cross compiler and qemu-user for the other architecture
	@release/cross-tools $(or $(ARCHES),$(ALL_ARCHES))

test-install: ## Install the last commit with `cargo install --git`, and run it outside the checkout
	@.ci/cargo-install

test-arm64: setup tools cross-tools ## Build for arm64 without optimization, and run validate, plan and the operator under qemu-user
	@$(BUILD) --bin lab
	@binary=$$(release/build --dev arm64); target/debug/lab --nodes 1 .ci/arm64 "$${binary#*=}"

e2e: ## Run the lab tests except those marked long, and the demo (needs `make tools debug-image image`)
	@$(CARGO) test $(LOCKED) --workspace $(LAB_TESTS) --no-run
	@$(RELEASE_IMAGE) .ci/lanes target/lanes $(LANES) -- --skip ::long::

# The `busy` test saturates every CPU, so it runs alone.
e2e-all: ## Run all lab tests and the demo (needs `make tools debug-image image`)
	@tests/e2e/tools/setup chromium:chromium
	@$(CARGO) test $(LOCKED) --workspace $(LAB_TESTS) --no-run
	@$(RELEASE_IMAGE) $(CARGO) test $(LOCKED) --workspace --test bgp -- busy::
	@$(RELEASE_IMAGE) .ci/lanes target/lanes $(LONG_LANES) -- --skip busy::

e2e-current-routers: ## Run the main BGP tests against FRR 10.3 and BIRD 3.1 (needs `make tools debug-image`)
	@LBSTACK_ROUTERS=current $(CARGO) test $(LOCKED) --workspace --test bgp -- $(CURRENT_ROUTER_TESTS)

e2e-networks: ## Run the main lab tests on the other pod networks (needs `make tools debug-image`); only one: NETWORKS=flannel
	@for network in $(NETWORKS); do \
	  echo "--- $$network"; \
	  LBSTACK_NETWORK=$$network $(CARGO) test $(LOCKED) --workspace $(addprefix --test ,$(NETWORK_SUITES)) -- $(NETWORK_TESTS); \
	done

debug-image: ## Build target/image/debug.tar, the unoptimized image that the demo and single lab tests run
	@$(BUILD) --bin lbstack
	@tests/e2e/tools/debug-image target/image/debug.tar $(IMAGE) target/debug/lbstack

demo: setup tools debug-image ## Start the lab and run the guided demo
	@$(BUILD) --bin demo
	@target/debug/demo

lab: setup tools debug-image ## Start the lab and open a shell in it
	@$(BUILD) --bin lab
	@target/debug/lab

# An area that fails does not stop the others. After `make bench AREA=NAME` for it, `make bench-page` completes the run.
bench: bench-programs ## Measure everything and write docs/performance.md; takes hours. Only print one area: AREA=layer2
ifeq ($(AREA),)
	@rm -rf target/bench
	@$(MAKE) --keep-going $(addprefix measure-,$(BENCH_AREAS))
	@$(MAKE) bench-page
else
	@$(MAKE) measure-$(AREA)
endif

bench-page: ## Write docs/performance.md from the samples in target/bench
	@$(BENCH) page

bench-programs: setup tools image
	@tests/e2e/tools/setup keepalived:keepalived
	@$(BUILD) --release --bin bench

measure-allocator measure-simulation: measure-%:
	@$(CARGO) bench $(LOCKED) --quiet --workspace --bench $*
	@$(BENCH) show $*

measure-plan:
	@programs=$(LAB_PROGRAMS); PATH=$$programs:$$PATH $(BENCH) plan $(BINARY)
	@$(BENCH) show plan

# From 1.33 on, the API server counts all cluster IPs for each new Service, and 10,000 take a quarter of an hour to create.
measure-many measure-backlog: export LBSTACK_KUBERNETES ?= 1.32.3
measure-%:
	@$(BENCH) $* $(PART)
	@$(BENCH) show $*

sim: ## Simulate 3 to 500 speakers (loss, deaths, partitions) and print a table with its seeds; 500 nodes for longer: MINUTES=10
	@nice -n 19 $(CARGO) run $(LOCKED) --release -p speaker-core --example sim -- $(MINUTES)

soak: setup tools image ## Search for rare failures with fuzzing, random sequences, simulations and lab faults; takes hours. ROUNDS=20
	@.ci/fuzz $$((30 * $(ROUNDS)))
	@LBSTACK_SEQUENCES=$$((2000 * $(ROUNDS))) $(CARGO) test $(LOCKED) --release -p operator-core --test addresses
	@$(MAKE) sim MINUTES=10
	@$(CARGO) test $(LOCKED) --workspace --test layer2 --no-run
	@for round in $$(seq $(ROUNDS)); do \
	  echo "=== round $$round of $(ROUNDS)"; \
	  $(RELEASE_IMAGE) LBSTACK_ROUNDS=$$round \
	    $(CARGO) test $(LOCKED) --workspace --test layer2 -- --skip telemetry:: --skip withheld::; \
	done
