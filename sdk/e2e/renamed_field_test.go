package e2e

import (
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pawlhq/pawl/internal/testwait"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

type centsInput struct {
	Month int `json:"month"`
	Cents int `json:"cents"`
}

type priceInput struct {
	Month int `json:"month"`
	Price int `json:"price"`
}

// bothInput is the fix for the rename of cents.
type bothInput struct {
	centsInput
	Price int `json:"price"`
}

const renamedCents = "does not know the field cents, and price is missing"

// oldMembership waits for a signal in its first round, and returns the amount in its second.
func oldMembership(opts ...pawl.FunctionOption) *pawl.Function[centsInput, int] {
	return pawl.NewFunction("membership", func(c *pawl.Context, in centsInput) (int, error) {
		if in.Month > 1 {
			return in.Cents, nil
		}
		if err := awaitGo(c); err != nil {
			return 0, err
		}
		return 0, pawl.ContinueWith(centsInput{2, in.Cents})
	}, opts...)
}

func newMembership[In any](amount func(In) int, opts ...pawl.FunctionOption) *pawl.Function[In, int] {
	return pawl.NewFunction("membership", func(_ *pawl.Context, in In) (int, error) { return amount(in), nil }, opts...)
}

func priceOf(in priceInput) int { return in.Price }

// release starts the workers of a build, and promotes it.
func (s *site) release(build string, percent int32, ds ...pawl.Declaration) {
	s.opts = []pawl.WorkerOption{pawl.WithBuild(build)}
	s.serve(ds...)
	testwait.Until(s.t, "the promotion of "+build, func() bool {
		return errorOf(s.Client.Builds().Promote(s.ctx, &apiv1.PromoteBuildRequest{Name: build, Percent: &percent})) == nil
	})
}

func (s *site) promote(build string, percent int32) (warnings string) {
	resp, err := s.Client.Builds().Promote(s.ctx, &apiv1.PromoteBuildRequest{Name: build, Percent: &percent})
	s.must(err)
	return strings.Join(resp.Warnings, "\n")
}

// waitingMembership starts the old function on the build shop/1, and returns when it waits for its signal.
func (s *site) waitingMembership(opts ...pawl.FunctionOption) *pawl.Execution[int] {
	old := oldMembership(opts...)
	s.release("shop/1", 100, old)
	e := start(s, old, centsInput{1, 100})
	s.until(e.ID, hasRef("go"))
	return e
}

func TestRoundWithARenamedFieldStallsUntilItsBuildChanges(t *testing.T) {
	t.Parallel()
	for name, remedy := range map[string]func(*site, *pawl.Execution[int], pawl.FunctionOption){
		"rollback": func(s *site, _ *pawl.Execution[int], _ pawl.FunctionOption) { s.promote("shop/1", 100) },
		"fix": func(s *site, _ *pawl.Execution[int], rules pawl.FunctionOption) {
			s.release("shop/3", 100, newMembership(func(in bothInput) int { return in.Cents + in.Price }, rules))
		},
		"move": func(s *site, e *pawl.Execution[int], _ pawl.FunctionOption) {
			s.must(errorOf(s.Client.Executions().Upgrade(s.ctx, &apiv1.UpgradeExecutionRequest{ExecutionId: e.ID, Build: "shop/1"})))
		},
	} {
		for kind, rules := range map[string]pawl.FunctionOption{"strict": pawl.StrictFunction(), "forward-only": pawl.Rules("0.6")} {
			t.Run(name+"/"+kind, func(t *testing.T) {
				s := newSite(t, 1)
				e := s.waitingMembership(rules)
				s.release("shop/2", 100, newMembership(priceOf, rules))
				s.must(e.Signal(s.ctx, "go", 0))
				wantStall(s, e, renamedCents)
				testwait.Until(t, "the advice of why", func() bool {
					resp, err := s.Client.Executions().Explain(s.ctx, &apiv1.ExplainExecutionRequest{Id: e.ID})
					s.must(err)
					return len(resp.Reasons) > 0 && strings.Contains(resp.Reasons[0].Text, "`pawl build promote BUILD` to roll back")
				})
				remedy(s, e, rules)
				wantResult(s, e, "100")
			})
		}
	}
}

func TestRoundWhoseFieldChangedItsTypeStallsInsteadOfFailing(t *testing.T) {
	type textInput struct {
		Cents string `json:"cents"`
	}
	s := newSite(t, 1)
	e := s.waitingMembership(pawl.StrictFunction())
	changed := newMembership(func(in textInput) int { return len(in.Cents) }, pawl.StrictFunction())
	s.release("shop/2", 100, changed)
	s.must(e.Signal(s.ctx, "go", 0))
	wantStall(s, e, "accept the old input")

	invalid, err := pawl.Definition[centsInput, int]{Name: "membership"}.Start(s.ctx, s.Client, centsInput{})
	s.must(err)
	if _, err := invalid.Wait(s.ctx); err == nil || !strings.Contains(err.Error(), "input: ") {
		t.Errorf("a new start with an invalid input: got %v, want a failure", err)
	}
	s.promote("shop/1", 100)
	wantResult(s, e, "100")
}

func TestInvalidCallAfterTheDeploymentFailsDespiteARenamedField(t *testing.T) {
	s := newSite(t, 1)
	s.release("shop/1", 100, oldMembership(pawl.StrictFunction()))
	s.release("shop/2", 100, newMembership(priceOf, pawl.StrictFunction()))
	membership := pawl.RemoteFunction[map[string]any, int]("membership")
	caller := pawl.NewFunction("import", func(c *pawl.Context, month string) (bool, error) {
		_, err := membership.Call(c, map[string]any{"month": month, "cents": 100})
		return err != nil && strings.Contains(err.Error(), "input: "), nil
	})
	s.release("imports/1", 100, caller)
	wantResult(s, start(s, caller, "May"), "true")
}

// syncLog is a log destination that a test can read while a worker writes to it.
type syncLog struct {
	mu   sync.Mutex
	text strings.Builder
}

func (l *syncLog) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(p)
}

