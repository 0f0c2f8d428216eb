# Tests of the installation with pip and npm. They run offline, so they fail if Pawl is requested from a registry.
INSTALL_CACHE = $(CURDIR)/bin/install-cache
INSTALL_TOOLS = zod@4.6.7 tsx@4.23.16 typescript@7.1.2 @types/node@20.19.43
INSTALL_TEST = $(GO) test $(TEST_FLAGS) -v -count=1 -timeout 10m ./test/install \
  -packages '$(LOCAL_PACKAGES)' -cache '$(INSTALL_CACHE)' -python '$(PY_BIN)/python' -tools '$(INSTALL_TOOLS)'

.PHONY: install-test install-test-packages install-git-test

install-test: install-test-packages local-packages ## the tutorial and new projects, starting from pip or npm install; needs Python 3.11 with venv, and Node 20 with npm
	$(INSTALL_TEST) -parallel 3 -run 'FourCommands|Tutorial'

install-git-test: typescript-sdk-packages
	$(INSTALL_TEST) -run GitURL

install-test-packages: typescript-sdk-packages $(INSTALL_CACHE)/ready
$(INSTALL_CACHE)/ready: $(PY_SDK)/.venv/ready $(PY_SDK)/pyproject.toml $(TS_SDK)/package.json test/install/install.mk
	rm -rf '$(@D)' && mkdir -p '$(@D)/project'
	$(PY_BIN)/python -m pip download --quiet --disable-pip-version-check --no-build-isolation \
	  --constraint $(PY_SDK)/requirements.txt --dest '$(@D)/wheels' ./$(PY_SDK) pytest
	npm install --prefix '$(@D)/project' --cache '$(@D)/npm' --ignore-scripts --no-audit --loglevel=error \
	  --install-links '$(CURDIR)/$(TS_SDK)' $(INSTALL_TOOLS)
	rm -rf '$(@D)/project' && touch '$@'
