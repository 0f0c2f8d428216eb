package main

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/builtin"
	"github.com/pawlhq/pawl/builtin/web"
	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/query"
	"github.com/pawlhq/pawl/fsm/search"
	"github.com/pawlhq/pawl/transport"
)

func TestEveryNodeServesTheConsoleAndTheManual(t *testing.T) {
	_, dev := startDev(t)
	servers, _ := startFleet(t, 1)
	for _, node := range slices.Concat(dev, servers.Addresses()) {
		for path, want := range map[string]string{"/": `id="console"`, "/docs": ">Manual</h1>", "/docs/tasks/wait": ">WAIT</h1>"} {
			res, err := http.Get("http://" + node + path)
			if err != nil {
				t.Fatal(err)
			}
			page, err := io.ReadAll(res.Body)
			res.Body.Close()
			if err != nil || !strings.Contains(string(page), want) {
				t.Errorf("%s%s: got %s, %v; want %s in it", node, path, res.Status, err, want)
			}
		}
	}
}

func TestPageOfSearchHasEveryField(t *testing.T) {
	page, err := os.ReadFile("../../docs/search.md")
	if err != nil {
		t.Fatal(err)
	}
	for of, fields := range map[string][]search.Named{"executions": search.Executions, "tasks": search.Tasks} {
		var got, want []string
		for _, row := range regexp.MustCompile("(?m)^\\| `(.*)` \\| (both|"+of+") \\|").FindAllSubmatch(page, -1) {
			got = append(got, strings.Split(string(row[1]), "`, `")...)
		}
		for _, f := range fields {
			want = append(want, f.Name)
		}
		slices.Sort(got)
		slices.Sort(want)
		if !slices.Equal(got, want) {
			t.Errorf("fields of %s: got %v, want %v", of, got, want)
		}
	}
}

func TestPageOfLimitsHasThoseOfTheCode(t *testing.T) {
	limits := map[string]string{
		"the input of a start, the output of a worker":         spellBytes(fsm.MaxPayload),
		"a request with a signal, a message or a verb":         spellBytes(fsm.MaxCommandBytes),
		"an input or output that expressions put together":     spellBytes(fsm.MaxPayload),
		"what the script of a SWITCH or JOIN gives":            spellBytes(fsm.MaxCommandBytes),
		"the answer of a model, a tool or another integration": spellBytes(web.SmallBody),
		"levels of JSON":                    spellCount(expr.MaxDepth),
		"the variables of an execution":     spellBytes(fsm.MaxVariables),
		"a name or an idempotency key":      spellBytes(fsm.MaxName),
		"the reason of a failure":           spellBytes(fsm.MaxReason),
		"log lines of a task":               spellCount(fsm.MaxLogLines),
		"a definition":                      spellBytes(def.MaxSource),
		"steps of a definition":             spellCount(def.MaxNodes),
		"tasks of a dynamic fork":           spellCount(def.MaxFork),
		"rounds of a loop":                  spellCount(fsm.MaxIterations),
		"levels of sub-workflows":           spellCount(fsm.MaxDepth),
		"unread messages of an execution":   spellCount(fsm.MaxMessages),
		"upgrades of an execution":          spellCount(fsm.MaxUpgrades),
		"priority":                          spellCount(fsm.MaxPriority),
		"the source of a script":            spellBytes(builtin.MaxSource),
		"seconds that a script runs":        spellCount(int(builtin.Limit.Seconds())),
		"a query":                           spellBytes(query.MaxLength),
		"conditions of a query":             spellCount(query.MaxTerms),
		"values of a query":                 spellCount(query.MaxValues),
		"levels of parentheses":             spellCount(query.MaxDepth),
		"words of a free text":              spellCount(query.MaxWords),
		"results of a page":                 spellCount(search.MaxPage),
		"executions of a bulk call":         spellCount(fsm.MaxBulk),
		"documents of one `Apply`":          spellCount(transport.MaxApplied),
		"task types of a worker's stream":   spellCount(fsm.MaxQueuesPerWorker),
		"nodes":                             spellCount(fsm.MaxMembers),
		"schedules":                         spellCount(fsm.MaxSchedules),
		"event handlers":                    spellCount(fsm.MaxHandlers),
		"actions of a handler":              spellCount(def.MaxActions),
		"webhooks":                          spellCount(fsm.MaxWebhooks),
		"listeners":                         spellCount(fsm.MaxListeners),
		"integrations":                      spellCount(fsm.MaxIntegrations),
		"versions of all schemas":           spellCount(fsm.MaxSchemas),
		"a schema":                          spellBytes(fsm.MaxSchema),
		"secrets":                           spellCount(fsm.MaxSettings),
		"a secret":                          spellBytes(fsm.MaxSetting),
		"messages that wait for a listener": spellCount(fsm.MaxNotices),
	}
	const path = "../../docs/limits.md"
	page, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	row := regexp.MustCompile(`(?m)^\| ([^|]+) \| \d[^|]*`)
	now := row.ReplaceAllStringFunc(string(page), func(got string) string {
		what := row.FindStringSubmatch(got)[1]
		want := fmt.Sprintf("| %s | %s ", what, limits[what])
		if limits[what] == "" || got != want && !*rewrite {
			t.Errorf("got %q, want %q", got, want)
		}
		delete(limits, what)
		return want
	})
	if len(limits) > 0 {
		t.Errorf("the page lacks %v", limits)
	}
	if *rewrite && !t.Failed() {
		if err := os.WriteFile(path, []byte(now), 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

func spellCount(n int) string {
	if n < 1000 {
		return fmt.Sprint(n)
	}
	return fmt.Sprintf("%s,%03d", spellCount(n/1000), n%1000)
}

func spellBytes(n int) string {
	switch {
	case n%(1<<20) == 0:
		return spellCount(n>>20) + " MiB"
	case n%(1<<10) == 0:
		return spellCount(n>>10) + " KiB"
	}
	return spellCount(n) + " bytes"
}
