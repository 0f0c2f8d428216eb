# "make help" lists the targets, and the tools that each needs besides Go. test/suites/table.go lists those that CI runs.
GO ?= go
PYTHON ?= python3
# What "pawl version" and reports name, also where Go is told not to ask git.
COMMIT ?= $(shell git describe --always --dirty --abbrev=12 --exclude='*' 2>/dev/null)
STAMP = -X main.commit=$(COMMIT)
COMMA = ,
# Every go test command gets TEST_FLAGS. Lint runs vet, and CI adds -json to see the result of each test.
TEST_FLAGS = -vet=off
# Most tests retain little memory, so fewer garbage collections save about a tenth of their CPU time.
TEST_ENV = GOGC=400

.PHONY: help demo dev build test race lint generate check-generate zones sim spill-test planted upgrade bench fuzz chaos conductor-go conductor-python conductor-js conductor-java \
  conductor-go-packages conductor-python-packages conductor-js-packages conductor-java-packages conductor-go-build conductor-java-build

help: ## list the targets
	@awk -F':.*## ' '/^[a-z0-9-]+:.*## /{printf "  %-24s %s\n", $$1, $$2}' $(MAKEFILE_LIST)

# With fewer garbage collections, the compiler and the linker need less CPU time.
BUILD_ENV = GOGC=400 GOMEMLIMIT=1536MiB
# All targets compile with these flags, so that they share the build cache. With -trimpath, another checkout shares it too.
# The linker discards the debug information of bin/pawl and of tests, so the compiler does not need to generate it.
SHARED_GOFLAGS = -trimpath -buildvcs=false -gcflags=all=-dwarf=false
# The user's flags come last, so they win a conflict. The filter removes the flags that an outer make has added.
USER_GOFLAGS := $(filter-out $(SHARED_GOFLAGS),$(or $(GOFLAGS),$(shell $(GO) env GOFLAGS)))
override export GOFLAGS = $(SHARED_GOFLAGS) $(USER_GOFLAGS)
# Releases and benchmarks get the compiler's defaults.
build dist bench bench-peers: override GOFLAGS = -buildvcs=false $(USER_GOFLAGS)

.PHONY: goflags
goflags: ## print the compiler flags; with export GOFLAGS="$(make -s goflags)", your own go commands share the build cache
	@echo "$$GOFLAGS"

demo: demo-notice program ## three servers and a worker run 400 orders, while two leaders and two workers are killed
	bin/pawl demo

.PHONY: demo-notice
demo-notice:
	@echo "Building Pawl. The first time this takes some minutes; each package is named as it is compiled."
	@echo "Then three servers run 400 orders, two leaders and two workers are killed, and every order is checked."

dev: ## a cluster in one process on 127.0.0.1:8080
	$(GO) run ./cmd/pawl dev

build: ## bin/pawl, a static binary
	CGO_ENABLED=0 $(BUILD_ENV) $(GO) build -trimpath -ldflags='-s -w $(STAMP)' -o bin/pawl ./cmd/pawl

VERSION ?= $(shell git describe --tags --exact-match --dirty --match='v*' 2>/dev/null)

.PHONY: dist
dist: ## all release files in dist/; VERSION=1.2.3 names them, TARGETS=linux/arm64 and ONLY=image,packages select fewer
	$(GO) run ./cmd/dist -go '$(GO)' -version '$(VERSION)' -commit '$(COMMIT)' -only '$(ONLY)' -image-repository '$(IMAGE_REPOSITORY)' $(TARGETS)

LOCAL_PACKAGES ?= $(CURDIR)/bin/packages

.PHONY: local-packages
local-packages: $(if $(PAWL_BINARY),,program) ## wheels and npm packages of the SDKs and of bin/pawl or PAWL_BINARY, for this machine, in bin/packages
	$(GO) run ./cmd/dist -local -program '$(or $(PAWL_BINARY),bin/pawl)' -version 0.0.0 -only sdks,servers -out '$(LOCAL_PACKAGES)'

