package e2e

import (
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pawlhq/pawl/internal/testwait"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

type oldPurse struct {
	Balance int `json:"balance"`
}

type newPurse struct {
	Cents int `json:"cents"`
}

func (p *oldPurse) amount() *int { return &p.Balance }
func (p *newPurse) amount() *int { return &p.Cents }

type purseState[S any] interface {
	*S
	amount() *int
}

// withdrawal declares a method that deletes the state for the input 999, and first waits for a signal for the input 1.
func withdrawal[S any, P purseState[S]](e *pawl.Entity[S]) *pawl.Method[int, int] {
	return pawl.NewMethod(e, "withdraw", func(c *pawl.Context, state *S, cents int) (_ int, err error) {
		switch cents {
		case 999:
			pawl.DeleteEntity(c)
		case 1:
			err = awaitGo(c)
		}
		*P(state).amount() -= cents
		return *P(state).amount(), err
	})
}

func renameBalance(state map[string]any, _ int) (map[string]any, error) {
	state["cents"] = state["balance"]
	delete(state, "balance")
	return state, nil
}

func migratedPurse() *pawl.Entity[newPurse] {
	return pawl.NewEntity[newPurse]("Purse").WithStateVersion(2, renameBalance)
}

// servePurse returns after the worker has registered the entity type.
func (s *site) servePurse(ds ...pawl.Declaration) (stop func()) {
	stop = s.serve(ds...)
	testwait.Until(s.t, "the entity type", func() bool {
		resp, err := s.Client.Entities().Types(s.ctx, &apiv1.ListEntityTypesRequest{})
		return err == nil && len(resp.Types) > 0 && len(resp.Types[0].Methods) >= len(ds)
	})
	return stop
}

func (s *site) storePurse(key, state string) {
	_, err := s.Client.Entities().Set(s.ctx, &apiv1.SetEntityRequest{Type: "Purse", Key: key, State: state})
	s.must(err)
}

func (s *site) wantPurse(key, want string) {
	s.t.Helper()
	resp, err := s.Client.Entities().Get(s.ctx, &apiv1.GetEntityRequest{Type: "Purse", Key: key})
	if got := resp.GetEntity().GetState(); got != want || err != nil {
		s.t.Fatalf("got the state %s and %v, want %s", got, err, want)
	}
}

func (s *site) callPurse(m *pawl.Method[int, int], key string, in int) *pawl.Execution[int] {
	e, err := m.On(key).Start(s.ctx, s.Client, in)
	s.must(err)
	return e
}

// wantCheck compares the findings and the warnings of Check with parts of their text.
func (s *site) wantCheck(d pawl.Declaration, wantFindings []string, wantWarnings ...string) {
	s.t.Helper()
	var log strings.Builder
	client, err := s.Dial(pawl.WithLogger(slog.New(slog.NewTextHandler(&log, nil))))
	s.must(err)
	findings, err := pawl.Check(s.ctx, client, "", d)
	client.Close()
	if err != nil || !slices.EqualFunc(findings, wantFindings, func(f pawl.Finding, want string) bool { return strings.Contains(f.String(), want) }) {
		s.t.Errorf("got the findings %v and %v, want %q", findings, err, wantFindings)
	}
	for _, want := range wantWarnings {
		if !strings.Contains(log.String(), want) {
			s.t.Errorf("got the log %s, want %q", &log, want)
		}
	}
}

func TestEntityStateIsMigratedOnce(t *testing.T) {
	s, purse := newSite(t, 1), migratedPurse()
	withdraw := withdrawal(purse)
	s.servePurse(withdraw)
	s.storePurse("ada", `{"balance":100,"other":9007199254740993}`)
	if state, err := purse.State(s.ctx, s.Client, "ada"); state.Cents != 100 {
		t.Errorf("got %v and %v, want 100", state, err)
	}
	wantResult(s, s.callPurse(withdraw, "ada", 0), "100")
	s.wantPurse("ada", `{"cents":100,"other":9007199254740993,"pawl.version":2}`)
	for _, want := range []string{"70", "40", "10"} {
		wantResult(s, s.callPurse(withdraw, "ada", 30), want)
	}
	wantResult(s, s.callPurse(withdraw, "bob", 0), "0")
	s.wantPurse("bob", "")
	wantResult(s, s.callPurse(withdraw, "ada", 999), "-989")
	wantResult(s, s.callPurse(withdraw, "ada", 2), "-2")
	s.wantPurse("ada", `{"cents":-2,"pawl.version":2}`)
	s.storePurse("ada", `{"pawl.version":"2"}`)
	wantStall(s, s.callPurse(withdraw, "ada", 2), "field pawl.version")
}

func TestOpenCallIsMigratedAndOldCodeLeavesTheStateToNewCode(t *testing.T) {
	s, oldEntity := newSite(t, 1), pawl.NewEntity[oldPurse]("Purse")
	before, current := withdrawal(oldEntity), withdrawal(migratedPurse())
	stop := s.servePurse(before)
	s.storePurse("a", `{"balance":101}`)
	held := s.callPurse(before, "a", 1)
	s.until(held.ID, hasRef("go"))
	stop()
	s.wantCheck(current, nil)
	stop = s.serve(current)
	s.must(held.Signal(s.ctx, "go", 0))
	wantResult(s, held, "100")
	stop()

	s.wantCheck(before, []string{`Purse stalls: the state of key "a": the state has version 2`})
	if _, err := oldEntity.State(s.ctx, s.Client, "a"); !strings.Contains(fmt.Sprint(err), "has version 2") {
		t.Errorf("got %v, want an error about the version", err)
	}
	stop = s.serve(before)
	call := s.callPurse(before, "a", 30)
	wantStall(s, call, "has version 2")
	stop()
	s.serve(current)
	wantResult(s, call, "70")
}

func TestBrokenMigrationStallsAndLosesNothing(t *testing.T) {
	t.Parallel()
	for want, migrate := range map[string]func(map[string]any, int) (map[string]any, error){
		"version 1: no": func(map[string]any, int) (map[string]any, error) { return nil, pawl.Terminal(errors.New("no")) },
		"boom":          func(map[string]any, int) (map[string]any, error) { panic("boom") },
		"nil map":       func(map[string]any, int) (map[string]any, error) { return nil, nil },
		"field cents":   func(map[string]any, int) (map[string]any, error) { return map[string]any{"cents": "many"}, nil },
	} {
		t.Run(want, func(t *testing.T) {
			s, broken := newSite(t, 1), withdrawal(pawl.NewEntity[newPurse]("Purse").WithStateVersion(2, migrate))
			stop := s.servePurse(broken)
			s.storePurse("a", `{"balance":100}`)
			s.wantCheck(broken, []string{want})
			call := s.callPurse(broken, "a", 30)
			wantStall(s, call, want)
			s.wantCheck(broken, []string{call.ID})
			stop()
			s.wantPurse("a", `{"balance":100}`)
			s.serve(withdrawal(migratedPurse()))
			wantResult(s, call, "70")
		})
	}
}

// convertingPurse reads two old fields. Only fallback yields to the current field.
type convertingPurse newPurse

func (p *convertingPurse) amount() *int { return &p.Cents }

func (p *convertingPurse) UnmarshalJSON(text []byte) error {
	var fields map[string]int
	err := json.Unmarshal(text, &fields)
	for _, name := range []string{"fallback", "cents", "balance"} {
		if value, ok := fields[name]; ok {
			p.Cents = value
		}
	}
	return err
}

func TestDecoderCannotUndoAChangeWithAnOldField(t *testing.T) {
	s, withdraw := newSite(t, 1), withdrawal(pawl.NewEntity[convertingPurse]("Purse"))
	s.servePurse(withdraw)
	s.storePurse("a", `{"balance":100}`)
	wantStall(s, s.callPurse(withdraw, "a", 30), "field cents: the next call would overwrite it, because UnmarshalJSON reads an old stored field (balance)")
	s.storePurse("b", `{"fallback":100}`)
	for _, want := range []string{"70", "40", "10"} {
		wantResult(s, s.callPurse(withdraw, "b", 30), want)
	}
}

func TestUnknownFieldsSurviveChangesToAList(t *testing.T) {
	type line struct {
		Qty int    `json:"qty"`
		SKU string `json:"id"`
	}
	type lines struct {
		Lines []line `json:"lines"`
		Extra any    `json:"extra,omitempty"`
	}
	const a, b = `{"id":"a","note":"A","qty":1}`, `{"id":"b","note":"B","qty":2}`
	tests := []struct {
		edit func(*lines)
		want string
	}{
		{func(s *lines) { s.Lines[0].Qty++; s.Lines[1].Qty++ }, `{"id":"a","note":"A","qty":2},{"id":"b","note":"B","qty":3}`},
		{func(s *lines) { s.Lines = slices.Delete(s.Lines, 0, 1); s.Lines[0].Qty = 1 }, `{"id":"b","note":"B","qty":1}`},
		{func(s *lines) { s.Lines[1].Qty = 5; slices.Reverse(s.Lines) }, `{"id":"b","note":"B","qty":5},` + a},
		{func(s *lines) { s.Lines = append(slices.Delete(s.Lines, 0, 1), line{1, "c"}) }, b + `,{"qty":1,"id":"c"}`},
		{func(s *lines) { s.Lines = []line{{1, "c"}, {2, "d"}} }, `{"qty":1,"id":"c"},{"qty":2,"id":"d"}`},
	}
	s := newSite(t, 1)
	edit := pawl.NewMethod(pawl.NewStrictEntity[lines]("Purse"), "edit", func(_ *pawl.Context, state *lines, i int) (int, error) {
		if i < 0 {
			state.Extra = int64(1<<53 + 1)
		} else {
			tests[i].edit(state)
		}
		return 0, nil
	})
	s.servePurse(edit)
	for i, test := range tests {
		s.storePurse("a", `{"lines":[`+a+","+b+`]}`)
		wantResult(s, s.callPurse(edit, "a", i), "0")
		s.wantPurse("a", `{"lines":[`+test.want+`]}`)
	}
	wantStall(s, s.callPurse(edit, "a", -1), "field extra: the next call would get a float64")
}

func TestCheckReportsRenamedFieldsAndRemovedMethods(t *testing.T) {
	s, oldEntity := newSite(t, 1), pawl.NewStrictEntity[oldPurse]("Purse")
	before := withdrawal(oldEntity)
	expire := pawl.NewMethod(oldEntity, "expire", func(*pawl.Context, *oldPurse, int) (int, error) { return 0, nil })
	s.wantCheck(before, nil)
	s.servePurse(before, expire)
	for _, key := range []string{"a", "b", "c"} {
		s.storePurse(key, `{"balance":100}`)
	}
	timer, err := expire.On("a").WithDelay(24*time.Hour).Start(s.ctx, s.Client, 0)
	s.must(err)
	s.wantCheck(before, nil)
	problems := []string{"and 2 more: the code does not know the stored field balance, and cents would get the default", "Purse.expire " + timer.ID + " stalls"}
	s.wantCheck(withdrawal(pawl.NewEntity[newPurse]("Purse")), nil, problems...)
	s.wantCheck(withdrawal(pawl.NewStrictEntity[newPurse]("Purse")), problems)
}

func TestCheckAcceptsADeploymentThatWorks(t *testing.T) {
	s, plain := newSite(t, 1), withdrawal(pawl.NewEntity[newPurse]("Purse"))
	s.servePurse(plain)
	s.storePurse("broken", `{"cents":"many"}`)
	broken := []string{`Purse stalls: the state of key "broken": field cents`}
	s.wantCheck(plain, broken)
	s.storePurse("a", `{"cents":1,"removed":2}`)
	s.storePurse("masked", `{"cents":"***"}`)
	s.wantCheck(plain, nil, "broken", "stored field removed", "masked values")
	s.wantCheck(withdrawal(pawl.NewStrictEntity[newPurse]("Purse")), broken)
}

func TestRenamedFieldStallsAStrictEntityUntilItIsMigrated(t *testing.T) {
	s, withdraw := newSite(t, 1), withdrawal(pawl.NewStrictEntity[newPurse]("Purse"))
	stop := s.servePurse(withdraw)
	s.storePurse("a", `{"balance":100}`)
	call := s.callPurse(withdraw, "a", 30)
	wantStall(s, call, "stored field balance, and cents would get the default")
	stop()
	s.serve(withdrawal(migratedPurse()))
	wantResult(s, call, "70")
}

func TestStrictEntityStallsBeforeAListElementLosesAField(t *testing.T) {
	type purses struct {
		List []newPurse `json:"list"`
	}
	s := newSite(t, 1)
	edit := pawl.NewMethod(pawl.NewStrictEntity[purses]("Purse"), "edit", func(_ *pawl.Context, state *purses, i int) (int, error) {
		if state.List[i].Cents--; state.List[i].Cents == 0 {
			state.List = slices.Delete(state.List, i, i+1)
		}
		return len(state.List), nil
	})
	s.servePurse(edit)
	s.storePurse("a", `{"list":[{"cents":5,"note":"A"},{"cents":1,"note":"B"},{"cents":9}]}`)
	wantResult(s, s.callPurse(edit, "a", 2), "3")
	wantResult(s, s.callPurse(edit, "a", 1), "2")
	wantStall(s, s.callPurse(edit, "a", 0), "would lose the unknown field note")
}

func TestFieldThatIsNotStoredStallsOnlyAStrictEntity(t *testing.T) {
	type counter struct {
		Calls int `json:"-"`
	}
	count := func(_ *pawl.Context, state *counter, n int) (int, error) {
		state.Calls += n
		return state.Calls, nil
	}
	s, plain := newSite(t, 1), pawl.NewMethod(pawl.NewEntity[counter]("Purse"), "plain", count)
	strict := pawl.NewMethod(pawl.NewStrictEntity[counter]("Purse"), "strict", count)
	s.servePurse(plain, strict)
	wantResult(s, s.callPurse(plain, "a", 1), "1")
	wantStall(s, s.callPurse(strict, "a", 1), "field Calls")
}

func TestCheckReportsTheInputOfADelayedCall(t *testing.T) {
	s, purse := newSite(t, 1), pawl.NewEntity[newPurse]("Purse")
	before := withdrawal(purse)
	s.servePurse(before)
	timer, err := before.On("a").WithDelay(24*time.Hour).Start(s.ctx, s.Client, 5)
	s.must(err)
	s.wantCheck(before, nil)
	changed := pawl.NewMethod(purse, "withdraw", func(*pawl.Context, *newPurse, string) (int, error) { return 0, nil })
	s.wantCheck(changed, []string{timer.ID + " changes: the function fails"})
}
