# Tests of the release artefacts and integrations with real third-party programs. They need Linux, root, apt and micromamba.
SHIP_TOOLS ?= $(CURDIR)/bin/ship-tools
SHIP_TEST = PATH="$(SHIP_TOOLS)/bin:$$PATH" $(GO) test $(TEST_FLAGS) -v -count=1 -timeout 30m

.PHONY: ship-test ship-tools ship-program ship-packages ship-kubernetes ship-compose ship-tracing ship-monitoring

ship-test: ship-packages ship-kubernetes ship-compose ship-tracing ship-monitoring ## packages, image, Helm chart, Compose, tracing and alerts; needs Debian, root and micromamba

ship-tools: $(SHIP_TOOLS)/bin/traefik
	@for program in prometheus skopeo umoci bwrap lintian rpm ip strace systemd-analyze; do command -v $$program >/dev/null || { \
	  $(APT_INSTALL) \
	    prometheus skopeo umoci bubblewrap lintian rpm iproute2 strace systemd >/dev/null; exit; }; done

$(SHIP_TOOLS)/bin/traefik:
	micromamba create -y -q -p $(SHIP_TOOLS) -c conda-forge kubernetes-helm kubernetes-server kubernetes-client etcd docker-compose syft actionlint traefik

.PHONY: ship-test-packages
ship-test-packages: go-packages ship-tools ship-alerts-packages ship-tracing-packages

# The image has no C library.
ship-program:
	CGO_ENABLED=0 $(BUILD_ENV) $(GO) build -o bin/pawl-static ./cmd/pawl

# Packages and image
# The tests have no network, so everything that they use is downloaded first. RUN selects tests by name.
ship-packages: ship-tools ship-program python-sdk-packages typescript-sdk-build
	$(GO) -C tools/nfpm tool -n nfpm >/dev/null
	$(GO) build -o bin/dist ./cmd/dist
	$(SHIP_TEST) -run '$(RUN)' ./test/release/packages -args -pawl '$(CURDIR)/bin/pawl-static' -dist '$(CURDIR)/bin/dist'


# Kubernetes and Compose
.PHONY: ship-image
SHIP_IMAGE = $(CURDIR)/bin/ship-image/pawl_0.0.0_image.tar

ship-image: ship-program
	rm -rf bin/ship-image
	$(GO) run ./cmd/dist -out bin/ship-image -version 0.0.0 -only image -program bin/pawl-static linux/$$($(GO) env GOARCH)

# The tests mostly wait for pods, so they run in parallel. Pass flags such as -run in SHIP_FLAGS.
ship-kubernetes: ship-tools ship-image
	git archive --prefix=pawl/ --output=bin/released-chart.tgz $(COMMIT_$(lastword $(RELEASES))):deploy/helm/pawl
	$(SHIP_TEST) ./test/release/kubernetes -parallel 8 -image $(SHIP_IMAGE) -released-chart '$(CURDIR)/bin/released-chart.tgz' $(SHIP_FLAGS)

ship-compose: ship-tools ship-image
	$(SHIP_TEST) ./test/release/compose -image $(SHIP_IMAGE) $(SHIP_FLAGS)


# Tracing
TRACING = test/release/tracing/programs

.PHONY: ship-tracing-packages
ship-tracing-packages: $(TRACING)/python/.venv/ready $(TRACING)/typescript/node_modules/ready
	for module in tools/otlpreceiver $(TRACING)/go; do $(GO) -C $$module mod download || exit 1; done

ship-tracing: ship-program typescript-sdk-build ship-tracing-packages
	$(GO) -C tools/otlpreceiver build -o '$(CURDIR)/bin/otlpreceiver' .
	$(GO) -C $(TRACING)/go build -o '$(CURDIR)/bin/tracing-program' .
	$(SHIP_TEST) ./test/release/tracing -args -bin '$(CURDIR)/bin'

$(TRACING)/typescript/node_modules/ready: $(TRACING)/typescript/package-lock.json
	npm --prefix $(TRACING)/typescript ci --ignore-scripts --loglevel=error
	touch $@


# Monitoring
.PHONY: ship-alerts ship-alerts-packages ship-prometheus

ship-prometheus:
	@command -v promtool >/dev/null || { $(APT_INSTALL) prometheus >/dev/null; }

ship-alerts-packages: ship-prometheus
	$(GO) -C test/release/monitoring/grafana mod download

ship-alerts: ship-alerts-packages ## alert rules against simulated series, and dashboards against Grafana's types; starts no cluster
	$(SHIP_TEST) -skip RealCluster ./test/release/monitoring -promtool promtool
	$(SHIP_TEST) -run ScrapeConfiguration ./cmd/pawl
	cd test/release/monitoring/grafana && $(SHIP_TEST) .

ship-monitoring: ship-alerts ship-program ## also a real Prometheus that scrapes a real cluster
	$(SHIP_TEST) -run RealCluster ./test/release/monitoring -promtool promtool -program $(CURDIR)/bin/pawl-static
