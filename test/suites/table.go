package main

import (
	"slices"
	"time"
)

const (
	sdkPackages = "python-sdk-packages typescript-sdk-packages"
	sdkBuilds   = "program python-sdk-build typescript-sdk-build"

	seconds    = time.Second
	minutes    = time.Minute
	clients    = "transport/conductor/clients/"
	quickstart = "examples/quickstart/"
)

// groups lists all suites. Each lane runs its suites in this order, and they are built in this order. Suites that
// mostly wait come early, so that they leave CPU time for the later builds. Directories are patterns for path.Match.
//
// The budgets of a group may not exceed groupBudget. To make space for a suite, shrink a sample or move a suite.
var groups = []group{
	{name: ci, setup: 6 * minutes, suites: slices.Concat(ciTests, ciLinters)},
	{name: "clusters", setup: 2 * minutes, suites: clusters},
	{name: "functions", setup: 4 * minutes, suites: functions},
	{name: "compatibility", setup: 5 * minutes, suites: compatibility},
	{name: "packaging", setup: 12 * minutes, suites: packaging},
	{name: "search", setup: 4 * minutes, suites: beforeSearch, search: 17 * minutes},
	{name: onDemand, suites: onDemandSuites},
}

// longSample selects the tests that "make test" and "make test-others" skip, but that CI runs.
var longSample = []string{
	// These tests check the source, like linters.
	"test/rules Lifecycle|Mask|NoOrderBut|ViewsReach|ImportersDoNot",
	"proto GeneratedCode",
	"test/suites Table",
	// These tests check the cost counters, and the seeds that have found bugs.
	"fsm/test TestCostOf|RegressionSeeds",
	// These tests open the stored data and the backups of every release.
	"cmd/pawl ReleasedData|ReleasedBackups|GapInDataOfRelease",
	// These tests are the only detectors of planted bugs.
	"jepsen/workload TheirGuarantees|EveryPromiseHolds",
	"transport/conductor TokenRouteSucceedsWithoutALeader",
}

// recordedUpgrade runs in CI and in the gate, which requires every Go test.
var recordedUpgrade = suite{target: "upgrade-recorded", budget: 40 * seconds, download: "agents-packages typescript-ai-packages", build: "program typescript-sdk-build",
	goTests: []string{"test/upgrade RecordedFunctions"}}

// ciTests checks every layer once, with a fixed sample.
var ciTests = []suite{
	{target: "demo", budget: 30 * seconds, download: "go-packages", build: "program"},
	{target: "python-sdk-test", budget: 210 * seconds, download: "python-sdk-packages", build: "program python-sdk-build",
		otherTests: []string{"sdk/python/tests", "examples/functions/*/python"}},
	{target: "typescript-sdk-test", budget: 150 * seconds, download: "typescript-sdk-packages", build: "program typescript-sdk-test-build",
		otherTests: []string{"sdk/typescript/test", "sdk/typescript/test/consumers", "examples/functions/*/typescript", quickstart + "typescript"}},
	{target: "python-replay-test", budget: 1 * minutes, download: "python-sdk-packages python-replay-test-packages", build: "program"},
	{target: "conformance", sample: "RULES=forward-only MODES=replay", budget: 2 * minutes, download: sdkPackages, build: sdkBuilds,
		goTests: []string{"test/conformance Conformance"}},
	{target: "ledger", sample: "PAWL_RUNS=60", budget: 2 * minutes, download: sdkPackages, build: sdkBuilds,
		goTests: []string{"test/ledger ^TestLedger$"}},
	{target: "ledger-releases", sample: "PAWL_RUNS=3", budget: 30 * seconds, download: sdkPackages, build: sdkBuilds},
	{target: "chaos", sample: "CHAOS_RUNS=sample", budget: 1 * minutes, download: "go-packages", build: "chaos-build"},
	{target: "console-test", sample: "CONSOLE_TESTS=function,logic,repair,stall", budget: 90 * seconds,
		download: "go-packages console-packages chromium-packages python-sdk-packages", build: "program python-sdk-build test-tools"},
	{target: readmeSuite, budget: 150 * seconds, download: "go-packages", build: "test-build",
		goTests: []string{"sdk/sdktest ^TestExecutionsOutliveTheLeader$"}},
	{target: "test-others", budget: 3 * minutes, download: "go-packages", build: "test-all-build"},
	{target: defaultSuite, sample: goTestSample(longSample...), budget: 90 * seconds, download: "go-packages", build: "test-all-build test-tools",
		goTests: longSample},
	recordedUpgrade,
}

