package main

import "time"

// suite is a make target that checks Pawl.
type suite struct {
	target string
	// group says when the suite runs.
	group string
	// timeout covers the downloads, the build and the run, from a cold cache on two cores.
	timeout time.Duration
	// download lists the make targets that fetch packages. Only these are retried, so they must not compile our code.
	download string
	// build lists the make targets that compile for the suite. They finish before the suite starts.
	build string
	// beside names the previous suite, if the two can run at the same time because one or both mostly wait.
	beside string
	// background runs the suite at the lowest CPU priority, so that it uses only the time in which the suite beside it
	// waits. It must not depend on real time.
	background bool
	// afterShort limits the suite to the tests that shortSuite has skipped or reduced.
	afterShort bool
	// goTests selects the Go tests that must pass in this suite; a skipped test or subtest fails it. A selector is
	// a directory, optionally followed by a space and a regular expression for test names.
	goTests []string
	// otherTests lists the directories whose tests run in another program, such as pytest, which reports only an exit status.
	otherTests []string
}

const (
	ci      = "ci"      // .ci/run
	release = "release" // make release-check
	manual  = "manual"  // needs data that is not in the repository, or writes files to it

	// defaultSuite must pass every Go test of the main module that no selector matches.
	defaultSuite = "test-all"
	// shortSuite runs the same tests with -short.
	shortSuite = "test"

	minutes    = time.Minute
	clients    = "transport/conductor/clients/"
	quickstart = "examples/quickstart/"
)

// groupTimeouts bounds the sum of the suites, so that a run reports its results before the CI service stops it.
var groupTimeouts = map[string]time.Duration{ci: 88 * minutes, release: 345 * minutes}

