# Targets with a "##" comment are the interface, and "make help" prints them. The others are
# files, or steps whose names begin with a dot. Longer recipes are scripts in .ci.

SHELL := /usr/bin/env bash -euo pipefail
MAKEFLAGS += --no-print-directory
.DEFAULT_GOAL := help

# Programs, tests, tools, the image and the lab share these flags, so each package is compiled once.
# The tag lets the linker remove unused methods (ADR 33). Debug information would take a tenth of
# the compiler's time, and a quarter of the build cache.
export CGO_ENABLED := 0
export GOFLAGS := $(strip -tags=grpcnotrace -gcflags=all=-dwarf=false $(GOFLAGS) -trimpath)

# Paths are relative, because make cannot handle a space in the name of a target.
SDK   := protocol/js
WEB   := fleet/test/e2e/web
APPS  := fleet/test/e2e/apps
LAB   := fleet/test/lab
TOOLS := bin/tools

# These are pinned here, so that their dependencies never enter our go.sum.
LINT       := $(TOOLS)/golangci-lint@v2.16.0
ACTIONLINT := $(TOOLS)/actionlint@v1.7.12
GOTESTSUM  := $(TOOLS)/gotestsum@v1.13.0
VULNCHECK  := $(TOOLS)/govulncheck@v1.11.0
export GOTESTSUM

# Debian keeps haproxy outside the PATH of ordinary users. .ci/programs puts Helm, SeaweedFS, Dart, Kotlin, Gradle, Gitea, Consul and Compose into TOOLS.
# It puts Node there only if yours is missing or too old, so that folder comes first.
export PATH := $(CURDIR)/$(TOOLS)/node/bin:$(PATH):/usr/sbin:/sbin:$(CURDIR)/$(TOOLS)/helm/bin:$(CURDIR)/$(TOOLS)/seaweedfs/bin:$(CURDIR)/$(TOOLS)/dart/bin:$(CURDIR)/$(TOOLS)/kotlin/libexec/kotlin/bin:$(CURDIR)/$(TOOLS)/gradle/bin:$(CURDIR)/$(TOOLS)/gitea/bin:$(CURDIR)/$(TOOLS)/consul/bin:$(CURDIR)/$(TOOLS)/compose/bin

##@ Every day
.PHONY: run test test-kubernetes test-failed check lint gen help

run: bin/barrage-dev ## build and start a dev server: three regions in one process
	bin/barrage-dev dev --demo --data .data/dev

test: ## the quick tests, the JavaScript tests, and smoke tests on real processes, with the build of make run
	@$(MAKE) -j2 .npm bin/barrage-dev $(GOTESTSUM)
	@.ci/steps .quick '.smoke TESTS=' .js .bundles

test-kubernetes: .test-build ## the quick tests that make test leaves out, because they need the Kubernetes libraries
	.ci/test -quick kubernetes quick -parallel 4

test-failed: ## repeat only what failed in test, lint, test-all or .ci/run
	@.ci/steps --failed

check: .npm $(LINT) $(GOTESTSUM) ## formatters, linters on what has changed, and the quick tests that start no cluster
	$(SDK)/node_modules/.bin/biome check
	.ci/lint $(LINT) changed
	.ci/test quick -short -parallel 4

lint: ## formatters, linters, type checkers, and whether generated code is current
	@.ci/steps .lint-go .lint-tier .lint-protos .lint-scripts .lint-types .lint-workflows

gen: .lint-system .npm ## regenerate code from the schemas, and the bundles of the web pages
	.ci/protos
	go generate ./...
	npm --prefix $(SDK) run bundle
	fleet/dev/web/build.sh

help: ## print this list
	@awk -F ':.*## ' '/^##@/ { print "\n" substr($$0, 5) } /^[a-z-]+:.*## / { printf "  make %-15s %s\n", $$1, $$2 }' Makefile

##@ More tests (PKG=./core/... and TESTS=TestA,TestB limit one tier)
.PHONY: test-all test-slow test-long test-race test-upgrade test-dart test-kotlin

test-all: ## what CI runs: lint, each test of the tiers from quick to upgrade once, Dart, Kotlin, and three seeds of test-faults
	@.ci/steps .test-unraced lint .test-rest test-long test-upgrade test-dart test-kotlin .faults

