package conductor

import (
	"slices"
	"strconv"
	"strings"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/access"
)

// AuthorizationRequest grants or removes access to one target.
type AuthorizationRequest struct {
	Subject Reference `json:"subject"`
	Target  Reference `json:"target"`
	Access  []string  `json:"access"`
}

// Reference identifies the subject or the target of a grant.
type Reference struct {
	Type string `json:"type"`
	ID   string `json:"id"`
}

const (
	// applicationUserPrefix turns the id of an application into the id of its user, as in Conductor.
	applicationUserPrefix = "app:"
	executeAccess         = "EXECUTE"
	// workerRole gives no permission by itself. In Conductor it only lets an application use its grants.
	workerRole             = "WORKER"
	unrestrictedWorkerRole = "UNRESTRICTED_WORKER"
	useGrantCommand        = `; use "pawl grant" for other permissions`
)

// applicationRoles maps Conductor's roles to those of Pawl.
var applicationRoles = map[string]string{
	"ADMIN":                access.RoleAdmin,
	"METADATA_MANAGER":     access.RoleDeveloper,
	"WORKFLOW_MANAGER":     access.RoleOperator,
	unrestrictedWorkerRole: access.RoleWorker,
	workerRole:             access.RoleWorker,
}

func grantRoutes() []route {
	const role = "/applications/{id}/roles/{role}"
	return []route{
		{method: "POST", path: role, about: "Add ADMIN, METADATA_MANAGER, WORKFLOW_MANAGER, UNRESTRICTED_WORKER or WORKER to an application",
			does: does((*API).addRole), tells: Confirmation{}},
		{method: "DELETE", path: role, about: "Remove a role from an application", does: does((*API).removeRole), tells: Confirmation{}},
		{method: "POST", path: "/auth/authorization", about: "Grant an application EXECUTE on a WORKFLOW_DEF, TASK_DEF or DOMAIN",
			does: reads((*API).grant), tells: Confirmation{}},
		{method: "DELETE", path: "/auth/authorization", about: "Remove a grant", does: reads((*API).removeGrant), tells: Confirmation{}},
		{method: "GET", path: "/auth/authorization/{type}/{id}", about: "List the applications with a grant on a target",
			does: does((*API).listGrants), tells: map[string][]Reference{}},
	}
}

// storedBinding returns the binding with the subject and role of b.
func storedBinding(rs *access.Rules, b access.Binding) (access.Binding, bool) {
	i := slices.IndexFunc(rs.Bindings, func(x access.Binding) bool {
		return x.Subject == b.Subject && x.Role == b.Role
	})
	if i < 0 {
		return access.Binding{}, false
	}
	return rs.Bindings[i], true
}

// roleBinding returns the current access rules, and the binding for the application and role in the path.
func (a *API) roleBinding(c *call) (*access.Rules, access.Binding, error) {
	rs, account, err := a.account(c, c.path["id"])
	if err != nil {
		return nil, access.Binding{}, err
	}
	role, ok := applicationRoles[c.path["role"]]
	if !ok {
		return nil, access.Binding{}, badRequest("role: found " + strconv.Quote(c.path["role"]) +
			", want ADMIN, METADATA_MANAGER, WORKFLOW_MANAGER, UNRESTRICTED_WORKER or WORKER" + useGrantCommand)
	}
	return rs, access.Binding{Subject: access.AccountSubject(account.Name), Role: role}, nil
}

func (a *API) addRole(c *call) (any, error) {
	_, b, err := a.roleBinding(c)
	if err != nil {
		return nil, err
	}
	switch c.path["role"] {
	case workerRole:
		return Confirmation{"The application can work on the task types and domains for which it is granted EXECUTE"}, nil
	case unrestrictedWorkerRole: // A pattern of its own keeps the grants, which share the binding.
		b.Patterns = []string{access.Everything}
	}
	_, err = a.change(c, &fsm.PutBinding{Binding: b, Add: true})
	return Confirmation{"The role was added"}, err
}

// removeRole succeeds if the application does not have the role. Removing WORKER removes the grants on task
// types and domains, because the caller expects the application to stop receiving those tasks.
func (a *API) removeRole(c *call) (any, error) {
	rs, b, err := a.roleBinding(c)
	if err != nil {
		return nil, err
	}
	stored, present := storedBinding(rs, b)
	switch role := c.path["role"]; {
	case role == workerRole:
		b.Patterns = slices.DeleteFunc(slices.Clone(stored.Patterns), func(rs string) bool { return rs == access.Everything })
		present = len(b.Patterns) > 0
	case role == unrestrictedWorkerRole && len(stored.Patterns) > 0:
		b.Patterns = []string{access.Everything}
		present = slices.Contains(stored.Patterns, access.Everything)
	}
	if present {
		err = a.reduceAccess(c, &fsm.DeleteBinding{Binding: b})
	}
	return Confirmation{"The role was removed"}, err
}

