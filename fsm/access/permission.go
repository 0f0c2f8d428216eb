// Package access defines who may do which operation: permissions, roles, subjects, tokens, bindings and
// audit records. It is deterministic. The state machine stores these values, and
// the API boundary decides each call from Rules, which is an immutable copy of them.
package access

import "slices"

// Permission is the right to one class of operations. The names are stored and are part of the API.
type Permission string

// The permissions. docs/permissions.md describes each.
const (
	DefinitionRead   Permission = "definition.read"
	DefinitionWrite  Permission = "definition.write"
	ExecutionRead    Permission = "execution.read"
	ExecutionStart   Permission = "execution.start"
	ExecutionSignal  Permission = "execution.signal"
	ExecutionOperate Permission = "execution.operate"
	ExecutionDelete  Permission = "execution.delete"
	EventPublish     Permission = "event.publish"
	TaskWork         Permission = "task.work"
	SecretWrite      Permission = "secret.write"
	AccessManage     Permission = "access.manage"
	AuditRead        Permission = "audit.read"
	ClusterRead      Permission = "cluster.read"
	ClusterAdmin     Permission = "cluster.admin"
)

// Permissions returns all permissions.
func Permissions() []Permission {
	return []Permission{
		DefinitionRead, DefinitionWrite, ExecutionRead, ExecutionStart, ExecutionSignal, ExecutionOperate, ExecutionDelete,
		EventPublish, TaskWork, SecretWrite, AccessManage, AuditRead, ClusterRead, ClusterAdmin,
	}
}

// TakesPatterns reports whether a binding can restrict the permission to some names: of definitions for
// ExecutionStart, of events for EventPublish, and of queues for TaskWork.
func (p Permission) TakesPatterns() bool {
	return p == ExecutionStart || p == EventPublish || p == TaskWork
}

// Role is a named list of permissions.
type Role struct {
	Name        string
	Description string
	Permissions []Permission
}

// The names of the built-in roles.
const (
	RoleAdmin     = "admin"
	RoleDeveloper = "developer"
	RoleOperator  = "operator"
	RoleViewer    = "viewer"
	RoleWorker    = "worker"
	RoleStarter   = "starter"
	RolePublisher = "publisher"
	RoleMonitor   = "monitor"
)

// BuiltInRoles returns the roles that always exist, from the least to the most privileged.
func BuiltInRoles() []Role {
	viewer := []Permission{DefinitionRead, ExecutionRead}
	operator := slices.Concat(viewer, []Permission{ExecutionStart, ExecutionSignal, ExecutionOperate, EventPublish})
	developer := slices.Concat(operator, []Permission{DefinitionWrite, ExecutionDelete, TaskWork, SecretWrite})
	return []Role{
		{RoleMonitor, "Reads cluster status and metrics", []Permission{ClusterRead}},
		{RolePublisher, "Publishes events", []Permission{EventPublish}},
		{RoleStarter, "Starts executions and waits for their results", []Permission{ExecutionStart}},
		{RoleWorker, "Polls for tasks and reports their results", []Permission{TaskWork}},
		{RoleViewer, "Reads definitions and executions", viewer},
		{RoleOperator, "Reads, starts, signals and repairs executions", operator},
		{RoleDeveloper, "Manages definitions, secrets and executions", developer},
		{RoleAdmin, "Has every permission", Permissions()},
	}
}

// BuiltInRole returns the built-in role with a name.
func BuiltInRole(name string) (Role, bool) {
	for _, r := range BuiltInRoles() {
		if r.Name == name {
			return r, true
		}
	}
	return Role{}, false
}

// WithoutPatterns returns the first permission of the role that patterns cannot restrict. A binding
// with patterns is valid only if there is none, because it would otherwise grant more than it shows.
func (r Role) WithoutPatterns() (Permission, bool) {
	for _, p := range r.Permissions {
		if !p.TakesPatterns() {
			return p, true
		}
	}
	return "", false
}
