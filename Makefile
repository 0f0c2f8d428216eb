# Targets that need only Go: help demo dev quick test race chaos sim planted upgrade bench fuzz lint generate soak.
# The conductor targets run Conductor's published SDKs and download them; each says what else it
# needs. PAWL_OUTAGE_SECONDS=60 makes the outage that workers have to outlive a minute long.
GO ?= go
PYTHON ?= python3
# What "pawl version" and reports name, also where Go is told not to ask git.
COMMIT ?= $(shell git describe --always --dirty --abbrev=12 --exclude='*' 2>/dev/null)
STAMP = -X main.commit=$(COMMIT)
COMMA = ,
# Every go test command gets TEST_FLAGS. Lint runs vet, and CI adds -json to see the result of each test.
TEST_FLAGS = -vet=off

.PHONY: help demo dev build test race lint generate check-generate zones soak sim planted upgrade bench fuzz chaos conductor-go conductor-python conductor-js conductor-java \
  conductor-go-packages conductor-python-packages conductor-js-packages conductor-java-packages javac-21

help: ## list the targets
	@awk -F':.*## ' '/^[a-z-]+:.*## /{printf "  %-16s %s\n", $$1, $$2}' $(MAKEFILE_LIST)

demo: ## three servers and a worker run 400 orders, while two leaders and two workers are killed
	@echo "Building Pawl. The first time this takes some minutes; each package is named as it is compiled."
	@echo "Then three servers run 400 orders, two leaders and two workers are killed, and every order is checked."
	$(GO) build -v -ldflags='$(STAMP)' -o bin/pawl ./cmd/pawl
	bin/pawl demo

dev: ## a cluster in one process on 127.0.0.1:8080
	$(GO) run ./cmd/pawl dev

build: ## bin/pawl, a static binary
	CGO_ENABLED=0 $(GO) build -trimpath -ldflags='-s -w $(STAMP)' -o bin/pawl ./cmd/pawl

VERSION ?= $(shell git describe --tags --exact-match --dirty --match='v*' 2>/dev/null)

.PHONY: dist
dist: ## all release files in dist/; VERSION=1.2.3 names them, TARGETS=linux/arm64 and ONLY=image,packages select fewer
	$(GO) run ./cmd/dist -go '$(GO)' -version '$(VERSION)' -commit '$(COMMIT)' -only '$(ONLY)' $(TARGETS)

# Packages whose goroutines share data: the others have nothing to show the race detector, which
# makes tests take several times as long. What is long of itself is cut short under it, and so
# runs once without: LONG names those tests. What goes on in transport/conductor and sdk/sdktest is
# watched in transport and in cmd/pawl/server. CI has vetted all before, so tests are not vetted again.
CONCURRENT = ./meter ./backup/... ./cluster/... ./scheduler ./builtin/... ./transport ./transport/trial ./sdk ./sdk/internal/... ./sdk/e2e ./cmd/pawl/server ./jepsen/nemesis
LONG = Hour|EveryTaskFindsASlot|EveryPrefixOfTheTrace|ComesBackWithLess|CrashAnywhere|QuietTenMinutes|AwayForLong|GeneratedScripts

# On two slow cores, the largest packages come close to the default timeout of ten minutes.
TIMEOUT = -timeout 20m

test: ## all tests; RACE=1 has the race detector watch those of packages with goroutines
ifdef RACE
	$(GO) test $(TIMEOUT) -vet=off -race -short $(CONCURRENT)
	$(GO) test -vet=off -run '$(LONG)' ./cluster ./cluster/peer ./cluster/wal ./scheduler ./builtin
	$(GO) test $(TIMEOUT) -vet=off $$({ $(GO) list $(CONCURRENT); $(GO) list ./...; } | sort | uniq -u)
else
	$(GO) test $(TIMEOUT) ./...
endif

.PHONY: quick test-first
quick: ## lint and short tests for the uncommitted change; SINCE=main adds commits, DEEP=1 tests all dependents
	@. .ci/env && $(GO) run ./cmd/quick -go '$(GO)' -since '$(SINCE)' $(if $(DEEP),-deep)

