# The API reference and the manual's snippets. Include this file after the make files of the SDKs.
API_REFERENCE = bin/api-reference
GUIDE = examples/guide
PY_CODE += $(GUIDE)/python examples/tutorial/python
TS_CODE += $(GUIDE)/typescript examples/tutorial/typescript

.PHONY: api-reference api-reference-generate api-reference-pages snippets snippets-lint

api-reference: api-reference-pages ## check that the SDK reference in docs/sdk is up to date; needs Python 3.11 and Node 20
	@diff -ru docs/sdk $(API_REFERENCE)/pages || { echo "docs/sdk is outdated; run make api-reference-generate" >&2; exit 1; }

api-reference-generate: api-reference-pages ## the SDK reference in docs/sdk, from the comments in the SDKs
	rm -rf docs/sdk
	cp -R $(API_REFERENCE)/pages docs/sdk

api-reference-pages: python-sdk-packages typescript-sdk-packages
	rm -rf $(API_REFERENCE)
	mkdir -p $(API_REFERENCE)/pages
	$(PY_BIN)/python $(PY_SDK)/scripts/reference.py > $(API_REFERENCE)/python.json
	node $(TS_SDK)/scripts/reference.js > $(API_REFERENCE)/typescript.json
	$(GO) run ./cmd/sdkref $(API_REFERENCE)/pages $(API_REFERENCE)/python.json $(API_REFERENCE)/typescript.json

# The Go snippets are part of make test-others.
snippets: python-sdk-build typescript-sdk-build program $(GUIDE)/typescript/node_modules ## test the manual's Python and TypeScript snippets
	$(PY_TEST) $(GUIDE)/python
	rm -rf $(GUIDE)/typescript/dist
	$(TS_BIN)/tsc --project $(GUIDE)/typescript
	PAWL_BINARY='$(CURDIR)/bin/pawl' node --test $(GUIDE)/typescript/dist/*.test.js

snippets-lint: typescript-sdk-build $(GUIDE)/typescript/node_modules
	$(TS_BIN)/tsc --project $(GUIDE)/typescript --noEmit

$(GUIDE)/typescript/node_modules:
	mkdir -p $@/@pawlhq
	ln -s ../../../../../$(TS_SDK) $@/@pawlhq/sdk
	ln -s ../../../../$(TS_SDK)/node_modules/@types $@
