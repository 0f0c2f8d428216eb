# The Python adapters for agent frameworks, and the support chat example.
AGENTS = test/agents
AGENTS_PYTHON = $(CURDIR)/$(AGENTS)/.venv/bin/python
AGENTS_ENV = PYTHONPATH='$(CURDIR)/$(PY_SDK)/src' PAWL_BINARY='$(CURDIR)/bin/pawl'
PY_CODE += $(AGENTS) examples/support-chat
# Runs a command in a network namespace that has only loopback.
LOOPBACK_ONLY = unshare --net $(if $(filter 0,$(shell id -u)),,--map-root-user) sh -c 'ip link set lo up && exec "$$@"' sh
LLAMA ?= $(CURDIR)/bin/llama
TEST_MODEL ?= $(CURDIR)/bin/SmolLM2-135M-Instruct.gguf

.PHONY: agents agents-packages agents-lint agents-test langgraph langgraph-packages langgraph-test support-chat test-model test-model-packages
agents: agents-lint program ## the adapters for Pydantic AI, OpenAI Agents and LangChain on a scripted model; needs Python 3.11 with venv
	$(MAKE) --no-print-directory agents-test

# The tests name only loopback addresses, so they also run on a system without network namespaces.
AGENTS_PYTEST = $(AGENTS_ENV) $(if $(shell $(LOOPBACK_ONLY) echo available 2>/dev/null),$(LOOPBACK_ONLY)) $(AGENTS_PYTHON) -m pytest

# These files run in further processes. The storage tests are slow, and a sandbox serves at most 256 declarations.
AGENTS_SECOND = $(patsubst %,$(AGENTS)/test_%.py,storage recorded_values tool_values mcp_server differential_openai differential_pydantic)
AGENTS_THIRD = $(patsubst %,$(AGENTS)/test_%.py,forward_only openai_runs pydantic_runs differential_forward)
AGENTS_FOURTH = $(patsubst %,$(AGENTS)/test_%.py,declared_rules ordinary_patterns langchain repeated_tools)
AGENTS_FIFTH = $(patsubst %,$(AGENTS)/test_%.py,payment_safety langchain_limits)
AGENTS_SIXTH = $(AGENTS)/test_guarantees.py
agents-test:
	$(AGENTS_PYTEST) $(AGENTS_SECOND) & second=$$!; $(AGENTS_PYTEST) $(AGENTS_THIRD) & third=$$!; \
	  $(AGENTS_PYTEST) $(AGENTS_FOURTH) & fourth=$$!; $(AGENTS_PYTEST) $(AGENTS_FIFTH) & fifth=$$!; $(AGENTS_PYTEST) $(AGENTS_SIXTH) & sixth=$$!; \
	  $(AGENTS_PYTEST) $(AGENTS) $(addprefix --ignore=,$(AGENTS)/graphs $(AGENTS_SECOND) $(AGENTS_THIRD) $(AGENTS_FOURTH) $(AGENTS_FIFTH) $(AGENTS_SIXTH)); status=$$?; \
	  wait $$second || status=1; wait $$fourth || status=1; wait $$fifth || status=1; wait $$sixth || status=1; wait $$third && exit $$status

langgraph: langgraph-packages program ## kill LangGraph graphs at every checkpoint; needs Python 3.11 with venv, and PostgreSQL or APPS_POSTGRES=BIN_DIRECTORY
	$(MAKE) --no-print-directory langgraph-test

# This suite has no network namespace, because PostgreSQL cannot run as the mapped root user.
langgraph-test:
	$(AGENTS_ENV) POSTGRES_BIN="$(APPS_POSTGRES)" $(AGENTS_PYTHON) -m pytest $(AGENTS)/graphs

langgraph-packages: agents-packages
	test -x "$(APPS_POSTGRES)/initdb" || { $(APT_INSTALL) postgresql; } >/dev/null

agents-lint: agents-packages python-sdk-packages
	MYPYPATH=$(PY_SDK)/src $(PY_BIN)/mypy --config-file $(PY_SDK)/pyproject.toml --cache-dir $(AGENTS)/.mypy_cache \
	  --python-executable $(AGENTS_PYTHON) $(PY_ADAPTERS) examples/support-chat

agents-packages: $(AGENTS)/.venv/ready

support-chat: agents-packages program ## the support chat example on 127.0.0.1:8000; MODEL_URL and MODEL_NAME select a real model
	cd examples/support-chat && $(AGENTS_ENV) '$(CURDIR)/bin/pawl' dev -- $(AGENTS_PYTHON) main.py

test-model: test-model-packages typescript-sdk-test-build program ## kill agents in mid-stream on a real small model; needs Linux, iproute2, Python 3.11, Node 20 with npm, and micromamba
	$(AGENTS_ENV) NODE22='$(NODE22)' LLAMA_SERVER='$(LLAMA)/bin/llama-server' LLAMA_MODEL='$(TEST_MODEL)' \
	  $(LOOPBACK_ONLY) $(AGENTS_PYTHON) -m pytest $(AGENTS)/real_model.py

test-model-packages: agents-packages typescript-ai-packages $(LLAMA)/bin/llama-server $(TEST_MODEL)

$(CURDIR)/bin/llama/bin/llama-server:
	micromamba create -y -q -p $(CURDIR)/bin/llama -c conda-forge 'llama.cpp=*=cpu*'

$(CURDIR)/bin/SmolLM2-135M-Instruct.gguf: $(AGENTS)/model/convert.py $(AGENTS)/model/.venv/ready
	mkdir -p $(@D)
	HF_HUB_DISABLE_TELEMETRY=1 $(AGENTS)/model/.venv/bin/python $< '$@.tmp'
	mv '$@.tmp' '$@'
