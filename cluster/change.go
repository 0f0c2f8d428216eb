package cluster

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/syncx"
)

// Change has the cluster make a member what is asked, and returns before that is so: with the
// steps to it, and with why not all of them can be taken yet, as the rest of a sentence. It is for
// the node that leads. What would leave no majority in contact is refused, with the reason. A dry
// one only tells.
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
	case !m.replica.since(fsm.Version2):
		return steps, waits, m.drop(c)
	}
	err = m.decide(ctx, command)
	syncx.Notify(m.changed)
	return steps, waits, err
}

// decide proposes a command of the cluster. A rejection is an error.
func (m *Members) decide(ctx context.Context, c *fsm.Command) error {
	o, err := m.proposer.Propose(ctx, c)
	if err == nil && o.Result.Rejection != nil {
		return o.Result.Rejection
	}
	return err
}

// Token makes what lets one node join within a time. State remembers its hash only.
func (m *Members) Token(ctx context.Context, life time.Duration) (string, error) {
	if !m.replica.since(fsm.Version2) {
		return "", &fsm.Rejection{Code: fsm.Conflict, Message: notUpgraded}
	}
	token := rand.Text()
	c := &fsm.Command{Body: &fsm.PutToken{Hash: sha256.Sum256([]byte(token)), Life: fsm.Millis(life.Milliseconds())}}
	if err := fsm.Validate(c); err != nil {
		return "", err
	}
	return token, m.decide(ctx, c)
}

// drop removes a node while State is of a version that has no members. That version holds until
// every node is there and upgraded, so one that is gone for good has to be removed first.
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

// notUpgraded is why the members cannot change in other ways.
const notUpgraded = "not every node runs this version yet: start or upgrade the other nodes, or remove permanently lost nodes with `pawl cluster remove`"
