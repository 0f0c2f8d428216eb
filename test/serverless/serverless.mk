# Serverless workers under the real runtimes, on a simulated platform.
SERVERLESS = test/serverless
PY_CODE += $(SERVERLESS)/programs/python
TS_CODE += $(SERVERLESS)/programs/typescript

.PHONY: serverless serverless-build serverless-packages
serverless: serverless-packages program typescript-sdk-build serverless-build ## serverless workers under awslambdaric, uvicorn, the Functions Framework and net/http; needs Python and Node
	env -u NODE_EXTRA_CA_CERTS $(GO) test $(TEST_FLAGS) -count=1 -parallel 3 ./$(SERVERLESS) -args -pawl '$(CURDIR)/bin/pawl'

# The import fills Python's bytecode cache, which shortens each cold start.
serverless-build: $(SERVERLESS)/.venv/ready
	PYTHONPATH=$(PY_SDK)/src $(SERVERLESS)/.venv/bin/python -c 'import awslambdaric.bootstrap, pawl, urllib.request, uvicorn.protocols.http.h11_impl'
	$(GO) build -o bin/serverless-worker ./$(SERVERLESS)/programs/go
	$(GO) test -vet=off -c -o /dev/null ./$(SERVERLESS)

serverless-packages: $(SERVERLESS)/.venv/ready $(SERVERLESS)/node_modules/ready typescript-sdk-packages