.PHONY: quick test-others test-all test-long test-fsm test-compiling test-pages test-race test-race-short \
  test-build test-all-build test-race-build test-tools go-packages corpus
quick: ## lint and short tests for the uncommitted change; SINCE=main adds commits, DEEP=1 tests all dependents
	@$(BUILD_ENV) $(GO) run ./cmd/quick -go '$(GO)' -since '$(SINCE)' $(if $(DEEP),-deep)

# packages_without lists the packages of the main module that match none of the given patterns.
packages_without = $$($(GO) list ./... | grep -vxF "$$($(GO) list $1)")

CORE = ./fsm/... ./cluster/... ./scheduler ./sdk ./sdk/internal/... ./sdk/sdktest

test: test-build ## the short tests of the state machine, the cluster and the Go SDK, with a failover on three nodes
	$(TEST_ENV) $(GO) test $(TEST_FLAGS) -short $(CORE)

test-others: test-all-build ## the short tests of all other Go packages, such as the API and the CLI
	$(TEST_ENV) $(GO) test $(TEST_FLAGS) -short $(call packages_without,$(CORE))

test-all: test-long test-fsm test-compiling test-pages test-race ## the Go tests at full size, then with the race detector; needs git, curl and a C compiler

# These packages, and these tests of cmd/pawl, call the compiler. They run apart from the tests that use real time.
COMPILING = ./cmd/dist ./cmd/quick ./internal/platform ./proto ./test/planted ./test/suites
COMPILING_PAGES = ^Test(QuickStarts|Examples)Run$$

# ship-alerts runs the test of the scrape configuration, which needs promtool.
test-long: test-tools $(if $(PACKAGES),,test-all-build) ## most Go tests at full size; PACKAGES=./fsm/test,./cluster and RUN=Sagas,Hour select others
	$(TEST_ENV) $(GO) test $(TEST_FLAGS) -timeout 20m -run '$(subst $(COMMA),|,$(RUN))' -skip '$(COMPILING_PAGES)|ScrapeConfiguration' \
	  $(or $(subst $(COMMA), ,$(PACKAGES)),$(call packages_without,./fsm/test $(COMPILING)))

# The release gate runs this target at the lowest priority, so its timeout is long.
test-fsm: ## the tests of the state machine at full size
	$(TEST_ENV) $(GO) test $(TEST_FLAGS) -timeout 60m ./fsm/test

test-compiling:
	$(TEST_ENV) $(GO) test $(TEST_FLAGS) $(COMPILING)

test-pages: test-tools
	$(GO) test $(TEST_FLAGS) -parallel 1 -run '$(COMPILING_PAGES)' ./cmd/pawl

# The packages whose goroutines share data. The tests of transport and internal/server also cover transport/conductor and sdk/sdktest.
CONCURRENT = ./meter ./backup/... ./cluster/... ./scheduler ./builtin/... ./internal/tracing ./transport ./transport/internal/... ./transport/trial ./sdk ./sdk/internal/... ./sdk/e2e ./internal/server ./jepsen/nemesis

# TLS handshakes dominate the cluster tests if the race detector instruments their arithmetic, which shares no data.
RACE = -race $(foreach package,ecdh $(addprefix internal/fips140/,edwards25519/... mlkem nistec/... sha3),-gcflags=crypto/$(package)=-race=false)

# The race detector is slow, so -short reduces the number of seeds. PAWL_LONG keeps the long tests.
# The release gate runs test-race-short.
# The detector itself crashes if two threads fire timers of one synctest bubble (golang/go#78156), so each test binary
# runs on one processor. It still finds races, because it checks the happens-before order and not the timing.
test-race test-race-short: test-race-build
	PAWL_LONG=$(if $(filter test-race,$@),1) GORACE=atexit_sleep_ms=0 $(GO) test $(TEST_FLAGS) -timeout 20m $(RACE) -cpu 1 -short $(CONCURRENT)

