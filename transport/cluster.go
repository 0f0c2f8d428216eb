package transport

import (
	"context"
	"fmt"
	"math"
	"time"

	"connectrpc.com/connect"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/access"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// cluster serves ClusterService.
type cluster struct {
	s        *Node
	failures *failures
}

// Status gives what this node knows.
func (c *cluster) Status(ctx context.Context, _ *apiv1.ClusterStatusRequest) (*apiv1.ClusterStatusResponse, error) {
	st := c.s.deps.Cluster.Status()
	if !c.s.gate.allows(ctx, access.ClusterRead, "") {
		return restrictedStatus(&st, c.accessMode()), nil
	}
	v, _ := c.s.gate.Stale()
	resp := &apiv1.ClusterStatusResponse{
		AccessMode:    c.accessMode(),
		ClusterId:     st.ClusterID,
		Term:          st.Term,
		Applied:       v.Index(),
		Committed:     st.Committed,
		Position:      position(v).String(),
		StateVersion:  uint32(v.Version()),
		NewestVersion: uint32(fsm.Newest),
		KeyRequired:   st.KeyRequired,
		Size:          uint32(v.ClusterSize()),
	}
	resp.AccessWarnings = expiryWarnings(c.s.gate.currentRules(), c.s.gate.now())
	for _, k := range st.Keys {
		resp.ClusterKeys = append(resp.ClusterKeys, &apiv1.ClusterKey{Id: k.ID, InUse: k.InUse})
	}
	if c.s.deps.History != nil {
		u := c.s.deps.History.Usage()
		resp.History = &apiv1.History{Executions: u.Executions, Bytes: u.Bytes, Oldest: instant(u.Oldest), Missing: u.Missing, Damages: u.Damages}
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
			History:       m.History.message(),
			SnapshotIndex: m.SnapshotIndex,
			SnapshotTime:  instant(m.SnapshotTime),
			NewestVersion: uint32(m.NewestVersion),
			KeyIds:        m.KeyIDs,
		})
	}
	return resp, nil
}

func (c *cluster) accessMode() string {
	if c.s.gate.currentRules().Enforced {
		return "enforced"
	}
	return "open"
}

// restrictedStatus returns only the fields that a client needs to find the nodes and the leader.
func restrictedStatus(st *ClusterStatus, mode string) *apiv1.ClusterStatusResponse {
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
		to, err = c.s.deps.Cluster.Find("to", req.To)
	}
	if err != nil {
		return nil, changeError(err)
	}
	if err := c.s.audit(ctx, "cluster.transfer_leader", truncate(req.To, fsm.MaxName)); err != nil {
		return nil, err
	}
	leader, err := c.s.deps.Cluster.Transfer(ctx, to)
	if err != nil {
		return nil, changeError(c.s.noted(err))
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
	if err := c.s.audit(ctx, "cluster.create_join_token", "valid for "+life.String()); err != nil {
		return nil, err
	}
	token, err := c.s.deps.Cluster.Token(ctx, life)
	if err != nil {
		return nil, changeError(c.s.noted(err))
	}
	return &apiv1.CreateTokenResponse{Token: token}, nil
}

// ChangeMember makes a node a voter or a standby, or removes it.
func (c *cluster) ChangeMember(ctx context.Context, req *apiv1.ChangeMemberRequest) (*apiv1.ChangeMemberResponse, error) {
	id, err := c.s.deps.Cluster.Find("node", req.Node)
	if err != nil {
		return nil, changeError(err)
	}
	role := fsm.Role(max(0, min(req.Role, math.MaxUint8))) // which the machine knows or not
	change := &fsm.ChangeMember{ID: id, Role: role, TakeOver: fsm.Millis(seconds(req.TakeOverSeconds).Milliseconds())}
	if !req.DryRun {
		if err := c.s.audit(ctx, "cluster.change_member", id.String()+" to "+req.Role.String()); err != nil {
			return nil, err
		}
	}
	steps, waits, err := c.s.deps.Cluster.Change(ctx, change, req.DryRun)
	if err != nil {
		return nil, changeError(c.s.noted(err))
	}
	return &apiv1.ChangeMemberResponse{Steps: steps, Waits: waits}, nil
}

// Resize stores the number of voters and starts to remove the voters beyond it.
func (c *cluster) Resize(ctx context.Context, req *apiv1.ResizeClusterRequest) (*apiv1.ResizeClusterResponse, error) {
	r := ResizeRequest{Size: int(req.Size), DryRun: true, RequireVoters: req.RequireVoters}
	result, err := c.s.deps.Cluster.Resize(ctx, r) // a refused or redirected request leaves no audit record
	if err == nil && !req.DryRun {
		if err := c.s.audit(ctx, "cluster.resize", fmt.Sprint("to ", req.Size)); err != nil {
			return nil, err
		}
		r.DryRun = false
		result, err = c.s.deps.Cluster.Resize(ctx, r)
	}
	if err != nil {
		return nil, changeError(c.s.noted(err))
	}
	resp := &apiv1.ResizeClusterResponse{Size: req.Size, PreviousSize: uint32(result.Previous), Steps: result.Steps, Waits: result.Waits}
	for _, id := range result.Removed {
		resp.Removed = append(resp.Removed, id.String())
	}
	return resp, nil
}

// AcceptHistoryLoss gives up the archived executions that no reachable member has.
func (c *cluster) AcceptHistoryLoss(ctx context.Context, req *apiv1.AcceptHistoryLossRequest) (*apiv1.AcceptHistoryLossResponse, error) {
	if _, err := c.s.view(ctx, nil); err != nil { // a node that is behind would see gaps that are none
		return nil, err
	}
	if !req.DryRun {
		if err := c.s.audit(ctx, "cluster.accept_history_loss", ""); err != nil {
			return nil, err
		}
	}
	lost, err := c.s.deps.History.AcceptLoss(ctx, req.Force, req.DryRun)
	if err != nil {
		return nil, changeError(c.s.noted(err))
	}
	return &apiv1.AcceptHistoryLossResponse{Lost: lost.message()}, nil
}

func (h HistoryStatus) message() *apiv1.HistoryStatus {
	if h.State == "" {
		return nil
	}
	return &apiv1.HistoryStatus{State: h.State, Entries: h.Entries, Executions: h.Executions, Exact: h.Exact, Extent: h.Extent}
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
	if err := c.s.audit(ctx, "cluster.backup", ""); err != nil {
		return err
	}
	v, err := c.s.appliedView(ctx, req.Read)
	if err != nil {
		return err
	}
	if err := c.s.deps.Backup(pieces{conn}, v); err != nil {
		return readError(c.s.noted(err))
	}
	return nil
}
