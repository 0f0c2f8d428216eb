package main

import (
	"context"
	"encoding/json"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/itchyny/gojq"

	"github.com/pawlhq/pawl/internal/testwait"
	"github.com/pawlhq/pawl/sdk"
)

// billingApp charges once a day, and keeps a credit in an entity.
type billingApp struct {
	*desk
	declarations []pawl.Declaration

	mu      sync.Mutex
	charges []string // the scheduled time of each charge
}

func newBillingApp(d *desk) *billingApp {
	a := &billingApp{desk: d}
	charge := pawl.NewStep("charge-period", func(_ context.Context, period string) (bool, error) {
		a.mu.Lock()
		defer a.mu.Unlock()
		a.charges = append(a.charges, period)
		return true, nil
	})
	bill := pawl.NewFunction("bill", func(c *pawl.Context, _ struct{}) (bool, error) {
		return charge.Call(c, pawl.Now(c).UTC().Format(time.DateOnly))
	}, pawl.Cron("daily", "0 12 * * *"))
	spend := pawl.NewMethod(pawl.NewEntity[counterState]("Account"), "spend", func(_ *pawl.Context, s *counterState, in counterState) (int, error) {
		s.N += in.N
		return s.N, nil
	})
	a.declarations = []pawl.Declaration{charge, bill, spend}
	return a
}

// serve starts a worker, and returns when it has registered its code. stop shuts it down.
func (a *billingApp) serve(namespace string) (stop func()) {
	c, err := a.cluster.Dial(pawl.WithNamespace(namespace))
	if err != nil {
		a.t.Fatal(err)
	}
	w := pawl.NewWorker(c)
	w.Add(a.declarations...)
	ctx, cancel := context.WithCancel(context.Background())
	stopped := make(chan error, 1)
	go func() { stopped <- w.Run(ctx) }()
	stop = sync.OnceFunc(func() {
		cancel()
		if err := <-stopped; err != nil {
			a.t.Errorf("the worker of %s: %v", namespace, err)
		}
	})
	a.t.Cleanup(stop)
	a.until("worker list --namespace "+namespace, "charge-period")
	return stop
}

// passDay skips one day, and waits until the application has made a number of charges in total.
func (a *billingApp) passDay(total int) {
	a.cluster.Advance(24 * time.Hour)
	testwait.Until(a.t, "the charge of the day", func() bool {
		a.mu.Lock()
		defer a.mu.Unlock()
		return len(a.charges) >= total
	})
}

// pipe runs a line of the form "pawl ... | jq -r FILTER | pawl ...", or a single command, and returns its output.
func (d *desk) pipe(line string) (out string) {
	for command := range strings.SplitSeq(line, " | ") {
		args := d.words(command)
		if args[0] == "jq" {
			out = d.rawJQ(args[len(args)-1], out)
			continue
		}
		r := runPawl(d.t, nil, out, args[1:]...)
		if out = r.out; r.code != 0 {
			d.t.Fatalf("%s: exit code %d\n%s", command, r.code, r.errs)
		}
	}
	return out
}

// rawJQ returns the first result of a filter, as "jq -r" prints it.
func (d *desk) rawJQ(filter, input string) string {
	var document any
	query, err := gojq.Parse(filter)
	if err != nil || json.Unmarshal([]byte(input), &document) != nil {
		d.t.Fatalf("jq %s: %v for the input %s", filter, err, input)
	}
	result, _ := query.Run(document).Next()
	if text, ok := result.(string); ok {
		return text
	}
	text, _ := gojq.Marshal(result) // It never fails.
	return string(text)
}

func TestProcedureForLeavingTheDefaultNamespace(t *testing.T) {
	page, err := os.ReadFile("../../docs/namespaces.md")
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(page), "## Move an application")
	section, _, _ = strings.Cut(section, "\n## ")
	steps := strings.Split(blocks(section)["sh"][0], "# ")[1:]
	if len(steps) != 5 {
		t.Fatalf("the page has commands for %d steps, want 5", len(steps))
	}
	a := newBillingApp(newDesk(t))
	run := func(step string) (out string) {
		for _, line := range strings.Split(strings.TrimSpace(step), "\n")[1:] {
			out += a.pipe(line)
		}
		return out
	}
	stopOld := a.serve("default")
	a.want(0, "retention set --age 7y")
	a.want(0, `entity call Account a-1 spend -i '{"n":30}'`)
	a.passDay(1)
	a.document("execution start waits")

	run(steps[0])
	run(steps[1])
	if open := run(steps[2]); !strings.Contains(open, a.vars["executionId"]) {
		t.Errorf("got %q, want the open execution", open)
	}
	a.want(0, "execution terminate $executionId")
	testwait.Until(t, "no execution is open", func() bool { return run(steps[2]) == "" })
	stopOld()
	run(steps[3])
	a.serve("billing")
	run(steps[4])

	a.want(0, `entity call Account a-1 spend -i '{"n":12}' --namespace billing`, `{"result":42}`)
	if got, want := a.want(0, "retention list --namespace billing").out, a.want(0, "retention list").out; got != want {
		t.Errorf("got the retention rules\n%swant\n%s", got, want)
	}
	a.serve("default") // A forgotten worker must not revive the old trigger.
	a.passDay(2)
	a.passDay(3)
	if started := strings.Fields(a.want(0, "execution list --definition bill -q").out); len(started) != 1 {
		t.Errorf("got %d runs in the default namespace, want only the one before the move", len(started))
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if days := slices.Compact(slices.Clone(a.charges)); len(a.charges) != 3 || len(days) != 3 {
		t.Errorf("got charges on %q, want one on each of 3 days", a.charges)
	}
}
