package service

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"connectrpc.com/connect"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/access"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/transport/internal/gate"
	"github.com/pawlhq/pawl/transport/internal/node"
	"github.com/pawlhq/pawl/transport/internal/wire"
)

// accessService serves AccessService. The gate has checked the caller's permission before a method runs.
type accessService struct{ node *node.Node }

// GetLoginOptions returns the mode and the providers that offer an interactive login.
func (x *accessService) GetLoginOptions(ctx context.Context, _ *apiv1.GetLoginOptionsRequest) (*apiv1.GetLoginOptionsResponse, error) {
	rs, err := x.node.Gate.LocalRules(ctx)
	if err != nil {
		return nil, wire.ReadError(x.node.LogInternal(err))
	}
	resp := &apiv1.GetLoginOptionsResponse{Mode: accessModeOf(rs), KeyRequired: rs.KeyRequired}
	for i := range rs.Providers {
		if provider := &rs.Providers[i]; provider.ClientID != "" {
			resp.Providers = append(resp.Providers, &apiv1.LoginProvider{Name: provider.Name, DisplayName: cmp.Or(provider.DisplayName, provider.Name)})
		}
	}
	return resp, nil
}

func accessModeOf(rs *access.Rules) apiv1.AccessMode {
	if rs.Enforced {
		return apiv1.AccessMode_ACCESS_MODE_ENFORCED
	}
	return apiv1.AccessMode_ACCESS_MODE_OPEN
}

// WhoAmI describes the caller from this node's access rules.
func (x *accessService) WhoAmI(ctx context.Context, _ *apiv1.WhoAmIRequest) (*apiv1.WhoAmIResponse, error) {
	rs, err := x.node.Gate.LocalRules(ctx)
	if err != nil {
		return nil, wire.ReadError(x.node.LogInternal(err))
	}
	c := gate.CallerOf(ctx)
	resp := &apiv1.WhoAmIResponse{
		Subject: wire.ValidText(string(c.Subject)), Name: wire.ValidText(c.Name), Groups: ConvertTexts[string](c.Groups), TokenId: c.Token.String(),
		Expires: wire.Timestamp(fsm.Millis(c.Expires)), Mode: accessModeOf(rs), Namespace: gate.NamespaceNameOf(ctx),
		DeniedProcedures: x.node.Gate.DeniedProcedures(rs, c),
	}
	for _, permission := range access.Permissions() {
		switch patterns := x.node.Gate.HeldPatterns(rs, c, permission); {
		case slices.Contains(patterns, access.Everything):
			resp.Permissions = append(resp.Permissions, &apiv1.HeldPermission{Permission: string(permission)})
		case len(patterns) > 0:
			resp.Permissions = append(resp.Permissions, &apiv1.HeldPermission{Permission: string(permission), Patterns: patterns})
		}
	}
	for _, b := range gate.BindingsOf(rs, c) {
		resp.Roles = append(resp.Roles, b.Role)
	}
	slices.Sort(resp.Roles)
	resp.Roles = slices.Compact(resp.Roles)
	return resp, nil
}

// Logout deletes the session cookie, and revokes a login. It keeps the token of an account, which programs may share.
func (x *accessService) Logout(ctx context.Context, _ *apiv1.LogoutRequest) (*apiv1.LogoutResponse, error) {
	if call, ok := connect.CallInfoForHandlerContext(ctx); ok {
		expired := http.Cookie{Name: gate.SessionCookie, Path: "/", MaxAge: -1, Secure: true, HttpOnly: true, SameSite: http.SameSiteLaxMode}
		call.ResponseHeader().Add("Set-Cookie", expired.String())
	}
	if c := gate.CallerOf(ctx); c.Token != 0 && c.Subject.Kind() == access.KindUser {
		if _, err := reduceAccess(ctx, x.node, "", &fsm.RevokeTokens{ID: c.Token}); err != nil {
			return nil, err
		}
	}
	return &apiv1.LogoutResponse{}, nil
}