func (l *syncLog) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

func TestRenamedFieldWithoutBuilds(t *testing.T) {
	s, old := newSite(t, 1), oldMembership(pawl.StrictFunction())
	stop := s.serve(old)
	wantResult(s, start(s, old, centsInput{2, 1}), "1")
	stop()
	e := start(s, old, centsInput{2, 100})
	renamed := newMembership(priceOf, pawl.StrictFunction())
	stop = s.serve(renamed)
	wantStall(s, e, renamedCents)
	s.wantCheck(renamed, []string{renamedCents})
	stop()

	var log syncLog
	client, err := s.Dial(pawl.WithLogger(slog.New(slog.NewTextHandler(&log, nil))))
	s.must(err)
	t.Cleanup(func() { client.Close() })
	s.serveWith(client, newMembership(priceOf))
	wantResult(s, e, "0")
	if !strings.Contains(log.String(), renamedCents) {
		t.Errorf("a function that is not strict: got the log %s, want a warning", &log)
	}
}

// The inputs have an unknown field and lack a declared one in every step, and a released program runs them all.
func TestAddedAndRemovedFieldsKeepWorking(t *testing.T) {
	type noted struct {
		centsInput
		Note string `json:"note,omitempty"`
	}
	type reduced struct {
		Cents int    `json:"cents"`
		Note  string `json:"note,omitempty"`
	}
	s, strict := newSite(t, 1), pawl.StrictFunction()
	s.release("shop/1", 100, oldMembership(strict))
	for i, next := range []pawl.Declaration{
		newMembership(func(in noted) int { return in.Cents }, strict),
		newMembership(func(in reduced) int { return in.Cents }, strict),
	} {
		input := map[string]any{"month": 2, "cents": 100, "source": "web", "_scheduledTime": 1, "_startedByScheduler": "nightly"}
		e, err := pawl.RemoteFunction[map[string]any, int]("membership").WithDelay(time.Hour).Start(s.ctx, s.Client, input)
		s.must(err)
		s.release("shop/"+string(rune('2'+i)), 100, next)
		s.Skip(time.Hour)
		wantResult(s, e, "100")
	}
}