# The tests that CI runs first: they start no server. make test RACE=1 reuses their cached results.
test-first:
	$(GO) test $(TIMEOUT) -vet=off . ./internal/charset ./internal/redact ./cmd/quick ./docs/... ./fsm/... ./jepsen/model ./internal/platform ./transport/document

# The slowest race tests that use virtual time, so that a busy machine does not affect them.
.PHONY: test-slowest
test-slowest:
	$(GO) test $(TIMEOUT) -vet=off -race -short -p 1 ./cluster ./backup ./cluster/wal ./cluster/history

# Compiles what make test RACE=1 needs, and runs nothing.
.PHONY: compile-tests
compile-tests:
	$(GO) list -race -test -export $(CONCURRENT) >/dev/null
	$(GO) list -test -export ./... >/dev/null

race: ## all tests under the race detector
	$(GO) test -race ./...

STATICCHECK = $$($(GO) -C $(CURDIR)/tools tool -n staticcheck) ./...

lint: ## formatting, vet and staticcheck
	@test -z "$$(gofmt -l $$(git ls-files '*.go'))" || { gofmt -l $$(git ls-files '*.go'); exit 1; }
	$(GO) vet ./...
	$(STATICCHECK)
	cd tools && $(GO) vet ./... && $(STATICCHECK)

.PHONY: pawlotel pawlotel-packages
pawlotel: ## lint and test sdk/pawlotel, which is a separate module
	cd sdk/pawlotel && $(GO) vet ./... && $(STATICCHECK) && $(GO) test ./...

pawlotel-packages:
	$(GO) -C sdk/pawlotel mod download

generate: ## code from the schemas in proto
	$(GO) -C tools run ./protogen

check-generate: ## fail when generated code is not fresh
	$(GO) -C tools run ./protogen -check

# PyPI's package of the IANA's zone data: 2026.6 is release 2026f.
TZDATA = 2026.6

