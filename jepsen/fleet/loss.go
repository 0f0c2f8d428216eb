package fleet

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/pawlhq/pawl/cluster/guard"
	"github.com/pawlhq/pawl/internal/syncx"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

// Replace starts a new node with an empty disk at the addresses of a permanently lost node, and waits until it has
// replaced that member. If the lost node is not a member, the new node joins as an additional one.
func (f *Fleet) Replace(ctx context.Context, p *Node) error {
	p.Kill()
	if err := os.RemoveAll(p.Dir); err != nil {
		return err
	}
	return f.Grow(ctx, p)
}

// Grow adds nodes without data to the cluster, and waits until they are voters.
func (f *Fleet) Grow(ctx context.Context, nodes ...*Node) error {
	for _, p := range nodes {
		if err := f.join(ctx, p, p); err != nil {
			return err
		}
	}
	for _, p := range nodes {
		if err := f.awaitVoter(ctx, p); err != nil {
			return err
		}
	}
	return nil
}

// join starts a node that replaces the member at the address of old, if there is one.
func (f *Fleet) join(ctx context.Context, p, old *Node) error {
	c, err := f.dialOthers(ctx, p)
	if err != nil {
		return err
	}
	defer c.Close()
	id, err := memberAt(ctx, c, old)
	if err != nil {
		return err
	}
	token, err := retry(ctx, unknownOutcome, func() (*apiv1.CreateTokenResponse, error) {
		return c.Cluster().CreateToken(ctx, &apiv1.CreateTokenRequest{})
	})
	if err != nil {
		return err
	}
	p.set("--token", token.Token)
	p.set("--replaces", id)
	return p.Start()
}

// Dismiss removes a node from its cluster, and waits until its process exits as a result.
func (f *Fleet) Dismiss(ctx context.Context, p *Node) error {
	c, err := f.dialOthers(ctx, p)
	if err != nil {
		return err
	}
	defer c.Close()
	id, err := memberAt(ctx, c, p)
	if err != nil {
		return err
	}
	// The leader refuses the removal until the other nodes have reported that they have the node's history.
	conflict := func(err error) bool { return errors.Is(err, pawl.ErrConflict) }
	if _, err := retry(ctx, conflict, func() (*apiv1.ChangeMemberResponse, error) {
		return c.Cluster().ChangeMember(ctx, &apiv1.ChangeMemberRequest{Node: id, Role: apiv1.MemberRole_MEMBER_ROLE_REMOVED})
	}); err != nil {
		return err
	}
	if code, err := p.Ended(ctx); err != nil || code != guard.ExitIdentity {
		return fmt.Errorf("%s was removed and exited with %d, %w", p.Name, code, err)
	}
	return nil
}

// dialOthers returns a client of the running nodes other than p.
func (f *Fleet) dialOthers(ctx context.Context, p *Node) (*pawl.Client, error) {
	var others []string
	for _, o := range f.Nodes {
		if o != p && o.Running() {
			others = append(others, o.Client)
		}
	}
	return pawl.Dial(ctx, f.ClientOptions(pawl.WithAddresses(others...))...)
}

// memberAt returns the id of the member at a node's address, or an empty string if there is none.
func memberAt(ctx context.Context, c *pawl.Client, p *Node) (string, error) {
	st, err := c.Cluster().Status(ctx, &apiv1.ClusterStatusRequest{})
	if err != nil {
		return "", err
	}
	for _, m := range st.Members {
		if m.ClientAddress == p.Front {
			return m.NodeId, nil
		}
	}
	return "", nil
}

// awaitVoter waits until a node is a voter and the cluster has as many members as the fleet has nodes.
func (f *Fleet) awaitVoter(ctx context.Context, p *Node) error {
	for {
		st, err := p.status(ctx)
		voting := func(m *apiv1.Member) bool { return m.Self && m.Voter }
		if err == nil && len(st.Members) == len(f.Nodes) && slices.ContainsFunc(st.Members, voting) {
			return nil
		}
		if !syncx.Sleep(ctx, 50*time.Millisecond) {
			return fmt.Errorf("%s does not vote: %w: %s", p.Name, ctx.Err(), p.LastLog())
		}
	}
}

// set adds a flag to the node's command line, or changes its value.
func (p *Node) set(flag, value string) {
	if i := slices.Index(p.Args, flag); i >= 0 {
		p.Args[i+1] = value
		return
	}
	p.Args = append(p.Args, flag, value)
}

// Revive starts a node whose data may be damaged or outdated. If the node refuses to start, Revive rebuilds it from
// its peers, as the error message instructs.
func (f *Fleet) Revive(ctx context.Context, p *Node) error {
	if err := p.Start(); err != nil {
		return err
	}
	if err := p.Ready(ctx); err == nil || p.Running() {
		return err
	}
	code, err := p.Ended(ctx)
	if err != nil || code != guard.ExitDamaged && code != guard.ExitIdentity || !strings.Contains(p.LastLog(), "pawl node rebuild") {
		return fmt.Errorf("%s exited with %d and did not explain how to repair it: %s", p.Name, code, p.LastLog())
	}
	if _, err := f.run(ctx, "node", "rebuild", "--data", p.Dir); err != nil {
		return fmt.Errorf("%s: %w", p.Name, err)
	}
	if err := p.Start(); err != nil {
		return err
	}
	return f.awaitVoter(ctx, p)
}