test-build:
	@echo "Compiling the tests. The first time, this takes a few minutes."
	@$(BUILD_ENV) $(GO) list -test -export $(CORE) >/dev/null

test-all-build:
	@$(BUILD_ENV) $(GO) list -test -export ./... >/dev/null

test-race-build: test-tools
	@$(BUILD_ENV) $(GO) list $(RACE) -test -export $(CONCURRENT) >/dev/null

test-tools:
	@for tool in gofakes3 nats-server oidcprovider validate; do $(GO) -C tools tool -n $$tool >/dev/null || exit 1; done

go-packages:
	$(GO) mod download
	$(GO) -C tools mod download

corpus: ## test a collection of Conductor definitions in CORPUS=DIRECTORY
	@test -d '$(CORPUS)' || { echo "CORPUS must name a directory; see docs/internals/contributing.md" >&2; exit 1; }
	PAWL_CORPUS='$(abspath $(CORPUS))' $(GO) test $(TEST_FLAGS) -count=1 -tags corpus -run Corpus ./builtin ./fsm/def ./fsm/expr ./jepsen/behaviour

race: ## all tests under the race detector
	$(GO) test -race ./...

# The tags add the tests that run only on request.
LINT_TAGS = -tags corpus,record
STATICCHECK = GOGC=200 $$($(GO) -C $(CURDIR)/tools tool -n staticcheck) $(LINT_TAGS) ./...

lint: api-check ## formatting, vet, staticcheck and API compatibility; needs the git history, Python 3.11 and Node 20
	@test -z "$$(gofmt -l $$(git ls-files '*.go'))" || { gofmt -l $$(git ls-files '*.go'); exit 1; }
	$(GO) vet $(LINT_TAGS) ./...
	$(STATICCHECK)
	cd tools && $(GO) vet ./... && $(STATICCHECK)

# These modules keep large dependencies out of the main module. tools/nfpm has no code.
MODULES = $(filter-out tools tools/nfpm,$(patsubst %/go.mod,%,$(shell git ls-files '*/go.mod')))

.PHONY: modules-lint modules-packages programs-lint programs-lint-packages
modules-lint: ## vet and staticcheck for the separate Go modules
	@status=0; for module in $(MODULES); do echo "$$module"; (cd $$module && $(GO) vet ./... && $(STATICCHECK)) || status=1; done; exit $$status

# Unlike "go mod download", this downloads only the modules that provide an imported package.
modules-packages: go-packages
	for module in $(MODULES); do $(GO) -C $$module list -deps -test ./... >/dev/null || exit 1; done

programs-lint: apps-lint bench-compare-lint quickstarts-lint snippets-lint ## check the types of the Python and TypeScript examples and test programs
programs-lint-packages: python-sdk-packages typescript-sdk-packages apps-lint-packages quickstart-python-packages quickstart-typescript-packages

.PHONY: pawlotel pawlotel-packages
pawlotel: ## test sdk/pawlotel, which is a separate module
	$(GO) -C sdk/pawlotel test $(TEST_FLAGS) ./...

pawlotel-packages:
	$(GO) -C sdk/pawlotel mod download

generate: ## the generated code of the API and of the state machine
	$(GO) -C tools run ./protogen
	$(GO) run ./cmd/fsmgen

check-generate: ## fail when generated code is not fresh
	$(GO) -C tools run ./protogen -check
	$(GO) test $(TEST_FLAGS) -run GeneratedFiles ./cmd/fsmgen

# PyPI's package of the IANA's zone data: 2026.6 is release 2026f.
TZDATA = 2026.6