zones: ## the zone data in the binary, TZDATA=2027.1 for a newer one; needs Python with pip
	@d=$$(mktemp -d) && trap "rm -r $$d" EXIT && \
	  $(PYTHON) -m pip download --quiet --disable-pip-version-check --no-deps --only-binary :all: --dest $$d tzdata==$(TZDATA) && \
	  $(GO) run ./cmd/zonegen $$d/*.whl

.PHONY: console console-test console-pictures console-packages program

console: console-packages ## check the console's sources, and build web/dist from them; needs Node 20 with npm
	npm --prefix web run check
	npm --prefix web run build

console-test: console-packages program ## the console in a browser, against real nodes; needs Chromium too, or CHROMIUM=PATH
	cp "$$($(GO) -C tools tool -n oidcprovider)" bin/oidcprovider
	npm --prefix web test

console-pictures: console-packages program ## the pictures in docs/images, and how fast pages come; needs the same
	npm --prefix web run pictures

console-packages: web/node_modules/ready
web/node_modules/ready: web/package-lock.json
	npm --prefix web ci
	touch $@

# bin/pawl from the packages that tests have compiled already.
program:
	$(GO) build -o bin/pawl ./cmd/pawl

SOAK = PAWL_SEED=new $(GO) test -count=1 -failfast -timeout 1h

soak: ## random tests with new seeds, up to the first failure, which says how to repeat it
	PAWL_RUNS=1000 $(SOAK) -run 'Random|EveryVerb|TrueReason|Agrees|NeverComes|Upgraded|FullScan|EachTime|EveryWindow' ./fsm
	PAWL_RUNS=10000 $(SOAK) -run EveryTaskFindsASlot ./scheduler
	PAWL_RUNS=20 $(SOAK) -run RandomVerbs ./jepsen/behaviour
	PAWL_RUNS=500000 $(SOAK) -run GeneratedScripts ./builtin
	$(SOAK) -count=20 ./fsm/def ./fsm/expr ./fsm/table ./jepsen/model ./builtin/cron ./cluster/wal
	$(SOAK) -count=5 -run 'EveryOrder|Hour|LeadersAreKilled|LeadersDie|WhoeverDies' ./cluster ./sdk/sdktest
	$(GO) test -run BadDay ./examples/order -seed $$(date +%s)

.PHONY: s3 s3-packages
SEAWEEDFS ?= $(CURDIR)/bin/seaweedfs

s3: s3-packages ## backups in SeaweedFS, an S3 server that checks signatures; needs micromamba
	SEAWEEDFS_BINARY=$(SEAWEEDFS)/bin/weed $(GO) test -vet=off -count=1 -timeout 5m -run SeaweedFS ./backup/store ./cmd/pawl

s3-packages: $(SEAWEEDFS)/bin/weed
$(SEAWEEDFS)/bin/weed:
	micromamba create -y -q -p $(SEAWEEDFS) -c conda-forge seaweedfs

.PHONY: conformance conformance-packages
conformance: program ## durable functions in every SDK, on real nodes; LANGUAGES=go needs only Go, MODES and CASES select less
	$(GO) test -vet=off -count=1 -timeout 1h -run Conformance ./test/conformance -args -pawl '$(CURDIR)/bin/pawl' \
	  -languages '$(LANGUAGES)' -modes '$(MODES)' -cases '$(CASES)'

conformance-packages: python-sdk-packages typescript-sdk-build

planted: ## plant bugs, each in turn, and say which test finds it; BUGS="no-sync lose-a-join" for some
	$(GO) run ./test/planted $(BUGS)

SIM_SECONDS ?= 60

sim: ## a simulated cluster from new seeds, for a minute or SIM_SECONDS
	SIM_SECONDS=$(SIM_SECONDS) PAWL_SEED=new $(GO) -C jepsen/sim test -count=1 -timeout 0 -run NewSeeds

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

.PHONY: proxy-test proxy-packages
proxy-test: program ## the SDK, the CLI and the console's requests behind nginx; TRAEFIK=PATH adds Traefik
	$(GO) test -vet=off -count=1 -parallel 4 -run RealProxies ./sdk/e2e -args -pawl '$(CURDIR)/bin/pawl' -nginx '$(NGINX)' -traefik '$(TRAEFIK)'

proxy-packages:
	test -x '$(NGINX)' || { apt-get update -qq && DEBIAN_FRONTEND=noninteractive apt-get install -qq -y --no-install-recommends nginx-light; } >/dev/null

CLIENTS = transport/conductor/clients
# The SDKs use TLS and access keys while the cluster rotates its keys, unless SECURE=0.
SANDBOX = bin/pawl sandbox $(if $(filter 0,$(SECURE)),,--secure --rotate) --

conductor-go: conductor-go-packages program ## Conductor's Go SDK against three nodes that are killed on the way; needs Go
	$(SANDBOX) $(GO) -C $(CLIENTS)/go test -count=1 -timeout 5m ./...

conductor-go-packages:
	$(GO) -C $(CLIENTS)/go mod download

conductor-python: conductor-python-packages program ## the same with its Python SDK; needs Python 3.10 with venv
	$(SANDBOX) $(CLIENTS)/python/.venv/bin/python -m pytest $(CLIENTS)/python

conductor-python-packages: $(CLIENTS)/python/.venv/ready
$(CLIENTS)/python/.venv/ready: $(CLIENTS)/python/requirements.txt
	$(PYTHON) -m venv --clear $(@D)
	$(@D)/bin/pip install --quiet --disable-pip-version-check -r $<
	touch $@

conductor-js: conductor-js-packages program ## the same with its JavaScript SDK; needs Node 20 with npm
	$(SANDBOX) npm --prefix $(CLIENTS)/js test

conductor-js-packages: $(CLIENTS)/js/node_modules/ready
$(CLIENTS)/js/node_modules/ready: $(CLIENTS)/js/package-lock.json
	npm --prefix $(CLIENTS)/js ci
	touch $@

# The classes of the SDK are made for Java 21, and the default one may be older.
JAVA_21 = $(shell for home in $$JAVA_HOME /usr/lib/jvm/*; do \
  version=$$($$home/bin/javac -version 2>/dev/null | sed -n 's/^javac \([0-9]*\).*/\1/p'); \
  [ "$${version:-0}" -ge 21 ] && echo $$home && break; done)

