package service

import (
	"context"
	"fmt"
	"math"
	"time"

	"connectrpc.com/connect"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/access"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/transport/internal/gate"
	"github.com/pawlhq/pawl/transport/internal/node"
	"github.com/pawlhq/pawl/transport/internal/wire"
)

// cluster serves ClusterService.
type cluster struct {
	node     *node.Node
	failures *failures
}

// Status gives what this node knows.
func (c *cluster) Status(ctx context.Context, _ *apiv1.ClusterStatusRequest) (*apiv1.ClusterStatusResponse, error) {
	st := c.node.Deps.Cluster.Status()
	if !c.node.Gate.Allows(ctx, access.ClusterRead, "") {
		return restrictedStatus(&st, c.accessMode(ctx)), nil
	}
	v, _ := c.node.Gate.Stale(ctx)
	resp := &apiv1.ClusterStatusResponse{
		AccessMode:    c.accessMode(ctx),
		ClusterId:     st.ClusterID,
		Term:          st.Term,
		Applied:       v.Index(),
		Committed:     st.Committed,
		Position:      wire.Position(v).String(),
		StateVersion:  uint32(v.Version()),
		NewestVersion: uint32(fsm.Newest),
		KeyRequired:   st.KeyRequired,
		Size:          uint32(v.ClusterSize()),
	}
	rules, now := c.node.Gate.CurrentRules(ctx).EachNamespace(), c.node.Gate.Now()
	resp.AccessWarnings, resp.AccessNotices = expiryWarnings(now, rules[0]), expiryWarnings(now, rules[1:]...)
	for _, k := range st.Keys {
		resp.ClusterKeys = append(resp.ClusterKeys, &apiv1.ClusterKey{Id: k.ID, InUse: k.InUse})
	}
	if c.node.Deps.History != nil {
		u := c.node.Deps.History.Usage()
		resp.History = &apiv1.History{Executions: u.Executions, Bytes: u.Bytes, Oldest: wire.Timestamp(u.Oldest), Missing: u.Missing, Damages: u.Damages}
	}
	if v.Index() > 0 {
		digest := v.Digest()
		resp.Digest = fmt.Sprintf("%016x%016x", digest.Hi, digest.Lo)
	}
	if !st.Leader.IsZero() {
		resp.LeaderId = st.Leader.String()
	}
	for _, m := range st.Members {
		resp.Members = append(resp.Members, &apiv1.Member{
			NodeId:        m.ID.String(),
			Name:          m.Name,
			Voter:         m.Voter,
			Leader:        m.Leader,
			Self:          m.Self,
			ClientAddress: m.ClientAddr,
			PeerAddress:   m.PeerAddr,
			Alive:         m.Alive,
			Applied:       m.Applied,
			Version:       m.Version,
			DiskFree:      m.DiskFree,
			DiskTotal:     m.DiskTotal,
			Warnings:      m.Warnings,
			Role:          apiv1.MemberRole(m.Role),
			Waits:         m.Waits,
			History:       m.History.Message(),
			SnapshotIndex: m.SnapshotIndex,
			SnapshotTime:  wire.Timestamp(m.SnapshotTime),
			NewestVersion: uint32(m.NewestVersion),
			KeyIds:        m.KeyIDs,
		})
	}
	return resp, nil
}

func (c *cluster) accessMode(ctx context.Context) string {
	if c.node.Gate.CurrentRules(ctx).Enforced {
		return "enforced"
	}
	return "open"
}

// restrictedStatus returns only the fields that a client needs to find the nodes and the leader.
func restrictedStatus(st *node.ClusterStatus, mode string) *apiv1.ClusterStatusResponse {
	resp := &apiv1.ClusterStatusResponse{ClusterId: st.ClusterID, AccessMode: mode, Restricted: true}
	if !st.Leader.IsZero() {
		resp.LeaderId = st.Leader.String()
	}
	for _, m := range st.Members {
		resp.Members = append(resp.Members, &apiv1.Member{NodeId: m.ID.String(), Name: m.Name, Leader: m.Leader, Self: m.Self, ClientAddress: m.ClientAddr})
	}
	return resp
}

