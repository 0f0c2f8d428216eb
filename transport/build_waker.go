package transport

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/pawlhq/pawl/fsm"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

const (
	defaultInvocations = 10
	// wakeProbeTimeout allows for a cold start, and is below the CLI's default timeout.
	wakeProbeTimeout = 25 * time.Second
)

// Wakers gives the API access to the waker of serverless builds. It must be safe for concurrent use.
type Wakers interface {
	// Probe calls an endpoint once, so that it registers its build. If the endpoint runs another build, the error
	// has the method RunningBuild() string.
	Probe(ctx context.Context, build, sink string) error
	// Reset ends the leader's backoff for a build.
	Reset(ctx context.Context, build string) error
	// Statuses returns the leader's status by build.
	Statuses(ctx context.Context) (map[string]WakerStatus, error)
}

// WakerStatus describes the invocations of one build; see apiv1.Waker.
type WakerStatus struct {
	Invocations int
	Problem     string
	RetryAt     time.Time
}

// SetWaker verifies the endpoint of a build, and then stores it.
func (b *builds) SetWaker(ctx context.Context, req *apiv1.SetWakerRequest) (*apiv1.SetWakerResponse, error) {
	body, err := wakerCommand(req)
	if err == nil {
		err = b.s.gate.checkVersion(ctx, body)
	}
	switch {
	case err != nil:
	case req.Sink == "":
		err = b.requireBuild(ctx, req.Name, "")
	case !req.DryRun:
		err = b.checkNewEndpoint(ctx, req)
	}
	if err != nil {
		return nil, readError(err) // Nothing was proposed, so the outcome is definite.
	}
	if req.DryRun {
		return new(apiv1.SetWakerResponse), nil
	}
	at, err := b.s.changed(ctx, req.RequestId, body)
	if err == nil && req.Sink != "" {
		_ = b.s.deps.Wakers.Reset(ctx, req.Name) // This fails during a failover, and a new leader has no backoff.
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
		return nil, badField("sink", `must be webhook:INTEGRATION; put the URL into an integration with "pawl integration put FILE"`)
	default:
		body.Waker = fsm.BuildWaker{Sink: req.Sink, Max: uint32(cmp.Or(req.Max, defaultInvocations))}
	}
	return body, validateBody(body)
}

// requireBuild returns not_found for an unknown build. A message that is not empty replaces the usual one.
func (b *builds) requireBuild(ctx context.Context, name, message string) error {
	v, err := b.s.gate.Linearizable(ctx)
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
func (n *Node) wakerLookup(ctx context.Context, v fsm.View) func(fsm.BuildInfo) *apiv1.Waker {
	statuses := sync.OnceValues(func() (map[string]WakerStatus, error) {
		if n.deps.Wakers == nil {
			return nil, fsm.ErrNoLeader
		}
		return n.deps.Wakers.Statuses(ctx)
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
			Invocations: int32(status.Invocations), Problem: validText(status.Problem)}
		if w.Problem != "" && time.Now().Before(status.RetryAt) {
			w.RetryAt = timestamppb.New(status.RetryAt)
		}
		return w
	}
}

// explainWakers adds the waker's status to the reasons of tasks that wait for a serverless worker.
func (n *Node) explainWakers(ctx context.Context, v fsm.View, reasons []fsm.Reason) {
	lookup := n.wakerLookup(ctx, v)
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
			r.Text = describeWaker(build.Name, w)
		case r.Kind == fsm.WhyBehind: // State's own text advises starting a worker.
			r.Text = fmt.Sprintf("The task is number %d in queue %q. %s", r.Count+1, r.Queue, describeWaker(build.Name, w))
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
