package rules_test

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	// checkedRow matches a row of the table of terms in STYLE.md whose words are unambiguous.
	checkedRow = regexp.MustCompile(`(?m)^\| ([^|]+) \| ([^|]+) \| ▣ \|$`)
	termTable  = regexp.MustCompile(`(?m)^\| Avoid \|.*\n(\|.*\n)+`)
	// notProse matches inline code and link targets, which may contain released names.
	notProse = regexp.MustCompile("`[^`\n]+`" + `|\]\([^)\s]*\)|\bpawl\.[A-Z]\w*`)
)

// term is a row of the table: a pattern for the words to avoid, and their replacements.
type term struct {
	avoid *regexp.Regexp
	use   string
}

func checkedTerms(t *testing.T) (terms []term) {
	style, err := os.ReadFile("STYLE.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, row := range checkedRow.FindAllStringSubmatch(string(style), -1) {
		words := strings.NewReplacer(", ", "|", " ", `\s+`).Replace(regexp.QuoteMeta(row[1]))
		terms = append(terms, term{regexp.MustCompile(`(?i)\b(` + words + `)\b`), row[2]})
	}
	return terms
}

// misuse is an occurrence of a word to avoid.
type misuse struct {
	line      int
	word, use string
}

// findMisuses also checks fenced blocks, because they contain the CLI's help and output.
func findMisuses(terms []term, page string) (found []misuse) {
	keepLines := func(text string) string { return "_" + strings.Repeat("\n", strings.Count(text, "\n")) }
	page = notProse.ReplaceAllStringFunc(termTable.ReplaceAllStringFunc(page, keepLines), keepLines)
	for _, term := range terms {
		for _, at := range term.avoid.FindAllStringIndex(page, -1) {
			found = append(found, misuse{1 + strings.Count(page[:at[0]], "\n"), page[at[0]:at[1]], term.use})
		}
	}
	return found
}

func TestDocumentationUsesStandardTerms(t *testing.T) {
	terms, names := checkedTerms(t), []string{"README.md", "ARCHITECTURE.md", "STYLE.md"}
	for _, pattern := range []string{"docs/*.md", "docs/*/*.md"} {
		pages, err := filepath.Glob(pattern)
		if err != nil || len(pages) == 0 {
			t.Fatalf("%s: got %d pages, %v", pattern, len(pages), err)
		}
		names = append(names, pages...)
	}
	for _, name := range names {
		if filepath.Dir(name) == filepath.Join("docs", "sdk") { // Signatures and Go comments contain released names, such as Sealed.
			continue
		}
		page, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range findMisuses(terms, string(page)) {
			t.Errorf("%s:%d: replace %q with %s (on a generated page, change its source)", name, m.line, m.word, m.use)
		}
	}
}

func TestTerminologyCheckFindsOnlyWholeWordsOutsideCode(t *testing.T) {
	const page = "Configure `jepsen/judge` and [pawl_room_level](x.md#room).\nIt failed for\ngood.\n```\nMend it.\n```\n"
	got := findMisuses(checkedTerms(t), page)
	if want := []misuse{{5, "Mend", "fix, repair"}, {2, "for\ngood", "permanently"}}; !slices.Equal(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
