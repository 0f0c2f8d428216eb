package operate

import (
	"context"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk"
)

// effectOnCluster describes the effect of a request for the leadership, the membership or the retention of a cluster.
func effectOnCluster(ctx context.Context, c *pawl.Client, req proto.Message) (string, error) {
	switch r := req.(type) {
	case *apiv1.TransferLeadershipRequest:
		return wouldTransfer(ctx, c, r.To)
	case *apiv1.CreateTokenRequest:
		return "create a token that lets one node join within " + cli.AgeText(r.TtlSeconds), nil
	case *apiv1.SetMemoryRequest:
		res, err := c.Retention().List(ctx, &apiv1.ListRetentionRequest{})
		stay := "the default time"
		if r.Seconds > 0 {
			stay = cli.AgeText(r.Seconds)
		}
		return "keep executions in memory for " + stay + " after they finish; the current setting is " + cli.AgeText(res.GetMemorySeconds()), err
	}
	return "", cli.NoDryRun(req)
}

func wouldTransfer(ctx context.Context, c *pawl.Client, to string) (string, error) {
	res, err := cli.FullStatus(ctx, c)
	if err != nil {
		return "", err
	}
	named := slices.DeleteFunc(res.Members, func(m *apiv1.Member) bool {
		return to != m.ClientAddress && to != m.PeerAddress && !strings.HasPrefix(m.NodeId, strings.ToLower(to))
	})
	if to != "" && len(named) != 1 {
		return "", cli.Refusalf("malformed", "to: %q matches %d nodes", to, len(named))
	}
	if len(named) == 1 && named[0].Leader {
		return "change nothing: node " + res.LeaderId + " is already the leader", nil
	}
	able := slices.DeleteFunc(named, func(m *apiv1.Member) bool { return m.Leader || !m.Voter || !m.Alive })
	if len(able) == 0 {
		return "", cli.Refusalf("conflict", "to: only a reachable voter can become the leader")
	}
	return "transfer leadership from " + res.LeaderId + " to " + strings.Join(cli.Distinct(able, (*apiv1.Member).GetNodeId), " or "), nil
}
