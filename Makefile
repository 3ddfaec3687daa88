# Recipes that people and CI run under the same names. `make help` lists them, under the headings marked `##@`.
SHELL := bash
.SHELLFLAGS := -eu -o pipefail -c
.DEFAULT_GOAL := help
MAKEFLAGS += --no-print-directory

PACKAGES := resolved crds operator-core operator speaker-core speaker runtime api-client pauses redaction gitops lbstack e2e steps sim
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
# How long `make chaos`, `make sim` and `make sim-commits` search, and how long `make sim-membership` runs 500 nodes on a lossy network.
MINUTES ?=
# How many times `make soak` repeats the tests.
ROUNDS ?= 20
# `bench --help` also lists the areas that run only on request.
BENCH_AREAS := many layer2 cilium large allocation bgp data-path connections failover control-plane cilium-server network-test plan allocator
# The areas and parts that measure the README's rows.
HEADLINE_BENCHES := layer2:power-cuts bgp:power-cuts allocation:address many:resources
# With the image's flags and package, the benchmarks share most compiled dependencies with it.
STATIC_CARGO = RUSTFLAGS="-C target-feature=+crt-static" $(CARGO)
BENCH_PACKAGES = $(LOCKED) --target $(TRIPLE) -p lbstack -p e2e -p operator-core
BENCH = $(RELEASE_IMAGE) target/$(TRIPLE)/release/bench
# All builds select the whole workspace and then targets within it: dependencies are compiled once, with one set of features.
# Selecting an example also enables the features that tests add, so programs and tests share their dependencies.
BUILD = $(CARGO) build $(LOCKED) --example cases
# Both fail if a filter of test names, or a `--skip`, matches no test.
FILTERED_TESTS = .ci/filtered $(CARGO) test $(LOCKED)
LAB_TESTS = $(CARGO) test $(LOCKED) --test suites --
RELEASE_IMAGE = LBSTACK_IMAGE=$(CURDIR)/target/image/lbstack.tar
# The pod networks besides the lab's default. Each runs the tests that have its tag; see docs/development/lab-reference.md.
NETWORKS ?= flannel cilium

# The linters that compile nothing, and the checks that need the lab's programs but no lab.
LINTERS := fmt shellcheck workflows javascript cores-pure deny build-cache
MANIFEST_CHECKS := manifests installers kustomize
# The steps that `make ci` and `make test-all` share. Those in brackets use the processor time that the next ones leave.
STEPS := setup [ $(LINTERS) tools ci-tools ] clippy test crds-fresh debug-image wait [ $(MANIFEST_CHECKS) lab-tests ] demo scenarios wait
LONG_STEPS := doc crates-alone fuzz test-long kustomize-all image static-binary chaos e2e-all e2e-current-routers e2e-networks conformance-short

.PHONY: help ci test-all $(filter-out [ ] wait,$(STEPS)) $(LONG_STEPS) lab-programs release e2e e2e-hosts network-flannel network-cilium conformance crds docs lab sim sim-commits sim-membership soak
.PHONY: cached ci-build ci-lint ci-test ci-lab test-programs
.PHONY: bench bench-all bench-compare bench-programs bench-page dist publish install cross-tools test-arm64 test-install advisories check-tag sign anonymous-pull macos github-release runner-disk

##@ Try and install

help: ## List the recipes
	@awk -F':.*## ' '/^##@ / {print gap substr($$0, 5); gap = "\n"} /^[a-z][a-z0-9-]*:.*## / {printf "  %-20s %s\n", $$1, $$2}' $(MAKEFILE_LIST)

demo: lab-programs ## Start the lab and run the guided demo
	@target/debug/demo

lab: lab-programs ## Start the lab and open a shell in it
	@target/debug/lab

dist: ## Write the image archive, install.yaml, the chart and the command line to target/dist; needs no registry
	@[ "$$(uname -s)" = Linux ] && hash cargo jq || { echo "make dist: this needs Linux, Rust and jq" >&2; exit 1; }
	@binaries=$(call binaries,$(HOST_ARCH)); release/dist $$binaries

publish: ## Build for your cluster's nodes, push to your registry, and install the command line: REGISTRY=registry.example.com
	@release/for-cluster "$(REGISTRY)"

install: ## Install the command line where `cargo install` would, from the build of `make dist`
	@binary=$(call binaries,$(HOST_ARCH)); install -Dv "$${binary#*=}" "$${CARGO_INSTALL_ROOT:-$${CARGO_HOME:-$$HOME/.cargo}}/bin/lbstack"

