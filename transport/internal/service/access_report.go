package service

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/transport/internal/gate"
	"github.com/pawlhq/pawl/transport/internal/node"
	"github.com/pawlhq/pawl/transport/internal/wire"
)

// defaultReportWindow is the period that a report covers by default.
const defaultReportWindow = 15 * time.Minute

// AccessReport gathers the findings of all nodes for a recent period, newest first. Its error is ready for the client.
func AccessReport(ctx context.Context, n *node.Node, since time.Duration) (*apiv1.AccessReportResponse, error) {
	if since < 0 {
		return nil, wire.ReadError(wire.BadField("sinceSeconds", "must be positive, or 0 for the default of 900"))
	}
	since = cmp.Or(since, defaultReportWindow)
	nodes, unreached := gatherFindings(ctx, n)
	resp := &apiv1.AccessReportResponse{Mode: apiv1.AccessMode_ACCESS_MODE_OPEN, UnreachedNodes: unreached}
	if n.Gate.CurrentRules(ctx).Enforced {
		resp.Mode = apiv1.AccessMode_ACCESS_MODE_ENFORCED
	}
	for name, node := range nodes {
		from := node.Now.Add(-since)
		resp.Truncated = resp.Truncated || node.Evicted.After(from)
		for _, f := range node.Findings {
			if f.LastSeen.After(from) {
				resp.Findings = append(resp.Findings, &apiv1.AccessFinding{
					Problem: f.Key.Problem, Subject: wire.ValidText(string(f.Key.Subject)), TokenId: f.Key.Token.String(), Source: f.Key.Source,
					UserAgent: wire.ValidText(f.Key.UserAgent), Operation: f.Operation, Permission: string(f.Needs), Count: f.Count,
					LastSeen: timestamppb.New(f.LastSeen), Node: name,
				})
			}
		}
	}
	slices.SortFunc(resp.Findings, func(a, b *apiv1.AccessFinding) int { return b.LastSeen.AsTime().Compare(a.LastSeen.AsTime()) })
	return resp, nil
}

// gatherFindings returns the findings of all nodes by node name, and the names of the nodes that did not respond.
func gatherFindings(ctx context.Context, n *node.Node) (nodes map[string]gate.NodeFindings, unreached []string) {
	var ownName string
	for _, m := range n.Deps.Cluster.Status().Members {
		if m.Self {
			ownName = m.Name
		}
	}
	nodes = map[string]gate.NodeFindings{ownName: n.Gate.OwnFindings()}
	if n.Deps.PeerFindings == nil {
		return nodes, nil
	}
	encoded, unreached := n.Deps.PeerFindings(ctx)
	for name, data := range encoded {
		var node gate.NodeFindings
		if json.Unmarshal(data, &node) != nil {
			unreached = append(unreached, name)
			continue
		}
		nodes[name] = node
	}
	return nodes, unreached
}
