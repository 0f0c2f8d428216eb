package manual

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// Each paragraph of a snippet must occur in an example that CI runs. White space is ignored.
func TestSnippetsComeFromTestedExamples(t *testing.T) {
	read := func(path string) string {
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		return string(text)
	}
	normalize := func(code string) string { return " " + strings.Join(strings.Fields(code), " ") + " " }
	// These snippets run in the suites that install the frameworks.
	agents := normalize(read("../../test/agents/test_manual.py") + read("../../sdk/typescript/test/ai/manual.test.ts"))
	for language, extension := range map[string]string{"python": ".py", "typescript": ".ts", "go": ".go"} {
		examples := agents
		for _, pattern := range []string{"guide/*/*", "functions/*/*/*"} {
			paths, err := filepath.Glob("../../examples/" + pattern + extension)
			if len(paths) == 0 {
				t.Fatalf("%s%s matches no example (%v)", pattern, extension, err)
			}
			for _, path := range paths {
				examples += normalize(read(path))
			}
		}
		snippet := regexp.MustCompile("(?s)\n```" + language + "\n(.*?)\n```")
		for _, page := range []string{"functions", "steps", "clients", "testing", "schedules", "streams", "requests", "entities", "callbacks", "signals", "agents", "recordings"} {
			snippets := snippet.FindAllStringSubmatch(read("../"+page+".md"), -1)
			if len(snippets) == 0 && (page != "agents" || language != "go") { // Go has no adapter
				t.Errorf("%s.md has no snippet in %s", page, language)
			}
			for _, match := range snippets {
				for paragraph := range strings.SplitSeq(match[1], "\n\n") {
					if !strings.Contains(examples, normalize(paragraph)) {
						t.Errorf("%s.md shows code that is in no example:\n%s", page, paragraph)
					}
				}
			}
		}
	}
}
