package cluster

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/internal/syncx"
)

// membersInState is the State version that introduced members and join tokens.
const membersInState = fsm.Version2

// Change requests a new role for a member, and returns before the change is complete. It must be called on the
// leader. It returns the planned steps and, if some must wait, a reason that completes "node X ...". It
// rejects a change that would lose the quorum. With dry set, it changes nothing.
func (m *Members) Change(ctx context.Context, c *fsm.ChangeMember, dry bool) (steps []string, waits string, err error) {
	if _, open := m.lead.Current(); !open {
		id, addr := m.lead.Leader()
		return nil, "", &fsm.NotLeaderError{Leader: id, Addr: addr}
	}
	command := &fsm.Command{Body: c}
	if err := fsm.Validate(command); err != nil {
		return nil, "", err
	}
	s := m.plan(slices.Collect(m.replica.View().Members()), m.servers(), nil)
	x := s.Member(c.ID)
	if x == nil || x.Role == fsm.Removed {
		return nil, "", &fsm.Rejection{Code: fsm.NotFound, Message: "No such node: " + c.ID.String()}
	}
	x.Role, x.TakeOver, x.Replaces = c.Role, c.TakeOver, c.Replaces
	for _, step := range s.Simulate() {
		steps = append(steps, step.String())
	}
	waits = s.Waits[c.ID]
	switch {
	case waits != "" && c.Role != fsm.Voter:
		return nil, "", &fsm.Rejection{Code: fsm.Conflict, Message: "node " + c.ID.String() + " " + waits}
	case dry:
		return steps, waits, nil
	case !m.replica.since(membersInState):
		return steps, waits, m.drop(c)
	}
	err = m.decide(ctx, command)
	syncx.Notify(m.changed)
	return steps, waits, err
}

// decide proposes a membership command, and returns a rejection as an error.
func (m *Members) decide(ctx context.Context, c *fsm.Command) error {
	o, err := m.proposer.Propose(ctx, c)
	if err == nil && o.Result.Rejection != nil {
		return o.Result.Rejection
	}
	return err
}

// Token creates a join token that one node can use within life. State stores only its hash.
func (m *Members) Token(ctx context.Context, life time.Duration) (string, error) {
	if !m.replica.since(membersInState) {
		return "", &fsm.Rejection{Code: fsm.Conflict, Message: notUpgraded}
	}
	token := rand.Text()
	if m.keyRequired.isSet() {
		token = keyTokenPrefix + token
	}
	c := &fsm.Command{Body: &fsm.PutToken{Hash: sha256.Sum256([]byte(token)), Life: fsm.Millis(life.Milliseconds())}}
	if err := fsm.Validate(c); err != nil {
		return "", err
	}
	return token, m.decide(ctx, c)
}

// drop removes a node while State is too old to list members. The State version rises only when every node is
// running and upgraded, so a permanently lost node must be removable before that.
func (m *Members) drop(c *fsm.ChangeMember) error {
	if c.Role != fsm.Removed {
		return &fsm.Rejection{Code: fsm.Conflict, Message: notUpgraded}
	}
	if c.ID == m.self {
		return &fsm.Rejection{Code: fsm.Conflict, Message: "the node is the leader: transfer leadership first with `pawl cluster transfer`"}
	}
	id := raft.ServerID(c.ID.String())
	m.raft.RemoveServer(id, 0, stepTimeout)
	return nil
}

// notUpgraded is the error for all other membership changes before that upgrade.
const notUpgraded = "not every node runs this version yet: start or upgrade the other nodes, or remove permanently lost nodes with `pawl cluster remove`"
