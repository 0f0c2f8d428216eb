package node

import (
	"context"
	"time"

	"github.com/pawlhq/pawl/fsm"
)

// Cluster shows the members and moves leadership.
type Cluster interface {
	// Status is what this node knows, without asking others.
	Status() ClusterStatus
	// Transfer hands leadership to a member, the most up-to-date voter when to is
	// zero, and answers with the node that leads then.
	Transfer(ctx context.Context, to fsm.NodeID) (fsm.NodeID, error)
	// Find gives the node that a person means: by id, the beginning of one, or an address. The
	// error names the field that it was given in.
	Find(field, name string) (fsm.NodeID, error)
	// Token makes what lets one new node join within a time.
	Token(ctx context.Context, life time.Duration) (string, error)
	// Change has the cluster make a member what is asked, and tells the steps to it, and why
	// not all of them can be taken yet. A dry one only tells.
	Change(ctx context.Context, c *fsm.ChangeMember, dry bool) (steps []string, waits string, err error)
	// Resize stores the number of voters and starts to remove the voters beyond it.
	Resize(ctx context.Context, r ResizeRequest) (ResizeResult, error)
	// LeaderAddr is the client address of the leading node, empty when unknown. It is
	// called for every answer and must be cheap.
	LeaderAddr() string
	// Adrift is closed once the node can do nothing for its clients while another one may,
	// having lost the others or most of what they know. When it is back, another channel
	// holds. It is cheap; nil is never closed.
	Adrift() <-chan struct{}
}

// ResizeRequest holds the fields of apiv1.ResizeClusterRequest.
type ResizeRequest struct {
	Size          int
	DryRun        bool
	RequireVoters bool
}

// ResizeResult holds the fields of apiv1.ResizeClusterResponse.
type ResizeResult struct {
	Previous int
	Removed  []fsm.NodeID
	Steps    []string
	Waits    []string
}

// ClusterStatus is a cluster as one node sees it.
type ClusterStatus struct {
	ClusterID string
	Leader    fsm.NodeID // zero when unknown
	Term      uint64
	Committed uint64
	Members   []Member
	// KeyRequired means that every peer must prove the cluster key.
	KeyRequired bool
	Keys        []ClusterKey // empty on a node without a cluster key
}

// ClusterKey is a key that a member has, or that encrypts a stored secret.
type ClusterKey struct {
	ID string
	// InUse lists the reasons not to retire the key. It is empty if the running cluster no longer needs the key.
	InUse []string
}

// Member is one node of the cluster.
type Member struct {
	ID         fsm.NodeID
	Name       string
	ClientAddr string // empty when unknown
	PeerAddr   string
	Version    string // of its program
	Voter      bool
	Leader     bool
	Self       bool
	Alive      bool   // heard of lately
	Applied    uint64 // 0 when unknown
	// DiskFree and DiskTotal are bytes of the disk with its data, 0 when unknown.
	DiskFree, DiskTotal uint64
	// Warnings say what a person should do about its disk and its memory.
	Warnings []string
	Role     fsm.Role // what it is to be
	Waits    string   // why it is not yet that, as the rest of a sentence
	// SnapshotIndex and SnapshotTime are of its newest snapshot, 0 when unknown.
	SnapshotIndex uint64
	SnapshotTime  fsm.Millis
	// NewestVersion is the highest State version that it supports, 0 while it is not connected.
	NewestVersion fsm.Version
	History       HistoryStatus // the archived executions that it lacks
	KeyIDs        []string      // of its cluster keys, starting with the primary key
}
