package fsm_test

import (
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/admin"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/types"
)

func memberID(n byte) types.NodeID { return types.NodeID{n} }

// roles returns one letter per node for its role: voter, standby, removed, or - for none.
func (w *twin) roles(ids ...byte) string {
	var b []byte
	for _, n := range ids {
		m, _ := view.Snapshot(w.a).Member(memberID(n))
		b = append(b, "-vsr"[m.Role])
	}
	return string(b)
}

func (w *twin) wantRefused(code command.Code, b command.Body) {
	w.t.Helper()
	if r := w.do(b).Rejection; r == nil || r.Code != code {
		w.t.Errorf("%T: got %v, want %s", b, r, code)
	}
}

func TestTokenLetsOneNodeJoinInItsTime(t *testing.T) {
	w := newTwin(t)
	token, late := [32]byte{7}, [32]byte{8}
	join := func(token [32]byte, n byte) command.Body {
		return &command.AdmitMember{Token: token, Member: command.Member{ID: memberID(n), Role: command.Voter}}
	}
	w.wantRefused(command.Malformed, join(token, 1))
	w.must(&command.PutToken{Hash: token, Life: 10_000})
	w.must(&command.PutToken{Hash: late, Life: 1})
	w.must(join(token, 1))
	if r := w.do(join(token, 1)); r.Rejection != nil || !r.Repeated {
		t.Errorf("the same node again: got %+v, want a repetition", r)
	}
	w.wantRefused(command.Malformed, join(token, 2))
	w.apply(&command.Entry{Time: w.now + 2})
	w.wantRefused(command.Malformed, join(late, 2))
	if got := w.roles(1, 2); got != "v-" {
		t.Errorf("got %s", got)
	}
}

func TestOneNodeAtATimeReplacesAnother(t *testing.T) {
	w := newTwin(t)
	for n := byte(1); n <= command.MaxVoters; n++ {
		w.must(&command.AdmitMember{Member: command.Member{ID: memberID(n), Role: command.Voter}})
	}
	w.wantRefused(command.Exhausted, &command.AdmitMember{Member: command.Member{ID: memberID(6), Role: command.Voter}})
	w.must(&command.AdmitMember{Member: command.Member{ID: memberID(6), Role: command.Voter, Replaces: memberID(1)}})
	w.wantRefused(command.Conflict, &command.AdmitMember{Member: command.Member{ID: memberID(7), Role: command.Voter, Replaces: memberID(1)}})
	w.wantRefused(command.Malformed, &command.AdmitMember{Member: command.Member{ID: memberID(7), Role: command.Voter, Replaces: memberID(99)}})
	w.must(&command.PutToken{Hash: [32]byte{7}, Life: 1000})
	w.wantRefused(command.Exhausted, &command.AdmitMember{Token: [32]byte{7}, Member: command.Member{ID: memberID(8), Role: command.Voter}})
	w.must(&command.AdmitMember{Token: [32]byte{7}, Member: command.Member{ID: memberID(7), Role: command.Standby, TakeOver: 5}}) // the token is still unused
	w.wantRefused(command.Exhausted, &command.ChangeMember{ID: memberID(7), Role: command.Voter})
	w.must(&command.ChangeMember{ID: memberID(1), Role: command.Removed})
	if m, _ := view.Snapshot(w.a).Member(memberID(6)); !m.Replaces.IsZero() {
		t.Error("it still replaces a node that is gone")
	}
	w.wantRefused(command.Conflict, &command.ChangeMember{ID: memberID(1), Role: command.Voter})
	w.wantRefused(command.Conflict, &command.AdmitMember{Member: command.Member{ID: memberID(1), Role: command.Voter}})
	if got := w.roles(1, 2, 3, 4, 5, 6, 7); got != "rvvvvvs" {
		t.Errorf("got %s", got)
	}
}

func TestRemovedNodesAreForgottenOneDay(t *testing.T) {
	w := newTwin(t)
	for n := range byte(admin.MaxRemovedMembers + 2) {
		w.apply(&command.Entry{Time: w.now + 1})
		w.must(&command.AdmitMember{Member: command.Member{ID: memberID(n + 1), Role: command.Standby}})
		w.must(&command.ChangeMember{ID: memberID(n + 1), Role: command.Removed})
	}
	if got := w.roles(1, 2, 3, 4); got != "--rr" {
		t.Errorf("got %s, want the first two forgotten", got)
	}
}

func TestNewIncarnationHasNoMembers(t *testing.T) {
	w := newTwin(t)
	w.must(&command.PutToken{Life: 5})
	w.must(&command.AdmitMember{Member: command.Member{ID: memberID(1), Role: command.Voter}})
	w.must(&command.RaiseIncarnation{To: 9})
	if got := w.roles(1); got != "-" || w.a.Tokens.Len() != 0 {
		t.Errorf("got %s and %d tokens", got, w.a.Tokens.Len())
	}
}
