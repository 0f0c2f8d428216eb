package fsm

import (
	"cmp"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
)

// HasSecrets reports whether any worker may hold the value of a secret.
//
//go:noinline
func (v View) HasSecrets() bool {
	s := stateOf(v)
	return s.secrets.Len()+s.oldSecrets.Len()+s.referenceKeys.Len() > 0
}

// OpenTaskID returns the id of the task that an UpdateTask with this reference name would update.
func (v View) OpenTaskID(exec ExecID, ref string) (TaskID, bool) {
	t, rej := stateOf(v).taskToUpdate(&UpdateTask{Exec: exec, Ref: ref})
	if rej != nil {
		return TaskID{}, false
	}
	return t.id, true
}

// TaskSecrets holds the secrets that a task's worker may have received. The values must not be stored.
type TaskSecrets struct {
	// Private has the values that the task must not pass on.
	Private []string
	// Shared has the values that a function shares with its calls.
	Shared []string
	// Returnable has the values of Shared that the receiver of the task's output already has. Masking them would corrupt its data.
	Returnable []string
	// Unpinned has the secrets that the function has received but not pinned. It is empty for other tasks.
	Unpinned []SettingInfo
	// IsCall means that a function receives the task's output.
	IsCall bool
	// Encrypts means that the execution accepts encrypted references.
	Encrypts bool
}

// TaskSecrets returns the secrets for a report on a task. lease is 0 if the report has none. open decrypts a secret, as for
// Complete. After an error, the result still has all values that could be decrypted.
func (v View) TaskSecrets(id TaskID, lease Lease, open func(name, sealed string) (string, error)) (x TaskSecrets, found bool, err error) {
	s := stateOf(v)
	t, ok := s.findTask(id)
	if !ok || t.place == placeParked && s.execOf(t).method != nil { // the entity's state, and its secrets, are not recorded yet
		return x, false, nil
	}
	e := s.execOf(t)
	x.IsCall, x.Encrypts = e.isCall(t), s.since(encryptedReferences) && s.names(e)
	add := func(list *[]string, value string, ok bool, failure error) {
		if err = cmp.Or(err, failure); ok {
			*list = append(*list, value)
		}
	}
	for _, name := range v.secretNames(e, t) {
		value, ok, failure := v.leasedSecret(&Leased{Task: id, Lease: cmp.Or(lease, t.last)}, name, open)
		switch _, _, encrypted := expr.SplitEncryptedName(name); {
		case encrypted, e.isFunctionTask(t):
			add(&x.Shared, value, ok, failure)
			add(&x.Returnable, value, ok && encrypted, failure) // a function has passed it on
			if ok && e.isFunctionTask(t) {
				if _, pinned := e.function.pinnedSecret(name); !pinned {
					x.Unpinned = append(x.Unpinned, SettingInfo{Name: name, Value: value})
				}
			}
		default:
			add(&x.Private, value, ok, failure)
			for _, old := range s.oldValues(name, t) { // from earlier leases of the attempt
				value, failure := open(name, old)
				add(&x.Private, value, failure == nil, failure)
			}
		}
	}
	if fn, ok := s.functionTask(e); ok && x.IsCall { // a local step shares its function's memory
		for _, name := range v.secretNames(e, fn) {
			value, ok, failure := v.leasedSecret(&Leased{Task: fn.id, Lease: fn.last}, name, open)
			add(&x.Shared, value, ok, failure)
		}
		x.Returnable = x.Shared
	}
	return x, true, err
}

// secretNames returns the distinct names of the secrets in a task's input and runtime metadata. A function also has
// its pinned secrets, because its recorded results may contain them after a rerun or an upgrade has replaced its input.
func (v View) secretNames(e *execution, t *task) (names []string) {
	s := stateOf(v)
	n := s.nodeOf(e, t.node)
	l := Leased{Task: t.id, Input: s.fullInput(e.id, inputOfTask(e, t, n)).bytes(), Wants: s.typeOf(n).RuntimeMetadata}
	seen := map[string]bool{}
	if e.isFunctionTask(t) {
		if state := s.recordedEntityState(e); expr.HasEncrypted(state) {
			l.Input = expr.SetKey(l.Input, def.EntityRef, state)
		}
		for _, p := range e.function.secrets {
			seen[p.Name], names = true, append(names, p.Name)
		}
	}
	if !l.NeedsSettings() {
		return names
	}
	_, _ = v.complete(l, func(name string) (string, bool, error) { // the lookup never fails
		if !seen[name] {
			seen[name], names = true, append(names, name)
		}
		return "", false, nil
	})
	return names
}