// Can reports whether the bindings give a permission to a subject. It ignores the mode.
func (x *accessService) Can(ctx context.Context, req *apiv1.CanRequest) (*apiv1.CanResponse, error) {
	if err := checkCanRequest(req); err != nil {
		return nil, wire.ReadError(err)
	}
	c := gate.CallerOf(ctx)
	if req.Subject != "" {
		if err := x.node.Gate.Require(ctx, access.AccessManage, ""); err != nil {
			return nil, wire.ReadError(err)
		}
		c = &access.Caller{Subject: access.Subject(req.Subject).Absolute(gate.NamespaceNameOf(ctx)), Groups: ConvertTexts[access.Subject](req.Groups)}
	}
	rs, err := x.rules(ctx)
	if err != nil {
		return nil, err
	}
	owner := c.Subject.AccountNamespace()
	if name, isAccount := c.Subject.Relative(owner).Account(); isAccount && (owner == rs.Namespace.Name || owner == fsm.DefaultNamespaceName) {
		switch a, ok := rs.Named(owner).Account(name); {
		case !ok && owner == rs.Namespace.Name:
			return nil, wire.ReadError(wire.NotFound("account", name))
		case a.Disabled:
			return &apiv1.CanResponse{Reason: string(c.Subject) + " is disabled"}, nil
		}
	}
	return x.node.Gate.ExplainPermission(rs, c, access.Permission(req.Permission), req.Name), nil
}

func checkCanRequest(req *apiv1.CanRequest) error {
	permission := access.Permission(req.Permission)
	notAGroup := func(g string) bool {
		return access.Subject(g).Kind() != access.KindGroup || !access.Subject(g).Bindable()
	}
	switch {
	case !slices.Contains(access.Permissions(), permission):
		return wire.BadField("permission", "not a known permission; allowed are "+strings.Join(ConvertTexts[string](access.Permissions()), ", "))
	case req.Name != "" && !permission.TakesPatterns():
		return wire.BadField("name", "applies only to execution.start, event.publish and task.work")
	case len(req.Groups) > 0 && access.Subject(req.Subject).Kind() != access.KindUser:
		return wire.BadField("groups", "need a subject of the form user:PROVIDER/SUB")
	case len(req.Groups) > fsm.MaxGroups || slices.ContainsFunc(req.Groups, notAGroup):
		return wire.BadField("groups", fmt.Sprintf("must be at most %d subjects of the form group:PROVIDER/NAME", fsm.MaxGroups))
	}
	return checkSubjectFilter(req.Subject)
}

// checkSubjectFilter accepts an empty text, or a subject that can have roles.
func checkSubjectFilter(subject string) error {
	if subject != "" && !access.Subject(subject).Bindable() {
		return wire.BadField("subject", "must be account:NAME, user:PROVIDER/SUB, group:PROVIDER/NAME or cert:NAME")
	}
	return nil
}

// SetMode switches the mode. Unless it is forced, it does not enforce while that would refuse recent callers.
func (x *accessService) SetMode(ctx context.Context, req *apiv1.SetModeRequest) (*apiv1.AccessChangeResponse, error) {
	enforce := req.Mode == apiv1.AccessMode_ACCESS_MODE_ENFORCED
	if !enforce && req.Mode != apiv1.AccessMode_ACCESS_MODE_OPEN {
		return nil, wire.ChangeError(wire.UnknownValue("mode", req.Mode.Descriptor()))
	}
	rs, err := x.rules(ctx)
	if err != nil {
		return nil, err
	}
	if enforce && !rs.Enforced && !req.Force {
		report, err := AccessReport(ctx, x.node, 0)
		if err != nil {
			return nil, err
		}
		if obstacle := EnforcementObstacle(report); obstacle != "" {
			return nil, wire.ChangeError(&fsm.Rejection{Code: fsm.Conflict, Message: obstacle + `; see "pawl access report", or enforce with --force`})
		}
	}
	if req.DryRun {
		return &apiv1.AccessChangeResponse{}, nil
	}
	return reduceAccess(ctx, x.node, req.RequestId, &fsm.SetAccessMode{Enforced: enforce})
}

// EnforcementObstacle returns the reason why enforcing could break a caller, or an empty string.
func EnforcementObstacle(report *apiv1.AccessReportResponse) string {
	for _, f := range report.Findings {
		if f.Problem != gate.ProblemNoTLS {
			return fmt.Sprintf("the enforced mode would refuse recent calls, such as %s by %s from %s", f.Operation, f.Subject, f.Source)
		}
	}
	switch {
	case len(report.UnreachedNodes) > 0:
		return "these nodes did not report their recent calls: " + strings.Join(report.UnreachedNodes, ", ")
	case report.Truncated:
		return "the report of recent calls is incomplete"
	}
	return ""
}

