# Targets with a "##" comment are the interface; "make help" prints them. The
# others are files, or steps whose names begin with a dot.

SHELL := /bin/bash -euo pipefail
.DEFAULT_GOAL := help

TOOLS  := $(CURDIR)/bin/tools
# Pinned; built here so that its dependencies never enter our go.sum.
GOLANGCI_VERSION := v2.15.0
LINT   := $(TOOLS)/golangci-lint-$(GOLANGCI_VERSION)
# Versions of these come from go.mod.
GO_TOOLS := $(TOOLS)/protoc-gen-go $(TOOLS)/protoc-gen-go-grpc

PROTOS := protocol/wire/wire.proto $(wildcard protocol/rpc/*.proto predictor/keda/*.proto)
WEB    := federation/e2e/web
SDK    := protocol/js
BIOME  := $(SDK)/node_modules/.bin/biome
TIME   ?= 30s
PKG    ?= ./...

# Debian packages (comma separated) that bring the commands which tests need beside
# Go, git and make; the others are for the whole proof.
TEST_SYSTEM  := node:nodejs npm:npm chromium:chromium prometheus:prometheus docker-registry:docker-registry mkfs.ext4:e2fsprogs nft:nftables ip:iproute2 sysctl:procps php:php-cli haproxy:haproxy
PROOF_SYSTEM := gcc:gcc,libc6-dev protoc:protobuf-compiler

# The race detector runs the tests of packages that start goroutines or have locks. It makes
# code ten times slower, so it does not watch arithmetic, YAML, or the schemas of others.
CONCURRENT := ^\s*go [a-z]|\.Go\(|AfterFunc\(|sync\.(RW)?Mutex|atomic\.
UNWATCHED  := $(addprefix ./predictor/,arima emd) gonum.org/... sigs.k8s.io/kustomize/... go.yaml.in/... \
	k8s.io/api/... github.com/envoyproxy/...

# One set of flags for programs, tests and tools, so that a package is compiled once.
# It is also that of the image and of the lab. Only the race detector needs another.
# The tag lets the linker remove unused methods (ADR 33). Information for debuggers
# takes a tenth of the compiler's time, and a quarter of the build cache.
export CGO_ENABLED := 0
export GOFLAGS := $(strip -tags=grpcnotrace -gcflags=all=-dwarf=false $(GOFLAGS) -trimpath)
# A compiler that collects its garbage less often needs a tenth less time.
BUILD := GOGC=400 go build

.PHONY: run
run: bin/barrage-trial ## everything in one process, on embedded defaults; the first time it is compiled for about two minutes
	bin/barrage-trial dev --data .data/dev

.PHONY: test
test: .test-system .web .sdk bin/barrage ## tests of all packages, real processes and a browser; installs what it needs
	npm --prefix $(SDK) test
	npm --prefix $(SDK) run bundle -- --check
	federation/dev/web/build.sh --check
	go test -vet=off -p 4 -parallel 4 -skip '^TestLong' $$(go list ./... | grep -v /federation/e2e)
	go test -vet=off -skip '^Test(Long|Full|Upgrade)' -count=1 -parallel 3 -timeout 20m ./federation/e2e

.PHONY: test-all
test-all: test .proof test-upgrade ## the whole proof: also linters with go vet, generated code, races, long runs and upgrades

.PHONY: test-upgrade
test-upgrade: bin/barrage ## a cluster of the last release is upgraded under load, taken back half-way, and upgraded again
	go test -vet=off -run '^TestUpgrade' -count=1 -v -timeout 20m ./federation/e2e # builds the last release from the history

.PHONY: test-full
test-full: .test-system .web .sdk bin/barrage ## proofs too long for every change: all wrong clocks, SDK and back ends under kills, figures of webhooks and samples
	go test -vet=off -run '^TestFull' -count=1 -v -timeout 60m ./federation/e2e

.PHONY: .proof
.proof: .lint .race .long-filter .long

.PHONY: .lint
.lint: .proof-system .sdk $(LINT)
	$(LINT) fmt --diff
	$(LINT) run ./... # go vet is one of the linters, with all its checks
	$(BIOME) check
	$(MAKE) --no-print-directory .fresh

# Tests whose names begin with TestLong are a part of the whole proof alone, and those
# with TestFull of test-full.
.PHONY: .long-filter
.long-filter:
	go test -vet=off -run '^TestLong' -timeout 45m ./filter

.PHONY: .race
.race: .proof-system .sdk
	CGO_ENABLED=1 go test -vet=off -race $(foreach p,$(UNWATCHED),'-gcflags=$(p)=-race=false -dwarf=false') -shuffle=on -skip '^TestLong' -timeout 20m \
		$$(go list -f '{{.Dir}}' ./... | grep -v /federation/e2e | while read -r dir; do ! grep -qE '$(CONCURRENT)' "$$dir"/*.go || echo "$$dir"; done)

.PHONY: .long
.long: .test-system .web .sdk bin/barrage
	go test -vet=off -run '^TestLong' -timeout 45m ./federation/e2e

# The folders of Go files that differ from the upstream branch, or without one from the last commit.
CHANGED = { git diff --name-only "$$(git merge-base HEAD '@{upstream}' 2>/dev/null || echo HEAD)" -- '*.go'; \
	git ls-files --others --exclude-standard '*.go'; } | sed 's|^|./|; s|/[^/]*$$||'

.PHONY: check
check: .test-system .sdk $(LINT) ## the quick part, for each change: format, linters with go vet on what changed, all short tests
	$(BIOME) check
	$(LINT) fmt --diff
	@changed=$$(go list ./... | sed "s|^$$(go list -m)|.|" | grep -Fx -f <($(CHANGED)) || echo ./...); \
		echo linting $$changed; GOGC=400 $(LINT) run $$changed
	GOGC=400 go test -vet=off -short -p 4 -parallel 4 $$(go list ./... | grep -v /federation/e2e)

# What an image is called, its version, and where it runs; PUSH=1 pushes it.
IMAGE     ?= barrage
TAG       ?=
PLATFORMS ?= linux/amd64,linux/arm64
OUT       ?= bin/image

.PHONY: image
image: ## the container image, into bin/image; PUSH=1 IMAGE=registry/barrage TAG=1.2.3 pushes it; prints its digest
	@go run ./fleet/image --image "$(IMAGE)" --tag "$(TAG)" --platforms "$(PLATFORMS)" --out "$(OUT)" $(if $(PUSH),--push)

.PHONY: docker
docker: ## the same for this machine, loaded into Docker or Podman
	go run ./fleet/image --image "$(IMAGE)" --tag "$(TAG)" --platforms "linux/$$(go env GOARCH)" --load

# The lab is a module of its own and needs root; see fleet/lab/README.md.
LAB_SYSTEM := containerd runc containernetworking-plugins nftables iptables ipset iproute2 docker-registry git

.PHONY: lab-up
lab-up: .lab-system bin/barrage-lab ## three real regional clusters on this machine (root)
	bin/barrage-lab up

.PHONY: lab-down
lab-down: bin/barrage-lab ## stop them, leave nothing behind
	bin/barrage-lab down

.PHONY: test-lab
test-lab: .lab-system bin/barrage .lab-programs ## docs/fleet.md on three real clusters, then faults under load (root)
	$(MAKE) --no-print-directory test-mesh
	go build -o /dev/null ./fleet/image # the lab's network has no module proxy
	cd fleet/lab && go test -count=1 ./plan ./addons ./daemon ./wan ./balancer ./image
	cd fleet/lab && BARRAGE_LAB=1 go test -count=1 ./control
	cd fleet/lab && BARRAGE_LAB=1 go test -count=1 -v -timeout 60m . # alone: of several packages nothing is seen until the end

# Kubernetes, Flux and istiod: the first time takes ten minutes.
.PHONY: .lab-programs
.lab-programs: bin/barrage-lab
	bin/barrage-lab build all istiod

.PHONY: test-mesh
test-mesh: bin/barrage bin/barrage-lab ## the shipped binary's edge, steered by control planes; Istio's analyzers
	bin/barrage-lab build kube istiod # the first time takes minutes
	cd fleet/lab/istio && go test -count=1 -v . # as istiod is built, whose packages it shares
	cd fleet/lab/mesh && go test -count=1 -v -timeout 10m .

.PHONY: bin/barrage-lab
bin/barrage-lab:
	cd fleet/lab && $(BUILD) -o ../../bin/barrage-lab . # with the flags of its programs: what both need is compiled once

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
	go run ./protocol/client/cmd/bench/suite --dir bin/bench
endif

.PHONY: gen
gen: .proof-system .sdk $(GO_TOOLS) ## regenerate code from the schemas, and the bundles of the web pages
	PATH="$(TOOLS):$$PATH" protoc -I . \
		--go_out=. --go_opt=module=github.com/barrage-im/barrage \
		--go-grpc_out=. --go-grpc_opt=module=github.com/barrage-im/barrage $(PROTOS)
	go generate ./...
	npm --prefix $(SDK) run bundle
	federation/dev/web/build.sh

.PHONY: help
help: ## print this table
	@grep -hE '^[a-z-]+:.*##' $(MAKEFILE_LIST) | sed -E 's/^([a-z-]+):.*## */\1\t/' | awk -F '\t' '{printf "  make %-12s %s\n", $$1, $$2}'

# Generated code must be what the schemas give. The line that names protoc's own
# version is not compared: distributions differ.
.PHONY: .fresh
.fresh: $(GO_TOOLS)
	tmp=$$(mktemp -d); trap 'rm -rf "$$tmp"' EXIT; \
	PATH="$(TOOLS):$$PATH" protoc -I . \
		--go_out="$$tmp" --go_opt=module=github.com/barrage-im/barrage \
		--go-grpc_out="$$tmp" --go-grpc_opt=module=github.com/barrage-im/barrage $(PROTOS); \
	for f in $$(cd "$$tmp" && find . -name '*.pb.go'); do \
		diff -I '^// .*protoc  *v[0-9]' "$$tmp/$$f" "$$f" >/dev/null || { echo "$$f is stale; run: make gen"; exit 1; }; \
	done

.PHONY: .test-system .proof-system
.test-system: ; @$(call install,$(TEST_SYSTEM))
.proof-system: ; @$(call install,$(PROOF_SYSTEM))

# install brings commands that are missing.
define install
missing=""; \
for pair in $(1); do \
	command -v "$${pair%%:*}" >/dev/null || missing="$$missing $${pair##*:}"; \
done; \
if [ -n "$$missing" ]; then \
	echo "installing$$missing (about a minute)"; \
	apt-get -qq update && DEBIAN_FRONTEND=noninteractive apt-get -qq install -y --no-install-recommends $${missing//,/ } >/dev/null; \
fi
endef

.PHONY: .web .sdk
.web: $(WEB)/node_modules/.package-lock.json
.sdk: $(SDK)/node_modules/.package-lock.json

$(WEB)/node_modules/.package-lock.json $(SDK)/node_modules/.package-lock.json: %/node_modules/.package-lock.json: %/package-lock.json | .test-system
	npm --prefix $* ci --no-audit --no-fund --ignore-scripts

# begin downloads the modules of a program, and compiles the beginning of the standard
# library meanwhile: go build would first wait for the network.
begin = go list -deps $(1) >/dev/null & GOGC=400 go build crypto/tls encoding/json text/template || true; wait

# go build knows best whether a program is up to date.
.PHONY: bin/barrage bin/barrage-trial
bin/barrage:
	@[ -e $@ ] || { echo "compiling barrage; the first time this takes about three minutes on two processors"; $(call begin,.); }
	$(BUILD) -ldflags=-w -o $@ .

bin/barrage-trial:
	@[ -e $@ ] || { echo "downloading and compiling what a trial needs; the first time this takes about two minutes on two processors"; $(call begin,./federation/dev/trial); }
	$(BUILD) -ldflags=-w -o $@ ./federation/dev/trial

$(LINT):
	GOGC=400 GOBIN="$(TOOLS)" go install github.com/golangci/golangci-lint/v2/cmd/golangci-lint@$(GOLANGCI_VERSION)
	mv "$(TOOLS)/golangci-lint" "$@"

$(TOOLS)/protoc-gen-go: go.mod
	go build -o $@ google.golang.org/protobuf/cmd/protoc-gen-go

$(TOOLS)/protoc-gen-go-grpc: go.mod
	go build -o $@ google.golang.org/grpc/cmd/protoc-gen-go-grpc
