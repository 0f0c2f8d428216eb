package admin

import (
	"iter"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/table"
)

// RequireKey records that the cluster key is required, which enables access management and the audit log.
func RequireKey(s *state.State, c *command.RequireKey) (command.Result, *command.Rejection) {
	switch {
	case !s.Since(command.AccessControl):
		return command.Result{}, command.FeatureAccess.Unavailable()
	case s.Access != nil:
		return command.Result{Repeated: true}, nil
	}
	s.Access = &state.AccessSettings{Enforced: c.Enforce}
	return rulesChanged(s)
}

// SetAccessMode turns the enforcement of access control on or off.
func SetAccessMode(s *state.State, c *command.SetAccessMode) (command.Result, *command.Rejection) {
	if rej := needsKey(s); rej != nil {
		return command.Result{}, rej
	}
	if s.Access.Enforced == c.Enforced {
		return command.Result{Repeated: true}, nil
	}
	changeAccess(s, func(a *state.AccessSettings) { a.Enforced = c.Enforced })
	return rulesChanged(s)
}

// SettingsOfAccess returns a copy of the access settings. They are zero until RequireKey has run.
func SettingsOfAccess(s *state.State) state.AccessSettings {
	if s.Access == nil {
		return state.AccessSettings{}
	}
	return *s.Access
}

func changeAccess(s *state.State, change func(*state.AccessSettings)) {
	a := SettingsOfAccess(s)
	change(&a)
	s.Access = &a
}

// rulesChanged outdates every Stamp that was made before this command.
func rulesChanged(s *state.State) (command.Result, *command.Rejection) {
	changeAccess(s, func(a *state.AccessSettings) { a.Changes++ })
	return tokensChanged(s)
}

// tokensChanged makes the replica publish new access rules. It leaves stamps valid, so that logins and
// logouts do not disturb other callers.
func tokensChanged(s *state.State) (command.Result, *command.Rejection) {
	s.Out.AccessChanged = true
	return command.Result{}, nil
}

// needsKey rejects the management of access in a cluster whose peer port is still open.
func needsKey(s *state.State) *command.Rejection {
	if s.Access == nil {
		return command.Reject(command.Conflict, "access control needs a cluster key on every node: run \"pawl init DIR\" and restart each node with --keys DIR")
	}
	return nil
}

// CollectValues returns the values of a sequence of rows, in order.
func CollectValues[K, V any](rows iter.Seq2[K, V]) (list []V) {
	for _, v := range rows {
		list = append(list, v)
	}
	return list
}

// dropWhere deletes the matching rows of an access table, and returns their number. The limits of these
// tables bound the scan.
func dropWhere[K comparable, V any](s *state.State, t *store.Rows[K, V], matches func(*V) bool) int {
	var keys []K
	for k, v := range table.All(&t.Tree) {
		if matches(&v) {
			keys = append(keys, k)
		}
	}
	for _, k := range keys {
		t.Drop(k)
	}
	s.Spend(len(keys))
	return len(keys)
}
