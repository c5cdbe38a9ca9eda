# Each target is one command that you can also run without make.
# The CEL library has no build for a later Python than that of .python-version. The demo and the plugin can do without it.
PINNED_PYTHON := $(shell cat .python-version)
PYTHON ?= $(if $(shell command -v python$(PINNED_PYTHON)),python$(PINNED_PYTHON),python3)
VENV := .venv
BIN := $(VENV)/bin
# Without the test cluster's builds of Kubernetes and Istio, which are too large to check.
GO_MODULES := $(dir $(shell git ls-files '*go.mod' ':!tests/cluster/kubebox' ':!tests/cluster/istiod'))
VERSION := $(shell sed -n 's/^VERSION = "\(.*\)"/\1/p' api/hotupgrade_api/program_version.py)
KUBERNETES := 1.33 1.37  # the oldest that the chart supports, and that of the e2e tests
# Tests start thousands of processes, and each would compile the project.
unexport PYTHONDONTWRITEBYTECODE
# .ci/install-packages puts Go there if the machine has none that is new enough.
export PATH := $(CURDIR)/.go/tools:$(PATH)
# Without -trimpath, Go's build cache is of no use to a checkout in another folder.
ANY_CHECKOUT := export GOFLAGS="$$(go env GOFLAGS) -trimpath"

# Every target with a description is phony.
.PHONY: $(shell sed -n 's/^\([a-z][a-z0-9 -]*\):.*  [\#][\#] .*/\1/p' Makefile)

