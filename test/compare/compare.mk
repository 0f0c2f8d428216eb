# The comparison of two builds; see README.md in this directory. Include this file after test/upgrade/upgrade.mk, which extracts the releases.
COMPARE = test/compare
# Each version has a directory in COMPARE_BUILDS. The working tree's is named "current".
COMPARE_BUILDS = $(CURDIR)/bin/compare
PY_CODE += $(COMPARE)/programs/python
TS_CODE += $(COMPARE)/programs/typescript

# compare_name returns the release that a release name or a revision refers to, or else the revision's commit.
compare_name = $(or $(filter $1,$(SDK_RELEASES)),$(call compare_release,$(shell git rev-parse --quiet --verify --short=8 '$1^{commit}')))
compare_release = $(or $(strip $(foreach release,$(SDK_RELEASES),$(if $(filter $(COMMIT_$(release))%,$1),$(release)))),$1)
compare_source = $(if $(filter current,$1),$(CURDIR),$(UPGRADE)/$1/.source)
COMPARE_BASE = $(or $(call compare_name,$(or $(BASE),$(lastword $(SDK_RELEASES)))),$(error BASE: "$(BASE)" is neither a commit nor one of $(SDK_RELEASES)))
COMPARE_NEW = $(if $(NEW),$(or $(call compare_name,$(NEW)),$(error NEW: "$(NEW)" is neither a commit nor one of $(SDK_RELEASES))),current)
COMPARE_NAMES = $(sort $(COMPARE_BASE) $(COMPARE_NEW))
# These arguments let the rule in upgrade.mk extract commits that are not releases.
COMPARE_COMMITS = $(foreach name,$(filter-out current $(SDK_RELEASES),$(COMPARE_NAMES)),COMMIT_$(name)=$(name))
COMPARE_SIDES = $(foreach name,$(COMPARE_BASE) $(COMPARE_NEW),'$(name)=$(call compare_source,$(name))')
COMPARE_DRIVER = '$(COMPARE_BUILDS)/compare' -builds '$(COMPARE_BUILDS)' -python '$(PY_BIN)/python' \
  -measure '$(MEASURE)' -workloads '$(WORKLOADS)' $(if $(ROUNDS),-rounds '$(ROUNDS)') $(if $(PAWL_BINARY),-pawl '$(abspath $(PAWL_BINARY))')
# "make -n" runs the lines that name $(MAKE) directly, which would fail before the driver and the sources exist.
COMPARE_MAKE = $(MAKE)

# The user's GOFLAGS are omitted, because they could disable optimisations. The shared flags keep all of them, and reuse the build cache of the tests.
# Valgrind starts faster without debug information, and still finds the functions' names.
COMPARE_GO = GOFLAGS='$(SHARED_GOFLAGS)' $(BUILD_ENV) $(GO) -C '$(call compare_source,$*)' build -ldflags=-w -o '$@'

.PHONY: bench-compare bench-gate bench-gate-build bench-gate-packages bench-compare-build bench-compare-lint valgrind-packages compare-always

bench-compare: bench-compare-build ## compare instructions, system calls, context switches and timed runs with BASE=COMMIT; needs Linux, root, valgrind, the git history, Python 3.11 and Node 20
	$(COMPARE_DRIVER) $(COMPARE_SIDES)

bench-gate: bench-gate-build ## fail if instructions, system calls or context switches have grown too much since the last release; needs the same
	$(COMPARE_DRIVER) -gate $(COMPARE_SIDES)

# The gate takes these variables only from the command line, so that the environment cannot weaken it.
$(foreach setting,MEASURE=counts$(COMMA)processes ROUNDS=4 BASE= NEW= WORKLOADS= PAWL_BINARY=,$(eval bench-gate bench-gate-build: $(setting)))
bench-gate-build: bench-compare-build

bench-gate-packages: valgrind-packages go-packages python-sdk-packages typescript-sdk-packages $(LAST_RELEASE)/downloaded
	$(COMPARE_MAKE) -C '$(LAST_RELEASE)/.source' typescript-sdk-packages

# The lint targets of Go and the SDKs check the other code in this directory.
bench-compare-lint: python-sdk-build
	$(PY_BIN)/mypy --config-file $(PY_SDK)/pyproject.toml --cache-dir '$(COMPARE_BUILDS)/mypy' $(COMPARE)/programs/python

valgrind-packages:
	command -v valgrind || { $(APT_INSTALL) valgrind; } >/dev/null

# The driver lists the files that the selected workloads need, so that nothing else is built.
bench-compare-build:
	$(GO) build -o '$(COMPARE_BUILDS)/compare' ./$(COMPARE)
	files=$$($(COMPARE_DRIVER) -needs) && $(COMPARE_MAKE) --no-print-directory $(COMPARE_COMMITS) \
	  $$(for file in $$files; do echo $(COMPARE_NAMES:%='$(COMPARE_BUILDS)/%/'$$file); done)

# This file changes with the toolchain, so that a cached build is never compared with a build from another compiler.
$(COMPARE_BUILDS)/toolchain: compare-always
	@mkdir -p '$(@D)' && { $(GO) env GOVERSION GOARCH GOAMD64 GOEXPERIMENT CGO_ENABLED; $(PYTHON) --version; } >'$@.tmp' 2>&1; \
	  if cmp -s '$@.tmp' '$@'; then rm '$@.tmp'; else mv '$@.tmp' '$@'; fi

# A commit is built once. The files of the working tree are always remade, and Go and the SDKs decide what has changed.
.PRECIOUS: $(COMPARE_BUILDS)/%/source $(UPGRADE)/%/downloaded
$(COMPARE_BUILDS)/%/source: $(UPGRADE)/%/downloaded $(COMPARE_BUILDS)/toolchain
	mkdir -p '$(@D)' && touch '$@'

$(COMPARE_BUILDS)/current/source: compare-always
	mkdir -p '$(@D)' && touch '$@'

$(COMPARE_BUILDS)/%/pawl: $(COMPARE_BUILDS)/%/source
	$(COMPARE_GO) ./cmd/pawl

# Every version compiles the current programs with its own packages.
$(COMPARE_BUILDS)/%/apply: $(COMPARE_BUILDS)/%/source $(COMPARE)/programs/apply/main.go
	$(COMPARE_GO) '$(CURDIR)/$(COMPARE)/programs/apply/main.go'

$(COMPARE_BUILDS)/%/go: $(COMPARE_BUILDS)/%/source $(COMPARE)/programs/go/main.go $(COMPARE)/programs/go/forward.go
	$(COMPARE_GO) '$(CURDIR)/$(COMPARE)/programs/go/main.go' \
	  $$(test ! -f '$(call compare_source,$*)/sdk/durable.go' || echo '$(CURDIR)/$(COMPARE)/programs/go/forward.go')

# This installs the SDK with only its pinned runtime dependencies, because optional packages change what it does.
$(COMPARE_BUILDS)/%/python: $(COMPARE_BUILDS)/%/source | python-sdk-packages
	rm -rf '$@' '$@.tmp'
	cd '$(call compare_source,$*)/$(PY_SDK)' && \
	  '$(PY_BIN)/pip' install --quiet --disable-pip-version-check --no-build-isolation --no-compile --target '$@.tmp' --constraint requirements.txt .
	mv '$@.tmp' '$@'

$(COMPARE_BUILDS)/%/typescript: $(COMPARE_BUILDS)/%/source
	$(COMPARE_MAKE) -C '$(call compare_source,$*)' typescript-sdk-build
	touch '$@'
