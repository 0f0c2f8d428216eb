package transport

import (
	"context"
	"encoding/json"
	"net/http"
	"slices"
	"strings"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/access"
)

const (
	// demandRoute serves autoscalers; see docs/autoscaling.md.
	demandRoute = "GET /demand"
	// maxDemandPatterns is enough to list each queue of a worker.
	maxDemandPatterns = fsm.MaxQueuesPerWorker
)

type demandResponse struct {
	Demand   int `json:"demand"`
	Runnable int `json:"runnable"`
	Running  int `json:"running"`
	Held     int `json:"held"`
	Queues   int `json:"queues"`
}

// serveDemand uses a linearizable read, because a stale zero would stop workers that are needed.
func serveDemand(n *Node, w http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithTimeout(r.Context(), defaultDeadline)
	defer cancel()
	v, err := n.gate.Linearizable(ctx)
	var sum demandResponse
	if err == nil {
		sum, err = sumDemand(v, r.URL.Query().Get("build"), r.URL.Query()["queues"])
	}
	if err != nil {
		n.refuse(w, r, n.noted(err))
		return
	}
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Cache-Control", "no-store")
	_ = json.NewEncoder(w).Encode(sum) // A write fails only if the client has disconnected.
}

func sumDemand(v fsm.View, build string, lists []string) (sum demandResponse, err error) {
	patterns := strings.Split(strings.Join(lists, ","), ",")
	switch {
	case build != "" && len(lists) > 0:
		return sum, badField("build", "cannot be combined with queues")
	case build != "":
		if _, rej := v.Build(build); rej != nil {
			return sum, rej
		}
	case slices.Contains(patterns, "") || len(patterns) > maxDemandPatterns:
		return sum, badField("queues", "needs 1 to 256 patterns, as in ?queues=checkout.v*,charge; or use ?build=APPLICATION/ID")
	}
	for d := range v.Demands() {
		name := string(d.Queue)
		if strings.HasPrefix(name, "$") || build != "" && d.Build != build || build == "" && !matchesDemand(patterns, d) {
			continue
		}
		sum.Runnable += d.Runnable
		sum.Running += d.Running
		sum.Held += d.Held
		sum.Queues++
	}
	sum.Demand = sum.Runnable + sum.Running
	return sum, nil
}

// matchesDemand matches the queue of a build both by its full name and by its name without the build.
func matchesDemand(patterns []string, d fsm.Demand) bool {
	name := string(d.Queue)
	return access.MatchAny(patterns, name) || d.Build != "" && access.MatchAny(patterns, name[len(d.Build)+1:])
}
