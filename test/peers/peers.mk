# The comparison with DBOS and Restate. README.md in this directory describes the options.
PEERS = test/peers
PEERS_LANGUAGES = $(subst $(COMMA), ,$(or $(LANGUAGES),go python typescript))
PEERS_SYSTEMS = $(subst $(COMMA), ,$(or $(SYSTEMS),pawl dbos restate))
POSTGRES ?= $(CURDIR)/bin/postgresql/bin
# Restate's SDK does not run on Node 20.
PEERS_NODE ?= $(CURDIR)/bin/nodejs/bin/node

.PHONY: bench-peers bench-peers-lint bench-peers-packages bench-peers-typescript peers-test peers-test-packages

bench-peers: bench-peers-packages $(if $(PAWL_BINARY),,build) ## compare with DBOS and Restate; needs Linux, Python 3.11 with venv, Node 20 with npm, and micromamba
	cd $(PEERS) && ../../bin/peers/peers -pawl '$(abspath $(or $(PAWL_BINARY),bin/pawl))' -postgres '$(abspath $(POSTGRES))' -node '$(PEERS_NODE)' \
	  -languages '$(PEERS_LANGUAGES)' -systems '$(PEERS_SYSTEMS)' $(if $(BENCH_SECONDS),-seconds $(BENCH_SECONDS)) $(if $(ROUNDS),-rounds $(ROUNDS)) \
	  $(if $(WORKLOADS),-workloads '$(WORKLOADS)')

peers-test: ## test the Go code of that comparison
	$(GO) -C $(PEERS) test $(TEST_FLAGS) .

# Unlike "go mod download", this downloads only the modules that provide an imported package.
peers-test-packages:
	$(GO) -C $(PEERS) list -deps -test ./... >/dev/null

bench-peers-lint: bench-peers-typescript $(PEERS)/python/.venv/ready python-sdk-packages
	cd $(PEERS)/python && $(PY_BIN)/mypy --strict --python-executable .venv/bin/python *.py

# The flags replace any compiler flags in GOFLAGS, so that every SDK is fully optimized.
bench-peers-packages: $(if $(filter dbos,$(PEERS_SYSTEMS)),$(POSTGRES)/postgres) \
  $(if $(filter restate,$(PEERS_SYSTEMS)),$(PEERS)/typescript/node_modules/ready) \
  $(if $(filter python,$(PEERS_LANGUAGES)),$(PEERS)/python/.venv/ready) \
  $(if $(filter typescript,$(PEERS_LANGUAGES)),$(PEERS_NODE) bench-peers-typescript)
	$(GO) -C $(PEERS) build -gcflags=all= -o ../../bin/peers/ . $(if $(filter go,$(PEERS_LANGUAGES)),$(addprefix ./go/,$(filter pawl dbos restate,$(PEERS_SYSTEMS))))

bench-peers-typescript: $(PEERS)/typescript/node_modules/ready typescript-sdk-build
	$(TS_SDK)/node_modules/.bin/tsc -p $(PEERS)/typescript

$(CURDIR)/bin/postgresql/bin/postgres:
	micromamba create -y -q -p $(CURDIR)/bin/postgresql -c conda-forge postgresql=18.6

$(CURDIR)/bin/nodejs/bin/node:
	micromamba create -y -q -p $(CURDIR)/bin/nodejs -c conda-forge nodejs=24.16

$(PEERS)/python/.venv/ready: $(PEERS)/python/requirements.txt
	$(PYTHON) -m venv --clear $(@D)
	$(@D)/bin/pip install --quiet --disable-pip-version-check -r $< --editable sdk/python
	touch $@

# The link makes the SDK of this checkout importable, and keeps its development tools out of the lock file.
$(PEERS)/typescript/node_modules/ready: $(PEERS)/typescript/package-lock.json
	npm --prefix $(PEERS)/typescript ci --ignore-scripts
	mkdir -p $(@D)/@pawlhq && ln -sfn ../../../../../sdk/typescript $(@D)/@pawlhq/sdk
	touch $@
