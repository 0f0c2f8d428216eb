package main

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"path"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/cmd/pawl/internal/work"
	"github.com/pawlhq/pawl/internal/testwait"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// overOnePage is a number of executions that needs two requests.
const overOnePage = work.MaxIDs + 50

// startMany starts n executions of a definition.
func (d *desk) startMany(definition string, n int) {
	d.t.Helper()
	const senders = 50
	var wg sync.WaitGroup
	for first := range senders {
		wg.Go(func() {
			for i := first; i < n; i += senders {
				if _, err := d.cluster.Client.Executions().Start(d.t.Context(), &apiv1.StartExecutionRequest{Name: definition}); err != nil {
					d.t.Error(err)
				}
			}
		})
	}
	wg.Wait()
}

// count returns the number of executions that match a query.
func (d *desk) count(query string) int {
	res, err := d.cluster.Client.Executions().List(d.t.Context(), &apiv1.ListExecutionsRequest{Query: query, Limit: 1, Count: true})
	if err != nil {
		d.t.Error(err)
	}
	return int(res.GetTotal())
}

// intercept routes later commands through a proxy. The proxy calls before with the method of each ExecutionService
// request and its number among the requests of that method, from 1. It drops the request if before returns false.
// The returned function lists the methods so far.
func (d *desk) intercept(before func(method string, n int) bool) (methods func() []string) {
	var mu sync.Mutex
	var seen []string
	counts := map[string]int{}
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: d.node})
	s := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if method := path.Base(r.URL.Path); strings.Contains(r.URL.Path, "ExecutionService") {
			mu.Lock()
			counts[method]++
			n := counts[method]
			seen = append(seen, method)
			mu.Unlock()
			if !before(method, n) {
				<-r.Context().Done()
				return
			}
		}
		proxy.ServeHTTP(w, r)
	}))
	s.Config.Protocols = new(http.Protocols)
	s.Config.Protocols.SetHTTP1(true)
	s.Config.Protocols.SetUnencryptedHTTP2(true)
	s.Start()
	d.t.Cleanup(s.Close)
	d.t.Setenv("PAWL_ADDR", s.URL)
	d.t.Setenv("PAWL_DISCOVERY", "false")
	return func() []string {
		mu.Lock()
		defer mu.Unlock()
		return slices.Compact(slices.Clone(seen)) // The client repeats a request that is slow.
	}
}

// bulkOutput is the JSON output of a bulk command.
type bulkOutput struct {
	Results []struct {
		ExecutionID string
		Error       *struct{ Code string }
	}
	ExecutionIDs, UnknownExecutionIDs, NextCommands []string
	Position                                        string
	Summary                                         struct{ Done, AlreadyFinished, Rejected, Unknown, Left int }
}

// parseBulk checks that the output is one JSON document on one line, and that it names no execution twice.
func parseBulk(t *testing.T, r ran) (out bulkOutput) {
	t.Helper()
	if err := json.Unmarshal([]byte(r.out), &out); err != nil || strings.Count(r.out, "\n") != 1 {
		t.Fatalf("got %v and %d lines, want one JSON document\n%s", err, strings.Count(r.out, "\n"), r.errs)
	}
	seen := map[string]bool{}
	for _, result := range out.Results {
		if seen[result.ExecutionID] {
			t.Fatalf("got execution %s twice, want it once", result.ExecutionID)
		}
		seen[result.ExecutionID] = true
	}
	return out
}

func TestReleasedScriptReadsAllPagesAsOneDocument(t *testing.T) {
	d := newDesk(t)
	d.startMany("waits", overOnePage)
	dry := parseBulk(t, d.want(0, "execution pause --query def=waits --dry-run -o json"))
	if len(dry.ExecutionIDs) != overOnePage || len(dry.Results) != overOnePage || len(dry.NextCommands) != 1 {
		t.Errorf("got %d ids, %d results and the hints %q, want %d of each and one hint", len(dry.ExecutionIDs), len(dry.Results), dry.NextCommands, overOnePage)
	}
	if ids := strings.Fields(d.want(0, "execution pause --query def=waits --dry-run").out); !slices.Equal(ids, dry.ExecutionIDs) {
		t.Errorf("got %d words, want only the %d ids", len(ids), overOnePage)
	}
	d.want(0, "execution terminate "+dry.ExecutionIDs[0])
	const pause = "execution pause --query def=waits --request-id once -o json"
	for range 2 {
		r := d.want(cli.ExitFailed, pause, fmt.Sprintf("1 of %d executions were not paused", overOnePage))
		if out := parseBulk(t, r); len(out.Results) != overOnePage || out.Results[0].Error == nil || out.Results[1].Error != nil || out.Position == "" {
			t.Errorf("got %d results at position %q, want %d of which the first is rejected", len(out.Results), out.Position, overOnePage)
		}
	}
	table := d.want(cli.ExitFailed, "execution resume --query def=waits").out
	if strings.Count(table, "EXECUTION") != 1 || strings.Count(table, "\n") != 1+overOnePage {
		t.Errorf("got %d lines, want one heading and %d rows", strings.Count(table, "\n"), overOnePage)
	}
}

