# The Python SDK. These targets need Python 3.11 with venv.
PY_SDK = sdk/python
PY_BIN = $(CURDIR)/$(PY_SDK)/.venv/bin
PY_EXAMPLES = $(wildcard examples/functions/*/python)
PY_CODE = $(PY_SDK) $(PY_EXAMPLES) examples/quickstart/python test/conformance/programs/python test/ledger/programs/python test/peers/python test/proxy/programs/python test/release/tracing/programs/python
PY_TEST = PAWL_BINARY='$(CURDIR)/bin/pawl' $(PY_BIN)/python -m pytest -q -p no:cacheprovider -c $(PY_SDK)/pyproject.toml
PY_CODE += cmd/pawl/scaffold/python test/upgrade/agents web/test
# "make agents" checks the types of these packages, because it installs their frameworks.
PY_ADAPTERS = $(PY_SDK)/src/pawl/langchain $(PY_SDK)/src/pawl/langgraph $(PY_SDK)/src/pawl/openai_agents $(PY_SDK)/src/pawl/pydantic_ai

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

# The tested versions of Python, oldest first. tests/test_versions.py compares them with pyproject.toml and the manual.
PYTHON_VERSIONS = 3.11 3.12 3.13 3.14 3.15
PY_NEWEST = $(lastword $(PYTHON_VERSIONS))
PY_OLDER = $(filter-out $(PY_NEWEST),$(PYTHON_VERSIONS))
# In 3.14, asyncio.shield reads the outcome of an abandoned task. The replay tests omit the version that python-sdk-test covers.
PY_REPLAY_VERSIONS = $(filter-out $(PY_DEFAULT_VERSION),$(sort $(firstword $(PYTHON_VERSIONS)) 3.14 $(PY_NEWEST)))
PY_DEFAULT_VERSION = $(shell $(PY_BIN)/python -c 'import sysconfig; print(sysconfig.get_python_version())')
PY_REPLAY_TESTS = $(patsubst %,$(PY_SDK)/tests/test_%.py,abandoned_waits anyio arrival_order asyncio_bookkeeping branches \
  cancellation clock deployments forward_clock forward_replay \
  interaction_deployments library_layouts nondeterminism recordings replay requests strict)
PY_WORKER_TESTS = $(patsubst %,$(PY_SDK)/tests/test_%.py,client serving work_stream)
# These tests take half of the suite's time, and check sizes or the installation.
PY_OMIT_SLOW = -k 'not (test_memory or test_packaging or test_explore.py or ten_thousand_steps)'
# The tests need only these packages of requirements.txt.
PY_TEST_PACKAGES = anyio cryptography editables fastapi gevent gunicorn h2 hatchling opentelemetry-sdk protobuf pydantic pytest sqlalchemy uvicorn
PY_INSTALL = -m pip install --quiet --disable-pip-version-check --root-user-action=ignore $(if $(PYTHONDONTWRITEBYTECODE),,--no-compile)
PY_EACH_VERSION = $(MAKE) --no-print-directory --keep-going --jobs=2 --output-sync

.PHONY: python-replay-test python-replay-test-packages python-versions-test python-versions-test-packages

python-replay-test: python-replay-test-packages program ## the Python SDK's replay tests on the oldest Python, 3.14 and the newest, except the version of python-sdk-test; needs micromamba
	+$(PY_EACH_VERSION) $(PY_REPLAY_VERSIONS:%=python-test-on-%) PY_SAMPLED='$(PY_REPLAY_VERSIONS)' PY_SAMPLE='$(PY_REPLAY_TESTS)'

python-versions-test: python-versions-test-packages program ## the Python SDK's tests on the newest Python, and its replay and worker tests on every other; needs micromamba
	+$(PY_EACH_VERSION) $(addprefix python-test-on-,$(PY_NEWEST) $(PY_OLDER)) PY_SAMPLED='$(PY_OLDER)' PY_SAMPLE='$(PY_REPLAY_TESTS) $(PY_WORKER_TESTS)'

# This target needs bin/pawl. It runs all tests, or only PY_SAMPLE if the version is in PY_SAMPLED.
python-test-on-%: $(CURDIR)/bin/python%/ready
	$(subst $(PY_BIN),$(<D)/bin,$(PY_TEST)) $(if $(filter $*,$(PY_SAMPLED)),$(PY_SAMPLE) $(PY_OMIT_SLOW),$(PY_SDK)/tests $(PY_EXAMPLES))

# The versions are known only after the default environment exists.
python-replay-test-packages: python-sdk-packages
	$(MAKE) --no-print-directory --silent $(PY_REPLAY_VERSIONS:%=$(CURDIR)/bin/python%/ready)

python-versions-test-packages: $(PYTHON_VERSIONS:%=$(CURDIR)/bin/python%/ready)

$(PYTHON_VERSIONS:%=$(CURDIR)/bin/python%/ready): $(CURDIR)/bin/python%/ready: $(PY_SDK)/requirements.txt $(PY_SDK)/pyproject.toml
	test -x $(@D)/bin/pip || micromamba create -y -q -p $(@D) -c conda-forge python=$* pip
	$(@D)/bin/python $(PY_INSTALL) --only-binary :all: --constraint $< $(PY_TEST_PACKAGES)
	$(@D)/bin/python $(PY_INSTALL) --no-build-isolation --no-deps --editable $(PY_SDK)
	touch $@