HELP_FIRST := demo test-quick lint test e2e
HELP_NEXT := quickstart fmt docs-serve simulate cluster test-long bench release
describe = for target in $(1); do printf '  %-12s %s\n' $$target "$$(sed -n "s/^$$target:.*  [\#][\#] //p" Makefile)"; done
help:  ## lists the targets for daily work
	@echo 'Start here'; $(call describe,$(HELP_FIRST))
	@echo; echo 'Also useful'; $(call describe,$(HELP_NEXT))
	@echo; echo '`make help-all` adds the single checks, long tests, benchmarks and generated files.'

help-all:  ## lists all targets
	@awk -F ':.*  ## ' '/^##@/ { print "\n" substr($$0, 5) } \
	  /^[a-z]/ && NF == 2 { printf "  %-21s %s\n", $$1 (length($$1) > 21 ? sprintf("\n%23s", "") : ""), $$2 }' Makefile

INSTALL := pip install --quiet --disable-pip-version-check --constraint constraints.txt --editable

$(VENV)/stamp: .python-version pyproject.toml constraints.txt api/hotupgrade_api/program_version.py
	$(PYTHON) -m venv --clear $(VENV)
	$(BIN)/$(INSTALL) '.[dev]'
	touch $@

##@ Try it

demo: .demo/stamp  ## shows a hot upgrade on this machine, in a minute
	.demo/bin/hotupgrade demo $(ARGS)

quickstart:  ## creates a kind cluster with hotupgrade, for docs/quickstart.md and the examples
	@deploy/quickstart.sh check
	@$(MAKE) --silent .demo/stamp
	@PATH="$(CURDIR)/.demo/bin:$$PATH" TAG=$(TAG) deploy/quickstart.sh cluster images install next

quickstart-delete:  ## deletes that cluster and its registry
	@deploy/quickstart.sh delete

demo-windows: packages-windows $(VENV)/stamp  ## shows the launcher for Windows, under Wine
	$(BIN)/python -m tests.functional.launcher.windows.demo

.demo/stamp: pyproject.toml constraints.txt
	$(PYTHON) -m venv --clear .demo
	.demo/bin/$(INSTALL) '.$(if $(shell command -v go),,[demo])'
	touch $@

##@ Check the source

lint:  ## checks Python, Go and the chart, and builds the manual
	$(MAKE) --jobs 2 --output-sync lint-python lint-go lint-chart docs

# All checkouts share mypy's cache, one at a time: most of its work is to read the Kubernetes client.
MYPY_CACHE := $(or $(XDG_CACHE_HOME),$(HOME)/.cache)/hotupgrade/mypy
MYPY = mkdir -p "$(MYPY_CACHE)" && flock "$(MYPY_CACHE)" $(abspath $(BIN))/mypy --cache-dir "$(MYPY_CACHE)/$(1)"
lint-python: $(VENV)/stamp  ## checks style, types and imports; the plugin's types also for macOS and Windows
	$(BIN)/ruff check .
	$(BIN)/ruff format --check .
	$(call MYPY,source) api operator/hotupgrade_operator sidecar/hotupgrade_agent sidecar/hotupgrade_demo cli deploy bench tools
	$(call MYPY,macos) --platform darwin cli
	$(call MYPY,windows) --platform win32 cli
	cd examples/chat && $(call MYPY,chat) --strict *.py ../web/*.py ../migration/*.py
	$(BIN)/lint-imports

FOR_WINDOWS := . ./cmd/... ./internal/windows/... ./internal/control/config ./internal/host/store hotupgrade.io/handoff/...
lint-go: $(VENV)/stamp  ## runs gofmt, go vet and staticcheck, also for Windows
	test -z "$$(gofmt -l $(GO_MODULES))"
	set -e; staticcheck=$$($(BIN)/python -m tools.go_tools staticcheck); $(ANY_CHECKOUT); export CGO_ENABLED=0; \
	  for module in $(GO_MODULES); do (cd $$module && go vet ./... && $$staticcheck ./...); done; \
	  cd sidecar/launcher; export GOOS=windows; go vet $(FOR_WINDOWS); $$staticcheck $(FOR_WINDOWS)

lint-chart: $(VENV)/stamp  ## checks the chart and the plain manifest
	$$($(BIN)/python -m tools.go_tools helm) lint --strict --quiet charts/hotupgrade --set image.registry=example.com
	set -e; for minor in $(KUBERNETES); do \
	  $(BIN)/kubernetes-validate --strict --quiet -k $$minor deploy/hotupgrade.yaml; done

lint-workflows: $(VENV)/stamp  ## checks the workflows with actionlint; not a part of `make lint`
	$$($(BIN)/python -m tools.go_tools actionlint)

docs: .docs/stamp  ## builds the manual as a site with search, into build/site; a broken link is an error
	.docs/bin/python -m tools.site_pages
	.docs/bin/zensical build --clean --strict

docs-serve: docs  ## builds the manual, and shows it at http://127.0.0.1:8000
	.docs/bin/python -m http.server --bind 127.0.0.1 --directory build/site

.docs/stamp: tools/requirements-docs.txt
	$(PYTHON) -m venv --clear .docs
	.docs/bin/pip install --quiet --disable-pip-version-check --no-compile --requirement $<
	touch $@

fmt: $(VENV)/stamp  ## formats Python and Go
	$(BIN)/ruff format .
	gofmt -w $(GO_MODULES)

##@ Test

# Without the last option, files with few, long tests would start last.
PYTEST := $(BIN)/pytest --dist loadfile --no-loadscope-reorder
HAND_OVER := tests/functional/agent/upgrade/test_upgrades.py::test_upgrade_is_committed_without_a_failed_request
ONE_PER_CPU = --numprocesses auto --maxprocesses $(strip $(WORKERS))
test-quick: packages-quick $(VENV)/stamp  ## runs unit, contract and simulated tests, and one real upgrade; needs no root
	$(PYTEST) --quick $(ONE_PER_CPU) $(HAND_OVER) tests/unit tests/contract tests/simulated

packages-quick packages-test packages-e2e packages-kind packages-kernels packages-windows:  ## installs the programs that these tests need: .ci/packages.txt
	@PYTHON=$(PYTHON) .ci/install-packages $(@:packages-%=%)

WORKERS := 6  # more than CPUs, because tests of real processes mostly wait
test: packages-test  ## runs all tests that need no cluster; needs root
	$(MAKE) --jobs 2 test-python test-go test-simulated

# The collection writes the bytecode, which each worker would otherwise compile itself. The runs report its errors.
# Functional tests mostly wait and the others compute, so together they leave no CPU idle.
# Their output comes last, because the dots of the others would hide their failures.
test-python: $(VENV)/stamp  ## runs the functional, unit and contract tests; needs root
	-$(BIN)/pytest --collect-only >/dev/null
	log=$$(mktemp); $(MAKE) test-functional >$$log 2>&1 & \
	  $(MAKE) test-unit; code=$$?; wait $$! || code=$$?; cat $$log; rm $$log; exit $$code

test-functional: $(VENV)/stamp  ## runs the tests of real processes; needs root
	$(PYTEST) --numprocesses $(strip $(WORKERS)) tests/functional

test-unit: $(VENV)/stamp  ## runs all unit and contract tests; needs root
	$(PYTEST) $(ONE_PER_CPU) tests/unit tests/contract

# One file has most of the stories, so the workers share single tests.
test-simulated: $(VENV)/stamp  ## plays the fixed stories of the simulation
	$(BIN)/pytest --dist worksteal $(ONE_PER_CPU) tests/simulated

# Each state of the model has one goroutine, so the race detector would only make the search slow.
MODEL := TestEveryInterleaving|TestTheModel
# The app of this test is the test's own program. With the race detector's code in it, its syscall stops are never suspended.
SUSPENDED_STOPS := TestBusyThreadSkipsSyscallStops
# `make lint` runs vet. By default, the race detector sleeps for a second at each exit.
GO_TEST := GORACE=atexit_sleep_ms=0 go test -vet=off -count=1 -timeout 20m -exec $(CURDIR)/tests/own-namespaces
MODEL_TEST = $(ANY_CHECKOUT); cd sidecar/launcher && CGO_ENABLED=0 GOGC=400 $(GO_TEST) ./internal/core/launcher
test-go:  ## runs the Go part of `make test`
	set -e; $(ANY_CHECKOUT); for module in $(GO_MODULES); do (cd $$module; \
	  tested=$$(go list -e -find -f '{{if or .TestGoFiles .XTestGoFiles}}{{.Dir}}{{end}}' ./...); \
	  test -z "$$tested" || $(GO_TEST) -race -skip '$(MODEL)|$(SUSPENDED_STOPS)' $$tested); done
	$(MODEL_TEST) ./internal/kernel/ptrace -run '$(MODEL)|$(SUSPENDED_STOPS)'

# The tests build the example's service inside the cluster, which reaches no module proxy.
cluster-build: packages-e2e $(VENV)/stamp  ## builds the Kubernetes of the e2e tests, its images, and Helm
	$(BIN)/python -m tests.cluster build
	$(BIN)/python -m tests.cluster.monitoring_crds
	go -C examples/service mod download

cluster-istio: cluster-build  ## also builds Istio, for the e2e tests with routes or sidecars
	$(BIN)/python -m tests.cluster.istio

CLUSTERS := 3  # at the same time; each runs one test file after the other
OPERATOR_ARCHIVE := $(CURDIR)/build/operator.tar
IN_CLUSTER := $(BIN)/python -m tests.cluster run -- $(BIN)/python
FETCH_PROGRAMS := $(BIN)/python -m tests.programs redis nginx
# The arguments are a marker and more options for pytest. A fetch fails if apt's lists are missing or out of date.
# ARGS may select tests that need no Istio.
define run-e2e
mkdir -p build && $(BIN)/python -m tools.dockerfiles $(OPERATOR_ARCHIVE)
$(FETCH_PROGRAMS) || { apt-get update -qq && $(FETCH_PROGRAMS); }
$(BIN)/python -m $(if $(ARGS),pytest tests/e2e -m '$(1)' $(2) $(ARGS) --collect-only -q -p tests.e2e.build_istio,tests.cluster.istio)
CI=1 HOTUPGRADE_CLUSTER_EARLY=1 HOTUPGRADE_OPERATOR_ARCHIVE=$(OPERATOR_ARCHIVE) \
  $(BIN)/pytest tests/e2e -m '$(1)' $(2) --dist loadfile --no-loadscope-reorder \
  --tx '$(strip $(CLUSTERS))*popen//python=$(IN_CLUSTER)' \
  --tb=short --no-summary $(ARGS); code=$$?; $(BIN)/python -m tests.cluster clean; exit $$code
endef

e2e: cluster-build  ## runs the tests on a real Kubernetes, which it builds once; needs root on Linux
	$(call run-e2e,not long)

ON_OTHER_CLUSTERS := -m 'not long or portable'
e2e-in-kind: packages-e2e $(VENV)/stamp  ## runs the e2e tests that need nothing special in a kind cluster, and compiles no Kubernetes; needs root. KIND=name
	CI=1 $(BIN)/python -m tests.kind.e2e $(or $(KIND),$(error KIND is empty: make $@ KIND=name)) tests/e2e $(ON_OTHER_CLUSTERS) --tb=short --no-summary $(ARGS)

cluster: cluster-build  ## opens a shell in the cluster of the e2e tests, with KUBECONFIG
	$(BIN)/python -m tests.cluster shell

##@ Long tests, which CI does not run

LONG := test-publish test-variations e2e-long e2e-mesh e2e-gitops e2e-flux e2e-kyverno e2e-nodes e2e-quickstart e2e-kind e2e-oldest e2e-ipv6 e2e-cgroup2 stories race soak fuzz test-model test-kernels test-releases test-jaeger conformance images-conformance programs-conformance
test-long: FUZZTIME := 20s
test-long:  ## runs all long tests, also after a failure, for hours; needs root. LONG="race soak"
	@code=0; results=; for target in $(LONG); do began=$$(date +%s); \
	  if $(MAKE) $$target FUZZTIME=$(FUZZTIME); then result=passed; else result=FAILED; code=1; fi; \
	  results="$$results $$target $$result $$(($$(date +%s) - began))"; done; \
	  printf '%-21s %s in %s s\n' $$results; exit $$code

test-variations: packages-test $(VENV)/stamp  ## runs the tests with the marker `long` that need no cluster
	$(PYTEST) --numprocesses $(strip $(WORKERS)) -m long

e2e-long: cluster-build  ## runs the tests with the marker `long` on a real Kubernetes; needs root on Linux
	$(BIN)/python -m tools.go_tools helm3
	$(BIN)/python -m tests.programs postgresql
	$(BIN)/python -m tests.e2e.sized_apps
	$(call run-e2e,long,--ignore tests/e2e/test_mesh.py)

IN_OWN_CLUSTER = $(IN_CLUSTER) -m pytest --tb=short --no-summary $(ARGS)
e2e-mesh: cluster-istio  ## runs all tests with Istio's sidecars, in mode STRICT; needs root on Linux
	$(IN_OWN_CLUSTER) tests/e2e/test_mesh.py -m ''

e2e-gitops: cluster-build  ## releases and reverts with Argo CD's real controller; needs root and micromamba
	$(BIN)/python -m tests.cluster.conda argocd-cli redis-server
	$(IN_OWN_CLUSTER) tests/e2e/gitops.py

e2e-flux: cluster-build  ## releases with Flux's real kustomize-controller, which it builds once; needs root
	$(BIN)/python -m tests.cluster.flux
	$(IN_OWN_CLUSTER) tests/e2e/flux.py

e2e-kyverno: cluster-build  ## releases under the policies of the real Kyverno, which it builds once; needs root
	$(BIN)/python -m tests.cluster.kyverno
	$(IN_OWN_CLUSTER) tests/e2e/kyverno.py

e2e-nodes: cluster-build  ## drains, taints and loses one of two nodes in each phase of an upgrade; needs root
	$(IN_OWN_CLUSTER) tests/e2e/nodes.py

stories: cluster-build  ## plays 125 random stories of accidents during and between releases, with plain Kubernetes as the oracle; needs root
	$(IN_OWN_CLUSTER) tests/e2e/stories.py -s

simulate: $(VENV)/stamp  ## plays 1,000 new stories without a cluster, on all cores
	$(BIN)/python -m tests.simulation

e2e-quickstart: cluster-istio  ## runs the commands of docs/quickstart.md, with Istio and Prometheus; needs root
	$(IN_OWN_CLUSTER) tests/e2e/quickstart.py

e2e-kind: packages-kind $(VENV)/stamp  ## runs the quick start, a release, the tutorials and the uninstall on real kind and Docker; needs root
	$(BIN)/python -m tests.kind $(BIN)/pytest tests/kind/steps.py --exitfirst --capture=no --tb=short --durations=0 $(ARGS)

OLDEST := followed_image whole_image stop_first_image restart init_containers steps
e2e-oldest: cluster-build  ## runs each way of delivery on the oldest supported Kubernetes; needs root and micromamba
	$(BIN)/python -m tests.cluster.conda kubernetes-server
	HOTUPGRADE_CLUSTER_OLDEST=1 $(IN_CLUSTER) -m pytest $(ON_OTHER_CLUSTERS) --tb=short --no-summary $(ARGS) \
	  tests/e2e/oldest.py $(OLDEST:%=tests/e2e/test_%.py)

e2e-ipv6: cluster-build  ## runs each way of delivery in a cluster that has only IPv6; needs root
	HOTUPGRADE_CLUSTER_IPV6=1 $(IN_OWN_CLUSTER) tests/e2e/ipv6.py

e2e-cgroup2: packages-kernels cluster-build  ## runs both scopes, stop first and the memory limit on a node with cgroup v2, under qemu; needs root on x86_64
	$(BIN)/python -m tests.kernels.cluster $(ARGS)

test-kernels: packages-kernels $(VENV)/stamp  ## runs tests of the launcher on Debian's kernels for amd64 and arm64, under qemu; ONLY="bookworm arm64"
	$(BIN)/python -m tests.kernels $(ONLY) -- $(ARGS)

test-jaeger: cluster-build  ## checks traces with a real Jaeger, which it builds once, and JSON logs; needs root on Linux
	$(BIN)/python -m tools.go_tools all-in-one
	$(BIN)/python -m tests.cluster run -- $(BIN)/pytest tests/e2e/jaeger.py

RELEASE_TESTS := changelog every_state
test-releases: cluster-build  ## upgrades the latest release to this checkout, under load; needs root and git's history. ONLY=changelog
	$(BIN)/python -m tests.cluster.images.released
	code=0; for test in $(or $(ONLY),$(RELEASE_TESTS)); do $(IN_OWN_CLUSTER) tests/e2e/releases.py -s -k $$test || code=1; done; exit $$code

PUBLISHED := $(CURDIR)/build/published
test-publish: cluster-build  ## pushes a signed release to a registry on loopback, installs it, and runs the tutorial; needs root
	$(BIN)/python -m tests.e2e.published $(PUBLISHED)
	HOTUPGRADE_PUBLISHED=$(PUBLISHED) $(IN_CLUSTER) -m pytest tests/e2e/test_tutorial.py -m '' --tb=short

race: $(VENV)/stamp  ## runs the functional tests with Go's race detector in the launcher; needs a C compiler
	RACE=1 $(BIN)/pytest -m '' tests/functional --ignore tests/functional/launcher/windows -k 'launcher or agent or pools or chat' --numprocesses 4 --dist loadfile $(ARGS)

test-model:  ## searches more states of the launcher's model than `make test`
	$(MODEL_TEST) -v -timeout 1h -run TestEveryInterleaving -deep

FUZZTIME := 10m
fuzz:  ## runs each fuzz test for FUZZTIME; failing inputs are written to testdata/fuzz
	set -e; cd sidecar/launcher; for found in $$(grep -rPo --include '*_test.go' '^func \KFuzz\w+' .); do \
	  go test -vet=off -run '^$$' -fuzz "^$${found#*:}$$" -fuzztime $(FUZZTIME) -fuzzminimizetime 10x $${found%/*}; done

soak: $(VENV)/stamp  ## checks that 1,000 upgrades leak nothing; prints the launcher's resources before and after
	UPGRADES=1000 $(BIN)/pytest -s tests/functional/launcher/core/test_leaks.py

conformance: $(VENV)/stamp  ## upgrades well-known servers under load, in an hour; make conformance ONLY="nginx redis", or ONLY=--pools
	nice $(BIN)/python -m tests.conformance $(ONLY)

images-conformance: cluster-build  ## sets ordinary images, and compares the pods with new ones; needs root. ONLY="python go" SCOPE=Image
	$(BIN)/python -m tests.image_corpus --scope $(or $(SCOPE),Path) $(ONLY)
	$(IN_CLUSTER) -m tests.image_corpus --scope $(or $(SCOPE),Path) $(ONLY)

programs-conformance: cluster-build  ## gives real programs the same releases with and without hotupgrade; needs root. ONLY="redis nginx"
	$(BIN)/python -m tests.programs $(ONLY)
	$(IN_CLUSTER) -m tests.programs $(ONLY)

##@ Measure

bench: $(VENV)/stamp  ## measures performance; the reports of all benchmarks go to build/reports
	$(BIN)/python -m bench

bench-analysis: $(VENV)/stamp  ## counts found regressions and false alarms of an analysis, on simulated data
	$(BIN)/python -m bench.analysis $(ARGS)

bench-fleet: cluster-build  ## measures the operator with up to 10,000 simulated pods; needs root. ARGS=--help
	$(BIN)/python -m bench.fleet $(ARGS)

bench-releases: cluster-istio  ## compares releases of a Go service with rolling updates; needs root. ARGS=--help
	$(IN_CLUSTER) -m bench.releases $(ARGS)

bench-errors: cluster-build  ## counts the requests that users lose to a bad version: by default, with a query, and in a rolling update; needs root
	$(IN_CLUSTER) -m bench.lost_requests $(ARGS)

bench-pods: cluster-build  ## measures a new pod's start with and without hotupgrade, and its memory; needs root
	$(BIN)/python -m bench.agent_memory
	$(IN_CLUSTER) -m bench.pods

bench-stop-first: cluster-build  ## compares the gap of one PostgreSQL pod with and without hotupgrade, and draws docs/images/release.svg; needs root. ARGS="--releases 1"
	$(BIN)/python -m bench.stop_first $(ARGS)
	$(IN_CLUSTER) -m bench.stop_first $(ARGS)

bench-chart: $(VENV)/stamp  ## releases your Helm chart with and without hotupgrade, in the cluster of your kubeconfig. ARGS=--help
	$(BIN)/python -m bench.chart $(ARGS)

bench-model-server: cluster-build  ## releases a real model on a node without a spare device, with and without hotupgrade; needs root
	$(BIN)/python -m bench.model_server
	$(IN_CLUSTER) -m bench.model_server

bench-windows: packages-windows $(VENV)/stamp  ## measures what the modes pass and relay cost, under Wine
	$(BIN)/python -m bench.windows

bench-peers: $(VENV)/stamp  ## compares with other ways to replace a server
	$(BIN)/python -m bench.peers $(ONLY)

##@ Write generated files

crd: $(VENV)/stamp  ## writes the chart's CRD from the types
	$(BIN)/python -m hotupgrade_api.crd charts/hotupgrade/templates/crd.yaml

reference: $(VENV)/stamp  ## writes the reference pages from the code, and copies the examples into the manual
	$(BIN)/python -m tools.reference_pages

manifests: $(VENV)/stamp crd  ## writes the plain manifest from the chart
	$(BIN)/python -m tools.chart deploy/hotupgrade.yaml

dashboard: $(VENV)/stamp  ## writes the Grafana dashboard from deploy/monitoring
	$(BIN)/python -m deploy.monitoring.dashboard charts/hotupgrade/monitoring/dashboard.json

screenshot: cluster-build  ## writes dashboard.png and status.svg into docs/images, during upgrades on a real Kubernetes; needs root. ARGS="-k status"
	$(BIN)/python -m tests.programs postgresql
	$(IN_CLUSTER) -m pytest tests/e2e/screenshot.py $(ARGS)

##@ Release

PLATFORMS := linux/amd64,linux/arm64
COMMA := ,
# Whoever names PLATFORMS wants programs only for these.
DIST = $(subst $(COMMA), ,$(PLATFORMS)) $(if $(filter file,$(origin PLATFORMS)),windows/amd64 windows/arm64)
dist:  ## builds the launcher and hotupgrade-update for hosts without Kubernetes, into dist
	rm -rf dist && mkdir dist
	set -e; cd sidecar/launcher; export CGO_ENABLED=0; for platform in $(DIST); do \
	  export GOOS=$${platform%%/*} GOARCH=$$(echo $$platform | cut -d / -f 2); \
	  for program in launcher:. update:./cmd/hotupgrade-update; do \
	    entry=; [ $$GOOS/$${program%:*} != linux/launcher ] || entry='-E hotupgrade_entry'; \
	    go build -trimpath -buildvcs=false -ldflags "-s -w $$entry -X main.version=$(VERSION)" \
	      -o "$(CURDIR)/dist/hotupgrade-$${program%:*}-$(VERSION)-$$GOOS-$$GOARCH$$(go env GOEXE)" $${program#*:}; done; done
	cd dist && LC_ALL=C sh -c 'sha256sum hotupgrade-*' >SHA256SUMS

# Only the commit with the git tag vVERSION is that release. Every other state of the checkout has a tag of its own.
CHANGED = $(shell git status --porcelain | grep -q . && { git diff --binary HEAD; \
  git ls-files -z --others --exclude-standard | xargs -0 cat; } | git hash-object --stdin | cut -c -8)
BUILD = -dev.$(shell git rev-list --count HEAD).g$(shell git rev-parse --short=8 HEAD)$(addprefix .d,$(CHANGED))
IS_RELEASE = $(if $(wildcard .git),$(if $(CHANGED),,$(shell git tag --points-at HEAD v$(VERSION))),archive)
TAG = $(VERSION)$(if $(IS_RELEASE),,$(BUILD))
tag:  ## prints the tag of this build's images, which is also the version of its chart
	@echo $(TAG)

BUILDER = $(notdir $(firstword $(foreach each,docker podman buildah,$(shell command -v $(each)))))
PUSH = REGISTRY=$(or $(REGISTRY),$(error REGISTRY is empty: make $@ REGISTRY=host/path)) \
  TAG=$(TAG) PLATFORMS=$(PLATFORMS) BUILDER=$(BUILDER) PYTHON=$(PYTHON)
images:  ## builds the three images for PLATFORMS and pushes them: make images REGISTRY=host/path
	$(PUSH) deploy/push-images.sh

release:  ## pushes images and chart to REGISTRY=host/path, and writes the other files into dist
	@$(PUSH) deploy/release.sh check
	$(MAKE) dist VERSION=$(TAG)
	$(PUSH) deploy/release.sh

dockerfiles: $(VENV)/stamp  ## builds the images without docker, on a local base image, and checks them; needs root on Debian
	$(BIN)/pytest tests/functional/deploy/test_dockerfiles.py

# Resolves the images' dependencies with hashes, for the images' version of Python.
LOCK := .newest/bin/uv pip compile --quiet --generate-hashes --no-annotate --custom-compile-command 'make constraints' --upgrade \
  --python-version $(PINNED_PYTHON) --python-platform linux --constraint constraints.txt
constraints:  ## updates all Python dependencies; run the tests afterwards
	$(PYTHON) -m venv --clear .newest
	.newest/bin/pip install --quiet --disable-pip-version-check '.[demo,dev]'
	.newest/bin/pip freeze --all --exclude hotupgrade --exclude pip >constraints.txt
	.newest/bin/pip install --quiet --disable-pip-version-check uv
	$(LOCK) --output-file deploy/requirements-operator.txt pyproject.toml --no-emit-package docker --no-emit-package oras
	$(LOCK) --output-file deploy/requirements-agent.txt --group agent
	$(LOCK) --output-file deploy/requirements-images.txt --group images
	$(LOCK) --output-file tools/requirements-docs.txt --group docs --no-generate-hashes
	rm -r .newest