func TestBulkCancelWorksPageByPageAndIgnoresLaterExecutions(t *testing.T) {
	d := newDesk(t)
	const matches = 2*work.MaxIDs + 50
	d.startMany("waits", matches)
	var late sync.Once
	methods := d.intercept(func(method string, _ int) bool {
		if method == "Bulk" {
			late.Do(func() { d.startMany("waits", 3) })
		}
		return true
	})
	out := parseBulk(t, d.want(0, "execution cancel --query 'def = waits AND status = RUNNING' -o json"))
	if running := d.count("status = RUNNING"); out.Summary.Done != matches || running != 3 {
		t.Errorf("got %+v and %d running executions, want %d done and 3 running", out.Summary, running, matches)
	}
	if got, want := strings.Join(methods(), " "), "List Bulk List Bulk List Bulk"; got != want {
		t.Errorf("got the requests %s, want %s", got, want)
	}
}

func TestBulkRetryProcessesAnExecutionThatStillMatchesOnce(t *testing.T) {
	d := newForwardDesk(t)
	d.startMany("payout", overOnePage)
	testwait.Until(t, "all executions are stalled", func() bool { return d.count("stalledAt = wire") == overOnePage })
	methods := d.intercept(func(string, int) bool { return true })
	out := parseBulk(t, d.want(0, "execution retry --query stalledAt=wire -o json"))
	if len(out.Results) != overOnePage || d.count("stalledAt = wire") != overOnePage {
		t.Errorf("got %d results, want %d executions that are still stalled", len(out.Results), overOnePage)
	}
	if got, want := strings.Join(methods(), " "), "List Bulk List Bulk"; got != want {
		t.Errorf("got the requests %s, want %s", got, want)
	}
}

func TestBulkRetryAcceptsAnExecutionThatFinishedAfterItsSelection(t *testing.T) {
	d := newForwardDesk(t)
	d.stall("payout", "a", "b")
	var finish sync.Once
	d.intercept(func(method string, _ int) bool {
		if method == "Bulk" {
			finish.Do(func() {
				d.want(0, `execution resolve $a --call wire --result '"paid"'`)
				d.untilStatus("$a", "COMPLETED")
			})
		}
		return true
	})
	d.want(0, "execution retry --query stalledAt=wire", "$a  already finished", "$b  retried", "1 retried, 1 already finished")
	// The execution was finished before these commands selected it.
	d.want(cli.ExitFailed, "execution retry --query def=payout", "$a  conflict")
	d.want(cli.ExitFailed, "execution retry $a $b", "$a  conflict")
}

// interruptAt runs a command, and interrupts it while the nth request of a method is in flight.
func (d *desk) interruptAt(method string, n int, line string) ran {
	ctx, interrupt := context.WithCancel(d.t.Context())
	defer interrupt()
	d.intercept(func(m string, number int) bool {
		if m != method || number != n {
			return true
		}
		interrupt()
		return false
	})
	return inProcess(ctx, d.words(line)...)
}

func TestInterruptedBulkCommandReportsOnlyTheRequestInFlightAsUnknown(t *testing.T) {
	d := newDesk(t)
	d.startMany("waits", overOnePage)
	const pause = "execution pause --query 'def = waits AND status = RUNNING'"
	r := d.interruptAt("Bulk", 1, pause+" -o json")
	out := parseBulk(t, r)
	if s := out.Summary; r.code != cli.ExitUnknown || s.Done != 0 || s.Unknown != work.MaxIDs || len(out.UnknownExecutionIDs) != s.Unknown || s.Left != 50 {
		t.Errorf("got exit code %d and %+v, want %d unknown and 50 left", r.code, s, work.MaxIDs)
	}
	d.want(0, pause)
	if got := d.count("status = PAUSED"); got != overOnePage {
		t.Errorf("got %d paused executions after the repetition, want %d", got, overOnePage)
	}
}

func TestInterruptedForcedCancelReportsWhatIsDoneUnknownAndLeft(t *testing.T) {
	d := newDesk(t)
	d.startMany("waits", 5)
	ids := d.want(0, "execution list -q def=waits").out
	r := d.interruptAt("Cancel", 1, "execution cancel --force "+strings.Join(strings.Fields(ids), " "))
	if r.code != cli.ExitUnknown || !strings.Contains(r.errs, "interrupted: 0 canceled, 1 unknown, 4 left") || !strings.Contains(r.out, strings.Fields(ids)[0]+"  unknown") {
		t.Errorf("got exit code %d and\n%s%swant the first execution as unknown, and 4 left", r.code, r.out, r.errs)
	}
	d.startMany("waits", 95)
	if out := parseBulk(t, d.want(0, "execution cancel --force --query status=RUNNING -o json")); out.Summary.Done != 100 || d.count("status = RUNNING") != 0 {
		t.Errorf("got %+v, want 100 done", out.Summary)
	}
}

func TestForcedDeleteIncludesTheChildThatAnEarlierPageTerminates(t *testing.T) {
	d := newDesk(t)
	d.startMany("waits", work.MaxIDs-1)
	d.want(0, "execution start parent")
	d.until("execution list def=order", "RUNNING")
	d.want(0, "execution delete --force --query status=RUNNING")
	if got := d.count(""); got != 0 {
		t.Errorf("got %d remaining executions, want 0", got)
	}
}
