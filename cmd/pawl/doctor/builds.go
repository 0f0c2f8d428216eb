package doctor

import (
	"context"
	"fmt"

	"connectrpc.com/connect"

	"github.com/pawlhq/pawl/internal/apistub"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// builds adds findings for builds that lack workers, and advice for workers that get no work.
func (r *Report) builds(ctx context.Context, n *node) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	res, err := apistub.NewBuildServiceClient(n.client, url(n.addr)).List(ctx, &apiv1.ListBuildsRequest{Read: &apiv1.Read{Consistency: apiv1.Read_STALE}})
	if err != nil {
		if connect.CodeOf(err) != connect.CodeUnimplemented { // An older version has no builds.
			r.addUnchecked(n, "builds", err, "pawl build list")
		}
		return
	}
	for _, b := range res.Builds {
		r.build(b)
	}
	r.buildQuotas(n.metrics, res.Builds)
}

func (r *Report) build(b *apiv1.Build) {
	start := "start a worker with PAWL_BUILD=" + b.Name
	if b.Name == b.Application+"/none" {
		start = "start a worker without PAWL_BUILD (or with PAWL_BUILD=" + b.Application + " if its workers had that name)"
	}
	if w := b.Waker; w.GetProblem() != "" && b.Status != apiv1.Build_DRAINED {
		r.add(Warning, "", fmt.Sprintf("the waker of build %s is failing: %s", b.Name, w.Problem),
			fmt.Sprintf(`fix the cause, and run "pawl build wake %s --sink %s --max %d": docs/serverless.md#scaling-and-failures`, b.Name, w.Sink, w.Max))
	}
	if b.Unassigned > 0 {
		r.add(Warning, "", fmt.Sprintf("application %s has %s whose function no promoted build declares", b.Application, count(int(b.Unassigned), "waiting execution")),
			"promote a build that declares the function, or cancel the executions: docs/builds.md")
	}
	switch {
	case len(b.Unserved) > 0 && b.OpenExecutions+b.OpenTasks > 0:
		r.add(Warning, "", fmt.Sprintf("build %s has %s and %s, but %s", b.Name, count(int(b.OpenExecutions), "open execution"), count(int(b.OpenTasks), "open task"), missingWorkers(b)),
			start+", or move its executions: docs/builds.md#old-builds")
	case len(b.Unserved) > 0 && b.Percent > 0:
		r.add(Warning, "", fmt.Sprintf("build %s receives %d%% of the new executions, but has %s", b.Name, b.Percent, missingWorkers(b)),
			start+", or promote another build: docs/builds.md")
	case len(b.Workers) > 0 && b.Status == apiv1.Build_REGISTERED:
		r.Advice = append(r.Advice, Finding{Level: Advice, What: "build " + b.Name + " has workers, but gets no work until it is promoted", Fix: "pawl build promote " + b.Name})
	}
}

func missingWorkers(b *apiv1.Build) string {
	switch {
	case len(b.Workers) == 0:
		return "no worker"
	case len(b.Unserved) == 1:
		return "no worker for " + b.Unserved[0]
	}
	return "no worker for " + b.Unserved[0] + " and " + count(len(b.Unserved)-1, "other queue")
}
