# The upgrade test. To add a release, list it here and in the table "releases" of upgrade_test.go, and record its data.
RELEASES = 0.1.0 0.2.0 $(SDK_RELEASES)
# These releases include the Python and TypeScript SDKs.
SDK_RELEASES = 0.3.0 0.4.0 0.5.0 0.6.0
COMMIT_0.1.0 = 897863e
COMMIT_0.2.0 = 6a53815
COMMIT_0.3.0 = 3dfeea19
COMMIT_0.4.0 = 7cd84706
COMMIT_0.5.0 = 5b397f3b
COMMIT_0.6.0 = a11a9d2c

# Each version has a directory in UPGRADE. The source tree of a release is in a hidden subdirectory, which code checks ignore.
UPGRADE = $(CURDIR)/bin/upgrade
UPGRADE_TOOLS = GO='$(GO)' AGENTS_PYTHON='$(AGENTS_PYTHON)' NODE22='$(NODE22)'
UPGRADE_BUILD = $(UPGRADE_TOOLS) test/upgrade/build.sh
# Live upgrades start from the oldest and the last release. RELEASES=0.3.0 on the command line selects others.
UPGRADE_FROM = $(if $(filter file,$(origin RELEASES)),$(firstword $(RELEASES)) $(lastword $(RELEASES)),$(RELEASES))
UPGRADE_SDKS = $(filter $(SDK_RELEASES),$(UPGRADE_FROM))
# One test finishes the agents that the TypeScript SDK of 0.4.0 has left open, and another checks the message order of its Python SDK.
# They need no server of that release.
AI_SDK_RELEASE = $(filter 0.4.0,$(RELEASES))
# The web clients of these releases must read the streams of current agents.
WEB_CLIENT_RELEASES = $(filter-out 0.3.0,$(filter $(SDK_RELEASES),$(RELEASES)))
PY_CODE += test/upgrade/forward
TS_CODE += test/upgrade/forward

.PHONY: upgrade upgrade-recorded upgrade-fixtures upgrade-build upgrade-packages

upgrade: upgrade-build ## rolling upgrades under load and rollbacks, from the oldest and the last release or from RELEASES; needs the git history, Python 3.11, Node 20 and micromamba
	$(GO) test $(TEST_FLAGS) -count=1 -v -timeout 40m -parallel 2 -run Upgraded ./test/upgrade -args -programs '$(UPGRADE)' -releases '$(UPGRADE_FROM)'
	$(if $(AI_SDK_RELEASE),PAWL_BINARY='$(UPGRADE)/current/pawl' '$(NODE22)' test/upgrade/agents/ai-sdk.test.mjs \
	  '$(UPGRADE)/$(AI_SDK_RELEASE)/.source/$(TS_SDK)' '$(CURDIR)/$(TS_SDK)')
	PAWL_BINARY='$(UPGRADE)/current/pawl' '$(NODE22)' test/upgrade/agents/web-clients.test.mjs '$(CURDIR)/$(TS_SDK)' \
	  $(foreach release,$(WEB_CLIENT_RELEASES),'$(UPGRADE)/$(release)/.source/$(TS_SDK)')
	$(if $(AI_SDK_RELEASE),PYTHONPATH='$(UPGRADE)/$(AI_SDK_RELEASE)/.source/$(PY_SDK)/src' PAWL_BINARY='$(UPGRADE)/current/pawl' \
	  '$(PY_BIN)/python' -m pytest -q -p no:cacheprovider test/released/testdata/0.4.0/python/test_message_order.py)

upgrade-recorded: agents-packages typescript-ai-packages typescript-sdk-build program ## finish the recorded Python and TypeScript functions and agents of past releases; needs Python 3.11, Node 20 and micromamba
	$(UPGRADE_TOOLS) test/upgrade/launchers.sh '$(CURDIR)' '$(UPGRADE)/recorded/current'
	ln -sf '$(CURDIR)/bin/pawl' '$(UPGRADE)/recorded/current/pawl'
	$(GO) test $(TEST_FLAGS) -count=1 -run RecordedFunctions ./test/upgrade -args -programs '$(UPGRADE)/recorded'

