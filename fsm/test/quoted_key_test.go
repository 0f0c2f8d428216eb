package fsm_test

import (
	"fmt"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/types"
)

func TestOnlyAStructuredStringIsAQuotedKey(t *testing.T) {
	for key, want := range map[string]string{
		`"a"`: "a", `"a \"b\" \\"`: `a "b" \`, `a`: "", `""`: "", `"`: "", `"ab`: "", `"a"b"`: "", `"a\b"`: "", `"a\"`: "", `"ä"`: "",
	} {
		if got, ok := command.UnquoteKey(key); ok != (want != "") || ok && got != want {
			t.Errorf("%s: got %q and %v, want %q", key, got, ok, want)
		}
	}
}

func joiningStart(name, key, input string) *command.StartExecution {
	return &command.StartExecution{Name: name, Key: key, Strategy: command.ReturnExisting, Input: []byte(input)}
}

// startByHeader starts an execution as /call does for a header that has the key in quotes.
func (f callerRun) startByHeader(name, key, input string) types.ExecID {
	c := joiningStart(name, key, input)
	c.KeyWasQuoted = true
	return f.propose(f.past, c).Exec
}

// wantHolder checks that a lookup and a start with a key find an execution.
func (f callerRun) wantHolder(name, key, scope, input string, want types.ExecID) {
	f.t.Helper()
	found, err := view.Snapshot(f.a).FindByKey(name, key, scope, f.past)
	if started := f.propose(f.past, joiningStart(name, key, input)).Exec; found != want || started != want {
		f.t.Fatalf("%s with the key %s: found %s (%v) and started %s, want %s", name, key, found, err, started, want)
	}
}

func (f callerRun) archive(ids ...types.ExecID) {
	f.t.Helper()
	for _, id := range ids {
		f.do(&command.TerminateExecution{Exec: id, Reason: "first"})
	}
	f.archiveAll()
	for _, id := range ids {
		if f.past.kept[id] == nil {
			f.t.Fatalf("%s was not archived", id)
		}
	}
}

func TestBothSpellingsFindTheExecutionOfAQuotedHeader(t *testing.T) {
	for _, x := range []struct{ name, scope, input string }{{"cart", "", `{}`}, {"Account.deposit", "a", accountInput("a", 1)}} {
		f := newCallerRun(t)
		id := f.startByHeader(x.name, "k", x.input)
		for round := range 2 {
			f.wantHolder(x.name, `"k"`, x.scope, x.input, id)
			f.wantHolder(x.name, "k", x.scope, x.input, id)
			detached := fmt.Sprint(x.name, "__", round)
			f.record(keyedCall(def.CallStart, detached, `"k"`, x.input))
			f.serveLookups(f.past)
			f.wantResult(detached, state.CallCompleted, id.String())
			f.archive(id)
		}
		f.record(keyedCall(def.CallChild, x.name+"__2", `"k"`, x.input))
		f.serveLookups(f.past)
		f.wantResult(x.name+"__2", state.CallFailed, "first")
	}
}

func TestMessagesReachTheExecutionOfAQuotedHeader(t *testing.T) {
	f := newCallerRun(t)
	id := f.startByHeader("cart", "k", `{}`)
	f.record(keyedCall(def.CallSend, "ok", "", `{"definition":"cart","key":"\"k\"","payload":{"n":1}}`))
	f.wantUnread(id, `{"n":1}`)
	request := f.must(&command.StartExecution{Name: "cart.add", Input: []byte(`{"key":"\"k\"","start":{},"payload":1}`)}).Exec
	if got := f.execution(request).RequestTarget; got != id {
		t.Errorf("the request went to %s, want %s", got, id)
	}
}

func TestKeysWithAndWithoutQuotesStayApartWithoutAHeader(t *testing.T) {
	for _, archived := range []bool{false, true} {
		f := newCallerRun(t)
		plain := f.propose(f.past, joiningStart("cart", "k", `{}`)).Exec
		if archived {
			f.archive(plain)
		}
		quoted := f.propose(f.past, joiningStart("cart", `"k"`, `{}`)).Exec
		if quoted == plain || quoted.IsZero() {
			t.Fatalf("archived %v: got %s for both keys", archived, plain)
		}
		f.wantHolder("cart", "k", "", `{}`, plain)
		f.wantHolder("cart", `"k"`, "", `{}`, quoted)
	}
}

func TestQuotedHeaderJoinsAConcurrentStartWithTheSameText(t *testing.T) {
	f := newCallerRun(t)
	first := f.propose(f.past, joiningStart("cart", `"k"`, `{}`)).Exec
	if got := f.startByHeader("cart", "k", `{}`); got != first {
		t.Errorf("got %s, want %s", got, first)
	}
}

func TestQuotedKeyFindsAnExecutionThatWasArchivedDuringItsLookup(t *testing.T) {
	f := newCallerRun(t)
	f.archive(f.startByHeader("cart", "other", `{}`))
	f.requireLookups()
	start := joiningStart("cart", `"k"`, `{}`)
	outdated := f.past.withEvidence(view.Snapshot(f.a), start)
	id := f.startByHeader("cart", "k", `{}`)
	f.archive(id)
	if got := f.send(outdated); got.Rejection == nil || got.Rejection.Code != command.Unsearched {
		t.Fatalf("got %+v, want another lookup", got)
	}
	f.wantHolder("cart", `"k"`, "", `{}`, id)
}

func TestQuotedKeyFindsExecutionsWhoseQuotesWereNotRecorded(t *testing.T) {
	f := newCallerRun(t)
	f.a.Version, f.b.Version = command.Version17, command.Version17
	start := func(key string) types.ExecID { return f.propose(f.past, joiningStart("cart", key, `{}`)).Exec }
	before := start("before")
	f.must(&command.RaiseVersion{To: command.Version18})
	open, archived, plain, quoted := start("open"), start("archived"), start("both"), start(`"both"`)
	f.archive(archived, quoted)
	f.must(&command.RaiseVersion{To: command.QuotedKeys})
	for key, want := range map[string]types.ExecID{`"open"`: open, `"archived"`: archived, "both": plain, `"both"`: quoted} {
		f.wantHolder("cart", key, "", `{}`, want)
	}
	if after := start("after"); start(`"before"`) == before || start(`"after"`) == after {
		t.Error("a key in quotes found an execution that is known to have been started without them")
	}
}