##@ Test tiers

test: ## Run the tests that need no cluster; needs Rust, a C compiler and git, but no root
	@mkdir -p target
	@$(CARGO) test $(LOCKED) --quiet --no-fail-fast 2>&1 | tee target/test.log
	@! grep '^skipped: ' target/test.log || echo "The tests above did not run on this machine, although cargo counts them as passed."

ci: ## Run `make test`, `make scenarios`, the linters, the demo, the README's commands and a lab test of every feature; needs root
	@LBSTACK_NO_SKIPS=1 .ci/steps $(STEPS) e2e

test-all: ## Run everything, on the release image; a second call on the same commit repeats only what has not passed
	@LBSTACK_NO_SKIPS=1 .ci/steps --resume $(STEPS) $(LONG_STEPS)

##@ `make ci` in parts, for several machines

cached: ## Run a recipe with the builds of an earlier clone, as .ci/run does: RECIPE=ci-build
	@.ci/run $(RECIPE)

ci-build: ## Build all that the other parts need; that includes clippy, whose results the cache keeps
	@.ci/steps setup [ tools ci-tools ] clippy test-programs debug-image lab-tests

ci-lint: ## Run the linters, and check the manifests
	@LBSTACK_NO_SKIPS=1 .ci/steps setup $(LINTERS) crds-fresh debug-image $(MANIFEST_CHECKS)

ci-test: ## Run `make test`, the simulation's scenarios and the demo
	@LBSTACK_NO_SKIPS=1 .ci/steps setup test scenarios demo

ci-lab: ## Run a part of the short lab tests: SHARD=2/3
	@TESTS="--skip ::long:: --shard=$(SHARD)" .ci/steps setup e2e

##@ Prepare and build

setup: ## Check the prerequisites; install missing packages on Debian, or list what is missing
	@tests/e2e/tools/setup --build

tools: ## Fetch or build the programs that the lab runs (Kubernetes, Flux, containerd, podinfo), once
	@[ -n "$${LBSTACK_LAB_BIN:-}" ] || tests/e2e/tools/build > /dev/null

# The further programs of the short lab tests, which would otherwise fetch them on first use.
ci-tools:
	@[ -n "$${LBSTACK_LAB_BIN:-}" ] || tests/e2e/tools/build installers routers > /dev/null

test-programs:
	@$(CARGO) test $(LOCKED) --no-run

lab-tests:
	@$(CARGO) test $(LOCKED) --test suites --no-run

cross-tools: ## Install the Rust target, the cross compiler and qemu-user for the other architecture
	@release/cross-tools $(or $(ARCHES),$(ALL_ARCHES))

image: ## Build the static binary and its image, target/image/lbstack.tar
	@release/build $(HOST_ARCH) > /dev/null
	@tests/e2e/tools/image target/image/lbstack.tar $(IMAGE) /lbstack $(BINARY)

debug-image: ## Build the lab, the demo and target/image/debug.tar, the unoptimized image that they run
	@MAKEFLAGS= $(BUILD) --bin lbstack --bin lab --bin demo
	@tests/e2e/tools/debug-image target/image/debug.tar $(IMAGE) target/debug/lbstack

lab-programs:
	@echo "The first run downloads Kubernetes, and compiles etcd, Flux and podinfo (Go) beside lbstack (Rust). That takes 10 to 20 minutes"
	@echo "on two cores. Without micromamba, mamba or conda, it compiles Kubernetes too. Later runs start within seconds."
	@$(MAKE) setup
	@$(MAKE) --jobs=2 tools debug-image

# GitHub promises 14 GB, which is less than `make setup` asks for.
runner-disk: ## Free disk space on a GitHub-hosted runner by deleting its .NET, Haskell and Android tools; does nothing elsewhere
	@[ "$${RUNNER_ENVIRONMENT:-}" != github-hosted ] || rm -rf /usr/share/dotnet /usr/local/.ghcup /opt/ghc /usr/local/lib/android

##@ Generate