upgrade-fixtures: agents-packages typescript-ai-packages $(RELEASE:%=$(UPGRADE)/%/built) ## record the data and backups of RELEASE=0.6.0 as test fixtures
	$(if $(filter $(SDK_RELEASES),$(RELEASE)),$(MAKE) -C '$(UPGRADE)/$(RELEASE)/.source' typescript-sdk-build)
	$(GO) test $(TEST_FLAGS) -count=1 -tags record -run RecordFixtures ./test/upgrade -args -programs '$(UPGRADE)' \
	  -release '$(RELEASE)' -record '$(CURDIR)/cmd/pawl/testdata/$(RELEASE)'

upgrade-build: upgrade-packages python-sdk-build typescript-sdk-build $(UPGRADE_FROM:%=$(UPGRADE)/%/built)
	$(UPGRADE_BUILD) '$(CURDIR)' '$(UPGRADE)/current'
	for release in $(sort $(UPGRADE_SDKS) $(WEB_CLIENT_RELEASES)); do $(MAKE) -C '$(UPGRADE)'/$$release/.source typescript-sdk-build || exit 1; done
	$(GO) list -test -export ./test/upgrade >/dev/null

upgrade-packages: python-sdk-packages agents-packages typescript-ai-packages $(UPGRADE_FROM:%=$(UPGRADE)/%/downloaded) \
  $(UPGRADE_SDKS:%=$(UPGRADE)/%/sdk-packages) $(WEB_CLIENT_RELEASES:%=$(UPGRADE)/%/downloaded)
	for release in $(WEB_CLIENT_RELEASES); do $(MAKE) -C '$(UPGRADE)'/$$release/.source typescript-sdk-packages || exit 1; done

# Disabling inlining halves the compile time, and -N saves nothing more. Dependencies keep their flags, so all versions share them
# in the build cache. The last release also keeps the flags of its own packages, because many of them equal the current ones.
$(UPGRADE)/%/built: $(UPGRADE)/%/downloaded $(addprefix test/upgrade/,build.sh launchers.sh customer/main.go forward/forward.go forward/worker/main.go)
	$(UPGRADE_BUILD) '$(@D)/.source' '$(@D)' $(if $(filter-out $(lastword $(SDK_RELEASES)),$*),-gcflags='github.com/pawlhq/pawl/...=-l -dwarf=false')
	touch '$@'

# Without this line, make would delete the marker as an intermediate file, and extract the release again.
.PRECIOUS: $(UPGRADE)/%/downloaded
$(UPGRADE)/%/downloaded:
	@git cat-file -e '$(COMMIT_$*)^{commit}' 2>/dev/null || { \
	  echo 'The repository lacks commit $(COMMIT_$*), which is release $*. In a shallow clone, run "git fetch --unshallow".' >&2; exit 1; }
	mkdir -p '$(@D)/.source'
	git archive $(COMMIT_$*) | tar -xf - -C '$(@D)/.source'
	$(GO) -C '$(@D)/.source' list -buildvcs=false -deps ./cmd/pawl >/dev/null
	touch '$@'

# The released Python SDK gets its own virtual environment with its pinned runtime dependencies, but no development tools.
$(UPGRADE)/%/sdk-packages: $(UPGRADE)/%/downloaded | python-sdk-packages
	cd '$(@D)/.source/sdk/python' && $(PYTHON) -m venv --clear --without-pip .venv && \
	  '$(PY_BIN)/pip' install --quiet --disable-pip-version-check --no-build-isolation --ignore-installed --prefix .venv --constraint requirements.txt .
	$(MAKE) -C '$(@D)/.source' typescript-sdk-packages
	touch '$@'
