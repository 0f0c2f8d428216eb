# The official MCP clients call the tools of Python and TypeScript workers on one secure cluster.
MCP = test/mcp
PY_CODE += $(MCP)
TS_CODE += $(MCP)

.PHONY: mcp mcp-packages
mcp: mcp-packages program typescript-sdk-build ## the MCP endpoint with the official Python and TypeScript clients; needs Python and Node
	PAWL_BINARY='$(CURDIR)/bin/pawl' PYTHONPATH='$(CURDIR)/$(PY_SDK)/src' bin/pawl sandbox --profile wan --secure -- \
	  sh -c 'node --test --test-timeout=120000 $(MCP)/client.test.mjs && $(MCP)/.venv/bin/python -m unittest discover -v -s $(MCP)'

mcp-packages: $(MCP)/.venv/ready $(MCP)/node_modules/ready typescript-sdk-packages
