package pawl

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk/internal/replay"
)

func TestDeclarationRejectsTypesThatLoseValues(t *testing.T) {
	type money struct{ cents int }
	type invoice struct{ Lines []money }
	type tree struct {
		At       time.Time
		Extra    any
		Children []*tree
		Cache    func() `json:"-"`
	}
	for want, declare := range map[string]func(){
		"pawl.invoice.Lines.cents is not exported": func() { RemoteStep[invoice, int]("s", Strict()) },
		"Err has the type error":                   func() { RemoteStep[int, struct{ Err error }]("s", Strict()) },
		"compensation undo takes string":           func() { RemoteStep[int, int]("s", CompensatedBy(RemoteStep[string, int]("undo"))) },
		"<nil>":                                    func() { RemoteStep[tree, Sealed[int]]("s", Strict()) },
	} {
		func() {
			defer func() {
				if got := fmt.Sprint(recover()); !strings.Contains(got, want) {
					t.Errorf("got the panic %q, want %q", got, want)
				}
			}()
			declare()
		}()
	}
	if text, _ := encodeValue(money{cents: 5}, true); text != "{}" {
		t.Errorf("got %s, want the loss that Strict prevents", text)
	}
}

func TestPythonTypeHintsAreIgnored(t *testing.T) {
	var got string
	if err := decodeValue(`{"pawl.types":{"":"x"},"result":"pawl.types"}`, &got); got != "pawl.types" || err != nil {
		t.Errorf("got %q, %v; want the wrapped string", got, err)
	}
}

func TestValuesAreDerivedFromTheSeed(t *testing.T) {
	code := &functionCode{run: func(c *Context, _ string) (string, error) { return fmt.Sprintln(UUID(c), UUID(c), Random(c)), nil }}
	c := code.load(history{}, replay.Config{}, slog.Default())
	defer c.unload()
	c.seed = []byte("seed")
	c.machine.Run()
	if got, want := c.machine.Ending().GetReturn().GetOutput(), "e2dd2bf5-dcff-4d90-b41d-efb8ab2e939f 455e03e9-4134-490f-b0cf-86f39a338109 0.07713526095308976\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestHandlerRefusesTheTaskOfAFunction(t *testing.T) {
	bubble(t, func(t *testing.T) {
		b := newBench(t)
		Handle(b.w, "order.v1", double)
		b.run(t)
		task := leasedTask("t", "order.v1", `{}`)
		task.Ref = functionRef
		b.hand(task)
		synctest.Wait()
		if err := b.end(); err != nil || len(b.heard()) != 1 || !b.heard()[0].GetFail().GetCodeMismatch() {
			t.Errorf("got %v, %v; want one code mismatch", b.heard(), err)
		}
	})
}

func TestTaskStartsAfterAFreezeOnlyIfItsLeaseIsValid(t *testing.T) {
	for want, refusal := range map[string]*apiv1.ErrorDetail{"t extend,t complete {}": nil, "t extend": {Code: "stale_lease", Definite: true}} {
		bubble(t, func(t *testing.T) {
			l := newLane(NewWorker(&Client{log: slog.Default()}), 1)
			l.add(&handler{name: "pay", run: func(context.Context, *apiv1.LeasedTask) (string, error) { return "{}", nil }}, "")
			l.watch()()
			pass(time.Minute) // The lane does not run meanwhile.
			l.begin(&apiv1.LeasedTask{TaskId: "t", Type: "pay", ResponseMillis: 15_000})
			synctest.Wait()
			first := l.next().Reports
			l.answered(&apiv1.ReportResult{Call: first[0].Call, Error: refusal})
			synctest.Wait()
			var got []string
			for _, r := range slices.Concat(first, l.next().GetReports()) {
				got = append(got, said(r))
			}
			if strings.Join(got, ",") != want {
				t.Errorf("got the reports %q, want %q", got, want)
			}
		})
	}
}
