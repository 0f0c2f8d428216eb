package workload

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pawlhq/pawl/jepsen/judge"
	"github.com/pawlhq/pawl/jepsen/seed"
	"github.com/pawlhq/pawl/sdk/sdktest"
)

// addExecution adds an execution of a key. Each task is written as "started ended [status [polls]]", and was
// scheduled at time 1.
func addExecution(h *History, key, status string, tasks ...string) string {
	s := judge.Seen{Execution: fmt.Sprint("e", len(h.Seen)), Status: status}
	for i, text := range tasks {
		t := judge.SeenTask{ID: fmt.Sprint(s.Execution, ".", i), Status: "COMPLETED", Polls: 1, Scheduled: 1}
		_, _ = fmt.Sscan(text, &t.Started, &t.Ended, &t.Status, &t.Polls) // The last fields are optional.
		s.Tasks = append(s.Tasks, t)
	}
	h.Seen, h.Ops = append(h.Seen, s), append(h.Ops, Op{Do: doPlan, Of: s.Execution, Value: key})
	return s.Execution
}

// addRevisions adds revisions, each written as "number time concurrency rate". The large tenant has twice the limits.
func addRevisions(h *History, revisions string) {
	for text := range strings.SplitSeq(revisions, ",") {
		var r tenantRevision
		_, _ = fmt.Sscan(text, &r.Number, &r.At, &r.Concurrency, &r.Rate.Limit) // A mistake fails the test's case.
		large := tenantLimits{Concurrency: 2 * r.Concurrency}
		large.Rate.Limit = 2 * r.Rate.Limit
		r.Overrides = map[string]tenantLimits{largeTenant: large}
		h.Ops = append(h.Ops, Op{Do: doRevision, Value: asJSON(r)})
	}
}

func wantViolation(t *testing.T, name string, f Finding, want string) {
	t.Helper()
	if got := strings.Join(f.Broken, "; "); !strings.Contains(got, want) || want == "" && got != "" {
		t.Errorf("%s: got the violations %q, want %q", name, got, want)
	}
}

func TestTenantLimitChecker(t *testing.T) {
	for name, c := range map[string]struct{ key, revisions, tasks, want string }{
		"one after the other":      {mediumTenant, "1 0 1 9", "10 20,20 30", ""},
		"two at once":              {mediumTenant, "1 0 1 9", "10 21,20 30", "had 2 leases"},
		"override":                 {largeTenant, "1 0 1 9", "10 30,20 30", ""},
		"above the override":       {largeTenant, "1 0 1 9", "10 30,20 30,20 30", "had 3 leases"},
		"returned lease":           {mediumTenant, "1 0 1 9", "10 50 COMPLETED 2,20 30", ""},
		"lowered while running":    {mediumTenant, "1 0 2 9,2 25 1 9", "10 40,20 40", ""},
		"lowered at the lease":     {mediumTenant, "1 0 2 9,2 20 1 9", "10 40,20 40", ""},
		"lowered before the lease": {mediumTenant, "1 0 2 9,2 19 1 9", "10 40,20 40", "had 2 leases"},
		"raised after the lease":   {mediumTenant, "1 0 1 9,2 21 2 9", "10 40,20 40", "had 2 leases"},
		"unrecorded revision":      {mediumTenant, "1 0 1 9,3 50 1 9", "10 40,20 40", ""},
		"full window":              {mediumTenant, "1 0 9 2", "10 11,20 21,1010 1011", ""},
		"above the rate":           {mediumTenant, "1 0 9 2", "10 11,20 21,1009 1011", "got 3 leases"},
		"rate was higher":          {mediumTenant, "1 0 9 3,2 15 9 2", "10 11,20 21,1009 1011", ""},
	} {
		h := &History{}
		addRevisions(h, c.revisions)
		addExecution(h, c.key, "COMPLETED", strings.Split(c.tasks, ",")...)
		wantViolation(t, name, checkTenantLimits(h), c.want)
	}
}

