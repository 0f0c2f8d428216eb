# The release gate, and the search for failing seeds. test/suites/table.go lists the suites of each part.
MINUTES = 30
# A mistyped PART would start the wrong run, and other variables would not reach the suites reliably.
ONLY_PART = $(if $(filter-out PART=%,$(MAKEOVERRIDES)),$(error make $@ takes only the variable PART, but got $(MAKEOVERRIDES)))

.PHONY: ci release-check sweep search order-faults
ci: ## the same as .ci/run: every linter and a sample of every layer; needs Python 3.11, Node 20 and micromamba
	@.ci/run

release-check: ## the five parts of the release gate, about 30 minutes each; PART=clusters runs one; needs Debian, root and micromamba
	@$(ONLY_PART) .ci/run -gate $(PART)

sweep: ## the part of the gate that passed longest ago, in a separate checkout; PART=search selects one
	@$(ONLY_PART) .ci/run -sweep $(PART)

search: ## the random tests with new seeds, and some planted bugs, for MINUTES=30 or until one fails; ONLY=Sagas selects tests
	@.ci/run -search '$(MINUTES)' $(if $(ONLY),'$(ONLY)')

# The example takes its seed from a flag, because it imports only the SDK.
order-faults:
	$(GO) test $(TEST_FLAGS) -count=1 -run BadDay ./examples/order -seed $(or $(PAWL_SEED),1)