javac-21:
	@echo $(or $(JAVA_21:%=%/bin/javac),javac-21)

conductor-java: conductor-java-packages program ## the same with its Java SDK; needs Maven and Java 21
	JAVA_HOME=$(JAVA_21) $(SANDBOX) mvn -B -ntp -f $(CLIENTS)/java test

conductor-java-packages: $(CLIENTS)/java/target/ready
$(CLIENTS)/java/target/ready: $(CLIENTS)/java/pom.xml
	JAVA_HOME=$(JAVA_21) mvn -B -ntp -q -f $(CLIENTS)/java test -DskipTests
	touch $@

.PHONY: quickstarts quickstart-python quickstart-typescript quickstart-go quickstart-java \
  quickstart-python-packages quickstart-typescript-packages quickstart-go-packages quickstart-java-packages

QUICK = examples/quickstart
# TYPE_PAGES types what pages of docs/quickstart say. That of Pawl's own SDK is part of make test.
TYPE_PAGES = PATH="$(CURDIR)/$(CLIENTS)/python/.venv/bin:$$PATH" $(QUICK_TEST)
QUICK_TEST = $(GO) test -vet=off -count=1 -run QuickStartsRun ./cmd/pawl $(REWRITE) -quickstarts

quickstarts: quickstart-python quickstart-typescript quickstart-go quickstart-java ## the quick starts that download packages

quickstart-go: quickstart-go-packages ## that with Conductor's Go SDK
	cd $(QUICK)/conductor-go && $(GO) vet ./... && $(STATICCHECK)
	$(TYPE_PAGES) conductor-go

quickstart-go-packages:
	$(GO) -C $(QUICK)/conductor-go mod download

quickstart-java: quickstart-java-packages ## that with its Java SDK; needs Maven and Java 21
	JAVA_HOME=$(JAVA_21) $(TYPE_PAGES) conductor-java

quickstart-java-packages: conductor-java-packages
	JAVA_HOME=$(JAVA_21) mvn -B -ntp -q -f $(QUICK)/conductor-java exec:help

# Conductor's SDK for Python declares no types.
quickstart-python: quickstart-python-packages ## those in Python; needs Python 3.11 with venv
	cd $(QUICK) && .venv/bin/mypy --strict --ignore-missing-imports conductor-python
	$(TYPE_PAGES) conductor-python
	PATH="$(PY_BIN):$$PATH" $(QUICK_TEST) python

quickstart-python-packages: conductor-python-packages python-sdk-packages $(QUICK)/.venv/ready
$(QUICK)/.venv/ready: $(QUICK)/requirements.txt
	$(PYTHON) -m venv --clear $(@D)
	$(@D)/bin/pip install --quiet --disable-pip-version-check --no-compile -r $<
	touch $@

quickstart-typescript: quickstart-typescript-packages ## those in TypeScript, checked by tsc; needs Node 20 with npm
	$(TYPE_PAGES) 'typescript conductor-typescript'

quickstart-typescript-packages: conductor-js-packages typescript-sdk-build $(QUICK)/typescript/node_modules/ready $(QUICK)/conductor-typescript/node_modules
$(QUICK)/typescript/node_modules/ready: $(QUICK)/typescript/package-lock.json
	npm --prefix $(QUICK)/typescript ci
	touch $@

# What this one needs, the other two have installed.
$(QUICK)/conductor-typescript/node_modules:
	mkdir $@
	ln -s ../../typescript/node_modules/.bin ../../typescript/node_modules/@types ../../../../$(CLIENTS)/js/node_modules/@io-orkes $@

include sdk/typescript/sdk.mk
include sdk/python/sdk.mk
include test/peers/peers.mk
include test/release/release.mk
include jepsen/chaos/chaos.mk
include test/upgrade/upgrade.mk
