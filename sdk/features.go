package pawl

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// The optional features of a cluster.
const (
	featureApplications          = "applications"
	featureBuilds                = "builds"
	featureCancelFinal           = "cancel_final"
	featureCheckpoints           = "checkpoints"
	featureCompensationSelection = "compensation_selection"
	featureForwardOnly           = "forward_only"
	featureInlineSteps           = "inline_steps"
	featureInteraction           = "interaction"
	featureMessageOrder          = "message_order"
	featureNamespaces            = "namespaces"
	featureRepairs               = "repairs"
	featureRequestContext        = "request_context"
	featureRerunAllLater         = "rerun_all_later"
	featureRerunResult           = "rerun_result"
	featureStallExits            = "stall_exits"
	featureStepDefaults          = "step_defaults"
	featureTaskLogs              = "task_logs"
	featureTools                 = "tools"
	featureTriggers              = "triggers"
)

// enableTime is how long a client waits for a feature. A cluster that has just started enables its features
// when the leader knows the versions of all nodes.
const enableTime = 3 * time.Second

// unsupportedError means that the cluster is too old for a feature. It matches errors.ErrUnsupported.
type unsupportedError string

func (e unsupportedError) Error() string { return string(e) }
func (unsupportedError) Unwrap() error   { return errors.ErrUnsupported }

// missingCallError is an unsupportedError that was inferred from HTTP 404. A restarting proxy can also cause it.
type missingCallError struct{ unsupportedError }

// require returns an error unless all nodes support a feature. An older node would silently ignore the feature's fields.
func (c *Client) require(ctx context.Context, feature string) error {
	if known := c.features.Load(); known != nil && slices.Contains(*known, feature) {
		return nil
	}
	return c.awaitFeature(ctx, feature)
}

// awaitFeature is require without the cached list of features.
func (c *Client) awaitFeature(ctx context.Context, feature string) error {
	pause := backoff{first: reconnectFirst, most: pauseMost}
	unsupported := unsupportedError("the cluster does not support " + describeFeature(feature) + "; upgrade the servers before the workers")
	var firstResponse time.Time
	for {
		resp, err := c.functions.Features(ctx, &apiv1.ListFeaturesRequest{})
		firstResponse = cmp.Or(firstResponse, time.Now())
		switch {
		case slices.Contains(resp.GetFeatures(), feature):
			c.features.Store(&resp.Features)
			return nil
		case err != nil && fault(err).Code != codeUnimplemented:
			return err
		case err != nil:
			return missingCallError{unsupported}
		case time.Since(firstResponse) >= enableTime:
			return unsupported
		}
		_ = sleep(ctx, pause.next(0)) // The next call checks ctx.
	}
}

func describeFeature(feature string) string {
	switch feature {
	case featureApplications:
		return "named applications (a build name without an id)"
	case featureCancelFinal:
		return "final cancellations"
	case featureStallExits:
		return "abandoned attempts and confirmed resolutions"
	case featureForwardOnly:
		return "forward-only functions"
	case featureRepairs:
		return "repair plans, parking, step keys, conflict options, rules and strict functions"
	case featureInteraction:
		return "requests, entities, callbacks and call options"
	}
	return strings.ReplaceAll(feature, "_", " ")
}

// requireRules returns an error if the cluster would ignore the function's rules or its message order.
func (c *Client) requireRules(ctx context.Context, f *functionCode) error {
	switch {
	case f.forwardOnly(): // A feature implies the older ones.
		return c.require(ctx, featureForwardOnly)
	case f.strict, f.rules == rules03:
		if err := c.require(ctx, featureRepairs); err != nil {
			return err
		}
	}
	return c.requireMessageOrder(ctx, f)
}

// requireCalls returns an error unless the cluster supports all calls.
func (c *Client) requireCalls(ctx context.Context, calls []*apiv1.NewCall) error {
	for _, call := range calls {
		var err error
		switch {
		case call.Key != "" && keyIsSeparate(call.Kind), call.Conflict != apiv1.NewCall_JOIN: // A feature implies the older ones.
			err = c.require(ctx, featureRepairs)
		case call.Inline:
			err = c.require(ctx, featureInlineSteps)
		case needsInteraction(call):
			err = c.require(ctx, featureInteraction)
		}
		if err != nil {
			return fmt.Errorf("call %s: %w", call.Ref, err)
		}
	}
	return nil
}

// needsInteraction reports whether a cluster without featureInteraction would refuse the call or ignore an option.
func needsInteraction(call *apiv1.NewCall) bool {
	if call.Kind == apiv1.CallKind_CALL_KIND_CHILD || call.Kind == apiv1.CallKind_CALL_KIND_START {
		return call.Key != "" || call.Millis != 0 || call.CompensatedBy != ""
	}
	return call.Kind >= apiv1.CallKind_CALL_KIND_REQUEST || call.Domain != "" || call.Child
}

// prepareStart adds the request context to a start, and checks that the cluster supports its options.
func (c *Client) prepareStart(ctx context.Context, req *apiv1.StartExecutionRequest) error {
	if req.Build != "" {
		if err := c.require(ctx, featureBuilds); err != nil {
			return err
		}
	}
	if req.DelayMillis != 0 {
		if err := c.require(ctx, featureInteraction); err != nil {
			return err
		}
	}
	return c.attachRequestContext(ctx, req)
}