func TestFairnessChecker(t *testing.T) {
	for name, c := range map[string]struct {
		overtakes               int
		revisions, status, want string
	}{
		"short wait":           {2 * maxOvertakes, "1 0 9 99", "COMPLETED", ""},
		"long wait":            {2*maxOvertakes + 1, "1 0 9 99", "COMPLETED", "got 7 leases"},
		"recount while queued": {2*maxOvertakes + 1, "1 0 9 99,2 5 9 99", "COMPLETED", ""},
		"never finished":       {0, "1 0 9 99", "RUNNING", "is RUNNING"},
	} {
		h := &History{}
		addRevisions(h, c.revisions)
		addExecution(h, largeTenant, "COMPLETED", append(slices.Repeat([]string{"10 20"}, c.overtakes), "1 5", "30 40")...)
		addExecution(h, smallTenant+"1", c.status, "30 40")
		wantViolation(t, name, checkFairness(h), c.want)
	}
}

func TestBreakerCheckers(t *testing.T) {
	const tripped = "10 80 FAILED,10 90 FAILED,10 100 FAILED,"
	for name, c := range map[string]struct{ tasks, probes, failed string }{
		"one probe closes it":      {tripped + "100 110 FAILED,1100 1120,1120 1130,1120 1130", "", "is FAILED"},
		"lease while open":         {tripped + "1099 1120", "999 ms after the breaker", "is FAILED"},
		"two probes":               {tripped + "1100 1120,1100 1120", "while probe", "is FAILED"},
		"first probe hangs":        {tripped + "1100 4000 TIMED_OUT,2100 2120", "", ""},
		"first probe is returned":  {tripped + "1100 1150 COMPLETED 2,1110 1120", "", "is FAILED"},
		"probe fails":              {tripped + "1100 1120 FAILED,2120 2130", "", "is FAILED"},
		"lease after failed probe": {tripped + "1100 1120 FAILED,2119 2130", "999 ms after probe", "is FAILED"},
		"outdated probe fails":     {tripped + "1100 4000 FAILED,2100 2120 FAILED,4120 4130", "", "is FAILED"},
		"failures far apart":       {"10 80 FAILED,10 90 FAILED,10 2090 FAILED,2100 2110", "", ""},
		"success before the trip":  {tripped + "10 95,110 120", "", ""},
		"lost lease before a trip": {tripped + "10 95 TIMED_OUT,110 120", "", ""},
	} {
		h := &History{}
		addExecution(h, "provider", "FAILED", strings.Split(c.tasks, ",")...)
		wantViolation(t, name, checkProbes(h), c.probes)
		wantViolation(t, name, checkOutagesAreSurvived(h), c.failed)
	}
}

func TestBurstCheckers(t *testing.T) {
	for name, c := range map[string]struct {
		secondFrom               int64 // The first start was acknowledged at 10.
		third                    Outcome
		status, task, last, once string
	}{
		"both complete":       {20, Refused, "COMPLETED", "200 300", "", ""},
		"both run together":   {20, Refused, "COMPLETED", "199 300", "", "together for 1 ms"},
		"last is canceled":    {20, Refused, "TERMINATED", "200 300", "is TERMINATED", ""},
		"concurrent starts":   {5, Refused, "TERMINATED", "200 300", "", ""},
		"unknown later start": {20, Unknown, "TERMINATED", "200 300", "", ""},
	} {
		h := &History{}
		first, second := addExecution(h, "k", "COMPLETED", "100 200"), addExecution(h, "k", c.status, c.task)
		h.Ops = []Op{
			{Do: doBurst, Value: "k", Of: first, To: 10, Outcome: Done},
			{Do: doBurst, Value: "k", Of: second, From: c.secondFrom, To: 30, Outcome: Done},
			{Do: doBurst, Value: "k", From: 40, To: 50, Outcome: c.third},
		}
		wantViolation(t, name, checkLastStarts(h), c.last)
		wantViolation(t, name, checkOneAtATime(h), c.once)
	}
}

func TestPolicyWorkloadsKeepTheirGuarantees(t *testing.T) {
	seed.SkipIfShort(t)
	c := sdktest.Start(t, 1)
	r := &Run{Addresses: []string{c.Address(0)}, Kinds: []string{tenants.name, breakers.name, bursts.name}, Seed: 1, HTTP: c.HTTPClient("")}
	load, stop := context.WithTimeout(t.Context(), 3*time.Second)
	defer stop()
	h, err := r.Drive(t.Context(), load)
	if err != nil {
		t.Fatal(err)
	}
	found, err := h.Judge(r.Kinds, nil)
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range found {
		t.Run(f.Workload, func(t *testing.T) {
			if t.Logf("%s: %d checked, %s", f.Promise, f.Checked, f.Note); len(f.Broken) > 0 {
				t.Errorf("got the violations %q, want none", f.Broken)
			}
		})
	}
}
