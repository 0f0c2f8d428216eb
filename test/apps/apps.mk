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

.PHONY: apps apps-build apps-go apps-java apps-sdks $(APPS_NODE:%=%/sdk) $(APPS_NODE:%=%/build) apps-lint apps-test apps-lint-packages apps-packages
# The tests depend on real time, so they start after the build has finished, even with make -j.
apps: apps-packages ## transactional steps and the framework examples; needs Python, Node, Java 21, Maven, and PostgreSQL or APPS_POSTGRES=BIN_DIRECTORY
	$(MAKE) --no-print-directory -j2 apps-build
	$(MAKE) --no-print-directory apps-test

# The framework tests run while the seven combinations of an SDK and a driver wait for leases.
apps-test:
	$(GO) -C $(APPS) test $(TEST_FLAGS) -count=1 -parallel 12 . -args -java $(JAVA_21)/bin/java -postgres "$(APPS_POSTGRES)"

apps-build: $(APPS_NODE:%=%/build) apps-go apps-java

# "make modules-lint" checks the Go code.
apps-lint: apps-sdks
	$(PY_BIN)/mypy --config-file $(APPS)/mypy.ini --python-executable $(APPS_BIN)/python $(APPS_PYTHON)
	cd examples/frameworks/nextjs && NEXT_TELEMETRY_DISABLED=1 node_modules/.bin/next typegen
	for program in $(APPS_NODE); do (cd $$program && node_modules/.bin/tsc --noEmit --incremental false) || exit 1; done

apps-java:
	$(APPS_MAVEN) package

apps-go:
	cd $(APPS) && $(GO) build -o '$(CURDIR)/bin/transactions-worker' ./programs/go

# This target installs the built packages of the SDKs.
apps-sdks: apps-lint-packages local-packages $(APPS_NODE:%=%/sdk)
	$(APPS_BIN)/pip install --quiet --disable-pip-version-check --force-reinstall --no-deps '$(LOCAL_PACKAGES)'/*.whl

# npm install deletes the marker file "ready", so the recipe restores it.
$(APPS_NODE:%=%/sdk): %/sdk: %/node_modules/ready local-packages
	rm -rf $(@D)/node_modules/@pawlhq
	npm --prefix $(@D) install --no-save --no-audit --no-fund --prefer-offline --ignore-scripts '$(LOCAL_PACKAGES)'/pawlhq-sdk-*.tgz
	touch $(@D)/node_modules/ready

$(APPS_NODE:%=%/build): apps-sdks
	npm --prefix $(@D) run build

apps-lint-packages: python-sdk-packages $(APPS)/.venv/ready $(APPS_NODE:%=%/node_modules/ready)

apps-packages: apps-lint-packages
	$(GO) -C $(APPS) mod download
	$(APPS_MAVEN) package -Dmaven.main.skip
	test -x "$(APPS_POSTGRES)/initdb" || { $(APT_INSTALL) postgresql; } >/dev/null