// ciLinters has every linter and type checker.
var ciLinters = []suite{
	{target: "lint", background: true, budget: 3 * minutes, download: sdkPackages + " go-packages pawlotel-packages api-check-packages", build: "test-all-build",
		otherTests: []string{"test/released/api"}},
	{target: "modules-lint", background: true, budget: 1 * minutes, download: "modules-packages"},
	{target: "python-sdk-lint", background: true, budget: 20 * seconds, download: "python-sdk-packages", build: "python-sdk-build"},
	{target: "typescript-sdk-lint", background: true, budget: 30 * seconds, download: "typescript-sdk-packages", build: "typescript-sdk-build"},
	{target: "console-check", background: true, budget: 30 * seconds, download: "console-packages"},
	{target: "api-reference", background: true, budget: 20 * seconds, download: sdkPackages},
	{target: "agents-lint", background: true, budget: 40 * seconds, download: "agents-packages python-sdk-packages"},
	{target: "programs-lint", background: true, budget: 30 * seconds, download: "programs-lint-packages", build: sdkBuilds + " local-packages apps-sdks"},
}

// clusters checks replication, storage and failover.
var clusters = []suite{
	{target: "chaos-safety", budget: 8 * minutes, download: "go-packages", build: "chaos-build"},
	{target: "chaos-workers", budget: 100 * seconds, download: "go-packages", build: "chaos-build"},
	{target: "upload-test", budget: 1 * minutes, download: sdkPackages, build: sdkBuilds, goTests: []string{"test/proxy NarrowLink"}},
	{target: "s3", budget: 1 * minutes, download: "s3-packages", build: "test-all-build",
		goTests: []string{"backup/store SeaweedFS", "cmd/pawl SeaweedFS"}},
	{target: defaultSuite, budget: 12 * minutes, download: "go-packages", build: "test-all-build test-tools"},
	{target: "test-race-short", budget: 8 * minutes, download: "go-packages", build: "test-race-build"},
	// This suite checks a latency. It has an idle machine, because it is last and the part has no background suite.
	{target: "chaos-outage", needsDisk: true, budget: 1 * minutes, download: "go-packages", build: "chaos-build"},
}

// functions checks durable functions in every SDK and language version, their integrations and the console.
var functions = []suite{
	{target: "snippets", budget: 30 * seconds, download: sdkPackages, build: sdkBuilds,
		otherTests: []string{"examples/guide/python", "examples/guide/typescript"}},
	{target: "mcp", budget: 15 * seconds, download: "mcp-packages", build: "program typescript-sdk-build", otherTests: []string{"test/mcp"}},
	{target: "serverless", budget: 45 * seconds, download: "go-packages serverless-packages", build: "program typescript-sdk-build serverless-build",
		goTests: []string{"test/serverless"}},
	{target: "typescript-ai-test", budget: 90 * seconds, download: "typescript-ai-packages", build: "program typescript-sdk-test-build",
		otherTests: []string{"sdk/typescript/test/ai"}},
	{target: "python-versions-test", budget: 3 * minutes, download: "python-versions-test-packages", build: "program"},
	{target: "node-versions-test", budget: 150 * seconds, download: "node-versions-test-packages", build: "program typescript-sdk-test-build"},
	// CI runs the mode replay, and the next suite runs the mode plain. The part search runs classic functions.
	{target: "conformance", sample: "RULES=forward-only MODES=faults", budget: 210 * seconds, download: sdkPackages, build: sdkBuilds, goTests: []string{"test/conformance Conformance"}},
	{target: "conformance-production", sample: "RULES=forward-only MODES=plain", budget: 150 * seconds, download: sdkPackages + " nginx-packages", build: sdkBuilds,
		goTests: []string{"test/conformance ProductionSetting"}},
	{target: "ledger", budget: 150 * seconds, download: sdkPackages, build: sdkBuilds, goTests: []string{"test/ledger ^TestLedger$"}},
	{target: "ledger-serverless", sample: "PAWL_RUNS=30", budget: 1 * minutes, download: "go-packages serverless-packages", build: "program typescript-sdk-build"},
	{target: "agents-test", budget: 165 * seconds, download: "agents-packages", build: "program", otherTests: []string{"test/agents"}},
	{target: "console-test", budget: 7 * minutes,
		download: "go-packages console-packages chromium-packages python-sdk-packages", build: "program python-sdk-build test-tools", otherTests: []string{"web/test"}},
	{target: "proxy-test", budget: 1 * minutes, download: sdkPackages + " proxy-packages chromium-packages", build: sdkBuilds,
		goTests: []string{"sdk/e2e RealProxies", "test/proxy Nginx"}},
	{target: "test-fsm", background: true, budget: 135 * seconds, download: "go-packages", goTests: []string{"fsm/test"}},
}

