package cluster

import (
	"context"
	"crypto/ed25519"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/pawlhq/pawl/cluster/peer"
	"github.com/pawlhq/pawl/cluster/wire"
	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/internal/syncx"
)

// application is a node's request to join a cluster.
type application struct {
	Member   Member
	Token    string // from `pawl cluster token`; an alternative to Was
	Was      proof  // proof of this node's previous identity
	Replaces string // in a form that Members.Find accepts; may be empty
	Standby  bool
	TakeOver int64           // milliseconds; see fsm.Member
	Auto     autoApplication // an alternative to Token and Was
}

// proof shows that a rebuilt node holds the key of its previous identity. The zero value means no proof.
type proof struct {
	Key       []byte
	Signature []byte // of the message that claim returns
}

// claim returns the message that a rebuilt node signs with its previous key.
func claim(before, now fsm.NodeID) []byte {
	return fmt.Appendf(nil, "pawl: node %s goes on as %s", before, now)
}

// admission is the response to an application.
type admission struct {
	Admitted    bool
	Cluster     genesis
	Incarnation uint8
	Reason      string // why the node was rejected
	Ask         string // the address of the leader, which decides
	Vacancy     bool   // a removed node would be admitted after it has emptied its data directory
}

// errNoLeader means that a node cannot join until a leader is elected.
var errNoLeader = errors.New("the cluster has no leader; if this persists, run `pawl doctor` and see " + quorumRunbook)

// admit handles a node's request to join.
func (p *Parts) admit(ctx context.Context, from fsm.NodeID, b []byte) ([]byte, error) {
	var a application
	if err := wire.Unmarshal(b, &a); err != nil || a.Member.ID != from {
		return nil, wire.ErrMalformed
	}
	if _, open := p.Leadership.Current(); !open {
		leader, _ := p.Leadership.Leader()
		if leader.IsZero() || leader == p.Node {
			return nil, errNoLeader
		}
		return wire.Marshal(admission{Ask: p.Members.member(leader).PeerAddr})
	}
	replaces, err := p.replaced(&a)
	if err != nil {
		return wire.Marshal(admission{Reason: err.Error()})
	}
	if reason := p.unfit(from, &a, replaces); reason != "" {
		return wire.Marshal(admission{Reason: reason})
	}
	if a.Auto.Enabled {
		unlock, err := p.Members.lockChanges(ctx)
		if err != nil {
			return nil, err
		}
		defer unlock()
		reason, err := p.admitByKey(ctx, &a)
		if err != nil {
			return nil, err
		}
		if reason != "" || a.Auto.Removed {
			return wire.Marshal(admission{Reason: reason, Vacancy: reason == ""})
		}
	}
	return p.addMember(ctx, &a, replaces)
}

