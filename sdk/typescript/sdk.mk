# The TypeScript SDK. Its targets need Node 20 with npm.
TS_SDK = sdk/typescript
TS_BIN = $(TS_SDK)/node_modules/.bin
TS_CODE = $(TS_SDK) $(wildcard examples/functions/*/typescript) examples/quickstart/typescript test/conformance/programs/typescript test/ledger/programs/typescript test/peers/typescript/src test/proxy/programs/typescript test/release/tracing/programs/typescript
TS_FORMAT = $(TS_BIN)/prettier --log-level warn --config $(TS_SDK)/package.json \
  $(foreach dir,$(TS_CODE),'$(dir)/**/*.{ts,cts,js,mjs}') '!**/{gen,dist,build,.next}/**' '!**/next-env.d.ts' --no-error-on-unmatched-pattern
TS_CODE += cmd/pawl/scaffold/typescript test/upgrade/agents
# The tested major versions of Node, oldest first. test/versions.test.ts compares them with package.json and the manual.
NODE_VERSIONS = 20 22 24 25 26
# These tests depend most on Node: on its promises, async context, timers, threads, HTTP/2, JSON and module loader.
NODE_VERSION_TESTS = bundle bundled-libraries client clock combinators date-libraries ending guards keepalive kit nondeterminism payload recorded-time replay serverless strict \
  transport wire work-stream worker
# The Vercel AI SDK needs Node 22.
NODE22 ?= $(CURDIR)/bin/node22/bin/node

.PHONY: typescript-sdk typescript-sdk-lint typescript-sdk-test typescript-sdk-format typescript-sdk-generate \
  typescript-sdk-dist typescript-sdk-build typescript-sdk-packages typescript-sdk-test-build typescript-ai-test typescript-ai-packages \
  node-versions-test node-versions-test-packages

typescript-sdk: typescript-sdk-lint typescript-sdk-test typescript-ai-test ## lint and test the TypeScript SDK, its examples and its tarball; needs Linux, Node 20 with npm, and micromamba

typescript-sdk-lint: typescript-sdk-packages
	node $(TS_SDK)/scripts/generate.js --check
	$(TS_BIN)/eslint --config $(TS_SDK)/eslint.config.js $(TS_CODE)
	$(TS_FORMAT) --check

typescript-sdk-test-build: typescript-sdk-build
	rm -rf $(TS_SDK)/build
	$(TS_BIN)/tsc --project $(TS_SDK)/test

typescript-sdk-test: typescript-sdk-test-build program
	PAWL_BINARY='$(CURDIR)/bin/pawl' node --test --test-concurrency=3 --test-timeout=300000 $(TS_SDK)/build/*.test.js

# Node applies the timeout to each file. One file tests PAWL_RUNS seeds, so each of them adds 30 seconds.
typescript-ai-test: typescript-ai-packages typescript-sdk-test-build program
	PAWL_BINARY='$(CURDIR)/bin/pawl' $(LOOPBACK_ONLY) '$(NODE22)' --test --test-timeout=$$((300000 + 30000 * $(or $(PAWL_RUNS),0))) $(TS_SDK)/build/ai/*.test.js

typescript-ai-packages: typescript-sdk-packages $(NODE22)

node-versions-test: node-versions-test-packages typescript-sdk-test-build program ## the TypeScript SDK's platform-dependent tests on every supported Node; needs micromamba
	$(MAKE) --no-print-directory --keep-going --jobs=1 $(NODE_VERSIONS:%=node-test-on-%)

# This target needs bin/pawl and the compiled tests. PATH selects the same Node for child processes.
# The test of the tarball takes almost as long as all others, so it runs only on the newest version.
node-test-on-%: $(CURDIR)/bin/node%/bin/node
	PAWL_BINARY='$(CURDIR)/bin/pawl' PATH="$(<D):$$PATH" '$<' --test --test-concurrency=4 --test-timeout=300000 \
	  $(patsubst %,$(TS_SDK)/build/%.test.js,$(NODE_VERSION_TESTS) $(if $(filter $*,$(lastword $(NODE_VERSIONS))),package))

node-versions-test-packages: typescript-sdk-packages $(NODE_VERSIONS:%=$(CURDIR)/bin/node%/bin/node)

$(NODE_VERSIONS:%=$(CURDIR)/bin/node%/bin/node): $(CURDIR)/bin/node%/bin/node:
	micromamba create -y -q -p $(CURDIR)/bin/node$* -c conda-forge nodejs=$*

typescript-sdk-format: typescript-sdk-packages
	$(TS_FORMAT) --write

typescript-sdk-generate: typescript-sdk-packages ## the TypeScript SDK's code from the schemas in proto
	node $(TS_SDK)/scripts/generate.js

typescript-sdk-dist: typescript-sdk-build ## only the TypeScript SDK's tarball in dist/
	@node $(TS_SDK)/scripts/pack.js '$(or $(VERSION:v%=%),0.0.0)' '$(or $(DIST),dist)'

typescript-sdk-build: $(TS_SDK)/dist/cjs/package.json
# find also lists the directories, so deleting or renaming a source file causes a rebuild.
$(TS_SDK)/dist/cjs/package.json: $(addprefix $(TS_SDK)/,node_modules/ready package.json tsconfig.json scripts/build.js) $(shell find $(TS_SDK)/src)
	node $(TS_SDK)/scripts/build.js

typescript-sdk-packages: $(TS_SDK)/node_modules/ready
$(TS_SDK)/node_modules/ready: $(TS_SDK)/package-lock.json
	npm --prefix $(TS_SDK) ci --ignore-scripts --loglevel=error >&2
	touch $@