// Report lists the recent calls that the enforced mode would refuse, or that used no TLS.
func (x *accessService) Report(ctx context.Context, req *apiv1.AccessReportRequest) (*apiv1.AccessReportResponse, error) {
	return AccessReport(ctx, x.node, seconds(req.SinceSeconds))
}

// rules returns the access rules after a linearizable read, or an error that is ready for the client.
func (x *accessService) rules(ctx context.Context) (*access.Rules, error) {
	rs, err := x.node.Gate.Rules(ctx)
	if err != nil {
		return nil, wire.ReadError(x.node.LogInternal(err))
	}
	return rs, nil
}

// PutRole creates or replaces a custom role.
func (x *accessService) PutRole(ctx context.Context, req *apiv1.PutRoleRequest) (*apiv1.AccessChangeResponse, error) {
	role := access.Role{Name: req.Name, Description: req.Description, Permissions: ConvertTexts[access.Permission](req.Permissions)}
	return reduceAccess(ctx, x.node, req.RequestId, &fsm.PutRole{Role: role})
}

// ListRoles returns the built-in roles, followed by the custom roles.
func (x *accessService) ListRoles(ctx context.Context, _ *apiv1.ListRolesRequest) (*apiv1.ListRolesResponse, error) {
	rs, err := x.rules(ctx)
	if err != nil {
		return nil, err
	}
	resp, builtIn := &apiv1.ListRolesResponse{Permissions: ConvertTexts[string](access.Permissions())}, access.BuiltInRoles()
	for i, r := range slices.Concat(builtIn, rs.Roles) {
		_, unrestricted := r.WithoutPatterns()
		resp.Roles = append(resp.Roles, &apiv1.Role{
			Name: r.Name, Description: wire.ValidText(r.Description), Permissions: ConvertTexts[string](r.Permissions),
			BuiltIn: i < len(builtIn), TakesPatterns: !unrestricted,
		})
	}
	return resp, nil
}

// DeleteRole deletes a custom role with its bindings.
func (x *accessService) DeleteRole(ctx context.Context, req *apiv1.DeleteRoleRequest) (*apiv1.AccessChangeResponse, error) {
	return reduceAccess(ctx, x.node, req.RequestId, &fsm.DeleteRole{Name: req.Name})
}

// PutBinding grants a role. It can reduce permissions, because it replaces the patterns of an existing binding.
func (x *accessService) PutBinding(ctx context.Context, req *apiv1.PutBindingRequest) (*apiv1.AccessChangeResponse, error) {
	b := req.Binding
	switch {
	case b == nil:
		return nil, wire.ChangeError(wire.BadField("binding", "required"))
	case b.Namespace != "" && b.Namespace != gate.NamespaceNameOf(ctx):
		return nil, wire.ChangeError(wire.BadField("binding.namespace", "must be empty or "+strconv.Quote(gate.NamespaceNameOf(ctx))+", the namespace of this request"))
	}
	binding := access.Binding{Subject: access.Subject(b.Subject), Role: b.Role, Patterns: b.Patterns}
	resp, err := reduceAccess(ctx, x.node, req.RequestId, &fsm.PutBinding{Binding: binding})
	if err == nil {
		resp.Warnings = emailWarnings(x.node.Gate.CurrentRules(ctx), binding.Subject)
	}
	return resp, err
}

// ListBindings returns all bindings, or those of one subject. Only a cluster administrator gets those of other namespaces.
func (x *accessService) ListBindings(ctx context.Context, req *apiv1.ListBindingsRequest) (*apiv1.ListBindingsResponse, error) {
	if err := checkSubjectFilter(req.Subject); err != nil {
		return nil, wire.ReadError(err)
	}
	rs, err := x.rules(ctx)
	if err != nil {
		return nil, err
	}
	subject := access.Subject(req.Subject).Absolute(rs.Namespace.Name)
	resp := &apiv1.ListBindingsResponse{Bindings: bindingMessages(rs, subject)}
	if !req.AllNamespaces {
		return resp, nil
	}
	if !rs.Allows(gate.CallerOf(ctx), access.ClusterAdmin) {
		resp.Incomplete = len(rs.Namespaces) > 1
		return resp, nil
	}
	for _, other := range rs.EachNamespace() {
		if other != rs {
			resp.OtherBindings = append(resp.OtherBindings, bindingMessages(other, subject)...)
		}
	}
	return resp, nil
}

