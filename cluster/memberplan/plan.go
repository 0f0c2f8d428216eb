// Package memberplan decides the next change to the Raft configuration from the members that State lists.
// It uses no clock and no network, so a new leader continues where the previous one stopped. Package
// cluster supplies the input and performs the changes.
package memberplan

import (
	"fmt"
	"slices"
	"time"

	"github.com/pawlhq/pawl/cluster/archive"
	"github.com/pawlhq/pawl/fsm"
)

// Plan compares the desired members with the current Raft configuration. It is not safe for concurrent use.
type Plan struct {
	Leader  fsm.NodeID
	Want    []fsm.Member
	Servers []Server
	Waits   map[fsm.NodeID]string // why the change of a member is pending; completes "node X ..."
	// History reports which nodes hold which archived executions. If it is nil, history never delays a removal.
	History func() *archive.Holdings
}

// Server is a node in the Raft configuration, as the leader sees it.
type Server struct {
	ID        fsm.NodeID
	Voter     bool
	Reachable bool
	CaughtUp  bool          // lacks only the newest entries
	DownFor   time.Duration // how long it has been unreachable in this term
	// Superseded means that the node is unreachable and a reachable member has its peer address. Its disk was
	// replaced, so its removal does not wait for its history.
	Superseded bool
}

// Step is one membership change.
type Step struct {
	Action   Action
	ID       fsm.NodeID
	Replaces fsm.NodeID // the lost voter, for TakeOver
}

// Action is the kind of a Step.
type Action uint8

// The actions.
const (
	None        Action = iota
	AddNonvoter        // the node receives entries but does not vote
	Promote
	Demote
	Remove             // the node leaves the configuration
	TransferLeadership // the leader must step down before it is demoted or removed
	Retire             // the node was replaced, so State must mark it as removed
	TakeOver           // a standby replaces a lost voter
)

// String describes the step for logs and command output.
func (m Step) String() string {
	return fmt.Sprintf([...]string{
		None: "nothing to do for %s", AddNonvoter: "%s joins as a non-voter", Promote: "%s is promoted to voter", Demote: "%s is demoted to non-voter",
		Remove: "%s is removed", TransferLeadership: "%s transfers leadership", Retire: "%s is replaced", TakeOver: "%s replaces a lost voter",
	}[m.Action], m.ID)
}

// Server returns the element of Servers with an id, or nil.
func (p *Plan) Server(id fsm.NodeID) *Server {
	for i := range p.Servers {
		if p.Servers[i].ID == id {
			return &p.Servers[i]
		}
	}
	return nil
}

// Member returns the element of Want with an id, or nil.
func (p *Plan) Member(id fsm.NodeID) *fsm.Member {
	for i := range p.Want {
		if p.Want[i].ID == id {
			return &p.Want[i]
		}
	}
	return nil
}

// Next returns the next change, and sets Waits. The action is None if no change is needed or possible yet.
func (p *Plan) Next() Step {
	p.Waits = map[fsm.NodeID]string{}
	for _, m := range p.Want {
		if m.Role != fsm.Removed && p.Server(m.ID) == nil {
			return Step{Action: AddNonvoter, ID: m.ID}
		}
	}
	for _, m := range p.Want {
		if old := p.Member(m.Replaces); old != nil && old.Role != fsm.Removed && m.Role == fsm.Voter && p.Server(m.ID).Voter && !p.staysForHistory(old.ID) {
			return Step{Action: Retire, ID: old.ID}
		}
	}
	for _, f := range []func() Step{p.removal, p.promotion, p.standbyTakeover} {
		if m := f(); m.Action != None {
			return m
		}
	}
	return Step{}
}

// WaitsForOddCount is the prefix of the reason in Waits for a member that would make the number of voters
// even.
const WaitsForOddCount = "votes once one more node has joined"

// promotion promotes a member that has caught up. An even number of voters tolerates no more failures than the
// odd number below it, and needs a larger quorum. A plan therefore passes through even numbers without
// stopping there.
func (p *Plan) promotion() Step {
	var ready []fsm.Member
	for _, m := range p.Want {
		at := p.Server(m.ID)
		switch {
		case m.Role != fsm.Voter || at.Voter:
		case !at.Reachable:
			p.Waits[m.ID] = "is unreachable"
		case !at.CaughtUp:
			p.Waits[m.ID] = "is catching up"
		default:
			ready = append(ready, m)
		}
	}
	lasting := 0 // voters that stay
	for _, at := range p.Servers {
		if m := p.Member(at.ID); at.Voter && (m == nil || m.Role == fsm.Voter && !p.Replaced(m.ID)) {
			lasting++
		}
	}
	for _, m := range ready {
		switch {
		case m.Replaces.IsZero() && lasting%2 == 1 && p.joining(ready) < 2:
			p.Waits[m.ID] = fmt.Sprintf(WaitsForOddCount+": %d voters tolerate no more failures than %d", lasting+1, lasting)
		case !p.keepsQuorum(m.ID, true):
			p.Waits[m.ID] = "votes once a quorum can reach it"
		default:
			return Step{Action: Promote, ID: m.ID}
		}
	}
	return Step{}
}