// Transfer hands leadership over.
func (c *cluster) Transfer(ctx context.Context, req *apiv1.TransferLeadershipRequest) (*apiv1.TransferLeadershipResponse, error) {
	var to fsm.NodeID
	var err error
	if req.To != "" {
		to, err = c.node.Deps.Cluster.Find("to", req.To)
	}
	if err != nil {
		return nil, wire.ChangeError(err)
	}
	if err := c.node.Audit(ctx, "cluster.transfer_leader", wire.Truncate(req.To, fsm.MaxName)); err != nil {
		return nil, err
	}
	leader, err := c.node.Deps.Cluster.Transfer(ctx, to)
	if err != nil {
		return nil, wire.ChangeError(c.node.LogInternal(err))
	}
	return &apiv1.TransferLeadershipResponse{LeaderId: leader.String()}, nil
}

// tokenLife is how long a token can be used when nobody says.
const tokenLife = time.Hour

// CreateToken makes what lets one new node join.
func (c *cluster) CreateToken(ctx context.Context, req *apiv1.CreateTokenRequest) (*apiv1.CreateTokenResponse, error) {
	life := tokenLife
	if req.TtlSeconds != 0 {
		life = seconds(req.TtlSeconds)
	}
	if err := c.node.Audit(ctx, "cluster.create_join_token", "valid for "+life.String()); err != nil {
		return nil, err
	}
	token, err := c.node.Deps.Cluster.Token(ctx, life)
	if err != nil {
		return nil, wire.ChangeError(c.node.LogInternal(err))
	}
	return &apiv1.CreateTokenResponse{Token: token}, nil
}

// ChangeMember makes a node a voter or a standby, or removes it.
func (c *cluster) ChangeMember(ctx context.Context, req *apiv1.ChangeMemberRequest) (*apiv1.ChangeMemberResponse, error) {
	id, err := c.node.Deps.Cluster.Find("node", req.Node)
	if err != nil {
		return nil, wire.ChangeError(err)
	}
	role := fsm.Role(max(0, min(req.Role, math.MaxUint8))) // which the machine knows or not
	change := &fsm.ChangeMember{ID: id, Role: role, TakeOver: fsm.Millis(seconds(req.TakeOverSeconds).Milliseconds())}
	if !req.DryRun {
		if err := c.node.Audit(ctx, "cluster.change_member", id.String()+" to "+req.Role.String()); err != nil {
			return nil, err
		}
	}
	steps, waits, err := c.node.Deps.Cluster.Change(ctx, change, req.DryRun)
	if err != nil {
		return nil, wire.ChangeError(c.node.LogInternal(err))
	}
	return &apiv1.ChangeMemberResponse{Steps: steps, Waits: waits}, nil
}

// Resize stores the number of voters and starts to remove the voters beyond it.
func (c *cluster) Resize(ctx context.Context, req *apiv1.ResizeClusterRequest) (*apiv1.ResizeClusterResponse, error) {
	r := node.ResizeRequest{Size: int(req.Size), DryRun: true, RequireVoters: req.RequireVoters}
	result, err := c.node.Deps.Cluster.Resize(ctx, r) // a refused or redirected request leaves no audit record
	if err == nil && !req.DryRun {
		if err := c.node.Audit(ctx, "cluster.resize", fmt.Sprint("to ", req.Size)); err != nil {
			return nil, err
		}
		r.DryRun = false
		result, err = c.node.Deps.Cluster.Resize(ctx, r)
	}
	if err != nil {
		return nil, wire.ChangeError(c.node.LogInternal(err))
	}
	resp := &apiv1.ResizeClusterResponse{Size: req.Size, PreviousSize: uint32(result.Previous), Steps: result.Steps, Waits: result.Waits}
	for _, id := range result.Removed {
		resp.Removed = append(resp.Removed, id.String())
	}
	return resp, nil
}

