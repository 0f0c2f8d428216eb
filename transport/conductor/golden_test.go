package conductor_test

import (
	"bytes"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/sdk/sdktest"
)

var rewrite = flag.Bool("rewrite", false, "record the answers in testdata anew")

// released are the figures that version 0.1 has; those of the node itself differ from run to run.
var released = regexp.MustCompile(`(?m)^.*pawl_(workflows|tasks_waiting|tasks_leased|late_task_updates_total)\b.*\n`)

// exchange is a request and the answer to it, as testdata has them.
type exchange struct {
	notes   []string // lines before it
	request string   // method and path
	body    string
	answer  string
}

// TestAnswers sends the requests in testdata to a real node and compares its answers with
// those recorded. Ids are numbered as they appear, and <1> in a request stands for the
// first. Every answer has to be what the document at /api-docs promises.
func TestAnswers(t *testing.T) {
	files, err := filepath.Glob("testdata/*.txt")
	if err != nil || len(files) == 0 {
		t.Fatal("no testdata: ", err)
	}
	for _, name := range files {
		t.Run(strings.TrimSuffix(filepath.Base(name), ".txt"), func(t *testing.T) {
			t.Parallel()
			c := sdktest.Start(t, 1)
			play(t, name, "http://"+c.Address(0))
		})
	}
}

func play(t *testing.T, name, url string) {
	raw, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	promised := readDocument(t, url)
	var seen ids
	var out strings.Builder
	for _, x := range parseExchanges(string(raw)) {
		got := seen.hide(promised.send(t, url, seen.fill(x.request), strings.TrimSuffix(seen.fill(x.body), "\n")))
		if got != x.answer && !*rewrite {
			t.Errorf("%s %s\ngot\n%s\nwant\n%s", x.request, x.body, got, x.answer)
		}
		for _, line := range x.notes {
			fmt.Fprintln(&out, line)
		}
		fmt.Fprintf(&out, "> %s\n%s%s\n\n", x.request, x.body, got)
	}
	if *rewrite {
		if err := os.WriteFile(name, []byte(strings.TrimRight(out.String(), "\n")+"\n"), 0o644); err != nil {
			t.Fatal(err)
		}
	}
}

// parseExchanges reads lines of notes (#), a request (>), its body, and the answer (<) up to
// an empty line.
func parseExchanges(text string) (all []exchange) {
	for part := range strings.SplitSeq(text, "\n\n") {
		var x exchange
		at := &x.body
		for line := range strings.Lines(strings.Trim(part, "\n") + "\n") {
			switch {
			case strings.HasPrefix(line, "#") && x.request == "":
				x.notes = append(x.notes, strings.TrimSuffix(line, "\n"))
				continue
			case strings.HasPrefix(line, "> ") && x.request == "":
				x.request = strings.TrimSpace(line[2:])
				continue
			case strings.HasPrefix(line, "< "):
				at = &x.answer
			}
			*at += line
		}
		x.answer = strings.TrimSuffix(x.answer, "\n")
		all = append(all, x)
	}
	return all
}

// ids numbers what differs from run to run.
type ids struct{ known []string }

var (
	idText   = regexp.MustCompile(`[0-9a-f]{8}-[0-9a-f]{4}-8[0-9a-f]{3}-[0-9a-f]{4}-[0-9a-f]{12}`)
	timeText = regexp.MustCompile(`\b1[789]\d{11}\b|\b20\d\d-\d\d-\d\dT[0-9:.]+Z`)
	varied   = regexp.MustCompile(`("(?:lease|executionTime|queueWaitTime|instance|node)": )("[^"]*"|\d+)`)
	stepKey  = regexp.MustCompile(`("idempotencyKey": ")` + idText.String())
	numbered = regexp.MustCompile(`<(\d+)>`)
)

func (s *ids) hide(text string) string {
	text = stepKey.ReplaceAllString(text, "$1<key>")
	text = idText.ReplaceAllStringFunc(text, func(id string) string {
		for i, known := range s.known {
			if known == id {
				return fmt.Sprintf("<%d>", i+1)
			}
		}
		s.known = append(s.known, id)
		return fmt.Sprintf("<%d>", len(s.known))
	})
	text = timeText.ReplaceAllString(text, "<time>")
	return varied.ReplaceAllString(text, "$1<varies>")
}

func (s *ids) fill(text string) string {
	return numbered.ReplaceAllStringFunc(text, func(n string) string {
		var i int
		if _, err := fmt.Sscanf(n, "<%d>", &i); err != nil || i > len(s.known) {
			return n
		}
		return s.known[i-1]
	})
}

// shown writes an answer as testdata has it: JSON indented, with all that it says.
func shown(resp *http.Response, body []byte) string {
	kind := resp.Header.Get("Content-Type")
	text := strings.TrimSpace(fmt.Sprintf("< %d %s", resp.StatusCode, kind))
	if strings.HasPrefix(kind, "application/json") {
		var b bytes.Buffer
		if err := json.Indent(&b, body, "", "  "); err != nil {
			return text + "\nNOT JSON: " + string(body)
		}
		body = b.Bytes()
	}
	if strings.HasPrefix(kind, "text/plain; version=") {
		body = bytes.Join(released.FindAll(body, -1), nil)
	}
	if len(body) == 0 {
		return text
	}
	return text + "\n" + strings.TrimSuffix(string(body), "\n")
}

func exchangeOver(t *testing.T, r *http.Request) (*http.Response, []byte) {
	t.Helper()
	resp, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	return resp, body
}