// joining counts the members that replace no other member.
func (p *Plan) joining(ready []fsm.Member) (n int) {
	for _, m := range ready {
		if m.Replaces.IsZero() {
			n++
		}
	}
	return n
}

// Replaced reports whether a desired voter replaces the node.
func (p *Plan) Replaced(id fsm.NodeID) bool {
	return slices.ContainsFunc(p.Want, func(m fsm.Member) bool { return m.Role == fsm.Voter && m.Replaces == id })
}

// removal demotes a voter that should be a standby, or removes a node that is no longer a member.
func (p *Plan) removal() Step {
	for _, at := range p.Servers {
		m := p.Member(at.ID)
		if m == nil || m.Role == fsm.Voter || m.Role == fsm.Standby && !at.Voter {
			continue
		}
		leaves := Step{Action: Remove, ID: at.ID}
		if m.Role == fsm.Standby {
			leaves.Action = Demote
		}
		switch {
		case at.Voter && !p.keepsQuorum(at.ID, false):
			p.Waits[at.ID] = p.quorumReason(at.ID)
		case m.Role == fsm.Removed && !at.Superseded && p.staysForHistory(at.ID):
		case at.ID != p.Leader:
			return leaves
		case !slices.ContainsFunc(p.Servers, func(o Server) bool { return o.ID != p.Leader && o.Voter && o.Reachable }):
			p.Waits[at.ID] = "is the leader, and no other voter is reachable"
		default:
			return Step{Action: TransferLeadership, ID: p.Leader}
		}
	}
	return Step{}
}

// staysForHistory reports whether a member holds history that too few remaining members have. If so, it
// records the reason in Waits.
func (p *Plan) staysForHistory(id fsm.NodeID) bool {
	if p.History == nil {
		return false
	}
	var staying []fsm.NodeID
	voters := 0
	for _, m := range p.Want {
		if at := p.Server(m.ID); at != nil && m.ID != id && m.Role != fsm.Removed && !p.Replaced(m.ID) {
			staying = append(staying, m.ID)
			if at.Voter {
				voters++
			}
		}
	}
	why := p.History().Keeps(id, staying, voters/2+1)
	if why != "" {
		p.Waits[id] = why
	}
	return why != ""
}

// standbyTakeover selects a standby to replace a voter that has been unreachable for longer than the TakeOver
// setting of the standby.
func (p *Plan) standbyTakeover() Step {
	for _, m := range p.Want {
		at := p.Server(m.ID)
		if m.Role != fsm.Standby || m.TakeOver == 0 || !at.Reachable || !at.CaughtUp {
			continue
		}
		for _, lost := range p.Servers {
			v := p.Member(lost.ID)
			if lost.Voter && !lost.Reachable && v != nil && v.Role == fsm.Voter && v.Replaces.IsZero() && !p.Replaced(lost.ID) &&
				lost.DownFor >= time.Duration(m.TakeOver)*time.Millisecond {
				return Step{Action: TakeOver, ID: m.ID, Replaces: lost.ID}
			}
		}
	}
	return Step{}
}

// keepsQuorum reports whether a quorum is reachable after a node gains or loses its vote.
func (p *Plan) keepsQuorum(id fsm.NodeID, votes bool) bool {
	all, up := p.after(id, votes)
	return up > all/2
}

func (p *Plan) after(id fsm.NodeID, votes bool) (all, up int) {
	for _, at := range p.Servers {
		if at.ID == id && votes || at.ID != id && at.Voter {
			all++
			if at.Reachable {
				up++
			}
		}
	}
	return all, up
}

func (p *Plan) quorumReason(id fsm.NodeID) string {
	all, up := p.after(id, false)
	if all == 0 {
		return "is the only voter"
	}
	return fmt.Sprintf("has to stay: of the other %d voters only %d would be reachable, which is not a quorum", all, up)
}

// apply updates the plan as if the step had completed.
func (p *Plan) apply(m Step) {
	switch at := p.Server(m.ID); m.Action {
	case AddNonvoter:
		p.Servers = append(p.Servers, Server{ID: m.ID, Reachable: true, CaughtUp: true})
	case Promote:
		at.Voter = true
	case Demote:
		at.Voter = false
	case Remove:
		p.Servers = slices.DeleteFunc(p.Servers, func(o Server) bool { return o.ID == m.ID })
	case TransferLeadership:
		for _, o := range p.Servers {
			if o.ID != m.ID && o.Voter && o.Reachable {
				p.Leader = o.ID
				break
			}
		}
	case Retire:
		p.Member(m.ID).Role = fsm.Removed
	case TakeOver:
		x := p.Member(m.ID)
		x.Role, x.Replaces, x.TakeOver = fsm.Voter, m.Replaces, 0
	}
}

// maxSteps exceeds the number of steps between any two configurations.
const maxSteps = 4 * (fsm.MaxMembers + 1)

// Simulate applies all steps that are possible now to the plan, and returns them. Afterwards, Waits explains
// the changes that remain.
func (p *Plan) Simulate() (steps []Step) {
	for range maxSteps {
		m := p.Next()
		if m.Action == None {
			break
		}
		p.apply(m)
		steps = append(steps, m)
	}
	return steps
}