// AcceptHistoryLoss gives up the archived executions that no reachable member has.
func (c *cluster) AcceptHistoryLoss(ctx context.Context, req *apiv1.AcceptHistoryLossRequest) (*apiv1.AcceptHistoryLossResponse, error) {
	if _, err := c.node.View(ctx, nil); err != nil { // a node that is behind would see gaps that are none
		return nil, err
	}
	if !req.DryRun {
		if err := c.node.Audit(ctx, "cluster.accept_history_loss", ""); err != nil {
			return nil, err
		}
	}
	lost, err := c.node.Deps.History.AcceptLoss(ctx, req.Force, req.DryRun)
	if err != nil {
		return nil, wire.ChangeError(c.node.LogInternal(err))
	}
	return &apiv1.AcceptHistoryLossResponse{Lost: lost.Message()}, nil
}

// seconds is a time as clients give it. One that is out of range stays so.
func seconds(n int64) time.Duration {
	const most = math.MaxInt64 / int64(time.Second)
	return time.Duration(max(-most, min(n, most))) * time.Second
}

// maxPiece bounds what one message of a backup carries.
const maxPiece = 256 << 10

// pieces sends what is written to it.
type pieces struct {
	conn *connect.ServerStream[apiv1.BackupResponse]
}

func (p pieces) Write(b []byte) (int, error) {
	for n := 0; n < len(b); {
		part := b[n:min(len(b), n+maxPiece)]
		if err := p.conn.Send(&apiv1.BackupResponse{Data: part}); err != nil {
			return n, err
		}
		n += len(part)
	}
	return len(b), nil
}

// Backup gives all that is stored. A View stands still meanwhile, and nobody waits for it.
func (c *cluster) Backup(ctx context.Context, req *apiv1.BackupRequest, conn *connect.ServerStream[apiv1.BackupResponse]) error {
	if err := c.node.Audit(ctx, "cluster.backup", ""); err != nil {
		return err
	}
	v, err := c.node.AppliedView(ctx, req.Read)
	if err != nil {
		return err
	}
	if err := c.node.Deps.Backup(pieces{conn}, v); err != nil {
		return wire.ReadError(c.node.LogInternal(err))
	}
	return nil
}

const (
	// failingFor is the time window for counting failures. maxFailing limits the definitions that are listed.
	failingFor = time.Hour
	maxFailing = 10
	// failingShare is how long a count is cached, as a multiple of the time that counting took. Counting
	// therefore uses at most 1/failingShare of a core, regardless of the number of requests.
	failingShare = 10
)

// failures caches the last count of failed executions.
type failures struct {
	turn  chan struct{} // capacity 1; guards the other fields
	last  map[fsm.Namespace]*apiv1.ActivityResponse
	until time.Time
}

// Activity returns the cluster's recent activity.
func (c *cluster) Activity(ctx context.Context, _ *apiv1.ActivityRequest) (*apiv1.ActivityResponse, error) {
	f, err := c.failing(ctx)
	if err != nil {
		return nil, wire.ReadError(err)
	}
	resp := &apiv1.ActivityResponse{Failing: f.Failing, FailingQuery: f.FailingQuery, FailingPartial: f.FailingPartial, Position: f.Position}
	millis := func(d time.Duration) float64 { return float64(d.Microseconds()) / 1000 }
	for _, s := range c.node.Deps.Overview.Activity() {
		resp.Samples = append(resp.Samples, &apiv1.ActivitySample{
			Time: wire.Timestamp(s.End), Started: s.Started, Completed: s.Completed, Failed: s.Failed, Tasks: s.Tasks,
			CommitP50Millis: millis(s.CommitP50), CommitP99Millis: millis(s.CommitP99),
			QueueP50Millis: millis(s.QueueP50), QueueP99Millis: millis(s.QueueP99),
		})
	}
	return resp, nil
}