crds: ## Generate the CRDs and their reference page, copy them to kustomize/ and the chart, and refresh the chart
	@$(BUILD) --quiet --bin crdgen
	@target/debug/crdgen crds/yaml
	@target/debug/crdgen --markdown > docs/reference/crds.md
	@target/debug/crdgen --metallb-policy > kustomize/operator/metallb-policy.yaml
	@cp crds/yaml/*.yaml kustomize/crds/
	@cp crds/yaml/loadbalancerstacks.lbstack.dev.yaml kustomize/base/
	@target/debug/crdgen --stack-json | charts/refresh charts/lbstack /dev/stdin

docs: ## Generate the tables of docs/reference/conditions.md and docs/reference/metrics.md from the code
	@LBSTACK_WRITE_DOCS=1 $(FILTERED_TESTS) --quiet --lib --test docs -- generated_docs

##@ Lint

fmt: ## Check the formatting, and vet the lab's UDP server
	@$(CARGO) fmt --all --check
	@! gofmt -d tests/e2e/tools | grep .
	@CGO_ENABLED=0 go -C tests/e2e/tools/sets/udp-echo vet -trimpath -gcflags='all=-l -dwarf=false' .

# The fuzz targets have their own workspace and lock file. The variable keeps libFuzzer's C++ from being compiled.
clippy: ## Lint everything; a warning fails
	@$(CARGO) clippy $(LOCKED) --all-targets -- -D warnings
	@$(CARGO) clippy $(LOCKED) --test suites -- -D warnings
	@CUSTOM_LIBFUZZER_PATH=/dev/null $(CARGO) clippy $(LOCKED) --manifest-path speaker/core/fuzz/Cargo.toml --target-dir target -- -D warnings

shellcheck: ## Lint the shell scripts
	@.ci/shellcheck

workflows: ## Lint the GitHub Actions workflows, and check that they only call these recipes
	@.ci/workflows

javascript: ## Lint and type-check the page of `lbstack ui`
	@.ci/javascript

doc: ## Build the documentation; a broken link fails
	@RUSTDOCFLAGS="-D warnings" $(CARGO) doc $(LOCKED) --no-deps

deny: ## Check licences, bans and sources of all dependencies
	@.ci/deny

cores-pure: ## Check the dependency rules: the cores have no async runtime and no client
	@.ci/cores-pure

build-cache: ## Check that CI's cache spares unchanged code a build, and never serves changed code
	@.ci/build-cache

crates-alone: ## Check that each package compiles without the features that other packages enable
	@for package in $(PACKAGES); do echo "$$package"; $(CARGO) check $(LOCKED) --quiet -p $$package; done

crds-fresh: ## Check that the committed CRDs and their reference page match the Rust types
	@$(BUILD) --quiet --bin crdgen
	@.ci/crds-fresh

##@ Tests without a cluster

# Optimizing the simulation would take longer than these tests do without that.
scenarios: ## Run the simulation's fixed scenarios that `make test` leaves out
	@$(CARGO) test $(LOCKED) --quiet --test scenarios --test commits -- --ignored

test-long: ## Run the cores' tests with their large simulations and all random cases, optimized
	@LBSTACK_SEQUENCES=2000 $(CARGO) test $(LOCKED) --profile long -p operator-core -p speaker-core --tests -- --include-ignored
	@$(CARGO) test $(LOCKED) --lib -- --ignored memory_levels_off

# `test` runs the same cases without kubectl.
kustomize: ## Test `plan` with the real kustomize and Helm: the recorded cases, and a sample of their mutations
	@programs=$(INSTALLER_PROGRAMS); LBSTACK_TEST_PROGRAMS=$$programs $(FILTERED_TESTS) --test commands -- \
	  --include-ignored advice:: cases:: certainty:: commits:: confinement:: works_with_helm mutation:: render:: unread::overlay --skip ::long_

kustomize-all: ## Test `plan` on every mutation of the recorded cases
	@programs=$(INSTALLER_PROGRAMS); LBSTACK_TEST_PROGRAMS=$$programs $(FILTERED_TESTS) --test commands -- \
	  --ignored --nocapture mutation::long_

manifests: ## Build every kustomization and check its output
	@.ci/manifests $(LAB_PROGRAMS)

installers: ## Lint the chart and compare it with kustomize/; test the Prometheus rules and the Argo CD health check
	@.ci/installers $(INSTALLER_PROGRAMS)

static-binary: image ## Check that the static binary resolves host names with any nsswitch.conf
	@.ci/static-binary $(BINARY)

test-install: ## Install the last commit with `cargo install --git`, and run it outside the checkout
	@.ci/cargo-install

##@ Lab tests (need root)

e2e: debug-image ## Run the lab tests except those marked long; or those whose names contain a word: TESTS="layer2::failover"
	@$(LAB_TESTS) $(or $(TESTS),--skip ::long::)

e2e-hosts: image debug-image ## Run speakers in QEMU guests with Debian's kernel, bonds, VLANs, IPVS and a VRF, one lab at a time
	@$(RELEASE_IMAGE) $(LAB_TESTS) hosts::setups::

e2e-all: image debug-image ## Run all lab tests on the release image, except Kubernetes' own
	@tests/e2e/tools/setup chromium:chromium
	@$(RELEASE_IMAGE) $(LAB_TESTS) --skip conformance::

e2e-current-routers: image debug-image ## Run the main BGP tests against FRR 10.3 and BIRD 3.1
	@$(RELEASE_IMAGE) LBSTACK_ROUTERS=current $(LAB_TESTS)

e2e-networks: $(addprefix network-,$(NETWORKS)) ## Run the main lab tests on k3s' parts (flannel) and on Cilium; only one: NETWORKS=cilium

network-flannel: image debug-image
	@$(RELEASE_IMAGE) LBSTACK_NETWORK=flannel $(LAB_TESTS)

network-cilium: image debug-image
	@$(RELEASE_IMAGE) LBSTACK_NETWORK=cilium $(LAB_TESTS) --test-threads 2
	@$(RELEASE_IMAGE) LBSTACK_NETWORK=cilium-dsr $(LAB_TESTS) --test-threads 2

conformance: conformance-short ## Run Kubernetes' own LoadBalancer tests on layer 2 and BGP
	@$(RELEASE_IMAGE) $(LAB_TESTS) conformance::load_balancer::long::rolling
	@cd target/lab && grep -a '^conformance: ' conformance-*-rolling*.log

conformance-short: image debug-image ## The same without the rolling updates, which take 17 minutes
	@$(RELEASE_IMAGE) $(LAB_TESTS) conformance:: --skip rolling
	@cd target/lab && grep -a '^conformance: ' conformance-*-{layer2,bgp}.log

test-arm64: setup tools cross-tools image debug-image ## Build for arm64; run validate, plan and the operator under qemu-user, and a speaker in a guest
	@binary=$$(release/build arm64); target/debug/lab --nodes 1 .ci/arm64 "$${binary#*=}"; \
	  $(RELEASE_IMAGE) LBSTACK_ARM64=$${binary#*=} $(LAB_TESTS) arm64::guest::

##@ Search for rare failures

chaos: image debug-image ## Check docs/concepts/guarantees.md under random operations and faults: MINUTES=10 SEED=N SHAPE=NAME, or REPLAY='STEP...'
	@rm -f target/lab/chaos-*.log
	@$(if $(LBSTACK_IMAGE),,$(RELEASE_IMAGE)) LBSTACK_CHAOS_MINUTES=$(MINUTES) LBSTACK_SEED=$(SEED) LBSTACK_CHAOS_SHAPE='$(SHAPE)' LBSTACK_CHAOS_STEPS='$(REPLAY)' \
	  $(LAB_TESTS) chaos:: && status=0 || status=$$?; grep -a '^chaos: ' target/lab/chaos-*.log && exit $$status

fuzz: ## Fuzz every parser of network input, 10 s each
	@tests/e2e/tools/setup c++:build-essential
	@.ci/fuzz

sim: ## Check the guarantees in simulated clusters; needs no root: MINUTES=1 SEED=N SHAPE=NAME, or REPLAY='STEP...'
	@$(CARGO) run $(LOCKED) --profile sim -p sim -- $(if $(MINUTES),--minutes $(MINUTES)) $(if $(SEED),--seed $(SEED)) \
	  $(if $(SHAPE),--shape '$(SHAPE)') $(if $(REPLAY),--replay '$(REPLAY)') $(if $(WITHOUT),--without $(WITHOUT))

sim-commits: ## Check that no commit surprises, in simulated clusters: MINUTES=1 SEED=N, or SHAPE='WORD...' REPLAY='STEP...'
	@$(CARGO) run $(LOCKED) --profile sim -p sim --bin sim-commits -- $(if $(MINUTES),--minutes $(MINUTES)) \
	  $(if $(SEED),--seed $(SEED)) $(if $(DEFECT),--defect $(DEFECT)) $(if $(SHAPE),--shape '$(SHAPE)') $(if $(REPLAY),--replay '$(REPLAY)')

sim-membership: ## Simulate 3 to 500 speakers (loss, deaths, partitions) and print a table with its seeds; 500 nodes for longer: MINUTES=10
	@nice -n 19 $(CARGO) run $(LOCKED) --release -p speaker-core --example sim -- $(MINUTES)

soak: setup ## Search for rare failures with fuzzing, random sequences and simulations; takes hours. ROUNDS=20
	@.ci/fuzz $$((30 * $(ROUNDS)))
	@LBSTACK_RANDOM=1 LBSTACK_SEQUENCES=$$((2000 * $(ROUNDS))) $(CARGO) test $(LOCKED) --release -p operator-core --test addresses
	@$(MAKE) sim-membership MINUTES=10
	@$(MAKE) sim MINUTES=$$((3 * $(ROUNDS)))

##@ Benchmarks

bench: bench-programs ## Measure the README's rows and write them to the manual. Only print one area: AREA=layer2
ifeq ($(AREA),)
	@for bench in $(HEADLINE_BENCHES); do $(MAKE) "measure-$${bench%:*}" PART="$${bench#*:}"; done
	@$(MAKE) bench-page
else
	@$(MAKE) measure-$(AREA)
endif

# An area that fails does not stop the others. After `make bench AREA=NAME` for it, `make bench-page` completes the run.
bench-all: bench-programs ## Measure the rows of docs/development/benchmarks.md
	@$(MAKE) --keep-going $(addprefix measure-,$(BENCH_AREAS))
	@$(MAKE) bench-page

bench-compare: bench-programs ## Measure an area of the lab on an earlier commit and on this one: WITH=COMMIT AREA=large
	@[ -n "$(WITH)" ] && [ -n "$(AREA)" ] || { echo "make bench-compare: name a commit and an area, such as WITH=HEAD~1 AREA=large" >&2; exit 1; }
	@$(MAKE) compare-$(AREA)

compare-%:
	@tests/benches/compare $(WITH) $* $(PART)

bench-page: ## Update the rows of docs/development/benchmarks.md that have samples in target/bench
	@$(BENCH) page

bench-programs: setup tools image
	@tests/e2e/tools/setup keepalived:keepalived
	@$(STATIC_CARGO) build --release $(BENCH_PACKAGES) --bin bench --bench allocator

measure-allocator:
	@$(STATIC_CARGO) bench $(BENCH_PACKAGES) --quiet --bench allocator
	@$(BENCH) show allocator

measure-plan:
	@programs=$(INSTALLER_PROGRAMS); PATH=$$programs:$$PATH $(BENCH) plan $(BINARY)
	@$(BENCH) show plan

# From 1.33 on, the API server counts all cluster IPs for each new Service, which slows thousands of creates down.
measure-allocation compare-allocation: export LBSTACK_KUBERNETES ?= 1.32.3
measure-cilium measure-cilium-server: export LBSTACK_NETWORK = cilium
measure-%:
	@$(BENCH) $* $(PART)
	@$(BENCH) show $*

##@ Publish a release

advisories: ## Check the dependencies against the RustSec database; needs the internet
	@.ci/advisories

check-tag: ## Check that TAG is the tag of this version
	@[ "$${TAG:-}" = v$(VERSION) ] || { echo "make check-tag: TAG is '$${TAG:-}', but the version in Cargo.toml needs v$(VERSION)" >&2; exit 1; }

macos: ## On a Mac, build the command line for both architectures; `make dist MACOS=target/macos` packs it
	@release/macos

release: ## Push the image, the chart and the manifests, and write target/dist: make release REGISTRY=registry.example.com
	@[ -n "$(REGISTRY)" ] || { echo "make release: name the registry, such as REGISTRY=registry.example.com" >&2; exit 1; }
	@binaries=$(call binaries,$(ALL_ARCHES)); release/publish $(REGISTRY) $$binaries

sign: ## Sign what `make release` has published: make sign REGISTRY=registry.example.com COSIGN_FLAGS="--key cosign.key"
	@release/sign "$(REGISTRY)" $(COSIGN_FLAGS)

anonymous-pull: ## Check that what `make release` has published needs no login: make anonymous-pull REGISTRY=registry.example.com
	@release/pull "$(REGISTRY)"

github-release: ## Attach the signed files of target/dist to a new GitHub release
	@release/github
