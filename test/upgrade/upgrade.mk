# The commits of 0.1.0 and 0.2.0. Their binaries are cached in the user's cache directory, below pawl/released.
RELEASED = 897863e,6a53815

upgrade: ## rolling upgrades from each release under load, and back: two minutes, and several more to build each release once
	$(GO) test $(TEST_FLAGS) -count=1 -v -timeout 40m -run Upgraded ./test/upgrade -released $(RELEASED)