// compatibility checks released programs, upgrades, Conductor's SDKs and the next Go version.
var compatibility = []suite{
	{target: "conductor-python", budget: 1 * minutes, download: "conductor-python-packages", build: "program", otherTests: []string{clients + "python"}},
	{target: "conductor-js", budget: 1 * minutes, download: "conductor-js-packages", build: "program", otherTests: []string{clients + "js"}},
	{target: "conductor-go", budget: 1 * minutes, download: "conductor-go-packages", build: "program conductor-go-build", goTests: []string{clients + "go"}},
	{target: "conductor-java", budget: 1 * minutes, download: "conductor-java-packages", build: "program conductor-java-build",
		otherTests: []string{clients + "java/src/test/java/pawl/conductor"}},
	{target: "quickstarts", budget: 2 * minutes, download: "quickstarts-packages", build: "program",
		otherTests: []string{quickstart + "conductor-python", quickstart + "conductor-typescript", quickstart + "conductor-go", quickstart + "conductor-java/src/test/java"}},
	{target: "test-pages", budget: 45 * seconds, download: "go-packages", build: "test-tools",
		goTests: []string{"cmd/pawl ^Test(QuickStarts|Examples)Run$"}, otherTests: []string{quickstart + "go-json"}},
	recordedUpgrade,
	{target: "upgrade", budget: 360 * seconds, download: "upgrade-packages", build: "python-sdk-build typescript-sdk-build upgrade-build",
		goTests: []string{"test/upgrade Upgraded"}, otherTests: []string{"test/upgrade/agents"}},
	{target: "released", budget: 16 * minutes, download: sdkPackages + " go-packages released-packages", build: sdkBuilds + " released-build",
		otherTests: []string{"test/released/testdata/*/*", "test/released/testdata/*/go/*"}},
	{target: "next-go-test", background: true, budget: 30 * seconds, download: "next-go-test-packages", build: "next-go-test-build"},
}

// packaging checks the release files, the installation, the frameworks and the other platforms.
var packaging = []suite{
	{target: "install-test", budget: 2 * minutes, download: "go-packages install-test-packages", build: "program typescript-sdk-build local-packages",
		goTests: []string{"test/install FourCommands|Tutorial"}, otherTests: []string{"cmd/pawl/scaffold/python", "cmd/pawl/scaffold/typescript"}},
	{target: "install-git-test", budget: 1 * minutes, download: "typescript-sdk-packages", goTests: []string{"test/install GitURL"}},
	{target: "apps-test", budget: 2 * minutes, download: sdkPackages + " apps-packages", build: sdkBuilds + " local-packages apps-sdks apps-build",
		goTests: []string{"test/apps"}, otherTests: []string{"test/apps/programs/python", "examples/frameworks/fastapi"}},
	{target: "pawlotel", budget: 30 * seconds, download: "pawlotel-packages", goTests: []string{"sdk/pawlotel"}},
	{target: "peers-test", budget: 30 * seconds, download: "peers-test-packages", goTests: []string{"test/peers"}},
	{target: "test-compiling", budget: 2 * minutes, download: "go-packages",
		goTests: []string{"cmd/dist", "cmd/quick", "internal/platform", "proto", "test/planted", "test/suites"}},
	{target: "arm64-test", budget: 1 * minutes, download: "arm64-test-packages", build: "arm64-test-build", goTests: []string{"test/platforms"}},
	{target: "ship-test", needsDisk: true, budget: 12 * minutes, download: sdkPackages + " ship-test-packages", build: "python-sdk-build typescript-sdk-build ship-program",
		goTests: []string{"test/release/*", "test/release/monitoring/grafana", "cmd/pawl ScrapeConfiguration"}},
	// Other load changes the number of context switches. This suite has an idle machine, because it is last and the part has no background suite.
	{target: "bench-gate", sample: "WORKLOADS=apply,process-go", needsDisk: true, budget: 2 * minutes, download: "bench-gate-packages", build: "bench-gate-build"},
}

