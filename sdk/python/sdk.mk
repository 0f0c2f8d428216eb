# The Python SDK. These targets need Python 3.11 with venv.
PY_SDK = sdk/python
PY_BIN = $(CURDIR)/$(PY_SDK)/.venv/bin
PY_EXAMPLES = $(wildcard examples/functions/*/python)
PY_CODE = $(PY_SDK) $(PY_EXAMPLES) examples/quickstart/python test/conformance/programs/python test/ledger/programs/python test/peers/python test/proxy/programs/python test/release/tracing/programs/python
PY_TEST = PAWL_BINARY='$(CURDIR)/bin/pawl' $(PY_BIN)/python -m pytest -q -p no:cacheprovider -c $(PY_SDK)/pyproject.toml
PY_CODE += cmd/pawl/scaffold/python test/upgrade/agents
# "make agents" checks the types of these packages, because it installs their frameworks.
PY_ADAPTERS = $(PY_SDK)/src/pawl/openai_agents $(PY_SDK)/src/pawl/pydantic_ai

.PHONY: python-sdk python-sdk-packages python-sdk-build python-sdk-lint python-sdk-test \
  python-sdk-generate python-sdk-dist python-sdk-leak

# The tests depend on real time, so they start after the linters have finished, even with make -j.
python-sdk: python-sdk-lint python-sdk-build program ## lint and test the Python SDK, its examples and its wheel; needs Python 3.11 with venv
	$(MAKE) --no-print-directory python-sdk-test

# This target needs bin/pawl.
python-sdk-test: python-sdk-build
	$(PY_TEST) $(PY_SDK)/tests $(PY_EXAMPLES)

python-sdk-lint: python-sdk-packages
	$(PY_BIN)/python $(PY_SDK)/scripts/generate.py --check
	$(PY_BIN)/ruff check --config $(PY_SDK)/pyproject.toml $(PY_CODE)
	$(PY_BIN)/ruff format --check --config $(PY_SDK)/pyproject.toml $(PY_CODE)
	$(PY_BIN)/mypy --config-file $(PY_SDK)/pyproject.toml --cache-dir $(PY_SDK)/.mypy_cache $(PY_ADAPTERS:%=--exclude %) \
	  $(PY_SDK)/src $(PY_SDK)/tests/typing_checks.py cmd/pawl/scaffold/python $(PY_EXAMPLES)

python-sdk-generate: python-sdk-packages ## the Python SDK's code from the schemas in proto
	$(PY_BIN)/python $(PY_SDK)/scripts/generate.py

python-sdk-dist: python-sdk-packages ## only the Python SDK's wheel in dist/
	@$(PY_BIN)/python $(PY_SDK)/scripts/build_wheel.py '$(or $(VERSION:v%=%),0.0.0)' '$(or $(DIST),dist)'

python-sdk-leak: python-sdk-build program
	PAWL_LEAK_EXECUTIONS=100000 $(PY_TEST) -s $(PY_SDK)/tests/test_memory.py

python-sdk-build: $(PY_SDK)/.venv/installed
$(PY_SDK)/.venv/installed: $(PY_SDK)/.venv/ready $(PY_SDK)/pyproject.toml
	$(@D)/bin/pip uninstall -qq --yes pawl # the name of the distribution up to 0.3.0
	$(@D)/bin/pip install --quiet --disable-pip-version-check --no-build-isolation --no-deps --editable $(PY_SDK)
	$(@D)/bin/python -m compileall -q $(PY_SDK)/src # workers start faster, also with PYTHONDONTWRITEBYTECODE
	touch $@

python-sdk-packages: $(PY_SDK)/.venv/ready