zones: ## the zone data in the binary, TZDATA=2027.1 for a newer one; needs Python with pip
	@d=$$(mktemp -d) && trap "rm -r $$d" EXIT && \
	  $(PYTHON) -m pip download --quiet --disable-pip-version-check --no-deps --only-binary :all: --dest $$d tzdata==$(TZDATA) && \
	  $(GO) run ./cmd/zonegen $$d/*.whl

.PHONY: console console-check chromium-packages console-test console-pictures console-packages program

console: console-packages ## check the console's sources, and build web/dist from them; needs Node 20 with npm
	npm --prefix web run check
	npm --prefix web run build

# This target leaves web/dist alone, because other suites compile it into the binary at the same time.
console-check: console-packages ## check the console's sources, and fail if web/dist was not built from them
	npm --prefix web run check
	npm --prefix web run build -- --outDir '$(CURDIR)/bin/console' --emptyOutDir
	@diff -rq web/dist bin/console || { echo "web/dist is outdated; run make console and commit the result" >&2; exit 1; }

APT_INSTALL = apt-get update -qq && DEBIAN_FRONTEND=noninteractive apt-get install -qq -y --no-install-recommends

chromium-packages:
	command -v $(or $(CHROMIUM),chromium) || { $(APT_INSTALL) chromium; } >/dev/null

CONSOLE_FILES = $(patsubst %,test/%.test.ts,$(subst $(COMMA), ,$(CONSOLE_TESTS)))

console-test: console-packages program python-sdk-build ## the console in a browser, against real nodes; CONSOLE_TESTS=stall,repair selects files; needs Python and Chromium too, or CHROMIUM=PATH
	cp "$$($(GO) -C tools tool -n oidcprovider)" bin/oidcprovider
	@for name in $(CONSOLE_FILES); do test -f web/$$name || { echo "CONSOLE_TESTS: there is no file web/$$name" >&2; exit 1; }; done
	npm --prefix web test -- $(CONSOLE_FILES)

console-pictures: console-packages program python-sdk-build ## the pictures in docs/images, and how fast pages come; needs the same
	npm --prefix web run pictures

console-packages: web/node_modules/ready

# bin/pawl from the packages that tests have compiled already.
program:
	$(BUILD_ENV) $(GO) build -v -ldflags='-s -w $(STAMP)' -o bin/pawl ./cmd/pawl

.PHONY: s3 s3-packages
SEAWEEDFS ?= $(CURDIR)/bin/seaweedfs

s3: s3-packages ## backups in SeaweedFS, an S3 server that checks signatures; needs micromamba
	SEAWEEDFS_BINARY=$(SEAWEEDFS)/bin/weed $(GO) test $(TEST_FLAGS) -count=1 -p 1 -timeout 5m -run SeaweedFS ./backup/store ./cmd/pawl

s3-packages: $(SEAWEEDFS)/bin/weed
$(SEAWEEDFS)/bin/weed:
	micromamba create -y -q -p $(SEAWEEDFS) -c conda-forge seaweedfs

# Conformance and the ledger test start many Node processes, and each would parse the additional certificates.
.PHONY: conformance conformance-packages
conformance: program ## durable functions in every SDK, on real nodes; LANGUAGES=go needs only Go, RULES, MODES and CASES select less
	env -u NODE_EXTRA_CA_CERTS $(GO) test $(TEST_FLAGS) -count=1 -timeout 1h -run Conformance ./test/conformance -args -pawl '$(CURDIR)/bin/pawl' \
	  -languages '$(LANGUAGES)' -rules '$(RULES)' -modes '$(MODES)' -cases '$(CASES)'

.PHONY: conformance-production
conformance-production: nginx-packages program ## the same with TLS, restricted tokens and nginx
	env -u NODE_EXTRA_CA_CERTS $(GO) test $(TEST_FLAGS) -count=1 -timeout 1h -run ProductionSetting ./test/conformance -args -pawl '$(CURDIR)/bin/pawl' \
	  -nginx '$(NGINX)' -languages '$(LANGUAGES)' -rules '$(RULES)' -modes '$(MODES)' -cases '$(CASES)'

conformance-packages: python-sdk-packages typescript-sdk-packages

.PHONY: ledger ledger-releases ledger-builds ledger-serverless
ledger: program ## random programs and faults in every SDK, checked against a bank's ledger; LANGUAGES, FAMILIES, SEEDS and CASES select less
	env -u NODE_EXTRA_CA_CERTS $(GO) test $(TEST_FLAGS) -v -count=1 -timeout 1h -run '^TestLedger$$' ./test/ledger -args -pawl '$(CURDIR)/bin/pawl' \
	  -languages '$(LANGUAGES)' -families '$(FAMILIES)' -seeds '$(SEEDS)' -cases '$(CASES)' $(LEDGER_FLAGS)

ledger-releases: FAMILIES = releases
ledger-releases: ledger ## the ledger's scenarios that deploy changed types and steps

ledger-builds: FAMILIES = builds
ledger-builds: ledger ## only the ledger's scenarios with three builds and arbitrary edits

ledger-serverless: serverless-packages typescript-sdk-build ## those scenarios under awslambdaric and the Functions Framework
	PAWL_RUNS=$${PAWL_RUNS:-90} $(MAKE) ledger-builds LANGUAGES='$(or $(LANGUAGES),python typescript)' LEDGER_FLAGS=-serverless

spill-test: ## a node with a heap limit of 512 MiB holds 50,000 executions of 27 KB through a kill and a restore; needs 10 GB of disk
	SPILL_TEST=1 $(GO) test $(TEST_FLAGS) -count=1 -v -timeout 20m -run MoreOpenDataThanItsHeapLimit ./cmd/pawl

# PAWL_SEED selects only the sample, because the detectors must use their fixed seeds.
planted: ## plant bugs, each in turn, and say which test finds it; BUGS="no-sync lose-a-join" or SAMPLE=8 for some, SHORT=1 at the size of CI
	env -u PAWL_SEED -u MAKEFLAGS $(GO) run ./test/planted $(if $(SHORT),-short) $(if $(SAMPLE),-sample $(SAMPLE) -seed $(or $(PAWL_SEED),1)) $(BUGS)

SIM_SECONDS ?= 60

sim: ## a simulated cluster from new seeds, for a minute or SIM_SECONDS
	SIM_SECONDS=$(SIM_SECONDS) PAWL_SEED=new $(GO) -C jepsen/sim test $(TEST_FLAGS) -count=1 -timeout 0 -run NewSeeds

bench: ## the figures in docs/performance.md: three fsyncing nodes, driver and worker on this machine
	$(GO) run ./cmd/pawl bench

FUZZ_TIME ?= 60s

fuzz: ## each fuzz target for a minute or FUZZ_TIME; FUZZ=Cursor selects targets by name
	@$(MAKE) -s fuzz-list | while read -r dir target; do \
	  echo "$$dir $$target"; \
	  $(GO) -C $$dir test -vet=off -run '^$$' -fuzz "^$$target\$$" -fuzztime $(FUZZ_TIME) . </dev/null || exit 1; done

# The list comes from the sources, so a package that does not compile fails the run instead of being skipped.
.PHONY: fuzz-list
fuzz-list:
	@git grep --untracked -E '^func Fuzz[A-Za-z0-9]*$(FUZZ)' -- '*_test.go' | sed -E 's|^|./|; s|/[^/]*:func (Fuzz[A-Za-z0-9_]*).*| \1|'

# Debian installs nginx outside the PATH of ordinary users.
NGINX ?= $(or $(shell command -v nginx),/usr/sbin/nginx)
TRAEFIK ?= $(CURDIR)/bin/traefik/bin/traefik

.PHONY: proxy-test upload-test proxy-packages nginx-packages
proxy-test: proxy-packages chromium-packages program python-sdk-build typescript-sdk-build ## the SDKs, the CLI and a browser behind nginx and Traefik; needs Python, Node, and micromamba or TRAEFIK=PATH
	$(GO) test $(TEST_FLAGS) -count=1 -parallel 4 -run RealProxies ./sdk/e2e -args -pawl '$(CURDIR)/bin/pawl' -nginx '$(NGINX)' -traefik '$(TRAEFIK)'
	$(GO) test $(TEST_FLAGS) -count=1 -run Nginx ./test/proxy -args -pawl '$(CURDIR)/bin/pawl' -nginx '$(NGINX)' -chromium '$(or $(CHROMIUM),chromium)'

upload-test: program python-sdk-build typescript-sdk-build ## a worker in each SDK uploads 64 results of 2 MB at 50 Mbit/s; needs Python and Node
	$(GO) test $(TEST_FLAGS) -count=1 -run NarrowLink ./test/proxy -args -pawl '$(CURDIR)/bin/pawl'

proxy-packages: $(TRAEFIK) nginx-packages

nginx-packages:
	test -x '$(NGINX)' || { $(APT_INSTALL) nginx-light; } >/dev/null

$(CURDIR)/bin/traefik/bin/traefik:
	micromamba create -y -q -p $(CURDIR)/bin/traefik -c conda-forge traefik

# These targets download Conductor's published SDKs. PAWL_OUTAGE_SECONDS=60 makes their workers survive an outage of a minute.
CLIENTS = transport/conductor/clients
# The SDKs use TLS and access keys while the cluster rotates its keys, unless SECURE=0.
# The profile wan prevents leader elections while other suites load the machine.
SANDBOX = bin/pawl sandbox --profile wan $(if $(filter 0,$(SECURE)),,--secure --rotate) --

conductor-go: conductor-go-packages program ## Conductor's Go SDK against three nodes that are killed on the way; needs Go
	$(SANDBOX) $(GO) -C $(CLIENTS)/go test $(TEST_FLAGS) -count=1 -timeout 5m ./...

conductor-go-build:
	$(GO) -C $(CLIENTS)/go list -test -export ./... github.com/conductor-sdk/conductor-go/test/integration_tests >/dev/null

conductor-go-packages:
	$(GO) -C $(CLIENTS)/go mod download

conductor-python: conductor-python-packages program ## the same with its Python SDK; needs Python 3.10 with venv
	$(SANDBOX) $(CLIENTS)/python/.venv/bin/python -m pytest $(CLIENTS)/python

conductor-python-packages: $(CLIENTS)/python/.venv/ready

conductor-js: conductor-js-packages program ## the same with its JavaScript SDK; needs Node 20 with npm
	$(SANDBOX) npm --prefix $(CLIENTS)/js test

conductor-js-packages: $(CLIENTS)/js/node_modules/ready

# The classes of the SDK are made for Java 21, and the default one may be older.
JAVA_21 = $(shell for home in $$JAVA_HOME /usr/lib/jvm/*; do \
  version=$$($$home/bin/javac -version 2>/dev/null | sed -n 's/^javac \([0-9]*\).*/\1/p'); \
  [ "$${version:-0}" -ge 21 ] && echo $$home && break; done)