// targetBinding returns a binding, without a subject, that allows exactly the target.
func targetBinding(target Reference) (access.Binding, error) {
	b := access.Binding{Role: access.RoleWorker, Patterns: []string{target.ID}}
	switch target.Type {
	case "WORKFLOW_DEF":
		b.Role = access.RoleStarter
	case "TASK_DEF":
	case "DOMAIN":
		b.Patterns[0] += ":*"
	case "":
		return b, badRequest("target.type: required; want WORKFLOW_DEF, TASK_DEF or DOMAIN")
	default:
		return b, absent("target.type: found " + strconv.Quote(target.Type) + ", but only WORKFLOW_DEF, TASK_DEF and DOMAIN can be granted" + useGrantCommand)
	}
	// Patterns have no escapes: a * would be a wildcard, and a colon would select a domain.
	if target.ID == "" || target.ID[0] == '$' || strings.ContainsAny(target.ID, "*:") {
		return b, badRequest("target.id: found " + strconv.Quote(target.ID) +
			`, want one name without * or a colon that does not start with $; use "pawl grant --only" for patterns`)
	}
	return b, nil
}

// grantBinding returns the current access rules, and the binding for a request.
func (a *API) grantBinding(c *call, r AuthorizationRequest) (*access.Rules, access.Binding, error) {
	b, err := targetBinding(r.Target)
	id, isApplication := strings.CutPrefix(r.Subject.ID, applicationUserPrefix)
	switch {
	case err != nil:
		return nil, b, err
	case r.Subject.ID == "":
		return nil, b, badRequest("subject.id: required; want app: followed by the id of an application")
	case !isApplication || r.Subject.Type != "USER" && r.Subject.Type != "":
		return nil, b, absent("subject: must have the type USER and the id app:APPLICATION_ID" + useGrantCommand)
	case len(r.Access) == 0:
		return nil, b, badRequest("access: required; want " + executeAccess)
	case !slices.Contains(r.Access, executeAccess):
		return nil, b, errOnlyExecute
	}
	rs, account, err := a.account(c, id)
	b.Subject = access.AccountSubject(account.Name)
	return rs, b, err
}

var errOnlyExecute = absent("access: only EXECUTE can be granted on a single target, so nothing was changed" + useGrantCommand)

func (a *API) grant(c *call, r AuthorizationRequest) (any, error) {
	if slices.ContainsFunc(r.Access, func(kind string) bool { return kind != executeAccess }) {
		return nil, errOnlyExecute
	}
	_, b, err := a.grantBinding(c, r)
	if err != nil {
		return nil, err
	}
	_, err = a.change(c, &fsm.PutBinding{Binding: b, Add: true})
	return Confirmation{"The permission was granted"}, err
}

// removeGrant succeeds if the application does not have the grant. It warns if another role or pattern still
// allows the target.
func (a *API) removeGrant(c *call, r AuthorizationRequest) (any, error) {
	rs, b, err := a.grantBinding(c, r)
	if err != nil {
		return nil, err
	}
	if stored, _ := storedBinding(rs, b); slices.Contains(stored.Patterns, b.Patterns[0]) {
		if err := a.reduceAccess(c, &fsm.DeleteBinding{Binding: b}); err != nil {
			return nil, err
		}
	}
	role, _ := access.BuiltInRole(b.Role)
	if rs := a.deps.Gate.LocalRules(c.ctx); rs.AllowsName(&access.Caller{Subject: b.Subject.Absolute(rs.Namespace.Name)}, role.Permissions[0], b.Patterns[0]) {
		c.warn([]string{"another role or pattern of " + string(b.Subject) + " still allows the target"})
	}
	return Confirmation{"The grant was removed"}, nil
}

func (a *API) listGrants(c *call) (any, error) {
	wanted, err := targetBinding(Reference{Type: c.path["type"], ID: c.path["id"]})
	if err != nil {
		return nil, err
	}
	rs, err := a.deps.Gate.Rules(c.ctx)
	if err != nil {
		return nil, err
	}
	subjects := map[string][]Reference{}
	for _, b := range rs.Bindings {
		if name, ok := b.Subject.Account(); ok && b.Role == wanted.Role && slices.Contains(b.Patterns, wanted.Patterns[0]) {
			subjects[executeAccess] = append(subjects[executeAccess], Reference{Type: "USER", ID: applicationUserPrefix + name})
		}
	}
	return subjects, nil
}
