package manual

import (
	"regexp"
	"strings"
	"testing"
)

func TestAdjacentLanguageSectionsBecomeTabs(t *testing.T) {
	p, err := render("a.md", []byte("# A\n\n### Python\n\none\n\n#### Detail\n\n### Go\n\ntwo\n\n### Other\n\n### Go\n\nalone\n\n"+
		"## B\n\n### TypeScript\n\n### Go\n\nlast\n"))
	if err != nil {
		t.Fatal(err)
	}
	outline := regexp.MustCompile(`</?(div|details)[^>]*>|<summary>\w+|id="[^"]*"|<p>\w+`)
	got := strings.Join(outline.FindAllString(string(p.Body), -1), " ")
	want := `id="a" <div class="tabs"> <details name="tabs.0" open> <summary>Python id="python" <p>one id="detail" </details> ` +
		`<details name="tabs.0"> <summary>Go id="go" <p>two </details> </div> id="other" id="go-1" <p>alone id="b" ` +
		`<div class="tabs"> <details name="tabs.2" open> <summary>TypeScript id="typescript" </details> ` +
		`<details name="tabs.2"> <summary>Go id="go-2" <p>last </details> </div>`
	if got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
	if found, _ := search(p.passages, "two"); len(found) != 1 || found[0].Address != "/docs/a#go" {
		t.Errorf("got the search results %+v, want the second tab", found)
	}
}