conductor-java: conductor-java-packages program ## the same with its Java SDK; needs Maven and Java 21
	JAVA_HOME=$(JAVA_21) $(SANDBOX) mvn -B -ntp -f $(CLIENTS)/java test

conductor-java-build:
	JAVA_HOME=$(JAVA_21) mvn -B -ntp -q -f $(CLIENTS)/java test-compile

conductor-java-packages: $(CLIENTS)/java/target/ready
$(CLIENTS)/java/target/ready: $(CLIENTS)/java/pom.xml
	JAVA_HOME=$(JAVA_21) mvn -B -ntp -q -f $(CLIENTS)/java test -Dmaven.test.skip
	mkdir -p $(@D) && touch $@

.PHONY: quickstarts quickstarts-packages quickstart-python quickstart-typescript quickstart-go quickstart-java \
  quickstart-python-packages quickstart-typescript-packages quickstart-go-packages quickstart-java-packages

QUICK = examples/quickstart
# TYPE_PAGES types what pages of docs/quickstart say. That of Pawl's own SDK is part of make test-all.
TYPE_PAGES = PATH="$(CURDIR)/$(CLIENTS)/python/.venv/bin:$$PATH" $(QUICK_TEST)
QUICK_TEST = $(GO) test $(TEST_FLAGS) -count=1 -parallel 1 -run QuickStartsRun ./cmd/pawl $(REWRITE) -quickstarts