// addMember records a node whose application was accepted, and returns the encoded admission.
func (p *Parts) addMember(ctx context.Context, a *application, replaces fsm.NodeID) ([]byte, error) {
	from := a.Member.ID
	c := &fsm.AdmitMember{Member: fsm.Member{
		ID: from, Key: a.Member.Key, PeerAddr: a.Member.PeerAddr, ClientAddr: a.Member.ClientAddr, Role: fsm.Voter, Replaces: replaces,
	}}
	if a.Standby {
		c.Member.Role, c.Member.TakeOver = fsm.Standby, fsm.Millis(a.TakeOver)
	}
	if a.Token != "" {
		c.Token = sha256.Sum256([]byte(a.Token))
	} else if !a.Auto.Enabled { // a rebuilt node keeps its current role, regardless of its join options
		old, _ := p.Replica.View().Member(replaces)
		if c.Member.Role, c.Member.TakeOver = old.Role, old.TakeOver; old.Role == fsm.Standby {
			c.Member.Replaces = fsm.NodeID{}
		}
	}
	command := &fsm.Command{Body: c}
	if err := fsm.Validate(command); err != nil {
		return wire.Marshal(admission{Reason: err.Error()})
	}
	o, err := p.Proposer.Propose(ctx, command)
	if err != nil {
		return nil, err
	}
	if o.Result.Rejection != nil {
		return wire.Marshal(admission{Reason: o.Result.Rejection.Message})
	}
	if c.Member.Replaces != replaces { // a standby has no vote to transfer, so it is removed at once
		if err := p.Members.decide(ctx, &fsm.Command{Body: &fsm.ChangeMember{ID: replaces, Role: fsm.Removed}}); err != nil {
			return nil, err
		}
	}
	if _, err := p.Replica.At(ctx, o.Position.Index); err != nil { // authorize finds the new member in this View
		return nil, err
	}
	syncx.Notify(p.Members.changed)
	id := &p.Members.store.id
	members := slices.DeleteFunc(p.Members.stored(), func(m Member) bool { return m.ID == from })
	g := genesis{Cluster: id.Cluster, Genesis: id.Genesis, Members: append(members, a.Member), KeyRequired: p.KeyRequired()}
	return wire.Marshal(admission{Admitted: true, Cluster: g, Incarnation: id.Incarnation})
}

// replaced returns the member that an applicant wants to replace, or zero.
func (p *Parts) replaced(a *application) (fsm.NodeID, error) {
	if a.Replaces == "" || a.Auto.Enabled {
		return fsm.NodeID{}, nil
	}
	return p.Members.Find("replaces", a.Replaces)
}

// unfit returns the reason to reject a node before a command is proposed, or "".
func (p *Parts) unfit(from fsm.NodeID, a *application, replaces fsm.NodeID) string {
	hello, _ := p.Net.Remote(from)
	version := p.Replica.View().Version()
	switch {
	case version < membersInState:
		return notUpgraded
	case hello.MaxVersion < uint16(version):
		return "its binary is too old for the cluster's data: use the same version as the other nodes"
	case !p.Net.Book().Believes(from, a.Member.Key):
		return "its key does not match the key that it presented"
	case a.Auto.Enabled:
		return "" // see admitByKey
	case a.Token != "":
		return p.wrongReplacement(from, replaces)
	}
	old, ok := p.Replica.View().Member(replaces)
	switch {
	case len(a.Was.Key) != ed25519.PublicKeySize:
		return "it has no join token: create one with `pawl cluster token` and pass it with --token"
	case !ok || old.Role == fsm.Removed:
		return "node " + replaces.String() + ", its previous identity, is no longer a member: create a join token with `pawl cluster token` and pass it with --token"
	case peer.FingerprintOf(a.Was.Key) != old.Key || !ed25519.Verify(a.Was.Key, claim(replaces, from), a.Was.Signature):
		return "it cannot prove that it was node " + replaces.String()
	}
	return ""
}

// wrongReplacement refuses to replace a healthy member while another voter is down, which usually
// means that the operator named the wrong node. It returns the reason, or "" to go ahead.
func (p *Parts) wrongReplacement(from, replaces fsm.NodeID) string {
	v := p.Replica.View()
	if _, admitted := v.Member(from); admitted {
		return ""
	}
	s := p.Members.plan(slices.Collect(v.Members()), p.Members.servers(), nil)
	if old := s.Server(replaces); old == nil || !old.Reachable {
		return ""
	}
	var down []string
	for _, at := range s.Servers {
		if at.Voter && !at.Reachable && !s.Replaced(at.ID) && s.Member(at.ID).Role != fsm.Removed {
			down = append(down, p.Members.describe(at.ID))
		}
	}
	if len(down) == 0 {
		return ""
	}
	return fmt.Sprintf("replaces: node %s is healthy, while these voters are down: %s. Name one of them in --replaces. "+
		"Otherwise this node waits, and replaces the healthy node once they are back or removed", p.Members.describe(replaces), strings.Join(down, ", "))
}
