package manual

import (
	"regexp"
	"strings"
	"testing"
)

// readingPath returns the pages that the contents list between the tutorial and production, in order.
func readingPath(t *testing.T) (names []string) {
	_, section, _ := strings.Cut(readFile(t, "docs/README.md"), "\n## From the tutorial to production\n")
	section, _, _ = strings.Cut(section, "\n## ")
	for _, link := range regexp.MustCompile(`\]\(([^)#]+)`).FindAllStringSubmatch(section, -1) {
		names = append(names, link[1])
	}
	if len(names) == 0 || names[0] != "tutorial.md" || !strings.Contains(section, "(production.md)") {
		t.Fatalf("got the pages %v, want a path from tutorial.md to production.md", names)
	}
	return names
}

// Unlike the budget of the whole manual, this limit counts listings, because the reader has to read them.
func TestPathToProductionStaysShort(t *testing.T) {
	const maxPages, maxWords = 25, 20_000
	names, words := readingPath(t), 0
	for _, name := range names {
		words += countWords(readFile(t, "docs/"+name))
	}
	t.Logf("the path has %d pages and %d words", len(names), words)
	if len(names) > maxPages || words > maxWords {
		t.Errorf("got %d pages and %d words, want at most %d and %d", len(names), words, maxPages, maxWords)
	}
}

func TestPathToProductionOmitsClassicConcepts(t *testing.T) {
	classic := regexp.MustCompile(`(?i:\b(strict\w*|rounds?|plans?|digests?|held|reruns?|on_?continue)\b)|pawl\.(function|fn|NewFunction|NewStrictEntity)\b`)
	for _, name := range readingPath(t) {
		text := strings.ReplaceAll(readFile(t, "docs/"+name), "round trip", "")
		if found := classic.FindAllString(text, -1); found != nil {
			t.Errorf("%s mentions %q; move that text to the section on classic functions", name, found)
		}
	}
}