quickstarts: quickstart-python quickstart-typescript quickstart-go quickstart-java ## the quick starts that download packages

quickstarts-packages: quickstart-python-packages quickstart-typescript-packages quickstart-go-packages quickstart-java-packages

# Conductor's SDK for Python declares no types.
.PHONY: quickstarts-lint
quickstarts-lint: quickstart-python-packages quickstart-typescript-packages
	cd $(QUICK) && .venv/bin/mypy --strict --ignore-missing-imports conductor-python
	cd $(QUICK)/conductor-typescript && node_modules/.bin/tsc --noEmit

quickstart-go: quickstart-go-packages ## that with Conductor's Go SDK
	$(TYPE_PAGES) conductor-go

quickstart-go-packages:
	$(GO) -C $(QUICK)/conductor-go mod download

quickstart-java: quickstart-java-packages ## that with its Java SDK; needs Maven and Java 21
	JAVA_HOME=$(JAVA_21) $(TYPE_PAGES) conductor-java

quickstart-java-packages: conductor-java-packages
	JAVA_HOME=$(JAVA_21) mvn -B -ntp -q -f $(QUICK)/conductor-java exec:help

quickstart-python: quickstart-python-packages ## that with its Python SDK; needs Python 3.11 with venv
	$(TYPE_PAGES) conductor-python

