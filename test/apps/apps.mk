# Transactional steps and the framework examples, which use the built packages.
APPS = test/apps
APPS_BIN = $(CURDIR)/$(APPS)/.venv/bin
APPS_PYTHON = $(APPS)/programs/python examples/frameworks/fastapi examples/frameworks/django examples/frameworks/spring
APPS_MAVEN = JAVA_HOME=$(JAVA_21) mvn -B -ntp -q -f examples/frameworks/spring
APPS_NODE = examples/frameworks/nextjs examples/frameworks/nestjs $(APPS)/programs/typescript
PY_CODE += $(APPS_PYTHON)
TS_CODE += $(APPS_NODE)
# Debian installs the server outside the PATH.
APPS_POSTGRES ?= $$(dirname "$$(command -v initdb || ls /usr/lib/postgresql/*/bin/initdb 2>/dev/null | tail -1)")

.PHONY: apps apps-build apps-go apps-java apps-python $(APPS_NODE:%=%/build) apps-test apps-packages
# The tests depend on real time, so they start after the build has finished, even with make -j.
apps: apps-packages python-sdk-packages local-packages ## transactional steps and the framework examples; needs Python, Node, Java 21, Maven, and PostgreSQL or APPS_POSTGRES=BIN_DIRECTORY
	$(MAKE) --no-print-directory -j2 apps-build
	$(MAKE) --no-print-directory apps-test

# The framework tests run while the seven combinations of an SDK and a driver wait for leases.
apps-test:
	$(GO) -C $(APPS) test $(TEST_FLAGS) -count=1 -parallel 12 . -args -java $(JAVA_21)/bin/java -postgres "$(APPS_POSTGRES)"

apps-build: apps-python $(APPS_NODE:%=%/build) apps-go apps-java

apps-java:
	$(APPS_MAVEN) package

apps-go:
	cd $(APPS) && $(GO) build -o '$(CURDIR)/bin/transactions-worker' ./programs/go && $(GO) vet ./... && $(STATICCHECK)

apps-python:
	$(APPS_BIN)/pip install --quiet --disable-pip-version-check --force-reinstall --no-deps '$(LOCAL_PACKAGES)'/*.whl
	$(PY_BIN)/mypy --config-file $(APPS)/mypy.ini --python-executable $(APPS_BIN)/python $(APPS_PYTHON)

# npm install deletes the marker file "ready", so the recipe restores it.
$(APPS_NODE:%=%/build):
	rm -rf $(@D)/node_modules/@pawlhq
	npm --prefix $(@D) install --no-save --no-audit --no-fund --prefer-offline --ignore-scripts '$(LOCAL_PACKAGES)'/pawlhq-sdk-*.tgz
	touch $(@D)/node_modules/ready
	npm --prefix $(@D) run build

apps-packages: $(APPS)/.venv/ready $(APPS_NODE:%=%/node_modules/ready)
	$(GO) -C $(APPS) mod download
	$(APPS_MAVEN) package -Dmaven.main.skip
	test -x "$(APPS_POSTGRES)/initdb" || { $(APT_INSTALL) postgresql; } >/dev/null
