package registry

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/def"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// defaultWorkerTimeout allows an autoscaler to notice the demand, pull an image and start a replica.
const defaultWorkerTimeout = 3 * time.Minute

// replayWhenServed replays a batch of one function. While the target has no worker for that function, it repeats the
// batch, because a waiting replay is the demand that makes an autoscaler start one.
func (d *drain) replayWhenServed(ctx context.Context, batch []*apiv1.DrainItem) error {
	deadline := time.Now().Add(d.workerTimeout)
	for wasUnserved := false; ; {
		if err := d.replayBatch(ctx, batch); err != nil {
			return err
		}
		// A replay that has reached a worker is never repeated, because it may have crashed that worker.
		if batch = slices.DeleteFunc(slices.Clone(batch), func(item *apiv1.DrainItem) bool { return !item.NotStarted }); len(batch) == 0 {
			return nil
		}
		unserved, err := d.unservedVersions(ctx, batch[0].Definition)
		switch {
		case err != nil, len(unserved) == 0 && !wasUnserved: // The queue is paused, or its workers are busy.
			return err
		case len(unserved) > 0 && !time.Now().Before(deadline):
			return cli.Refusalf(string(fsm.Conflict), "%s, so nothing was changed; start one with %s, or raise --worker-timeout, which is %s",
				noWorkerText(unserved), d.workerEnvironment(d.plan.Target), d.workerTimeout)
		}
		wasUnserved = len(unserved) > 0
	}
}

// unservedVersions returns the queues of a function that have no worker in the target build.
func (d *drain) unservedVersions(ctx context.Context, function string) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, d.g.Timeout)
	defer cancel()
	res, err := d.client.Builds().Get(ctx, &apiv1.GetBuildRequest{Name: d.plan.Target})
	return slices.DeleteFunc(res.GetBuild().GetUnserved(), func(queue string) bool {
		name, _, _ := def.ParseFunctionQueue(queue)
		return name != function
	}), err
}

// checkWorkers warns once if the target lacks workers. With --worker-timeout 0, it refuses the drain instead.
func (d *drain) checkWorkers(target *apiv1.Build) error {
	switch {
	case len(target.Unserved) == 0:
	case d.workerTimeout == 0:
		return cli.Refusalf(string(fsm.Conflict), "%s; start one with %s", noWorkerText(target.Unserved), d.workerEnvironment(target.Name))
	case !d.warnedOfWorkers && !d.g.JSON():
		d.warnedOfWorkers = true
		fmt.Fprintf(d.cmd.ErrOrStderr(), "warning: %s; replays wait up to %s for one, and count as demand; without an autoscaler, start a worker with %s\n",
			noWorkerText(target.Unserved), d.workerTimeout, d.workerEnvironment(target.Name))
	}
	return nil
}

// workerEnvironment returns the variables with which a worker serves a build.
func (d *drain) workerEnvironment(build string) string {
	if name := d.g.Namespace(); name != "" {
		return cli.NamespaceVariable + "=" + name + " PAWL_BUILD=" + build
	}
	return "PAWL_BUILD=" + build
}

func noWorkerText(queues []string) string {
	return "the current build has no worker for " + cli.OneLine(strings.Join(queues, ", "))
}