// failing returns a response without samples. The caller must not modify it.
func (c *cluster) failing(ctx context.Context) (*apiv1.ActivityResponse, error) {
	f, namespace := c.failures, gate.NamespaceOf(ctx)
	if namespace != fsm.DefaultNamespace && !c.node.Gate.Allows(ctx, access.ExecutionRead, "") {
		return &apiv1.ActivityResponse{}, nil
	}
	select {
	case f.turn <- struct{}{}:
		defer func() { <-f.turn }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	if begun := time.Now(); !begun.Before(f.until) || f.last[namespace] == nil {
		if !begun.Before(f.until) {
			f.last, f.until = map[fsm.Namespace]*apiv1.ActivityResponse{}, begun
		}
		f.last[namespace] = c.countFailing(context.WithoutCancel(ctx)) // other requests share the result
		f.until = f.until.Add(failingShare * time.Since(begun))
	}
	return f.last[namespace], nil
}

func (c *cluster) countFailing(ctx context.Context) *apiv1.ActivityResponse {
	ctx, cancel := context.WithTimeout(ctx, countWithin)
	defer cancel()
	v, _ := c.node.Gate.Stale(ctx)
	v = c.node.Present(v)
	since := time.UnixMilli(int64(v.Time())).Add(-failingFor).Truncate(time.Minute)
	query := "status IN (FAILED, TIMED_OUT) AND endTime >= " + since.UTC().Format(time.RFC3339)
	all, partial, err := v.TallyDefinitions(fsm.Query{Where: query, Past: c.node.Past(ctx, v)})
	// If the history is unreadable, still return the other data, because the user may be looking for the cause.
	resp := &apiv1.ActivityResponse{FailingQuery: query, FailingPartial: partial || err != nil || ctx.Err() != nil, Position: wire.Position(v).String()}
	for _, d := range all[:min(len(all), maxFailing)] {
		resp.Failing = append(resp.Failing, &apiv1.FailingDefinition{Name: wire.ValidText(d.Name), Failed: int64(d.Count), Reason: wire.ValidText(d.Reason)})
	}
	return resp
}

// RefillHistory imports missing archived executions from a backup.
func (c *cluster) RefillHistory(ctx context.Context, req *apiv1.RefillHistoryRequest) (*apiv1.RefillHistoryResponse, error) {
	if _, err := c.node.View(ctx, nil); err != nil { // The node must know all acknowledged deletions.
		return nil, err
	}
	if id := c.node.Deps.Cluster.Status().ClusterID; req.ClusterId != id {
		return nil, wire.ChangeError(&fsm.Rejection{Code: fsm.Malformed, Field: "cluster_id",
			Message: "cluster_id: the backup belongs to another cluster; use a backup of cluster " + id})
	}
	if len(req.Part) > 0 {
		if err := c.node.AuditRepeated(ctx, "cluster.refill_history", fmt.Sprint("backup at index ", req.Index)); err != nil {
			return nil, err
		}
	}
	r := node.RefillRequest{Index: req.Index, Part: req.Part}
	for _, gap := range req.Missing {
		r.Missing = append(r.Missing, node.LogRange{From: gap.After, To: gap.Through})
	}
	result, err := c.node.Deps.History.Refill(r)
	if err != nil {
		return nil, wire.ChangeError(c.node.LogInternal(err))
	}
	resp := &apiv1.RefillHistoryResponse{Refillable: result.Refillable.Message(), Absent: result.Absent.Message(), Unsafe: result.Unsafe.Message()}
	for _, gap := range result.Ranges {
		resp.Ranges = append(resp.Ranges, &apiv1.LogRange{After: gap.From, Through: gap.To})
	}
	return resp, nil
}