// bindingMessages returns the bindings of an absolute subject in one namespace, or all of them if the subject is empty.
func bindingMessages(rs *access.Rules, subject access.Subject) (list []*apiv1.Binding) {
	for _, b := range rs.Bindings {
		if subject == "" || b.Subject.Absolute(rs.Namespace.Name) == subject {
			list = append(list, bindingMessage(b, rs.Namespace.Name))
		}
	}
	return list
}

// DeleteBinding removes a role from a subject.
func (x *accessService) DeleteBinding(ctx context.Context, req *apiv1.DeleteBindingRequest) (*apiv1.AccessChangeResponse, error) {
	return reduceAccess(ctx, x.node, req.RequestId, &fsm.DeleteBinding{Binding: access.Binding{Subject: access.Subject(req.Subject), Role: req.Role}})
}

func bindingMessage(b access.Binding, namespace string) *apiv1.Binding {
	return &apiv1.Binding{Subject: wire.ValidText(string(b.Subject)), Role: b.Role, Patterns: ConvertTexts[string](b.Patterns), Namespace: namespace}
}

// ConvertTexts converts a list between two string types.
func ConvertTexts[To, From ~string](list []From) (converted []To) {
	for _, text := range list {
		converted = append(converted, To(text))
	}
	return converted
}

const (
	// PropagationTimeout is how long a change that reduces permissions waits for the other members.
	PropagationTimeout = 2 * time.Second
	// PropagationPoll is a fraction of the 100 ms in which members report their applied index.
	PropagationPoll = 20 * time.Millisecond
)

// reduceAccess proposes a change that can reduce permissions, and waits for all members to apply it. Its
// errors are ready for the client.
func reduceAccess(ctx context.Context, n *node.Node, requestID string, body fsm.Body) (*apiv1.AccessChangeResponse, error) {
	out, err := n.Change(ctx, requestID, body)
	if err != nil {
		return nil, err
	}
	return &apiv1.AccessChangeResponse{Position: out.Position.String(), PendingNodes: AwaitMembers(ctx, n, out.Position.Index)}, nil
}

// AwaitMembers waits until all members have applied a committed log index, and returns the names of those that
// have not. It does not wait for a member that is already known to be down.
func AwaitMembers(ctx context.Context, n *node.Node, index uint64) []string {
	ctx, cancel := withPropagationTimeout(ctx)
	defer cancel()
	appliedHere := awaitOwnNode(ctx, n, index)
	poll := time.NewTicker(PropagationPoll)
	defer poll.Stop()
	for {
		var pending []string
		anyAlive := false
		for _, m := range n.Deps.Cluster.Status().Members {
			if m.Applied < index && !(m.Self && appliedHere) {
				pending, anyAlive = append(pending, m.Name), anyAlive || m.Alive
			}
		}
		if !anyAlive {
			return pending
		}
		select {
		case <-poll.C:
		case <-ctx.Done():
			return pending
		}
	}
}

// awaitOwnNode reports whether this node has applied a committed log index in time. A follower can receive the
// result of a command from the leader before it applies the entry.
func awaitOwnNode(ctx context.Context, n *node.Node, index uint64) bool {
	ctx, cancel := withPropagationTimeout(ctx)
	defer cancel()
	v, _ := n.Gate.Stale(ctx)
	// The error is ignored, because it also occurs after a change that revokes the caller's own permission.
	_, _ = n.Gate.AtLeast(ctx, fsm.Position{Incarnation: v.Incarnation(), Index: index})
	v, _ = n.Gate.Stale(ctx)
	return v.Index() >= index
}

// withPropagationTimeout leaves time for the response to reach the client before the client's deadline.
func withPropagationTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, wire.PollTimeout(ctx, int32(PropagationTimeout.Milliseconds())))
}
