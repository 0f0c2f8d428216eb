package service

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/expr"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/transport/internal/gate"
	"github.com/pawlhq/pawl/transport/internal/node"
	"github.com/pawlhq/pawl/transport/internal/wire"
)

const defaultInvocations = 10

// SetWaker verifies the endpoint of a build, and then stores it.
func (b *builds) SetWaker(ctx context.Context, req *apiv1.SetWakerRequest) (*apiv1.SetWakerResponse, error) {
	body, err := wakerCommand(req)
	if err == nil {
		err = b.node.Gate.CheckVersion(ctx, body)
	}
	switch {
	case err != nil:
	case req.Sink == "":
		err = b.requireBuild(ctx, req.Name, "")
	case !req.DryRun:
		err = b.checkNewEndpoint(ctx, req)
	}
	if err != nil {
		return nil, wire.ReadError(err) // Nothing was proposed, so the outcome is definite.
	}
	if req.DryRun {
		return new(apiv1.SetWakerResponse), nil
	}
	at, err := changed(ctx, b.node, req.RequestId, body)
	if err == nil && req.Sink != "" {
		_ = b.node.Deps.Wakers.Reset(ctx, req.Name) // This fails during a failover, and a new leader has no backoff.
	}
	return &apiv1.SetWakerResponse{Position: at}, err
}

func wakerCommand(req *apiv1.SetWakerRequest) (*fsm.SetBuildWaker, error) {
	body := &fsm.SetBuildWaker{Build: req.Name}
	switch rej := fsm.CheckBuildName("name", req.Name); {
	case rej != nil:
		return nil, rej
	case req.Sink == "":
	case !strings.HasPrefix(req.Sink, "webhook:"):
		return nil, wire.BadField("sink", `must be webhook:INTEGRATION; put the URL into an integration with "pawl integration put FILE"`)
	default:
		body.Waker = fsm.BuildWaker{Sink: req.Sink, Max: uint32(cmp.Or(req.Max, defaultInvocations))}
	}
	return body, gate.ValidateBody(body)
}

// requireBuild returns not_found for an unknown build. A message that is not empty replaces the usual one.
func (b *builds) requireBuild(ctx context.Context, name, message string) error {
	v, err := b.node.Gate.Linearizable(ctx)
	if err != nil {
		return err
	}
	if _, rej := v.Build(name); rej != nil {
		return &fsm.Rejection{Code: rej.Code, Field: rej.Field, Message: cmp.Or(message, rej.Message)}
	}
	return nil
}

func wakeCommandLine(build, sink string, limit int32) string {
	return fmt.Sprintf("pawl build wake %s --sink %s --max %d", build, sink, limit)
}

// wakerLookup returns a function that describes the waker of a build, or returns nil if it has none. The function
// asks the leader at most once.
func wakerLookup(ctx context.Context, n *node.Node, v fsm.View) func(fsm.BuildInfo) *apiv1.Waker {
	statuses := sync.OnceValues(func() (map[string]node.WakerStatus, error) {
		if n.Deps.Wakers == nil {
			return nil, fsm.ErrNoLeader
		}
		return n.Deps.Wakers.Statuses(ctx)
	})
	return func(b fsm.BuildInfo) *apiv1.Waker {
		if b.Waker.Sink == "" {
			return nil
		}
		all, err := statuses()
		status := all[b.Name]
		if problem := checkWakerIntegration(v, b.Waker.Sink); problem != nil { // An idle build has no failed wake that reveals it.
			status.Problem = problem.Error()
		}
		w := &apiv1.Waker{Sink: b.Waker.Sink, Max: int32(b.Waker.Max), StatusUnknown: err != nil,
			Invocations: int32(status.Invocations), Problem: wire.ValidText(status.Problem)}
		if w.Problem != "" && time.Now().Before(status.RetryAt) {
			w.RetryAt = timestamppb.New(status.RetryAt)
		}
		return w
	}
}

// explainWakers adds the waker's status to the reasons of tasks that wait for a serverless worker.
func explainWakers(ctx context.Context, n *node.Node, v fsm.View, reasons []fsm.Reason) {
	lookup := wakerLookup(ctx, n, v)
	for i := range reasons {
		r := &reasons[i]
		d := v.Demand(r.Queue)
		if d.Build == "" || d.Runnable == 0 {
			continue
		}
		build, _ := v.Build(d.Build)
		switch w := lookup(build); {
		case w == nil:
		case r.Kind == fsm.WhyNoWorker:
			r.Text, r.Advice = describeWaker(build.Name, w), nil
		case r.Kind == fsm.WhyBehind: // State's own text advises starting a worker.
			r.Text, r.Advice = fmt.Sprintf("The task is number %d in queue %q. %s", r.Count+1, r.Queue, describeWaker(build.Name, w)), nil
		case w.Problem != "":
			r.Text += " " + describeWaker(build.Name, w)
		}
	}
}