func TestOldCallerAndTimerMeetARenamedFieldOfAMethod(t *testing.T) {
	s := newSite(t, 1)
	credit := pawl.NewMethod(pawl.NewStrictEntity[newPurse]("Purse"), "credit", func(_ *pawl.Context, _ *newPurse, in centsInput) (int, error) { return in.Cents, nil })
	renamed := pawl.NewMethod(pawl.NewStrictEntity[newPurse]("Purse"), "credit", func(_ *pawl.Context, _ *newPurse, in priceInput) (int, error) { return in.Price, nil })
	caller := pawl.NewFunction("caller", func(c *pawl.Context, _ int) (int, error) {
		if err := awaitGo(c); err != nil {
			return 0, err
		}
		return credit.On("a").Call(c, centsInput{Cents: 500})
	})
	s.release("shop/1", 100, credit, caller)
	e := start(s, caller, 0)
	s.until(e.ID, hasRef("go"))
	timer, err := credit.On("b").WithDelay(time.Hour).Start(s.ctx, s.Client, centsInput{Cents: 7})
	s.must(err)
	s.wantCheck(credit, nil)
	s.release("shop/2", 100, renamed, caller)
	s.wantCheck(renamed, []string{renamedCents})

	s.must(e.Signal(s.ctx, "go", 0))
	testwait.Until(t, "the call of the method", func() bool {
		resp, err := s.Client.Entities().Get(s.ctx, &apiv1.GetEntityRequest{Type: "Purse", Key: "a"})
		s.must(err)
		running := resp.Entity.GetRunning()
		if running != nil {
			wantStall(s, caller.Execution(s.Client, running.ExecutionId), renamedCents)
		}
		return running != nil
	})
	s.Skip(time.Hour)
	wantStall(s, timer, renamedCents)
	s.promote("shop/1", 100)
	wantResult(s, e, "500")
	wantResult(s, timer, "7")
}

type omittedPurse struct {
	Cents int `json:"cents,omitempty"`
}

func (p *omittedPurse) amount() *int { return &p.Cents }

func TestRenamedFieldWithOmitemptyStallsAStrictEntity(t *testing.T) {
	s, before := newSite(t, 1), withdrawal(pawl.NewStrictEntity[oldPurse]("Purse"))
	stop := s.servePurse(before)
	wantResult(s, s.callPurse(before, "a", -100), "100")
	stop()
	stop = s.serve(withdrawal(pawl.NewStrictEntity[omittedPurse]("Purse")))
	call := s.callPurse(before, "a", 30)
	wantStall(s, call, "stored field balance, and cents would get the default")
	stop()
	s.serve(withdrawal(pawl.NewStrictEntity[omittedPurse]("Purse").WithStateVersion(2, renameBalance)))
	wantResult(s, call, "70")
}

type labeledPurse struct {
	omittedPurse
	Label string `json:"label"`
}

// A state of release 0.5.0 may have any number of removed fields.
func TestRemovedFieldDoesNotStallAnEntityWithOmitempty(t *testing.T) {
	s, before := newSite(t, 1), withdrawal(pawl.NewStrictEntity[labeledPurse]("Purse"))
	stop := s.servePurse(before)
	s.storePurse("a", `{"label":"x","legacy":1}`)
	wantResult(s, s.callPurse(before, "a", 0), "0")
	stop()
	s.serve(withdrawal(pawl.NewStrictEntity[omittedPurse]("Purse")))
	wantResult(s, s.callPurse(before, "a", -5), "5")
}

func TestEndedCanaryKeepsTheEntitiesThatItHasMigrated(t *testing.T) {
	t.Parallel()
	before := withdrawal(pawl.NewEntity[oldPurse]("Purse"))
	t.Run("after a build", func(t *testing.T) {
		s := newSite(t, 1)
		s.release("shop/1", 100, before)
		s.endMigratingCanary(before)
	})
	t.Run("after workers without a build", func(t *testing.T) {
		s := newSite(t, 1)
		s.servePurse(before)
		s.endMigratingCanary(before)
	})
}

func (s *site) endMigratingCanary(before *pawl.Method[int, int]) {
	t := s.t
	withdrawFromAll := func(cents int, want string) {
		for _, key := range "abcdefghij" {
			wantResult(s, s.callPurse(before, string(key), cents), want)
		}
	}
	canary := func() *apiv1.Build {
		resp, err := s.Client.Builds().Get(s.ctx, &apiv1.GetBuildRequest{Name: "shop/2"})
		s.must(err)
		return resp.Build
	}
	withdrawFromAll(-100, "100")
	s.release("shop/2", 50, withdrawal(migratedPurse()))
	withdrawFromAll(30, "70")
	if got := s.promote("shop/2", 0); !strings.Contains(got, `entities of type "Purse" with state version 2; those calls run on build shop/2`) {
		t.Errorf("got the warnings %q, want one about the migrated entities", got)
	}
	withdrawFromAll(30, "40")
	if b := canary(); b.Drained || len(b.Blockers) != 1 || errorOf(s.Client.Builds().Delete(s.ctx, &apiv1.DeleteBuildRequest{Name: "shop/2"})) == nil {
		t.Errorf("got %v, want a build that is in use and cannot be deleted", b)
	}
	s.release("shop/3", 100, withdrawal(migratedPurse()))
	withdrawFromAll(30, "10")
	if b := canary(); !b.Drained {
		t.Errorf("got %v, want a drained build", b)
	}
}
