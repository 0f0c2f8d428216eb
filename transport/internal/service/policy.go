package service

import (
	"cmp"
	"context"
	"fmt"
	"strconv"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/def"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/transport/internal/node"
	"github.com/pawlhq/pawl/transport/internal/wire"
	"github.com/pawlhq/pawl/transport/rawjson"
)

const defaultPolicyKeys = 100

// policies serves PolicyService.
type policies struct{ node *node.Node }

// List returns all policies with their usage.
func (p *policies) List(ctx context.Context, req *apiv1.ListPoliciesRequest) (*apiv1.ListPoliciesResponse, error) {
	all, at, err := listedWithView(ctx, p.node, req.Read, fsm.View.Policies, policyMessage)
	return &apiv1.ListPoliciesResponse{Policies: all, Position: at}, err
}

// Get returns one policy with its usage and its source.
func (p *policies) Get(ctx context.Context, req *apiv1.GetPolicyRequest) (*apiv1.GetPolicyResponse, error) {
	v, info, err := p.find(ctx, req.Read, req.Name)
	if err != nil {
		return nil, err
	}
	m := policyMessage(v, &info)
	m.Source = wire.Text(info.Policy.Source)
	return &apiv1.GetPolicyResponse{Policy: m, Position: wire.Position(v).String()}, nil
}

// Delete deletes a policy, or previews the deletion.
func (p *policies) Delete(ctx context.Context, req *apiv1.DeletePolicyRequest) (*apiv1.DeletePolicyResponse, error) {
	out, err := revise(ctx, p.node, deletion(fsm.DocumentPolicy, req))
	return &apiv1.DeletePolicyResponse{Position: out.position, Revision: out.revision, Preview: out.preview}, err
}

// ListKeys returns the blocked and the busiest keys of a policy, or one key.
func (p *policies) ListKeys(ctx context.Context, req *apiv1.ListPolicyKeysRequest) (*apiv1.ListPolicyKeysResponse, error) {
	if req.Limit < 0 || req.Limit > fsm.MaxPolicyKeys {
		return nil, wire.ReadError(wire.BadField("limit", fmt.Sprintf("must be 1 to %d, or 0 for %d", fsm.MaxPolicyKeys, defaultPolicyKeys)))
	}
	v, _, err := p.find(ctx, req.Read, req.Name)
	if err != nil {
		return nil, err
	}
	resp := &apiv1.ListPolicyKeysResponse{Position: wire.Position(v).String()}
	if req.Key != nil {
		key, _ := v.PolicyKey(req.Name, *req.Key)
		resp.Keys = policyKeys([]fsm.KeyInfo{key})
		return resp, nil
	}
	limit := int(cmp.Or(req.Limit, defaultPolicyKeys))
	resp.Keys = policyKeys(v.PolicyKeys(req.Name, limit))
	resp.More = len(resp.Keys) == limit && v.PolicyUsage(req.Name).Keys > limit
	return resp, nil
}

// Open puts one key or all keys on hold.
func (p *policies) Open(ctx context.Context, req *apiv1.OpenPolicyRequest) (*apiv1.OpenPolicyResponse, error) {
	at, err := changed(ctx, p.node, req.RequestId, &fsm.HoldKey{
		Policy: req.Name, Key: req.GetKey(), AllKeys: req.Key == nil, Millis: fsm.Millis(req.HoldMillis), Reason: req.Reason,
	})
	return &apiv1.OpenPolicyResponse{Position: at}, err
}

// Close ends a hold, and resets the circuit breaker.
func (p *policies) Close(ctx context.Context, req *apiv1.ClosePolicyRequest) (*apiv1.ClosePolicyResponse, error) {
	at, err := changed(ctx, p.node, req.RequestId, &fsm.HoldKey{
		Policy: req.Name, Key: req.GetKey(), AllKeys: req.Key == nil, Release: true, KeepKeys: req.KeepKeys, Reason: req.Reason,
	})
	return &apiv1.ClosePolicyResponse{Position: at}, err
}

func (p *policies) find(ctx context.Context, r *apiv1.Read, name string) (fsm.View, fsm.PolicyInfo, error) {
	v, err := p.node.View(ctx, r)
	if err != nil {
		return v, fsm.PolicyInfo{}, err
	}
	info, ok := v.PolicyByName(name)
	if !ok {
		return v, info, wire.ReadError(wire.NotFound("policy", name))
	}
	return v, info, nil
}

// applyPolicy registers a policy, or previews the change.
func (d *definitions) applyPolicy(ctx context.Context, req *apiv1.ApplyDefinitionRequest) (*apiv1.ApplyDefinitionResponse, error) {
	source, err := sourceOf(req.Source)
	if err != nil {
		return nil, wire.ChangeError(err)
	}
	p, problems := def.ParsePolicy(source)
	if p == nil {
		rejection := fsm.Invalid(problems)
		rejection.Message = "the policy is not valid"
		return nil, wire.ChangeError(rejection)
	}
	resp, err := d.applyRevision(ctx, fsm.DocumentPolicy, p.Name, source, req)
	if err != nil {
		return nil, err
	}
	// The warnings depend on definitions that the caller may have just registered through another node.
	if v, err := d.node.ViewAt(ctx, "position", resp.Position); err == nil {
		resp.Warnings = wireProblems(v.PolicyWarnings(p))
	}
	return resp, nil
}

