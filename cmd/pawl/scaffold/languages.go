package scaffold

import (
	"fmt"
	"maps"
	"slices"
)

// Language holds the instructions for a generated project.
type Language struct {
	// Setup explains the dependencies, as text that is also valid Markdown.
	Setup string
	// Steps are the commands to run in the project's directory.
	Steps []Step
	// CLI is the command that runs pawl in the project's directory.
	CLI string

	templates string
}

// Step is a shell command and its purpose.
type Step struct{ Command, Purpose string }

func (s Step) String() string { return fmt.Sprintf("%-41s # %s", s.Command, s.Purpose) }

const (
	testPurpose = "run the test"
	demoPurpose = "see an order survive kill -9"
	devPurpose  = "run the worker, and restart it on changes"

	installFromFiles = "Pawl is not in a public registry. If its packages are not installed yet,\ninstall them from the release files in $DIST:\n\n    "
)

var languages = map[string]Language{
	"python": {
		templates: "python", CLI: "pawl",
		Setup: installFromFiles + "pip install $DIST/pawl_sdk-*.whl $DIST/pawl_server-*PLATFORM.whl pytest",
		Steps: []Step{{"pytest", testPurpose}, {"pawl sandbox --nodes 1 -- python demo.py", demoPurpose}, {"pawl dev -- python worker.py", devPurpose}},
	},
	"typescript": {
		templates: "typescript", CLI: "node_modules/.bin/pawl",
		Setup: installFromFiles + "npm install $DIST/pawlhq-sdk-*.tgz $DIST/pawlhq-server-PLATFORM-*.tgz \\\n      zod tsx typescript @types/node",
		Steps: []Step{{"npm test", testPurpose}, {"npm run demo", demoPurpose}, {"npm run dev", devPurpose}},
	},
	"go": {
		templates: "golang", CLI: "pawl",
		Setup: "The SDK is not a published module, so keep the replace directive in go.mod.\nThe first test run compiles the server, which takes a few minutes.",
		Steps: []Step{{"go test .", testPurpose}, {"pawl dev -- go run .", devPurpose}},
	},
}

// Languages returns the sorted names that Plan accepts.
func Languages() []string { return slices.Sorted(maps.Keys(languages)) }
