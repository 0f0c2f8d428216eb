# Backward compatibility with released programs. Include this file after test/upgrade/upgrade.mk, which extracts the releases.
RELEASED = NODE22='$(NODE22)' $(GO) run ./test/released -programs '$(PROGRAMS)' -from '$(RELEASED_FROM)'
RELEASED_SOURCES = $(foreach release,$(SDK_RELEASES),'$(release)=$(UPGRADE)/$(release)/.source')
LAST_RELEASE = $(UPGRADE)/$(lastword $(SDK_RELEASES))
PY_CODE += test/released
TS_CODE += test/released

.PHONY: released released-build released-sdks released-packages api-check api-check-packages

released: released-sdks ## the tests and examples of past releases on the current SDKs; PROGRAMS=REGEXP or RELEASED_FROM=last|older selects some; needs the git history, Python 3.11, Node 20 and micromamba
	$(RELEASED) $(RELEASED_SOURCES)

released-build: released-sdks
	$(RELEASED) -build $(RELEASED_SOURCES)
	$(GO) -C tools tool -n nats-server >/dev/null

released-sdks: released-packages program python-sdk-build typescript-sdk-build

released-packages: go-packages python-sdk-packages agents-packages typescript-ai-packages $(SDK_RELEASES:%=$(UPGRADE)/%/downloaded)

api-check: api-check-packages ## fail on a breaking change to an SDK's API or the protobuf schemas since the last release; needs the git history, Python 3.11 and Node 20
	node --test test/released/api/declarations.test.mjs
	GO='$(GO)' test/released/api/check.sh '$(LAST_RELEASE)/.source'

api-check-packages: go-packages pawlotel-packages python-sdk-packages typescript-sdk-packages $(LAST_RELEASE)/downloaded
	$(GO) -C '$(LAST_RELEASE)/.source/sdk/pawlotel' list -buildvcs=false -deps . >/dev/null