quickstart-python-packages: conductor-python-packages $(QUICK)/.venv/ready
$(QUICK)/.venv/ready: $(QUICK)/requirements.txt
	$(PYTHON) -m venv --clear $(@D)
	$(@D)/bin/pip install --quiet --disable-pip-version-check --no-compile -r $<
	touch $@

quickstart-typescript: quickstart-typescript-packages ## that with its TypeScript SDK, checked by tsc; needs Node 20 with npm
	$(TYPE_PAGES) conductor-typescript

quickstart-typescript-packages: conductor-js-packages typescript-sdk-packages $(QUICK)/typescript/node_modules/ready $(QUICK)/conductor-typescript/node_modules

# What this one needs, the other two have installed.
$(QUICK)/conductor-typescript/node_modules:
	mkdir $@
	ln -s ../../typescript/node_modules/.bin ../../typescript/node_modules/@types ../../../../$(CLIENTS)/js/node_modules/@io-orkes $@

# These rules install the dependencies of a directory, unless it has its own rule.
# Most installed Python modules are never imported, so Python compiles them on demand if it may cache the result.
%/.venv/ready: %/requirements.txt
	$(PYTHON) -m venv --clear $(@D)
	$(@D)/bin/pip install --quiet --disable-pip-version-check $(if $(PYTHONDONTWRITEBYTECODE),,--no-compile) -r $<
	touch $@

%/node_modules/ready: %/package-lock.json
	npm --prefix $* ci
	touch $@

include sdk/typescript/sdk.mk
include sdk/python/sdk.mk
include test/install/install.mk
include test/apps/apps.mk
include test/agents/agents.mk
include docs/docs.mk
include test/mcp/mcp.mk
include test/serverless/serverless.mk
include test/peers/peers.mk
include test/release/release.mk
include test/suites/suites.mk
include jepsen/chaos/chaos.mk
include test/upgrade/upgrade.mk
include test/released/released.mk
include test/compare/compare.mk
include test/platforms/platforms.mk
