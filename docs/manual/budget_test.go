package manual

import (
	"path"
	"regexp"
	"strings"
	"testing"
	"unicode"
)

// countWords counts the tokens that contain a letter or a digit, including those in code blocks.
func countWords(text string) (n int) {
	for line := range strings.Lines(text) {
		if strings.HasPrefix(strings.TrimSpace(line), "```") {
			continue
		}
		for token := range strings.FieldsSeq(line) {
			if strings.ContainsFunc(token, func(r rune) bool { return unicode.IsLetter(r) || unicode.IsDigit(r) }) {
				n++
			}
		}
	}
	return n
}

// Run it with -v for the count of each page.
func TestUserPagesStayWithinTheWordBudget(t *testing.T) {
	const budget = 80_000
	examples := map[string][]string{}
	for _, name := range sourceFiles(t, "examples") {
		examples[path.Base(name)] = append(examples[path.Base(name)], name)
	}
	withoutListing := func(block string) string {
		match := fencedBlock.FindStringSubmatch(block)
		for _, name := range examples[path.Base(match[2])] {
			if readFile(t, name) == match[3] {
				return ""
			}
		}
		return block
	}
	total := 0
	eachUserPage(t, func(name, source string) {
		n := countWords(fencedBlock.ReplaceAllStringFunc(withoutGeneratedPart(t, name, source), withoutListing))
		t.Logf("%6d %s", n, name)
		total += n
	})
	t.Logf("%6d in total", total)
	if total > budget {
		t.Errorf("got %d hand-written words, want at most %d; see docs/internals/writing.md", total, budget)
	}
}

func TestOverviewsStayShort(t *testing.T) {
	for name, limit := range map[string]int{"README.md": 700, "docs/stuck.md": 600} {
		if got := countWords(readFile(t, name)); got > limit {
			t.Errorf("%s has %d words, want at most %d", name, got, limit)
		}
	}
	for name, limit := range map[string]int{"docs/performance.md": 120, "ARCHITECTURE.md": 300} {
		if got := strings.Count(readFile(t, name), "\n"); got > limit {
			t.Errorf("%s has %d lines, want at most %d", name, got, limit)
		}
	}
}

func TestOnlyTheUpgradeGuideNamesReleases(t *testing.T) {
	var series []string
	for _, heading := range regexp.MustCompile(`(?m)^## (\d+\.\d+)\.\d+$`).FindAllStringSubmatch(readFile(t, "CHANGELOG.md"), -1) {
		series = append(series, regexp.QuoteMeta(heading[1]))
	}
	if len(series) == 0 {
		t.Fatal("CHANGELOG.md lists no release")
	}
	release := "(" + strings.Join(series, "|") + ")"
	history := regexp.MustCompile(`[^\d.]` + release + `\.(\d+|x)\b|(?i:release|version|Pawl|SDK)s?\s` + release + `\b|State\sversions?\s\d+`)
	check := func(name, source string) {
		for paragraph := range strings.SplitSeq(source, "\n\n") {
			if name == "upgrades.md" || !strings.ContainsAny(paragraph, "0123456789") {
				continue
			}
			if found := history.FindAllString(" "+paragraph, -1); found != nil {
				t.Errorf("%s mentions %q; move the history to upgrades.md or CHANGELOG.md", name, found)
			}
		}
	}
	eachUserPage(t, check)
	for _, name := range []string{"README.md", "ARCHITECTURE.md"} {
		check("../"+name, readFile(t, name))
	}
}
