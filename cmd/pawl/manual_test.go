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
	"github.com/pawlhq/pawl/cmd/pawl/internal/work"
	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/query"
	"github.com/pawlhq/pawl/fsm/search"
	"github.com/pawlhq/pawl/internal/recording"
	"github.com/pawlhq/pawl/internal/tracing"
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
		"Start input or worker output":                        spellBytes(fsm.MaxPayload),
		"Request with a signal, message or manual operation":  spellBytes(fsm.MaxCommandBytes),
		"Input or output after expression evaluation":         spellBytes(fsm.MaxPayload),
		"Script result of a SWITCH or JOIN":                   spellBytes(fsm.MaxCommandBytes),
		"Response of a model, tool or other integration":      spellBytes(web.SmallBody),
		"JSON nesting depth":                                  spellCount(expr.MaxDepth),
		"Variables of an execution":                           spellBytes(fsm.MaxVariables),
		"Name or execution key":                               spellBytes(fsm.MaxName),
		"Failure reason":                                      spellBytes(fsm.MaxReason),
		"Request payload or callback body":                    spellBytes(fsm.MaxRequestPayload),
		"Unanswered requests per execution":                   spellCount(fsm.MaxPendingRequests),
		"Requests that a function declares":                   spellCount(fsm.MaxDeclaredRequests),
		"URLs per callback":                                   spellCount(fsm.MaxCallbackTokens),
		"Log lines per task":                                  spellCount(fsm.MaxLogLines),
		"Definition size":                                     spellBytes(def.MaxSource),
		"Steps per definition":                                spellCount(def.MaxNodes),
		"Tasks per dynamic fork":                              spellCount(def.MaxFork),
		"Loop iterations":                                     spellCount(fsm.MaxIterations),
		"Sub-workflow nesting depth":                          spellCount(fsm.MaxDepth),
		"Unread messages and kept signals per execution":      spellCount(fsm.MaxMessages),
		"Size of these messages and signals":                  spellBytes(fsm.MaxMessageBytes),
		"Compensations per execution":                         spellCount(fsm.MaxCompensations),
		"Size of these compensations and their inputs":        spellBytes(fsm.MaxCompensationBytes),
		"Deduplication keys of signals per execution":         spellCount(fsm.MaxSignalKeys),
		"Start delay in years":                                spellCount(int(fsm.MaxStartDelay / (365 * 24 * 3_600_000))),
		"Payload of a signal from a function":                 spellBytes(fsm.MaxSendBytes),
		"Upgrades per execution":                              spellCount(fsm.MaxUpgrades),
		"Entity state size":                                   spellBytes(fsm.MaxEntityState),
		"Waiting calls per entity":                            spellCount(fsm.MaxEntityWaiters),
		"Methods per entity type":                             spellCount(fsm.MaxEntityMethods),
		"Builds per application":                              spellCount(fsm.MaxBuilds),
		"Functions and steps per build":                       spellCount(fsm.MaxBuildDeclarations),
		"Priority":                                            spellCount(fsm.MaxPriority),
		"Script size":                                         spellBytes(builtin.MaxSource),
		"Script run time in seconds":                          spellCount(int(builtin.Limit.Seconds())),
		"Policies":                                            spellCount(fsm.MaxPolicies),
		"Policy size":                                         spellBytes(fsm.MaxPolicyBytes),
		"Policies per task type":                              spellCount(fsm.MaxPoliciesOfType),
		"Task types or workflows per policy":                  spellCount(def.MaxPolicyTargets),
		"Task types and workflows of all policies":            spellCount(fsm.MaxPolicyTargets),
		"Overrides per policy":                                spellCount(def.MaxOverrides),
		"Key length":                                          spellBytes(fsm.MaxName),
		"Weight of a key":                                     spellCount(def.MaxWeight),
		"Results that a circuit breaker remembers":            spellCount(def.MaxBreakerResults),
		"Revisions per policy or task type":                   spellCount(fsm.MaxRevisions),
		"Keys per `ListKeys` call":                            spellCount(fsm.MaxPolicyKeys),
		"Holders and waiting tasks per deadlock search":       spellCount(fsm.MaxDeadlockSearch),
		"Query length":                                        spellBytes(query.MaxLength),
		"Conditions per query":                                spellCount(query.MaxTerms),
		"Values per query":                                    spellCount(query.MaxValues),
		"Nesting depth of parentheses":                        spellCount(query.MaxDepth),
		"Words per full-text search":                          spellCount(query.MaxWords),
		"Results per page":                                    spellCount(search.MaxPage),
		"Executions per bulk call":                            spellCount(fsm.MaxBulk),
		"Descendants per recording":                           spellCount(recording.MaxChildren),
		"Definitions, input and results of `definition test`": spellBytes(fsm.MaxCommandBytes),
		"Documents per `Apply` call":                          spellCount(transport.MaxApplied),
		"Task types per worker stream":                        spellCount(fsm.MaxQueuesPerWorker),
		"Nodes":                                               spellCount(fsm.MaxMembers),
		"Schedules":                                           spellCount(fsm.MaxSchedules),
		"Event handlers":                                      spellCount(fsm.MaxHandlers),
		"Actions per handler":                                 spellCount(def.MaxActions),
		"Webhooks":                                            spellCount(fsm.MaxWebhooks),
		"Listeners":                                           spellCount(fsm.MaxListeners),
		"Integrations":                                        spellCount(fsm.MaxIntegrations),
		"Schema versions in total":                            spellCount(fsm.MaxSchemas),
		"Schema size":                                         spellBytes(fsm.MaxSchema),
		"Secrets":                                             spellCount(fsm.MaxSettings),
		"Secret size":                                         spellBytes(fsm.MaxSetting),
		"Backlog of a listener":                               spellCount(fsm.MaxNotices),

		"Signals and detached requests per call of a strict method": spellCount(fsm.MaxStagedMessages),

		"Tool name":                        spellBytes(def.MaxToolName),
		"Tool description in code":         spellBytes(fsm.MaxToolDescription),
		"Tool schema in code":              spellBytes(fsm.MaxToolSchema),
		"MCP request":                      spellBytes(transport.MaxRequestBytes),
		"Requests in flight in `pawl mcp`": spellCount(work.MaxBridgedCalls),

		"Age of a trace in minutes":                              spellCount(int(fsm.MaxTraceAge / 60_000)),
		"Tasks of one execution in its trace":                    spellCount(fsm.MaxTraceTasks),
		"First tasks whose children and messages join the trace": spellCount(fsm.MaxTraceStarters),
		"Nesting depth of executions in a trace":                 spellCount(fsm.MaxTraceDepth),
		"Length of `tracestate`":                                 spellBytes(fsm.MaxTraceState),
		"Spans waiting for export":                               spellCount(tracing.MaxQueued),
		"Spans that a failover can repeat":                       spellCount(tracing.MaxUnmarked),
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
