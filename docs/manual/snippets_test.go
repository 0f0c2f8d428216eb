package manual

import (
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var extensions = map[string]string{"python": ".py", "py": ".py", "typescript": ".ts", "ts": ".ts", "go": ".go"}

// testedExamples lists the sources of snippets. A test suite runs each of them.
var testedExamples = []string{"examples", "cmd/pawl/scaffold", "test/agents/test_manual.py", "sdk/typescript/test/ai/manual.test.ts", "test/apps", "test/release/tracing/programs"}

// temporalCode follows the language of a block that uses Temporal's SDK instead of Pawl's.
const temporalCode = "temporal"

// Each paragraph of a snippet must occur in a tested example. White space is ignored.
func TestSnippetsComeFromTestedExamples(t *testing.T) {
	normalize := func(code string) string { return " " + strings.Join(strings.Fields(code), " ") + " " }
	examples := map[string]string{".py": "", ".ts": "", ".go": ""}
	for _, name := range sourceFiles(t, testedExamples...) {
		extension := path.Ext(name)
		if extension == ".mjs" { // A TypeScript snippet without types can come from JavaScript.
			extension = ".ts"
		}
		if _, ok := examples[extension]; ok {
			examples[extension] += normalize(readFile(t, name))
		}
	}
	check := func(name, source string) {
		for _, block := range fencedBlock.FindAllStringSubmatch(source, -1) {
			if name == "from-temporal.md" && block[2] == temporalCode {
				continue
			}
			for paragraph := range strings.SplitSeq(block[3], "\n\n") {
				if code, ok := examples[extensions[block[1]]]; ok && !strings.Contains(code, normalize(paragraph)) {
					t.Errorf("%s shows code that is in no example:\n%s", name, paragraph)
				}
			}
		}
	}
	eachUserPage(t, check)
	check("../README.md", readFile(t, "README.md"))
}

func TestMainGuidesShowEveryLanguage(t *testing.T) {
	for _, page := range []string{"functions", "steps", "clients", "testing", "schedules", "streams", "requests", "entities", "callbacks", "signals", "agents", "recordings"} {
		source := readFile(t, "docs/"+page+".md")
		for _, language := range []string{"python", "typescript", "go"} {
			if !strings.Contains(source, "\n```"+language+"\n") && (page != "agents" || language != "go") { // Go has no adapter
				t.Errorf("%s.md has no snippet in %s", page, language)
			}
		}
	}
}

// functionsWithoutSnippet returns the names of the functions and methods in the SDK reference that no snippet uses.
// If several SDKs have a name, a snippet in one of their languages is enough.
func functionsWithoutSnippet(t *testing.T) map[string]bool {
	use, comment := regexp.MustCompile(`[.@]\w+|\w+[(<]|pawl_sandbox`), regexp.MustCompile(`(?m)(^|\s)(#|//) .*`)
	used := map[string]bool{}
	eachUserPage(t, func(_, source string) {
		for _, block := range fencedBlock.FindAllStringSubmatch(source, -1) {
			if extension := extensions[block[1]]; extension != "" && block[2] != temporalCode {
				for _, name := range use.FindAllString(comment.ReplaceAllString(block[3], ""), -1) {
					used[strings.Trim(name, ".@(<")+extension] = true
				}
			}
		}
	})
	heading := regexp.MustCompile("## `(?:\\w+\\.)?(\\w+)(\\(\\))?`\n\n```(\\w+)")
	missing := map[string]bool{}
	for _, page := range sourceFiles(t, "docs/sdk") {
		for _, entry := range heading.FindAllStringSubmatch(readFile(t, page), -1) {
			name, isFunction := entry[1], entry[2] != ""
			if _, seen := missing[name]; used[name+extensions[entry[3]]] {
				missing[name] = false
			} else if isFunction && !seen {
				missing[name] = true
			}
		}
	}
	if len(missing) == 0 {
		t.Fatal("got no functions from docs/sdk")
	}
	return missing
}

// homonyms lists the words that a page uses for something other than the SDK function with that name.
var homonyms = map[string][]string{
	"agents.md":       {"task"},                // a decorator of LangGraph
	"compensation.md": {"Canceled", "message"}, // an error and its field
	"mcp.md":          {"entityKey"},           // an argument of a tool
	"requests.md":     {"Canceled"},
	"serverless.md":   {"Handler"}, // http.Handler
	"typescript.md":   {"Canceled"},
}

func TestFunctionsInGuidesHaveSnippets(t *testing.T) {
	missing := functionsWithoutSnippet(t)
	inlineCode := regexp.MustCompile("`[^`]+`")
	mention := regexp.MustCompile("^`(?:await |@)?((?:\\w*\\.)*)(\\w+)(\\(.*\\))?`$")
	compound := regexp.MustCompile(`_|[a-z][A-Z]`)
	aboutSDKs := regexp.MustCompile("```(python|typescript|go)")
	eachUserPage(t, func(name, source string) {
		if path.Dir(name) == "reference" || name == "upgrades.md" { // These pages list names instead of teaching them.
			return
		}
		hasCode, found := aboutSDKs.MatchString(source), map[string]bool{}
		for _, span := range inlineCode.FindAllString(fencedBlock.ReplaceAllString(withoutGeneratedPart(t, name, source), ""), -1) {
			// On a page without SDK code, an ordinary word such as `pause` is a command or a JSON field.
			if m := mention.FindStringSubmatch(span); m != nil && missing[m[2]] && (hasCode || m[1] == "pawl." || m[3] != "" || compound.MatchString(m[2])) {
				found[m[2]] = true
			}
		}
		for _, word := range homonyms[name] {
			delete(found, word)
		}
		if len(found) > 0 {
			t.Errorf("%s names SDK functions that no snippet uses: %s", name, slices.Sorted(maps.Keys(found)))
		}
	})
}