test-slow: RACE ?= auto
test-slow: .race-system .all-tools ## tests that take seconds, or need root or more programs; RACE=off omits the race detector
	.ci/test -race $(RACE) slow -count=1 -parallel 3 -timeout 30m

test-long: .all-tools .npm-apps ## tests that take minutes
	.ci/test long -count=1 -parallel 3 -timeout 45m

test-race: .race-system .all-tools ## the quick tests of all parts, shuffled, under the race detector
	.ci/test -race only quick -timeout 20m

test-upgrade: .npm .test-build ## upgrade clusters of earlier releases under load, and roll them back
	PKG= .ci/test upgrade -count=1 -parallel 3 -timeout 20m

test-dart: export DASH__SUPPRESS_ANALYTICS := true
test-dart: .dart-system ## the Dart SDK: formatter, analyzer, and the shared vectors
	cd protocol/dart && dart pub get --offline && dart format --output=none --set-exit-if-changed . && dart analyze --fatal-infos && dart run test/all.dart

# The launcher in ktlint's package works only in an activated conda environment.
test-kotlin: KTLINT = $(or $(shell command -v ktlint),java -jar ../../$(TOOLS)/ktlint/libexec/ktlint/ktlint-cli-all.jar)
test-kotlin: .kotlin-system .ktlint-system ## the Kotlin SDK: linter, compiler, the shared vectors, and its API; FIX=1 formats
	cd protocol/kotlin && $(KTLINT) $(if $(FIX),--format) --relative 'src/**/*.kt' 'test/**/*.kt'
	cd protocol/kotlin && classpath=$$(./build.sh tests) && java -cp "$$classpath" im.barrage.test.MainKt "$(TESTS)"

##@ Longer proofs
.PHONY: test-faults test-hosts test-model test-restless test-shop test-rollouts test-sidecars test-full test-soak test-final test-history test-series test-texts cover vulncheck fuzz bench bench-chat

SEEDS    ?= 1-200
PARALLEL ?= 1
RESULTS  ?= bin/faults
TIME     ?= 30s

# With cgroup v2, a program can limit its children only if it has a cgroup to itself.
SCOPE ?= $(if $(and $(wildcard /sys/fs/cgroup/cgroup.controllers),$(wildcard /run/systemd/system)),\
	systemd-run $(if $(filter 0,$(shell id -u)),,--user) --quiet --scope -p Delegate=yes)

test-faults test-hosts test-sidecars test-full test-soak test-texts: export VERBOSE := 1

# FAULTS replaces the schedules of the seeds.
test-faults: .faults-system .test-build ## random faults, 40 s for each of SEEDS that has not passed yet, PARALLEL at a time (root)
	@mkdir -p "$(RESULTS)"
	BARRAGE_SEEDS="$(SEEDS)" BARRAGE_FAULTS="$(FAULTS)" BARRAGE_PARALLEL="$(PARALLEL)" BARRAGE_RESULTS="$$(cd "$(RESULTS)" && pwd)" \
		.ci/test faults -count=1 -timeout 0

test-hosts: .hosts-system $(TOOLS)/debian $(GOTESTSUM) ## the units under real systemd, the Compose files under Podman, and the guide of barrage serve with both (root)
	$(SCOPE) .ci/test hosts -count=1 -timeout 20m

test-model: bin/barrage ## pages and a back end against a model, for each of SEEDS; SHRINK=1 shortens failures
	BARRAGE=bin/barrage BARRAGE_SEEDS="$(SEEDS)" BARRAGE_SHRINK="$(SHRINK)" node --no-warnings $(WEB)/model/main.mjs

test-restless: SEEDS = 1-300
test-restless: .all-tools ## a viewer who swipes, signs in and out and loses connections, with each SDK, for each of SEEDS
	BARRAGE_SEEDS="$(SEEDS)" PKG=./fleet/test/restless .ci/test long -count=1 -timeout 0

test-shop: .all-tools ## the guide's code for paid messages under random faults, for each of SEEDS
	BARRAGE_SEEDS="$(SEEDS)" PKG=./fleet/test/e2e TESTS=TestPaidMessagesModel .ci/test slow -count=1 -timeout 0

