package doctor

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"

	"github.com/pawlhq/pawl/internal/apistub"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// NewestStatus asks the nodes at addrs directly, and returns the status from the one with the newest
// binary, or st if none is newer. An older binary does not know that an upgrade is under way.
func NewestStatus(ctx context.Context, client *http.Client, addrs []string, st *apiv1.ClusterStatusResponse) *apiv1.ClusterStatusResponse {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout/5)
	defer cancel()
	all := make([]*apiv1.ClusterStatusResponse, len(addrs))
	var asking sync.WaitGroup
	for i, addr := range addrs {
		asking.Go(func() {
			// A node that does not answer is left out.
			all[i], _ = apistub.NewClusterServiceClient(client, url(strings.TrimSpace(addr))).Status(ctx, &apiv1.ClusterStatusRequest{})
		})
	}
	asking.Wait()
	return newest(st, all)
}

// newest returns the status of st's cluster that comes from the newest binary.
func newest(st *apiv1.ClusterStatusResponse, others []*apiv1.ClusterStatusResponse) *apiv1.ClusterStatusResponse {
	for _, o := range others {
		if o.GetClusterId() == st.ClusterId && o.GetNewestVersion() > st.NewestVersion {
			st = o
		}
	}
	return st
}

// UpgradeBlockers describes each member that keeps the state below the version of the node that answered.
func UpgradeBlockers(st *apiv1.ClusterStatusResponse) (all []string) {
	known := slices.ContainsFunc(st.Members, func(m *apiv1.Member) bool { return m.NewestVersion > 0 })
	if !known || st.StateVersion >= st.NewestVersion {
		return nil
	}
	for _, m := range st.Members {
		name := fmt.Sprintf("node %s (%s)", m.NodeId, m.PeerAddress)
		if !m.Voter {
			name = "non-voting " + name
		}
		switch {
		case m.NewestVersion == 0:
			all = append(all, name+" is not connected")
		case m.NewestVersion < st.NewestVersion:
			all = append(all, fmt.Sprintf("%s supports state versions up to %d", name, m.NewestVersion))
		}
	}
	return all
}

// upgrade adds an upgrade that is not finished.
func (r *Report) upgrade(best *node, nodes []*node) {
	var others []*apiv1.ClusterStatusResponse
	for _, n := range nodes {
		others = append(others, n.status)
	}
	st := newest(best.status, others)
	blockers := UpgradeBlockers(st)
	if len(blockers) == 0 || best.status.StateVersion >= st.NewestVersion {
		return
	}
	r.add(Warning, "", fmt.Sprintf("the upgrade is not finished: the state version is %d, and the newest is %d; %s", st.StateVersion, st.NewestVersion, strings.Join(blockers, "; ")),
		"start or upgrade these nodes, or remove those that are permanently lost: docs/upgrades.md")
}
