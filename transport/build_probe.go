package transport

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/expr"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// otherBuildError is the error of a probe whose endpoint runs another build.
type otherBuildError interface {
	error
	RunningBuild() string
}

// checkNewEndpoint returns an error unless the endpoint registers the requested build with this cluster.
func (b *builds) checkNewEndpoint(ctx context.Context, req *apiv1.SetWakerRequest) error {
	v, err := b.s.gate.Linearizable(ctx)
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
	return &fsm.Rejection{Code: fsm.Conflict, Message: validText("cannot wake " + req.Name + ": " + problem)}
}

// checkPromotedEndpoint refuses to raise the share of a serverless build whose endpoint fails a probe.
func (b *builds) checkPromotedEndpoint(ctx context.Context, c *fsm.PromoteBuild, dryRun bool) error {
	v, err := b.s.view(ctx, nil)
	if err != nil {
		return err
	}
	info, _ := findBuild(v, c.Build) // Promote reports an unknown build.
	if info.Waker.Sink == "" || int(c.Percent) <= info.Percent {
		return nil
	}
	if err := b.probe(ctx, v, c.Build, info.Waker.Sink); err != nil {
		return changeError(&fsm.Rejection{Code: fsm.Conflict, Message: validText(fmt.Sprintf(
			"cannot wake %s, so its executions could wait: %v; fix the cause and try again, or run `%s --force`", c.Build, err, promoteCommandLine(c)))})
	}
	if !dryRun {
		_ = b.s.deps.Wakers.Reset(ctx, c.Build) // This fails during a failover, and a new leader has no backoff.
	}
	return nil
}

func (b *builds) probe(ctx context.Context, v fsm.View, build, sink string) error {
	if b.s.deps.Wakers == nil {
		return errors.New("this server cannot wake builds")
	}
	if err := checkWakerIntegration(v, sink); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, wakeProbeTimeout)
	defer cancel()
	return b.s.deps.Wakers.Probe(ctx, build, sink)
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
