package doctor

import (
	"context"
	"fmt"

	"connectrpc.com/connect"

	"github.com/pawlhq/pawl/internal/apistub"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// policies adds findings for the policies that are on hold or have an open circuit breaker.
func (r *Report) policies(ctx context.Context, n *node) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	res, err := apistub.NewPolicyServiceClient(n.client, url(n.addr)).List(ctx,
		&apiv1.ListPoliciesRequest{Read: &apiv1.Read{Consistency: apiv1.Read_STALE}})
	if err != nil && connect.CodeOf(err) != connect.CodeUnimplemented { // an older version has no policies
		r.addUnchecked(n, "policies", err, "pawl policy list")
	}
	for _, p := range res.GetPolicies() {
		waiting := count(int(p.Usage.GetWaiting()), "task")
		if len(p.Workflows) > 0 {
			waiting = count(int(p.Usage.GetWaiting()), "execution")
		}
		if open := int(p.Usage.GetOpenBreakers()); p.Hold != nil {
			fix := "pawl policy close " + p.Name
			if p.Key != "" {
				fix += " --keep-keys"
			}
			r.add(Warning, "", fmt.Sprintf("policy %s is on hold with %s waiting", p.Name, waiting), fix)
		} else if open > 0 {
			r.add(Warning, "", fmt.Sprintf("policy %s has %s and %s waiting", p.Name, count(open, "open circuit breaker"), waiting), "pawl policy keys "+p.Name)
		}
	}
}
