package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	pawl "github.com/pawlhq/pawl/sdk"
	"github.com/pawlhq/pawl/sdk/sdktest"
)

// approvalForm describes a wait for "stop" and "go". If Early is set, both waits are open before their signals arrive.
type approvalForm struct{ Race, Early bool }

// orderedApproval declares a function that returns the name of the winning signal after the signal "end".
func orderedApproval(opts ...pawl.FunctionOption) *pawl.Function[approvalForm, string] {
	return pawl.NewFunction("ordered_approval", func(c *pawl.Context, form approvalForm) (winner string, err error) {
		if !form.Early {
			pawl.After(c, time.Hour).Must()
		}
		waits := []*pawl.Future[string]{pawl.Receive[string](c, "stop"), pawl.Receive[string](c, "go")}
		if form.Early {
			pawl.After(c, time.Hour).Must()
		}
		if form.Race {
			_, winner, err = pawl.Race(c, func(*pawl.Context) (string, error) { return waits[0].Get() }, func(*pawl.Context) (string, error) { return waits[1].Get() })
		} else {
			winner, err = waits[pawl.Select(c, waits[0], waits[1])].Get()
		}
		pawl.Receive[string](c, "end").Must()
		return winner, err
	}, opts...)
}

func sendAndSkip(t *testing.T, c *sdktest.Cluster, run *pawl.Execution[string], names string) {
	t.Helper()
	c.Skip(time.Second)
	for name := range strings.FieldsSeq(names) {
		if err := pawl.NewSignal[string](name).Send(t.Context(), run, name); err != nil {
			t.Fatal(err)
		}
	}
	c.Skip(2 * time.Hour)
}

func TestMessageOrderSelectsTheWinnerAndEndsTheWarning(t *testing.T) {
	for order, want := range map[string]string{"": "go, 1 warnings", "arrival": "go, 0 warnings", "code": "stop, 0 warnings"} {
		t.Run(order, func(t *testing.T) {
			c, f := sdktest.Start(t, 1), orderedApproval()
			if order != "" {
				f = orderedApproval(pawl.MessageOrder(order))
			}
			client, log := (&site{Cluster: c, t: t}).dialWithLog()
			w := pawl.NewWorker(client)
			w.Add(f)
			c.Work(w)
			for _, form := range []approvalForm{{}, {Race: true}, {Race: true, Early: true}} {
				run := sdktest.Begin(c, f, form)
				sendAndSkip(t, c, run, "go stop end")
				winner, err := sdktest.Wait(c, run)
				if got := fmt.Sprint(winner, ", ", strings.Count(log.String(), "received=go overtaken=stop"), " warnings"); got != want || err != nil {
					t.Errorf("%+v: got %q and %v, want %q", form, got, err, want)
				}
			}
		})
	}
}

func TestCheckWarnsOnlyIfTheMessageOrdersHaveDifferentWinners(t *testing.T) {
	served := orderedApproval(pawl.MessageOrder("arrival"))
	c := sdktest.Serve(t, sdktest.Only(served))
	client, log := (&site{Cluster: c, t: t}).dialWithLog()
	for _, form := range []approvalForm{{}, {Early: true}, {Race: true}, {Race: true, Early: true}} {
		for _, sent := range []string{"go stop", "stop go", "go"} {
			run := sdktest.Begin(c, served, form)
			if sendAndSkip(t, c, run, sent); sent == "go" {
				sendAndSkip(t, c, run, "stop")
			}
			log.Reset()
			if findings, err := pawl.Check(t.Context(), client, "", orderedApproval()); len(findings) > 0 || err != nil {
				t.Fatalf("got %v and %v, want no findings", findings, err)
			}
			if got, want := strings.Contains(log.String(), "MessageOrder"), sent == "go stop" && (form.Race || !form.Early); got != want {
				t.Errorf("%+v, %s: got the log %q, want a warning: %t", form, sent, log, want)
			}
			sendAndSkip(t, c, run, "end")
		}
	}
}

const upgradeWarning = "new executions will take the oldest message"