test-rollouts: .all-tools ## the rollout controller with random merges and faults, for each of SEEDS
	BARRAGE_SEEDS="$(SEEDS)" PKG=./fleet/gitops/controller TESTS=TestRandomHistories .ci/test slow -count=1 -timeout 0

test-sidecars: ROUNDS ?= 1
test-sidecars: .consul-system .test-build ## a cluster behind Consul's sidecars, with each fault ROUNDS times (Linux)
	PKG=./fleet/test/sidecar .ci/test long,full -count=1 -timeout 0 -rounds "$(ROUNDS)"

test-full: .all-tools ## the full-size variants of tests, which are too long for CI, and the end-to-end benchmarks
	.ci/test full -count=1 -p 1 -timeout 60m
	go test -run '^$$' -bench . -benchtime 1x -timeout 60m ./fleet/test/e2e

test-soak: MINUTES ?= 30
test-soak: .test-build ## look for leaks while users, rooms and edges come and go for MINUTES
	.ci/test soak -count=1 -timeout 0 -soak-minutes "$(or $(MINUTES),0)"

test-final: MINUTES ?= 10
test-final: .test-system bin/barrage bin/barrage-suite ## overload an edge for MINUTES with the random loads of SEED; then distance, UDP and barrage serve (Linux, cgroups, Node)
	@mkdir -p bin/bench
	$(SCOPE) bin/barrage-suite --dir bin/bench --barrage bin/barrage --peers none --only final --minutes "$(MINUTES)" --seed "$(or $(SEED),0)" $(ARGS)

test-history: $(GOTESTSUM) ## ten million old messages cost no more memory or start time than ten thousand
	VERBOSE=1 .ci/test history -count=1 -timeout 20m

test-series: $(GOTESTSUM) ## the predictor on public time series in the folder SERIES
	@[ -f "$(SERIES)/config.json" ] || { echo "SERIES must name the folder of the public series: see docs/results/predictor.md"; exit 2; }
	BARRAGE_SERIES="$$(cd "$(SERIES)" && pwd)" .ci/test series -timeout 40m

test-texts: $(GOTESTSUM) ## the filter's false hits on public lists and chat in the folder TEXTS
	@[ -d "$(TEXTS)/CONDA" ] || { echo "TEXTS must name the folder of the public texts: see docs/results/filter.md"; exit 2; }
	BARRAGE_TEXTS="$$(cd "$(TEXTS)" && pwd)" .ci/test texts -count=1

cover: export PKG ?= ./core/... ./edge-node/...
cover: .all-tools ## one coverage report of the quick and slow tests of PKG (core and edge-node), in bin/cover.html
	BARRAGE_TIERS=quick,slow go test -vet=off -p 3 -parallel 4 -timeout 30m -coverpkg="$${PKG// /,}" -coverprofile=bin/cover.out $(PKG)
	go tool cover -html=bin/cover.out -o bin/cover.html

vulncheck: $(VULNCHECK) ## look for known vulnerabilities in the code that the program calls (needs the network)
	$(VULNCHECK) $(ARGS) .

fuzz: ## each fuzz test for TIME
	.ci/fuzz $(TIME)

bench: bin/barrage-suite ## the whole service against its peers, with the flags ARGS; with OLD=ref, compare the benchmarks of PKG with that commit
	@mkdir -p bin/bench
	$(if $(OLD),.ci/bench $(OLD),$(SCOPE) bin/barrage-suite --dir bin/bench $(ARGS))

bench-chat: DURATION ?= 20
bench-chat: ROUNDS ?= 3
bench-chat: .npm bin/barrage ## the chat element's CPU time against 0.5.0, in ROUNDS of DURATION seconds; TEXTS adds the public chat logs
	@[ -z "$(TEXTS)" ] || [ -d "$(TEXTS)/twitch_chat" ] || { echo "TEXTS must name the folder of the public chat logs: see docs/results/spam.md"; exit 2; }
	npm --prefix $(WEB) run --silent bench-chat -- "$$PWD/bin/barrage" "$(DURATION)" "$(ROUNDS)" $(if $(TEXTS),"$$(cd "$(TEXTS)" && pwd)")

