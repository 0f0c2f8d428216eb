package transport

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"connectrpc.com/connect"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/access"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// accessService serves AccessService. The gate has checked the caller's permission before a method runs.
type accessService struct{ s *Node }

// GetLoginOptions returns the mode and the providers that offer an interactive login.
func (x *accessService) GetLoginOptions(ctx context.Context, _ *apiv1.GetLoginOptionsRequest) (*apiv1.GetLoginOptionsResponse, error) {
	rs, err := x.s.gate.localRules(ctx)
	if err != nil {
		return nil, readError(x.s.noted(err))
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
	rs, err := x.s.gate.localRules(ctx)
	if err != nil {
		return nil, readError(x.s.noted(err))
	}
	c := callerOf(ctx)
	resp := &apiv1.WhoAmIResponse{
		Subject: validText(string(c.Subject)), Name: validText(c.Name), Groups: convertTexts[string](c.Groups), TokenId: c.Token.String(),
		Expires: instant(fsm.Millis(c.Expires)), Mode: accessModeOf(rs), Namespace: access.DefaultNamespaceName,
		DeniedProcedures: x.s.gate.deniedProcedures(rs, c),
	}
	for _, permission := range access.Permissions() {
		switch patterns := x.s.gate.held(rs, c, permission); {
		case slices.Contains(patterns, access.Everything):
			resp.Permissions = append(resp.Permissions, &apiv1.HeldPermission{Permission: string(permission)})
		case len(patterns) > 0:
			resp.Permissions = append(resp.Permissions, &apiv1.HeldPermission{Permission: string(permission), Patterns: patterns})
		}
	}
	for _, b := range bindingsOf(rs, c) {
		resp.Roles = append(resp.Roles, b.Role)
	}
	slices.Sort(resp.Roles)
	resp.Roles = slices.Compact(resp.Roles)
	return resp, nil
}

// bindingsOf returns the bindings of a caller's subject and groups.
func bindingsOf(rs *access.Rules, c *access.Caller) (bindings []access.Binding) {
	for _, b := range rs.Bindings {
		if b.Subject == c.Subject || slices.Contains(c.Groups, b.Subject) {
			bindings = append(bindings, b)
		}
	}
	return bindings
}

// Logout deletes the session cookie, and revokes a login. It keeps the token of an account, which programs may share.
func (x *accessService) Logout(ctx context.Context, _ *apiv1.LogoutRequest) (*apiv1.LogoutResponse, error) {
	if call, ok := connect.CallInfoForHandlerContext(ctx); ok {
		expired := http.Cookie{Name: sessionCookie, Path: "/", MaxAge: -1, Secure: true, HttpOnly: true, SameSite: http.SameSiteLaxMode}
		call.ResponseHeader().Add("Set-Cookie", expired.String())
	}
	if c := callerOf(ctx); c.Token != 0 && c.Subject.Kind() == access.KindUser {
		if _, err := x.s.reduceAccess(ctx, "", &fsm.RevokeTokens{ID: c.Token}); err != nil {
			return nil, err
		}
	}
	return &apiv1.LogoutResponse{}, nil
}

// Can reports whether the bindings give a permission to a subject. It ignores the mode.
func (x *accessService) Can(ctx context.Context, req *apiv1.CanRequest) (*apiv1.CanResponse, error) {
	if err := checkCanRequest(req); err != nil {
		return nil, readError(err)
	}
	c := callerOf(ctx)
	if req.Subject != "" {
		if err := x.s.gate.require(ctx, access.AccessManage, ""); err != nil {
			return nil, readError(err)
		}
		c = &access.Caller{Subject: access.Subject(req.Subject), Groups: convertTexts[access.Subject](req.Groups)}
	}
	rs, err := x.rules(ctx)
	if err != nil {
		return nil, err
	}
	if name, isAccount := c.Subject.Account(); isAccount {
		switch a, ok := rs.Account(name); {
		case !ok:
			return nil, readError(notFound("account", name))
		case a.Disabled:
			return &apiv1.CanResponse{Reason: string(c.Subject) + " is disabled"}, nil
		}
	}
	return x.s.gate.explainPermission(rs, c, access.Permission(req.Permission), req.Name), nil
}

func checkCanRequest(req *apiv1.CanRequest) error {
	permission := access.Permission(req.Permission)
	notAGroup := func(g string) bool {
		return access.Subject(g).Kind() != access.KindGroup || !access.Subject(g).Bindable()
	}
	switch {
	case !slices.Contains(access.Permissions(), permission):
		return badField("permission", "not a known permission; allowed are "+strings.Join(convertTexts[string](access.Permissions()), ", "))
	case req.Name != "" && !permission.TakesPatterns():
		return badField("name", "applies only to execution.start, event.publish and task.work")
	case len(req.Groups) > 0 && access.Subject(req.Subject).Kind() != access.KindUser:
		return badField("groups", "need a subject of the form user:PROVIDER/SUB")
	case len(req.Groups) > fsm.MaxGroups || slices.ContainsFunc(req.Groups, notAGroup):
		return badField("groups", fmt.Sprintf("must be at most %d subjects of the form group:PROVIDER/NAME", fsm.MaxGroups))
	}
	return checkSubjectFilter(req.Subject)
}

// checkSubjectFilter accepts an empty text, or a subject that can have roles.
func checkSubjectFilter(subject string) error {
	if subject != "" && !access.Subject(subject).Bindable() {
		return badField("subject", "must be account:NAME, user:PROVIDER/SUB, group:PROVIDER/NAME or cert:NAME")
	}
	return nil
}

// explainPermission names the binding that allows a call, or returns the text of the refusal.
func (g *gate) explainPermission(rs *access.Rules, c *access.Caller, permission access.Permission, name string) *apiv1.CanResponse {
	if c.Subject == access.Root {
		return &apiv1.CanResponse{Allowed: true, Reason: "the holder of the cluster key has every permission"}
	}
	roles := slices.Concat(access.BuiltInRoles(), rs.Roles)
	for _, b := range bindingsOf(rs, c) {
		grants := slices.ContainsFunc(roles, func(r access.Role) bool { return r.Name == b.Role && slices.Contains(r.Permissions, permission) })
		matches := name == "" || len(b.Patterns) == 0 || access.MatchAny(b.Patterns, name) || permission == access.ExecutionStart && g.coversJob(b.Patterns, name)
		if !grants || !matches {
			continue
		}
		reason := string(b.Subject) + " has the role " + b.Role
		if len(b.Patterns) > 0 {
			reason += " for " + strings.Join(b.Patterns, ", ")
		}
		return &apiv1.CanResponse{Allowed: true, Reason: reason}
	}
	return &apiv1.CanResponse{Reason: validText(rs.Deny(c, permission, name).Error())}
}

// SetMode switches the mode. Unless it is forced, it does not enforce while that would refuse recent callers.
func (x *accessService) SetMode(ctx context.Context, req *apiv1.SetModeRequest) (*apiv1.AccessChangeResponse, error) {
	enforce := req.Mode == apiv1.AccessMode_ACCESS_MODE_ENFORCED
	if !enforce && req.Mode != apiv1.AccessMode_ACCESS_MODE_OPEN {
		return nil, changeError(unknownValue("mode", req.Mode.Descriptor()))
	}
	rs, err := x.rules(ctx)
	if err != nil {
		return nil, err
	}
	if enforce && !rs.Enforced && !req.Force {
		report, err := x.s.accessReport(ctx, 0)
		if err != nil {
			return nil, err
		}
		if obstacle := enforcementObstacle(report); obstacle != "" {
			return nil, changeError(&fsm.Rejection{Code: fsm.Conflict, Message: obstacle + `; see "pawl access report", or enforce with --force`})
		}
	}
	if req.DryRun {
		return &apiv1.AccessChangeResponse{}, nil
	}
	return x.s.reduceAccess(ctx, req.RequestId, &fsm.SetAccessMode{Enforced: enforce})
}

// enforcementObstacle returns the reason why enforcing could break a caller, or an empty string.
func enforcementObstacle(report *apiv1.AccessReportResponse) string {
	for _, f := range report.Findings {
		if f.Problem != problemNoTLS {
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
	return x.s.accessReport(ctx, seconds(req.SinceSeconds))
}

// rules returns the access rules after a linearizable read, or an error that is ready for the client.
func (x *accessService) rules(ctx context.Context) (*access.Rules, error) {
	rs, err := x.s.gate.rules(ctx)
	if err != nil {
		return nil, readError(x.s.noted(err))
	}
	return rs, nil
}