func TestCheckWarnsOfSeveralMessageNamesOnlyInCodeOrder(t *testing.T) {
	for order, want := range map[string]int{"arrival": 0, "code": 1} {
		served := orderedApproval(pawl.MessageOrder(order))
		c := sdktest.Serve(t, sdktest.Only(served))
		client, log := (&site{Cluster: c, t: t}).dialWithLog()
		for _, form := range []approvalForm{{}, {Early: true}, {Race: true}, {Race: true, Early: true}} {
			for _, sent := range []string{"", "stop", "go", "go stop"} {
				run := sdktest.Begin(c, served, form)
				sendAndSkip(t, c, run, sent)
				log.Reset()
				for _, f := range []*pawl.Function[approvalForm, string]{served, orderedApproval()} {
					if findings, err := pawl.Check(t.Context(), client, "", f); len(findings) > 0 || err != nil {
						t.Fatalf("got %v and %v, want no findings", findings, err)
					}
				}
				if strings.Count(log.String(), upgradeWarning) != want {
					t.Errorf("%s, %+v, %q: got the log %q, want %d warnings", order, form, sent, log, want)
				}
				sendAndSkip(t, c, run, "stop end")
			}
		}
	}
}

func TestOneMessageNameBesideATimerCausesNoWarningInCodeOrder(t *testing.T) {
	remind := func(c *pawl.Context, _ struct{}) (string, error) {
		pawl.Select(c, pawl.Receive[string](c, "a"), pawl.After(c, time.Minute))
		_, _, err := pawl.Race(c,
			func(c *pawl.Context) (string, error) { return pawl.Receive[string](c, "b").Get() },
			func(c *pawl.Context) (string, error) { pawl.After(c, time.Minute).Must(); return "", nil })
		return pawl.Receive[string](c, "end").Must(), err
	}
	served := pawl.NewFunction("remind_in_code_order", remind, pawl.MessageOrder("code"))
	c := sdktest.Serve(t, sdktest.Only(served))
	client, log := (&site{Cluster: c, t: t}).dialWithLog()
	for _, sent := range []string{"", "a b"} {
		sendAndSkip(t, c, sdktest.Begin(c, served, struct{}{}), sent)
	}
	findings, err := pawl.Check(t.Context(), client, "", pawl.NewFunction("remind_in_code_order", remind))
	if len(findings) > 0 || err != nil || strings.Contains(log.String(), "MessageOrder") {
		t.Errorf("got %v, %v and the log %q, want no findings and no warning", findings, err, log)
	}
}

func TestWorkerWarnsOnceWhenItContinuesExecutionsInCodeOrder(t *testing.T) {
	old := orderedApproval(pawl.MessageOrder("code"))
	c := sdktest.Serve(t, sdktest.Only(old))
	client, log := (&site{Cluster: c, t: t}).dialWithLog()
	runs := []*pawl.Execution[string]{sdktest.Begin(c, old, approvalForm{}), sdktest.Begin(c, old, approvalForm{})}
	c.Skip(time.Second)
	w := pawl.NewWorker(client)
	w.Add(orderedApproval())
	c.Work(w)
	for _, run := range runs {
		for _, name := range []string{"go", "stop", "end"} {
			if err := pawl.NewSignal[string](name).Send(t.Context(), run, name); err != nil {
				t.Fatal(err)
			}
		}
	}
	for _, run := range runs {
		if winner, err := sdktest.Wait(c, run); winner != "stop" || err != nil {
			t.Errorf("got %q and %v, want stop", winner, err)
		}
	}
	if strings.Count(log.String(), upgradeWarning) != 1 {
		t.Errorf("got the log %q, want one warning", log)
	}
}

// The kit writes to standard error, so the test runs its own binary.
func TestKitPrintsTheMessageOrderWarningOfAPassingTest(t *testing.T) {
	const child = "E2E_MESSAGE_ORDER_CHILD"
	if os.Getenv(child) != "" {
		f := orderedApproval()
		c := sdktest.Serve(t, sdktest.Only(f))
		sendAndSkip(t, c, sdktest.Begin(c, f, approvalForm{}), "go stop end")
		return
	}
	cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
	cmd.Env = append(os.Environ(), child+"=1")
	if output, err := cmd.CombinedOutput(); strings.Count(string(output), "received=go overtaken=stop") != 1 || err != nil {
		t.Errorf("got %q and %v, want one warning and a test that passes", output, err)
	}
}

func TestUnknownMessageOrderIsRefused(t *testing.T) {
	defer func() {
		if got, want := fmt.Sprint(recover()), `MessageOrder is "fifo"; use "arrival" or "code"`; !strings.Contains(got, want) {
			t.Errorf("got the panic %q, want %q", got, want)
		}
	}()
	pawl.MessageOrder("fifo")
}