// validatePolicy returns the problems and the warnings that Apply would return.
func (d *definitions) validatePolicy(ctx context.Context, source []byte) (*apiv1.ValidateDefinitionResponse, error) {
	resp := &apiv1.ValidateDefinitionResponse{Kind: apiv1.DefinitionKind_POLICY, Name: rawjson.String(source, "policy")}
	p, problems := def.ParsePolicy(source)
	if p != nil {
		v, err := d.node.View(ctx, nil)
		if err != nil {
			return nil, err
		}
		feature := fsm.RequiredFeature(&fsm.PutPolicy{Source: source})
		if problems = v.PolicyConflicts(p); v.Version() < feature.Since {
			problems = append(problems, def.Problem{Message: feature.Unavailable().Message})
		}
		resp.Warnings = wireProblems(v.PolicyWarnings(p))
	}
	resp.Problems = wireProblems(problems)
	return resp, nil
}

func policyMessage(v fsm.View, info *fsm.PolicyInfo) *apiv1.Policy {
	p, usage := info.Policy, v.PolicyUsage(info.Name)
	return &apiv1.Policy{
		Name: info.Name, Revision: int32(info.Revision), Created: wire.Timestamp(info.Created), Updated: wire.Timestamp(info.Updated),
		TaskTypes: p.TaskTypes, Workflows: p.Workflows, Key: rawjson.String(p.Source, "key"), Description: rawjson.String(p.Source, "description"),
		Rules: policyRules(p), Hold: policyHold(info.Hold), Recounting: info.Recounting,
		Usage: &apiv1.PolicyUsage{
			Running: int32(usage.Running), Waiting: int32(usage.Waiting), Keys: int32(usage.Keys),
			OpenBreakers: int32(usage.OpenBreakers), OldestWaitingMillis: int64(usage.OldestWaiting),
		},
	}
}

// policyRules returns a short phrase for each rule of a policy.
func policyRules(p *def.Policy) (rules []string) {
	if p.Debounce != nil {
		rules = append(rules, fmt.Sprintf("debounce %ds", p.Debounce.Seconds))
	}
	if p.Concurrency != def.Unlimited {
		rules = append(rules, fmt.Sprint("concurrency ", p.Concurrency))
	}
	if p.Rate.Cost != nil {
		rules = append(rules, fmt.Sprintf("%d units per %ds", p.Rate.Limit, p.Rate.Seconds))
	} else if p.Rate.Limit > 0 {
		rules = append(rules, fmt.Sprintf("%d per %ds", p.Rate.Limit, p.Rate.Seconds))
	}
	if p.OnLimit != def.OnLimitQueue {
		rules = append(rules, p.OnLimit.String())
	}
	if p.Fair {
		rules = append(rules, "fair")
	}
	if p.Breaker != nil {
		rules = append(rules, fmt.Sprintf("breaker at %d of %d", p.Breaker.Failures, p.Breaker.Of))
	}
	if p.FailsFast() {
		rules = append(rules, "fail fast")
	}
	if p.MaxPauseSeconds > 0 {
		rules = append(rules, "Retry-After")
	}
	if n := len(p.Overrides); n == 1 {
		rules = append(rules, "1 override")
	} else if n > 1 {
		rules = append(rules, strconv.Itoa(n)+" overrides")
	}
	return rules
}

func policyHold(h *fsm.Hold) *apiv1.PolicyHold {
	if h == nil {
		return nil
	}
	return &apiv1.PolicyHold{Until: wire.Timestamp(h.Until), By: wire.ValidText(h.By), Reason: wire.ValidText(h.Reason)}
}

var breakerStates = map[fsm.BreakerState]apiv1.PolicyKey_Breaker{
	fsm.BreakerClosed: apiv1.PolicyKey_CLOSED, fsm.BreakerOpen: apiv1.PolicyKey_OPEN, fsm.BreakerHalfOpen: apiv1.PolicyKey_HALF_OPEN,
}

func policyKeys(keys []fsm.KeyInfo) (list []*apiv1.PolicyKey) {
	for i := range keys {
		k := &keys[i]
		list = append(list, &apiv1.PolicyKey{
			Key: wire.ValidText(k.Key), Running: int32(k.Running), Waiting: int32(k.Waiting), OldestWaitingMillis: int64(k.OldestWaiting),
			Concurrency: k.Limits.Concurrency, Rate: k.Limits.Rate.Limit, RateSeconds: k.Limits.Rate.Seconds, Weight: k.Limits.Weight,
			Blocked: k.Blocked, Until: wire.Timestamp(k.Until), Hold: policyHold(k.Hold), Reserve: k.Limits.Rate.Reserve, UnitsUsed: k.UnitsUsed,
			Breaker: breakerStates[k.Breaker], Failures: int32(k.Failures), Results: int32(k.Results), LastFailedWorker: wire.ValidText(k.LastFailedWorker),
		})
	}
	return list
}