##@ The lab: three Kubernetes clusters on this machine (Linux, root)
.PHONY: lab-up lab-down test-lab test-peak test-mesh

lab-up: .lab-system bin/barrage-lab ## start the clusters
	bin/barrage-lab up

lab-down: bin/barrage-lab ## stop them, and leave nothing behind
	bin/barrage-lab down

# The last package runs alone, because go test prints nothing of several packages until they end. Its quick tests
# come first, so that they do not fail only after an hour.
test-lab: .lab-system .lab-programs .lab-lint test-mesh ## follow the Kubernetes guides, then inject faults under load
	go test -C $(LAB) -count=1 ./plan ./addons ./daemon ./wan ./balancer ./image
	BARRAGE_LAB=1 go test -C $(LAB) -count=1 ./control
	BARRAGE_LAB=1 go test -C $(LAB) -count=1 -skip 'TestPeak|TestHelm|TestLab' .
	BARRAGE_LAB=1 go test -C $(LAB) -count=1 -v -timeout 150m -run 'TestHelm|TestLab' .

test-peak: .lab-system .lab-programs bin/barrage ## one show with three autoscalers, then the loss of regions while the rest is too small
	go build -o bin/audience ./fleet/test/audience
	BARRAGE_LAB=1 go test -C $(LAB) -count=1 -v -timeout 60m -run TestPeak .
	go test -count=1 -v -run TestModelMatchesRealController ./predictor/hpa -recordings "$$PWD/bin/peak"

test-mesh: .helm-system test-sidecars bin/barrage-lab ## test-sidecars, an edge under xDS control planes, and Istio's analyzers and injector
	bin/barrage-lab build kube istiod
	go test -C $(LAB)/istio -count=1 -v .
	go test -C $(LAB)/mesh -count=1 -v -timeout 10m .

##@ Installing and releasing
.PHONY: install image docker maven release

PREFIX ?= $(if $(filter 0,$(shell id -u)),/usr/local,$(HOME)/.local)
IMAGE  ?= barrage
OUT    ?= bin/image

install: bin/barrage ## copy barrage to PREFIX/bin (~/.local, or /usr/local for root)
	@.ci/install "$(PREFIX)" "$(DESTDIR)"

image: ## build the container image into OUT; PUSH=1 IMAGE=registry/barrage TAG=1.2.3 pushes it
	@go run ./fleet/image --image "$(IMAGE)" --tag "$(TAG)" --platforms "$(PLATFORMS)" --out "$(OUT)" $(if $(PUSH),--push)

docker: ## build the image for this machine, and load it into Docker or Podman
	go run ./fleet/image --image "$(IMAGE)" --tag "$(TAG)" --platforms "linux/$$(go env GOARCH)" --load

maven: .kotlin-system ## build the Kotlin SDK into the Maven repository bin/barrage-maven, as VERSION (0.0.0)
	@protocol/kotlin/build.sh maven "$(or $(VERSION),0.0.0)" bin/barrage-maven
	@echo "bin/barrage-maven has im.barrage:barrage-client:$(or $(VERSION),0.0.0)"

release: .kotlin-system ## build the archives, image, chart, npm package and Maven repository of VERSION into bin/release
	@go run ./fleet/release --version "$(VERSION)" --out bin/release --platforms "$(PLATFORMS)"

# Steps of the targets above.
.PHONY: .quick .smoke .test-unraced .test-rest .js .bundles .faults .race-build .lab-lint .lab-programs
.PHONY: .lint-go .lint-tier .lint-protos .lint-scripts .lint-types .lint-workflows

QUICK ?= dev
.quick: $(GOTESTSUM)
	.ci/test -quick $(QUICK) quick -parallel 4

# These start a binary whose changes go test cannot see, so their results are never reused.
.smoke: $(GOTESTSUM)
	PKG= .ci/test -quick dev smoke -count=1 -parallel 4

# Together, these two run each quick and slow test once. Those of the servers run under the race
# detector, where one binary for each package serves both tiers.
.test-unraced:
	@$(MAKE) test QUICK=unraced

.test-rest: .race-system .all-tools
	.ci/test -race auto -quick rest quick,slow -count=1 -parallel 3 -timeout 30m