// beforeSearch has the suites of the part search, which use fixed seeds.
var beforeSearch = []suite{
	{target: "conformance", sample: "RULES=classic MODES=replay,faults", budget: 330 * seconds, download: sdkPackages, build: sdkBuilds,
		goTests: []string{"test/conformance Conformance"}},
	{target: "langgraph-test", budget: 3 * minutes, download: "langgraph-packages", build: "program", otherTests: []string{"test/agents/graphs"}},
	{target: "ledger-releases", sample: "PAWL_RUNS=108", budget: 330 * seconds, download: sdkPackages, build: sdkBuilds, goTests: []string{"test/ledger ^TestLedger$"}},
}

// onDemandSuites take too long for the gate, draw new seeds, need data that is not in the repository, or write files to it.
var onDemandSuites = []suite{
	{target: "test-race", budget: 20 * minutes, download: "go-packages", build: "test-race-build"},
	{target: "spill-test", needsDisk: true, budget: 15 * minutes, download: "go-packages", goTests: []string{"cmd/pawl MoreOpenDataThanItsHeapLimit"}},
	{target: "planted", budget: 120 * minutes, download: sdkPackages + " go-packages", build: sdkBuilds},
	{target: "sim", budget: 2 * minutes, download: "go-packages", goTests: []string{"jepsen/sim NewSeeds"}},
	{target: "corpus", budget: 5 * minutes, download: "go-packages",
		goTests: []string{"builtin Corpus", "fsm/def Corpus", "fsm/expr Corpus", "jepsen/behaviour Corpus"}},
	{target: "test-model", budget: 10 * minutes, download: "test-model-packages", build: "program typescript-sdk-test-build"},
	{target: "upgrade-fixtures", budget: 10 * minutes, goTests: []string{"test/upgrade RecordFixtures"}},
}

// searchTargets are the batches of the search that need their own make target. Each one reads PAWL_SEED.
var searchTargets = []suite{
	{target: "ledger", budget: 3 * minutes, download: sdkPackages, build: sdkBuilds},
	{target: "ledger-releases", sample: "PAWL_RUNS=36", budget: 2 * minutes, download: sdkPackages, build: sdkBuilds},
	{target: "ledger-builds", sample: "PAWL_RUNS=60", budget: 2 * minutes, download: sdkPackages, build: sdkBuilds},
	{target: "conformance", sample: "RULES=forward-only MODES=faults", budget: 3 * minutes, download: sdkPackages, build: sdkBuilds},
	{target: "conformance", sample: "RULES=classic MODES=faults", budget: 3 * minutes, download: sdkPackages, build: sdkBuilds},
	{target: "chaos", sample: "CHAOS_RUNS=processes", budget: 3 * minutes, download: "go-packages", build: "chaos-build"},
	{target: "chaos", sample: "CHAOS_RUNS=network", budget: 3 * minutes, download: "go-packages", build: "chaos-build"},
	{target: "chaos", sample: "CHAOS_RUNS=disks", budget: 3 * minutes, download: "go-packages", build: "chaos-build"},
	{target: "typescript-ai-test", sample: "PAWL_RUNS=40", budget: 2 * minutes, download: "typescript-ai-packages", build: "program typescript-sdk-test-build"},
	{target: plantedTarget, sample: "SAMPLE=8", budget: 8 * minutes, download: sdkPackages + " go-packages", build: sdkBuilds + " test-tools"},
	{target: "order-faults", budget: 1 * minutes, download: "go-packages"},
}
