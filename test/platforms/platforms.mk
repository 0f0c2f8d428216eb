# Tests with another Go version and another CPU architecture.
.PHONY: next-go-test next-go-test-build next-go-test-packages arm64-test arm64-test-build arm64-test-packages

# The go command downloads this toolchain from the module proxy.
NEXT_GO_VERSION ?= go1.27.3
NEXT_GO = GOTOOLCHAIN=$(NEXT_GO_VERSION) $(BUILD_ENV) $(GO)
NEXT_GO_PACKAGES = ./sdk ./sdk/internal/... ./transport/document
# The external tests of transport/conductor link the whole server, so the suite lists the package's other files.
NEXT_GO_CONDUCTOR = $$($(GO) list -f '{{range .GoFiles}}transport/conductor/{{.}} {{end}}' ./transport/conductor) transport/conductor/body_field_test.go

next-go-test: next-go-test-build ## the recorded logs and stories, the Go SDK and JSON decoding with the next Go version
	$(NEXT_GO) test $(TEST_FLAGS) -short -run 'ForEver|RecordedLogs|^TestStories$$' ./fsm/test
	$(NEXT_GO) test $(TEST_FLAGS) -short $(NEXT_GO_PACKAGES)
	$(NEXT_GO) test $(TEST_FLAGS) -short $(NEXT_GO_CONDUCTOR)

next-go-test-build: next-go-test-packages
	@$(NEXT_GO) list -test -export ./fsm/test $(NEXT_GO_PACKAGES) >/dev/null
	@$(NEXT_GO) list -test -export $(NEXT_GO_CONDUCTOR) >/dev/null

next-go-test-packages:
	$(NEXT_GO) mod download

ARM64 = $(CURDIR)/bin/arm64

arm64-test: arm64-test-packages arm64-test-build ## a failover on three nodes with the linux/arm64 release binary; needs Linux 6.7, and qemu-user or Debian and root
	$(GO) test $(TEST_FLAGS) -v -count=1 -timeout 10m -exec '$(CURDIR)/test/platforms/emulate.sh' ./test/platforms -args -arm64 '$(ARM64)/pawl'

# cmd/dist compiles the binary, so it has the flags of a release.
arm64-test-build:
	rm -rf '$(ARM64)'
	$(BUILD_ENV) $(GO) run ./cmd/dist -go '$(GO)' -out '$(ARM64)' -version 0.0.0 -only archives linux/arm64
	tar -xzf '$(ARM64)/pawl_0.0.0_linux_arm64.tar.gz' -C '$(ARM64)' --strip-components 1
	@$(BUILD_ENV) $(GO) list -test -export ./test/platforms >/dev/null

arm64-test-packages:
	$(GO) mod download
	command -v qemu-aarch64 || { $(APT_INSTALL) qemu-user; } >/dev/null