// suites lists all suites in the order in which they run. Directories are patterns for path.Match.
var suites = []suite{
	{target: "test", group: ci, timeout: 15 * minutes, download: "go-packages", build: "test-build",
		goTests: []string{"sdk/sdktest ^TestExecutionsOutliveTheLeader$"}},
	{target: "test-all", group: ci, timeout: 40 * minutes, download: "go-packages", build: "test-all-build", afterShort: true,
		otherTests: []string{quickstart + "go", quickstart + "go-json"}},
	{target: "demo", group: ci, timeout: 10 * minutes, download: "go-packages"},
	{target: "chaos", group: ci, timeout: 30 * minutes, download: "go-packages", build: "chaos-build"},
	{target: "lint", group: ci, timeout: 30 * minutes, download: "go-packages", beside: "chaos", background: true},
	{target: "upgrade", group: ci, timeout: 20 * minutes, download: "upgrade-packages", build: "upgrade-build",
		goTests: []string{"test/upgrade Upgraded"}},
	{target: "conformance", group: ci, timeout: 15 * minutes, download: "conformance-packages", build: "program python-sdk-build typescript-sdk-build",
		goTests: []string{"test/conformance Conformance"}},
	{target: "ledger", group: ci, timeout: 15 * minutes, download: "conformance-packages", build: "program python-sdk-build typescript-sdk-build",
		goTests: []string{"test/ledger ^TestLedger$"}},
	{target: "python-sdk", group: ci, timeout: 10 * minutes, download: "python-sdk-packages",
		otherTests: []string{"sdk/python/tests", "examples/functions/*/python"}},
	{target: "typescript-sdk", group: ci, timeout: 10 * minutes, download: "typescript-ai-packages",
		otherTests: []string{"sdk/typescript/test", "sdk/typescript/test/ai", "sdk/typescript/test/consumers", "examples/functions/*/typescript"}},
	{target: "snippets", group: ci, timeout: 10 * minutes, download: "python-sdk-packages typescript-sdk-packages",
		otherTests: []string{"examples/guide/python", "examples/guide/typescript"}},
	{target: "api-reference", group: ci, timeout: 10 * minutes, download: "agents-packages python-sdk-packages typescript-sdk-packages pawlotel-packages"},
	{target: "pawlotel", group: ci, timeout: 10 * minutes, download: "pawlotel-packages", goTests: []string{"sdk/pawlotel"}},
	{target: "apps", group: ci, timeout: 15 * minutes, download: "apps-packages python-sdk-packages typescript-sdk-packages", build: "program",
		goTests: []string{"test/apps"}, otherTests: []string{"test/apps/programs/python", "examples/frameworks/fastapi"}},
	{target: "agents", group: ci, timeout: 10 * minutes, download: "agents-packages python-sdk-packages", build: "program",
		otherTests: []string{"test/agents"}},
	{target: "console-check", group: ci, timeout: 10 * minutes, download: "console-packages"},
	{target: "console-test", group: ci, timeout: 15 * minutes, download: "console-packages chromium-packages",
		otherTests: []string{"web/test"}},
	{target: "test-fsm", group: ci, timeout: 25 * minutes, download: "go-packages", beside: "console-test", background: true, afterShort: true,
		goTests: []string{"fsm"}},
	{target: "mcp", group: ci, timeout: 10 * minutes, download: "mcp-packages", build: "program typescript-sdk-build", otherTests: []string{"test/mcp"}},
	{target: "conductor-go", group: ci, timeout: 10 * minutes, download: "conductor-go-packages", build: "program conductor-go-build",
		goTests: []string{clients + "go"}},
	{target: "conductor-python", group: ci, timeout: 10 * minutes, download: "conductor-python-packages", beside: "conductor-go",
		otherTests: []string{clients + "python"}},
	{target: "conductor-js", group: ci, timeout: 10 * minutes, download: "conductor-js-packages",
		otherTests: []string{clients + "js"}},
	{target: "ship-lint", group: ci, timeout: 10 * minutes, download: "ship-lint-packages", beside: "conductor-js", background: true},
	{target: "conductor-java", group: ci, timeout: 10 * minutes, download: "conductor-java-packages", build: "program conductor-java-build",
		otherTests: []string{clients + "java/src/test/java/pawl/conductor"}},
	{target: "peers-test", group: ci, timeout: 10 * minutes, download: "peers-test-packages", beside: "conductor-java", background: true,
		goTests: []string{"test/peers"}},
	{target: "quickstarts", group: ci, timeout: 15 * minutes, download: "quickstarts-packages",
		otherTests: []string{quickstart + "*python", quickstart + "*typescript", quickstart + "conductor-go", quickstart + "conductor-java/src/test/java"}},
	{target: "install-test", group: ci, timeout: 10 * minutes, download: "install-test-packages", build: "program typescript-sdk-build",
		goTests: []string{"test/install FourCommands"}, otherTests: []string{"cmd/pawl/scaffold/python", "cmd/pawl/scaffold/typescript"}},
	{target: "proxy-test", group: ci, timeout: 10 * minutes, download: "proxy-packages chromium-packages python-sdk-packages typescript-sdk-packages",
		build: "program python-sdk-build typescript-sdk-build", goTests: []string{"sdk/e2e RealProxies", "test/proxy"}},
	{target: "s3", group: ci, timeout: 10 * minutes, download: "s3-packages",
		goTests: []string{"backup/store SeaweedFS", "cmd/pawl SeaweedFS"}},
	{target: "ship-alerts", group: ci, timeout: 10 * minutes, download: "ship-alerts-packages", beside: "s3",
		goTests: []string{"test/release/monitoring Alert|Fire|Promtool", "test/release/monitoring/grafana", "cmd/pawl ScrapeConfiguration"}},

	{target: "ship-test", group: release, timeout: 60 * minutes, download: "go-packages ship-tools ship-lint-packages",
		goTests: []string{"test/release/packages", "test/release/kubernetes", "test/release/compose", "test/release/tracing", "test/release/monitoring RealCluster"}},
	{target: "install-git-test", group: release, timeout: 10 * minutes, download: "typescript-sdk-packages", goTests: []string{"test/install GitURL"}},
	{target: "test-race", group: release, timeout: 40 * minutes, download: "go-packages", build: "test-all-build"},
	{target: "sim", group: release, timeout: 15 * minutes, download: "go-packages", goTests: []string{"jepsen/sim NewSeeds"}},
	{target: "spill-test", group: release, timeout: 25 * minutes, download: "go-packages", goTests: []string{"cmd/pawl MoreOpenDataThanItsHeapLimit"}},
	{target: "ledger-soak", group: release, timeout: 45 * minutes, download: "conformance-packages", build: "program python-sdk-build typescript-sdk-build"},
	{target: "soak", group: release, timeout: 120 * minutes, download: "go-packages", build: "test-build"},
	{target: "planted", group: release, timeout: 240 * minutes, download: "go-packages"},

	{target: "corpus", group: manual, timeout: 15 * minutes, download: "go-packages",
		goTests: []string{"builtin Corpus", "fsm/def Corpus", "fsm/expr Corpus", "jepsen/behaviour Corpus"}},
	{target: "test-model", group: manual, timeout: 20 * minutes, download: "test-model-packages", build: "program"},
	{target: "upgrade-fixtures", group: manual, timeout: 20 * minutes, goTests: []string{"test/upgrade RecordFixtures"}},
}
