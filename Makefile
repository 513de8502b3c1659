# Targets with a "##" comment are the interface; "make help" prints them. The
# others are files, or steps whose names begin with a dot.

SHELL := /usr/bin/env bash -euo pipefail
.DEFAULT_GOAL := help

# Paths are relative, because make cannot handle a space in the name of a target.
TOOLS := bin/tools
# Pinned, and built here so that their dependencies never enter our go.sum.
LINT       := $(TOOLS)/golangci-lint@v2.15.0
ACTIONLINT := $(TOOLS)/actionlint@v1.7.12
GOTESTSUM  := $(TOOLS)/gotestsum@v1.13.0
$(LINT):       PACKAGE := github.com/golangci/golangci-lint/v2/cmd/golangci-lint
$(ACTIONLINT): PACKAGE := github.com/rhysd/actionlint/cmd/actionlint
$(GOTESTSUM):  PACKAGE := gotest.tools/gotestsum
# Versions of these come from go.mod.
GO_TOOLS := $(TOOLS)/protoc-gen-go $(TOOLS)/protoc-gen-go-grpc

PROTOS := protocol/wire/wire.proto $(wildcard protocol/rpc/*.proto predictor/keda/*.proto)
WEB    := fleet/test/e2e/web
SDK    := protocol/js
PEERS  := fleet/bench/peers
NODE_MODULES := $(addsuffix /node_modules/.package-lock.json,$(WEB) $(SDK))
BIOME  := $(SDK)/node_modules/.bin/biome
TIME   ?= 30s
PKG    ?= ./...
PREFIX ?= $(if $(filter 0,$(shell id -u)),/usr/local,$(HOME)/.local)

# Debian keeps haproxy there, outside the PATH of ordinary users. .ci/programs puts Helm into TOOLS.
export PATH := $(PATH):/usr/sbin:/sbin:$(CURDIR)/$(TOOLS)/helm/bin

# The race detector runs the tests of packages that start goroutines or have locks. It makes
# code ten times slower, so it does not watch arithmetic, YAML, or the schemas of others.
CONCURRENT := ^\s*go [a-z]|\.Go\(|AfterFunc\(|sync\.(RW)?Mutex|atomic\.
UNWATCHED  := $(addprefix ./predictor/,arima capacity emd forecast) gonum.org/... sigs.k8s.io/kustomize/... go.yaml.in/... \
	k8s.io/api/... github.com/envoyproxy/...
# These have one goroutine, which shares nothing but a channel, and their tests take minutes.
UNRACED    := ./fleet/image ./filter/cmd

# One set of flags for programs, tests and tools, so that a package is compiled once.
# It is also that of the image and of the lab. Only the race detector needs another.
# The tag lets the linker remove unused methods (ADR 33). Information for debuggers
# takes a tenth of the compiler's time, and a quarter of the build cache.
export CGO_ENABLED := 0
export GOFLAGS := $(strip -tags=grpcnotrace -gcflags=all=-dwarf=false $(GOFLAGS) -trimpath)
# A compiler that collects its garbage less often needs a tenth less time.
BUILD := GOGC=400 go build

# TEST is followed by "| $(REPORT)", which lists failed and skipped tests at the end.
# BARRAGE_PROGRAMS changes when a program is installed: see protocol/ops/need.
TEST   := BARRAGE_PROGRAMS="$$(compgen -c | sort | cksum)" GOGC=400 go test -json -vet=off
REPORT := .ci/report $(GOTESTSUM)
# Tests that have targets of their own, by name.
LONG      := ^TestLong
ON_SERIES := OnPublicSeries$$
ON_TEXTS  := OnPublicTexts$$
APART     := $(LONG)|^TestFullSize|$(ON_SERIES)|$(ON_TEXTS)
# packages are the folders of all packages whose Go files match a pattern, except fleet/test/e2e and a list of others.
packages = $$(go list ./... | sed "s|^$$(go list -m)|.|" | grep -v /fleet/test/e2e | grep -Fxv $(addprefix -e ,- $(2)) | \
	while read -r dir; do ! grep -qE '$(1)' "$$dir"/*.go || echo "$$dir"; done)

.PHONY: run
run: bin/barrage-dev ## build and start a dev server: everything in one process
	bin/barrage-dev dev --data .data/dev

.PHONY: install
install: bin/barrage ## build barrage and copy it to PREFIX/bin (~/.local, or /usr/local for root)
	@prefix="$(PREFIX)"; prefix=$${prefix/#\~/$$HOME}; \
	[[ $$prefix = /* ]] || { echo "PREFIX is \"$$prefix\"; want an absolute path, such as /opt/barrage"; exit 2; }; \
	mkdir -p "$(DESTDIR)$$prefix/bin"; \
	install -m 755 bin/barrage "$(DESTDIR)$$prefix/bin/barrage"; \
	echo "installed $(DESTDIR)$$prefix/bin/barrage"; \
	[[ -n "$(DESTDIR)" || :$$PATH: = *:$$prefix/bin:* ]] || echo "add $$prefix/bin to your PATH"

.PHONY: test
test: .test-system .npm bin/barrage $(GOTESTSUM) ## tests of all packages, real processes and a browser
	@if command -v npm >/dev/null; then \
		npm --prefix $(SDK) test && npm --prefix $(SDK) run bundle -- --check && fleet/dev/web/build.sh --check; \
	fi
	@{ $(TEST) -p 4 -parallel 4 -skip '$(APART)' $$(go list ./... | grep -v /fleet/test/e2e) && \
		$(TEST) -skip '^Test(Long|Full|Upgrade|SearchForFaults|Soak)' -count=1 -parallel 3 -timeout 20m ./fleet/test/e2e; } | $(REPORT)
	@command -v npm >/dev/null || { echo "SKIP: the tests of the JavaScript SDK need the program npm"; [ -z "$${NO_SKIPS:-}" ]; }

.PHONY: test-all
test-all: test lint .race .long .faults test-upgrade ## what CI runs: also the linters, the race detector, long runs, two seeds of faults and the upgrade

.PHONY: test-upgrade
test-upgrade: bin/barrage $(GOTESTSUM) ## a cluster of the last release is upgraded under load, rolled back, and upgraded again
	$(TEST) -run '^TestUpgrade' -count=1 -timeout 20m ./fleet/test/e2e | $(REPORT)

.PHONY: test-history
test-history: ## ten million old messages cost no more memory or start time than ten thousand
	go test -run '^TestHistoryCostsNoMemoryAndNoStart$$' -count=1 -v -timeout 20m ./core/room -old-messages 10000000

MINUTES ?= 30

.PHONY: test-soak
test-soak: ## users, rooms and edges come and go for MINUTES (default 30); fails if heap, goroutines or descriptors keep rising
	go test -vet=off -run '^TestSoak$$' -count=1 -v -timeout 0 ./fleet/test/e2e -soak-minutes "$(or $(MINUTES),0)"

# Which seeds make test-faults and make test-model run, and where the first keeps its results. FAULTS replaces their schedules.
SEEDS   ?= 1-200
RESULTS ?= bin/faults
FAULTS  ?=
# How many of them run at a time.
PARALLEL ?= 1

.PHONY: test-faults
test-faults: ## real processes under random faults, 40 s for each of SEEDS (default 1-200); PARALLEL at a time; skips those that have passed (root)
	@[ "$$(uname) $$EUID" = "Linux 0" ] || { echo "make test-faults needs Linux and root, to create network namespaces"; exit 2; }
	@for p in ip nft iptables strace setpriv prlimit; do command -v $$p >/dev/null || \
		{ echo "$$p is missing; run: apt-get install iproute2 nftables iptables strace util-linux"; exit 2; }; done
	@mkdir -p "$(RESULTS)"
	BARRAGE_SEEDS="$(SEEDS)" BARRAGE_FAULTS="$(FAULTS)" BARRAGE_PARALLEL="$(PARALLEL)" BARRAGE_RESULTS="$$(cd "$(RESULTS)" && pwd)" \
		go test -vet=off -run '^TestSearchForFaults$$' -count=1 -v -timeout 0 ./fleet/test/e2e

# Two seeds, always anew: a damaged node that must not vote, a bridge, cuts and a wrong clock. Without root they are skipped.
.PHONY: .faults
.faults: .test-system bin/barrage $(GOTESTSUM)
	rm -rf bin/faults-ci && mkdir bin/faults-ci
	BARRAGE_SEEDS=17,20 BARRAGE_RESULTS="$$PWD/bin/faults-ci" $(TEST) -run '^TestSearchForFaults$$' -count=1 -timeout 25m ./fleet/test/e2e | $(REPORT)

.PHONY: test-model
test-model: bin/barrage ## pages and a back end against a model, a random sequence for each of SEEDS (default 1-200); SHRINK=1 shortens those that fail
	BARRAGE=bin/barrage BARRAGE_SEEDS="$(SEEDS)" BARRAGE_SHRINK="$(SHRINK)" node --no-warnings --experimental-websocket fleet/test/e2e/web/model/main.mjs

.PHONY: test-series
test-series: $(GOTESTSUM) ## the predictor on public time series in the folder SERIES: see docs/results/predictor.md
	@[ -f "$(SERIES)/config.json" ] || { echo "SERIES must name the folder of the public series; docs/results/predictor.md says what is in it"; exit 2; }
	BARRAGE_SERIES="$$(cd "$(SERIES)" && pwd)" $(TEST) -timeout 40m -run '$(ON_SERIES)' ./predictor/... | $(REPORT)

.PHONY: test-texts
test-texts: ## the filter's false hits on public lists and chat in the folder TEXTS: see docs/results/filter.md
	@[ -d "$(TEXTS)/CONDA" ] || { echo "TEXTS must name the folder of the public texts; docs/results/filter.md says what is in it"; exit 2; }
	BARRAGE_TEXTS="$$(cd "$(TEXTS)" && pwd)" go test -vet=off -run '$(ON_TEXTS)' -count=1 -v ./filter

.PHONY: test-full
test-full: .test-system .npm bin/barrage ## too long for every change: all wrong clocks, SDK and back ends under kills, figures of webhooks and samples
	go test -vet=off -run '^TestFull' -count=1 -v -p 1 -timeout 60m ./fleet/test/edges ./fleet/test/e2e

.PHONY: lint
lint: .lint-system .npm $(LINT) $(ACTIONLINT) ## formatters, linters with go vet, the type checker, and whether generated code is current
	$(LINT) fmt --diff
	$(LINT) run ./...
	$(call lint,$(PEERS),./...)
	$(call lint,fleet/test/lab,$$(go list -find ./... | sed "s|^$$(go list -m)|.|" | grep -Fvx $(addprefix -e ,$(LAB_WRAPPERS))))
	$(call lint,fleet/test/lab/mesh,./...)
	$(BIOME) check
	npm --prefix $(SDK) run typecheck
	$(ACTIONLINT) .github/workflows/*.yml
	$(MAKE) --no-print-directory .fresh

# These main packages of the lab link all of Kubernetes and CoreDNS, and fleet/test/lab/istio links
# Istio. Linting them takes as long as compiling those, so test-lab does it.
LAB_WRAPPERS := ./kube ./coredns

.PHONY: .lint-wrappers
.lint-wrappers: $(LINT)
	$(call lint,fleet/test/lab,$(LAB_WRAPPERS))
	$(call lint,fleet/test/lab/istio,./...)

# lint runs the linters in another module: its folder, its packages.
lint = top=$$PWD; cd $(1); "$$top/$(LINT)" run $(2)

.PHONY: .race
.race: .race-system .test-system .npm $(GOTESTSUM)
	CGO_ENABLED=1 $(TEST) -race $(foreach p,$(UNWATCHED),'-gcflags=$(p)=-race=false -dwarf=false') -shuffle=on -skip '$(APART)' -timeout 20m \
		$(call packages,$(CONCURRENT),$(UNRACED)) | $(REPORT)

.PHONY: .long
.long: .test-system .npm bin/barrage $(GOTESTSUM)
	$(TEST) -run '$(LONG)' -count=1 -timeout 45m $(call packages,^func TestLong) ./fleet/test/e2e | $(REPORT)

# The folders of Go files that differ from the upstream branch, or without one from the last commit.
CHANGED = { git diff --name-only "$$(git merge-base HEAD '@{upstream}' 2>/dev/null || echo HEAD)" -- '*.go'; \
	git ls-files --others --exclude-standard '*.go'; } | sed 's|^|./|; s|/[^/]*$$||'

.PHONY: check
check: .test-system .npm $(LINT) ## the quick part, for each change: format, linters with go vet on what changed, all short tests
	$(BIOME) check
	$(LINT) fmt --diff
	@changed=$$(go list ./... | sed "s|^$$(go list -m)|.|" | grep -Fx -f <($(CHANGED)) || echo ./...); \
		echo linting $$changed; GOGC=400 $(LINT) run $$changed
	GOGC=400 go test -vet=off -short -p 4 -parallel 4 -skip '$(APART)' $$(go list ./... | grep -v /fleet/test/e2e)

# What an image is called, its version, and where it runs; PUSH=1 pushes it.
IMAGE     ?= barrage
TAG       ?=
PLATFORMS ?=
OUT       ?= bin/image

.PHONY: image
image: ## the container image, into bin/image; PUSH=1 IMAGE=registry/barrage TAG=1.2.3 pushes it; prints its digest
	@go run ./fleet/image --image "$(IMAGE)" --tag "$(TAG)" $(if $(PLATFORMS),--platforms "$(PLATFORMS)") --out "$(OUT)" $(if $(PUSH),--push)

.PHONY: docker
docker: ## the same for this machine, loaded into Docker or Podman
	go run ./fleet/image --image "$(IMAGE)" --tag "$(TAG)" --platforms "linux/$$(go env GOARCH)" --load

.PHONY: release
release: ## the files of release VERSION, into bin/release: archives, image, Helm chart, npm package, checksums, components, licences
	@go run ./fleet/release --version "$(VERSION)" --out bin/release --platforms "$(PLATFORMS)"

# The lab is a module of its own and needs root; see fleet/test/lab/README.md.
LAB_SYSTEM := containerd runc containernetworking-plugins nftables iptables ipset iproute2 docker-registry git openssh-client openssl curl prometheus

.PHONY: lab-up
lab-up: .lab-system bin/barrage-lab ## three real regional clusters on this machine (root)
	bin/barrage-lab up

.PHONY: lab-down
lab-down: bin/barrage-lab ## stop them, leave nothing behind
	bin/barrage-lab down

.PHONY: test-lab
test-lab: .lab-system bin/barrage .lab-programs .lint-wrappers ## the guides for Kubernetes on real clusters, then faults under load (root)
	$(MAKE) --no-print-directory test-mesh
	go build -o /dev/null ./fleet/image # the lab's network has no module proxy
	cd fleet/test/lab && go test -count=1 ./plan ./addons ./daemon ./wan ./balancer ./image
	cd fleet/test/lab && BARRAGE_LAB=1 go test -count=1 ./control
	cd fleet/test/lab && BARRAGE_LAB=1 go test -count=1 -v -timeout 60m . # alone: of several packages nothing is seen until the end

# Kubernetes, Flux and istiod: the first time takes ten minutes.
.PHONY: .lab-programs
.lab-programs: .helm-system bin/barrage-lab
	bin/barrage-lab build all istiod

.PHONY: test-mesh
test-mesh: bin/barrage bin/barrage-lab ## the shipped binary's edge, steered by control planes; Istio's analyzers
	bin/barrage-lab build kube istiod # the first time takes minutes
	cd fleet/test/lab/istio && go test -count=1 -v . # as istiod is built, whose packages it shares
	cd fleet/test/lab/mesh && go test -count=1 -v -timeout 10m .

.PHONY: bin/barrage-lab
bin/barrage-lab:
	cd fleet/test/lab && $(BUILD) -o ../../../bin/barrage-lab . # with the flags of its programs: what both need is compiled once

.PHONY: .lab-system
.lab-system:
	@dpkg -s $(LAB_SYSTEM) >/dev/null 2>&1 || { apt-get update && \
		DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends $(LAB_SYSTEM); }

.PHONY: fuzz
fuzz: ## each Fuzz* for TIME (default 30s)
	for dir in $$(grep -rl --include='*_test.go' '^func Fuzz' . | xargs -n1 dirname | sort -u); do \
		for f in $$(go test -list '^Fuzz' $$dir | grep '^Fuzz'); do \
			go test -run '^$$' -fuzz "^$$f$$" -fuzztime $(TIME) $$dir; \
		done; \
	done

.PHONY: bench
ifdef OLD
bench: ## whole service against its peers; with OLD=ref: benchmarks of PKG ten times here and there, then benchstat
	mkdir -p bin/bench
	go test -run '^$$' -bench . -benchmem -count=10 $(PKG) | tee bin/bench/new.txt
	rm -rf bin/bench/old && git worktree prune && git worktree add --detach bin/bench/old $(OLD)
	trap 'git worktree remove --force bin/bench/old' EXIT; \
		(cd bin/bench/old && go test -run '^$$' -bench . -benchmem -count=10 $(PKG)) | tee bin/bench/old.txt
	go tool benchstat bin/bench/old.txt bin/bench/new.txt
else
bench:
	mkdir -p bin/bench
	go run ./fleet/bench/suite --dir bin/bench
endif

.PHONY: gen
gen: .lint-system .npm $(GO_TOOLS) ## regenerate code from the schemas, and the bundles of the web pages
	PATH="$$PWD/$(TOOLS):$$PATH" protoc -I . \
		--go_out=. --go_opt=module=github.com/barrage-im/barrage \
		--go-grpc_out=. --go-grpc_opt=module=github.com/barrage-im/barrage $(PROTOS)
	go generate ./...
	npm --prefix $(SDK) run bundle
	fleet/dev/web/build.sh

.PHONY: help
help: ## print this table
	@grep -hE '^[a-z-]+:.*##' $(MAKEFILE_LIST) | sed -E 's/^([a-z-]+):.*## */\1\t/' | awk -F '\t' '{printf "  make %-12s %s\n", $$1, $$2}'

# Generated code must be what the schemas give. The line that names protoc's own
# version is not compared: distributions differ.
.PHONY: .fresh
.fresh: $(GO_TOOLS)
	tmp=$$(mktemp -d); trap 'rm -rf "$$tmp"' EXIT; \
	PATH="$$PWD/$(TOOLS):$$PATH" protoc -I . \
		--go_out="$$tmp" --go_opt=module=github.com/barrage-im/barrage \
		--go-grpc_out="$$tmp" --go-grpc_opt=module=github.com/barrage-im/barrage $(PROTOS); \
	for f in $$(cd "$$tmp" && find . -name '*.pb.go'); do \
		diff -I '^// .*protoc  *v[0-9]' "$$tmp/$$f" "$$f" >/dev/null || { echo "$$f is stale; run: make gen"; exit 1; }; \
	done

.PHONY: .test-system .lint-system .race-system .helm-system
.test-system .lint-system .race-system .helm-system: .%-system:
	@.ci/programs $*

.PHONY: .gotestsum
.gotestsum: $(GOTESTSUM)

.PHONY: .npm
.npm: | .test-system
	@! command -v npm >/dev/null || $(MAKE) --no-print-directory --silent $(NODE_MODULES)

$(NODE_MODULES): %/node_modules/.package-lock.json: %/package-lock.json
	npm --prefix $* ci --include=dev --no-audit --no-fund --ignore-scripts

# begin downloads the modules of a program, and compiles the beginning of the standard
# library meanwhile: go build would first wait for the network.
begin = go list -deps $(1) >/dev/null & GOGC=400 go build crypto/tls encoding/json text/template || true; wait

# go build knows best whether a program is up to date.
.PHONY: bin/barrage bin/barrage-dev
bin/barrage:
	@[ -e $@ ] || { echo "compiling barrage; the first build takes a few minutes"; $(call begin,.); }
	$(BUILD) -ldflags=-w -o $@ .

# Without the commands that need Kubernetes, Flux or xDS, the first build is twice as fast.
DEV_ONLY := -tags=grpcnotrace,devonly

bin/barrage-dev:
	@[ -e $@ ] || { echo "downloading and compiling the dev server; the first build takes a minute or two"; $(call begin,$(DEV_ONLY) .); }
	$(BUILD) -ldflags=-w $(DEV_ONLY) -o $@ .

$(LINT) $(ACTIONLINT) $(GOTESTSUM):
	GOGC=400 GOBIN="$$PWD/$(TOOLS)" go install $(PACKAGE)@$(lastword $(subst @, ,$@))
	mv $(TOOLS)/$(notdir $(PACKAGE)) $@

$(TOOLS)/protoc-gen-go: go.mod
	go build -o $@ google.golang.org/protobuf/cmd/protoc-gen-go

$(TOOLS)/protoc-gen-go-grpc: go.mod
	go build -o $@ google.golang.org/grpc/cmd/protoc-gen-go-grpc