ifeq ($(shell command -v npm),)
.js .bundles:
	@echo "SKIP: the tests of the JavaScript SDK need the program npm"; [ -z "$(NO_SKIPS)" ]
else
.js:
	npm --prefix $(SDK) test

.bundles:
	npm --prefix $(SDK) run bundle -- --check
	fleet/dev/web/build.sh --check
endif

.lint-go: $(LINT)
	.ci/lint $(LINT) all

.lint-tier: $(GOTESTSUM)
	PKG= .ci/test lint -count=1 -timeout 60m

.lint-protos: .lint-system
	.ci/protos --check

.lint-scripts: .npm
	$(SDK)/node_modules/.bin/biome check

.lint-types: .npm
	npm --prefix $(SDK) run typecheck

.lint-workflows: $(ACTIONLINT)
	$(ACTIONLINT) .github/workflows/*.yml docs/examples/fleet-plan/plan.yml

# Seed 17 has a damaged node that must not vote, and a partition. Seed 20001 has a leader whose links drop large packets.
# Seed 10001 has a second process with a member's name.
.faults: .all-tools
	rm -rf bin/faults-ci && mkdir bin/faults-ci
	BARRAGE_SEEDS=17,20001,10001 BARRAGE_PARALLEL=2 BARRAGE_RESULTS="$$PWD/bin/faults-ci" PKG= .ci/test faults -count=1 -timeout 25m

# CI compiles for the race detector while other tests wait.
.race-build: .race-system
	GOGC=400 go run ./fleet/test/tiers -compile -race auto quick,slow

.lab-lint: $(LINT)
	.ci/lint $(LINT) lab

.lab-programs: .helm-system bin/barrage-lab
	bin/barrage-lab build all istiod
	go build -o /dev/null ./fleet/image # the lab's network has no module proxy

# What the targets need. The programs are phony, because go build knows when they are up to date.
SYSTEM       := .test-system .all-system .faults-system .hosts-system .lint-system .race-system .helm-system .consul-system .dart-system .kotlin-system .ktlint-system .lab-system
NODE_MODULES := $(addsuffix /node_modules/.package-lock.json,$(WEB) $(SDK))
APP_MODULES  := $(APPS)/node_modules/.package-lock.json
.PHONY: $(SYSTEM) .npm .npm-apps .test-build .all-tools bin/barrage bin/barrage-dev bin/barrage-lab bin/barrage-suite

.test-build: bin/barrage $(GOTESTSUM)
.all-tools: .all-system .npm .test-build

# The root file system that test-hosts boots. It is renamed at the end, so an interrupted download is repeated.
$(TOOLS)/debian: | .hosts-system
	rm -rf $@.part
	debootstrap --variant=minbase --include=systemd,dbus,iproute2,curl,procps bookworm $@.part >/dev/null
	mv $@.part $@

$(SYSTEM): .%-system:
	@.ci/programs $*

.npm: .test-system
	@! command -v npm >/dev/null || $(MAKE) --silent $(NODE_MODULES)

.npm-apps: .npm
	@! command -v npm >/dev/null || $(MAKE) --silent $(APP_MODULES)

$(NODE_MODULES) $(APP_MODULES): %/node_modules/.package-lock.json: %/package-lock.json
	npm --prefix $* ci --include=dev --no-audit --no-fund --ignore-scripts

bin/barrage:
	.ci/build $@

# Without the commands that need Kubernetes, Flux or xDS, the first build is twice as fast.
bin/barrage-dev:
	.ci/build $@ -tags=grpcnotrace,devonly

bin/barrage-suite:
	go build -o $@ ./fleet/bench/suite

bin/barrage-lab:
	GOGC=400 go build -C $(LAB) -o ../../../$@ .

$(LINT):
	.ci/tool $@ github.com/golangci/golangci-lint/v2/cmd/golangci-lint golangci-lint

$(ACTIONLINT):
	.ci/tool $@ github.com/rhysd/actionlint/cmd/actionlint actionlint

$(GOTESTSUM):
	.ci/tool $@ gotest.tools/gotestsum

$(VULNCHECK):
	.ci/tool $@ golang.org/x/vuln/cmd/govulncheck
