package fsm

import "testing"

func memberID(n byte) NodeID { return NodeID{n} }

// roles returns one letter per node for its role: voter, standby, removed, or - for none.
func (w *twin) roles(ids ...byte) string {
	var b []byte
	for _, n := range ids {
		m, _ := w.a.View().Member(memberID(n))
		b = append(b, "-vsr"[m.Role])
	}
	return string(b)
}

func (w *twin) wantRefused(code Code, b Body) {
	w.t.Helper()
	if r := w.do(b).Rejection; r == nil || r.Code != code {
		w.t.Errorf("%T: got %v, want %s", b, r, code)
	}
}

func TestTokenLetsOneNodeJoinInItsTime(t *testing.T) {
	w := newTwin(t)
	token, late := [32]byte{7}, [32]byte{8}
	join := func(token [32]byte, n byte) Body {
		return &AdmitMember{Token: token, Member: Member{ID: memberID(n), Role: Voter}}
	}
	w.wantRefused(Malformed, join(token, 1))
	w.must(&PutToken{Hash: token, Life: 10_000})
	w.must(&PutToken{Hash: late, Life: 1})
	w.must(join(token, 1))
	if r := w.do(join(token, 1)); r.Rejection != nil || !r.Repeated {
		t.Errorf("the same node again: got %+v, want a repetition", r)
	}
	w.wantRefused(Malformed, join(token, 2))
	w.apply(&Entry{Time: w.now + 2})
	w.wantRefused(Malformed, join(late, 2))
	if got := w.roles(1, 2); got != "v-" {
		t.Errorf("got %s", got)
	}
}

func TestOneNodeAtATimeReplacesAnother(t *testing.T) {
	w := newTwin(t)
	for n := byte(1); n <= MaxVoters; n++ {
		w.must(&AdmitMember{Member: Member{ID: memberID(n), Role: Voter}})
	}
	w.wantRefused(Exhausted, &AdmitMember{Member: Member{ID: memberID(6), Role: Voter}})
	w.must(&AdmitMember{Member: Member{ID: memberID(6), Role: Voter, Replaces: memberID(1)}})
	w.wantRefused(Conflict, &AdmitMember{Member: Member{ID: memberID(7), Role: Voter, Replaces: memberID(1)}})
	w.wantRefused(Malformed, &AdmitMember{Member: Member{ID: memberID(7), Role: Voter, Replaces: memberID(99)}})
	w.must(&PutToken{Hash: [32]byte{7}, Life: 1000})
	w.wantRefused(Exhausted, &AdmitMember{Token: [32]byte{7}, Member: Member{ID: memberID(8), Role: Voter}})
	w.must(&AdmitMember{Token: [32]byte{7}, Member: Member{ID: memberID(7), Role: Standby, TakeOver: 5}}) // the token is still unused
	w.wantRefused(Exhausted, &ChangeMember{ID: memberID(7), Role: Voter})
	w.must(&ChangeMember{ID: memberID(1), Role: Removed})
	if m, _ := w.a.View().Member(memberID(6)); !m.Replaces.IsZero() {
		t.Error("it still replaces a node that is gone")
	}
	w.wantRefused(Conflict, &ChangeMember{ID: memberID(1), Role: Voter})
	w.wantRefused(Conflict, &AdmitMember{Member: Member{ID: memberID(1), Role: Voter}})
	if got := w.roles(1, 2, 3, 4, 5, 6, 7); got != "rvvvvvs" {
		t.Errorf("got %s", got)
	}
}

func TestRemovedNodesAreForgottenOneDay(t *testing.T) {
	w := newTwin(t)
	for n := range byte(maxRemoved + 2) {
		w.apply(&Entry{Time: w.now + 1})
		w.must(&AdmitMember{Member: Member{ID: memberID(n + 1), Role: Standby}})
		w.must(&ChangeMember{ID: memberID(n + 1), Role: Removed})
	}
	if got := w.roles(1, 2, 3, 4); got != "--rr" {
		t.Errorf("got %s, want the first two forgotten", got)
	}
}

func TestNewIncarnationHasNoMembers(t *testing.T) {
	w := newTwin(t)
	w.must(&PutToken{Life: 5})
	w.must(&AdmitMember{Member: Member{ID: memberID(1), Role: Voter}})
	w.must(&RaiseIncarnation{To: 9})
	if got := w.roles(1); got != "-" || w.a.tokens.Len() != 0 {
		t.Errorf("got %s and %d tokens", got, w.a.tokens.Len())
	}
}