func describeWaker(build string, w *apiv1.Waker) string {
	text := fmt.Sprintf("The leader wakes build %s through %s", build, w.Sink)
	switch {
	case w.StatusUnknown:
		return text + ", but has not reported its status."
	case w.Problem == "":
		return fmt.Sprintf("%s. Running invocations: %d of at most %d.", text, w.Invocations, w.Max)
	}
	text += ", but is backing off: " + w.Problem + "."
	if w.RetryAt != nil {
		text += fmt.Sprintf(" The next attempt is in %s.", time.Until(w.RetryAt.AsTime()).Truncate(time.Second)+time.Second)
	}
	return fmt.Sprintf("%s To retry now, run %q.", text, wakeCommandLine(build, w.Sink, w.Max))
}

// otherBuildError is the error of a probe whose endpoint runs another build.
type otherBuildError interface {
	error
	RunningBuild() string
}

// checkNewEndpoint returns an error unless the endpoint registers the requested build with this cluster.
func (b *builds) checkNewEndpoint(ctx context.Context, req *apiv1.SetWakerRequest) error {
	v, err := b.node.Gate.Linearizable(ctx)
	if err != nil {
		return err
	}
	command := wakeCommandLine(req.Name, req.Sink, cmp.Or(req.Max, defaultInvocations))
	if err = b.probe(ctx, v, req.Name, req.Sink); err == nil {
		return b.requireBuild(ctx, req.Name, fmt.Sprintf("the endpoint has registered its build with another cluster; correct its PAWL_ADDR, then run %q", command))
	}
	problem := fmt.Sprintf("%v; after you fix the cause, run %q", err, command)
	_, unknown := v.Build(req.Name)
	if other, ok := errors.AsType[otherBuildError](err); ok && unknown != nil && fsm.CheckBuildName("build", other.RunningBuild()) == nil {
		problem = fmt.Sprintf(`it is not registered, and the endpoint runs the build %s; if you meant that build, run "pawl build wake %[1]s --sink %s"; `+
			"otherwise check the integration's url and the deployment's PAWL_BUILD", other.RunningBuild(), req.Sink)
	}
	return &fsm.Rejection{Code: fsm.Conflict, Message: wire.ValidText("cannot wake " + req.Name + ": " + problem)}
}

// checkPromotedEndpoint refuses to raise the share of a serverless build whose endpoint fails a probe.
func (b *builds) checkPromotedEndpoint(ctx context.Context, c *fsm.PromoteBuild, dryRun bool) error {
	v, err := b.node.View(ctx, nil)
	if err != nil {
		return err
	}
	info, _ := findBuild(v, c.Build) // Promote reports an unknown build.
	if info.Waker.Sink == "" || int(c.Percent) <= info.Percent {
		return nil
	}
	if err := b.probe(ctx, v, c.Build, info.Waker.Sink); err != nil {
		return wire.ChangeError(&fsm.Rejection{Code: fsm.Conflict, Message: wire.ValidText(fmt.Sprintf(
			"cannot wake %s, so its executions could wait: %v; fix the cause and try again, or run `%s --skip-worker-check`", c.Build, err, promoteCommandLine(c)))})
	}
	if !dryRun {
		_ = b.node.Deps.Wakers.Reset(ctx, c.Build) // This fails during a failover, and a new leader has no backoff.
	}
	return nil
}

func (b *builds) probe(ctx context.Context, v fsm.View, build, sink string) error {
	if b.node.Deps.Wakers == nil {
		return errors.New("this server cannot wake builds")
	}
	if err := checkWakerIntegration(v, sink); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, gate.WakeProbeTimeout)
	defer cancel()
	return b.node.Deps.Wakers.Probe(ctx, build, sink)
}

// checkWakerIntegration returns an error if the integration of a sink is missing or disabled, or needs a missing secret.
func checkWakerIntegration(v fsm.View, sink string) (err error) {
	name, _, _ := strings.Cut(strings.TrimPrefix(sink, "webhook:"), ":")
	integration, ok := v.Integration(name)
	switch {
	case !ok:
		return fmt.Errorf(`integration %s is not configured; create it with "pawl integration put FILE"`, name)
	case !integration.Enabled:
		return fmt.Errorf(`integration %s is disabled; enable it with "pawl integration put FILE"`, name)
	}
	var source struct{ Configuration json.RawMessage }
	if err := json.Unmarshal(integration.Source, &source); err != nil {
		return fmt.Errorf("read integration %s: %w", name, err)
	}
	skipDecryption := func(_, _ string) (string, error) { return "", nil }
	expr.FillSecrets(source.Configuration, func(secret string) (string, bool) {
		if _, exists, _ := v.Secret(secret, skipDecryption); !exists && err == nil {
			err = fmt.Errorf(`integration %s needs the secret %s, which does not exist; create it with "pawl secret put %[2]s"`, name, secret)
		}
		return "", false
	})
	return err
}
