package meter

import (
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"
)

var rewrite = flag.Bool("rewrite", false, "write docs/metrics.md from the table")

const (
	pagePath = "../docs/metrics.md"
	// tables is the heading after which the page is generated from the code.
	tables = "\n## All metrics\n"
)

func TestPageHasTheTable(t *testing.T) {
	page, err := os.ReadFile(pagePath)
	if err != nil {
		t.Fatal(err)
	}
	head, _, found := strings.Cut(string(page), tables)
	if !found {
		t.Fatalf("%s has no heading %q", pagePath, tables)
	}
	known := map[string]bool{NamespaceLabel: true}
	b := strings.Builder{}
	b.WriteString(head + tables)
	for _, p := range Parts() {
		fmt.Fprintf(&b, "\n### %s\n\n", p.Title)
		if p.Note != "" {
			b.WriteString(p.Note + "\n\n")
		}
		b.WriteString("| name | type | labels | |\n|---|---|---|---|\n")
		for _, f := range p.Figures {
			known[f.Name] = true
			fmt.Fprintf(&b, "| `%s` | %s | %s | %s |\n", f.Name, f.Kind, strings.Join(f.Labels, ", "), f.Help)
		}
	}
	for _, word := range strings.FieldsFunc(head, func(r rune) bool { return r != '_' && (r < 'a' || r > 'z') }) {
		name := word
		for _, part := range []string{"_bucket", "_sum", "_count"} {
			name = strings.TrimSuffix(name, part)
		}
		if strings.HasPrefix(word, "pawl_") && !known[name] {
			t.Errorf("%s names %s, which is no figure", pagePath, word)
		}
	}
	switch {
	case b.String() == string(page):
	case *rewrite:
		if err := os.WriteFile(pagePath, []byte(b.String()), 0o600); err != nil {
			t.Fatal(err)
		}
	default:
		t.Errorf("%s is not what the table says; go test ./meter -rewrite", pagePath)
	}
}
