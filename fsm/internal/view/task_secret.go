package view

import (
	"cmp"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/internal/admin"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// Complete fills in what State never holds with a task: the secrets that its input
// names, and the values that its task type wants told. open gives the value of a secret
// from what is stored of it; its first error is Complete's, and nothing is filled in then.
// Complete is for whoever hands the task to its worker; what it returns must be stored
// nowhere.
func (v View) Complete(l command.Leased, open func(name, sealed string) (string, error)) (command.Leased, error) {
	return v.complete(l, func(name string) (string, bool, error) { return LeasedSecret(v, &l, name, open) })
}

// complete is Complete with a function that looks up the value of a secret.
func (v View) complete(l command.Leased, lookup func(name string) (string, bool, error)) (command.Leased, error) {
	var failed error
	secret := func(name string) (value string, ok bool) {
		if failed == nil {
			value, ok, failed = lookup(name)
		}
		return value, ok
	}
	told, filled, names := l.Told, l.Secrets, l.SecretNames
	named := func(name string) (string, bool) {
		value, ok := secret(name)
		if ok {
			filled, names = append(filled, value), append(names, name)
		}
		return value, ok
	}
	input := l.Input
	if e, ok := StateOf(v).Executions.Get(l.Task.Exec); ok && !admin.UsesSecretMarkers(StateOf(v), e) {
		input = fillSaid(StateOf(v), e, &l, named)
	} else {
		input = expr.Fill(input, named)
	}
	for _, name := range l.Wants {
		value, ok := secret(name)
		if !ok {
			var x state.Setting
			x, ok = StateOf(v).Environment.Get(name)
			value = x.Value
		}
		if ok {
			told = append(told, command.SettingInfo{Name: name, Value: value})
		}
	}
	if failed != nil {
		return l, failed
	}
	l.Input, l.Told, l.Secrets, l.SecretNames = input, told, filled, names
	return l, nil
}

// LeasedSecret returns the value of a secret for a lease. That is the value which its function has pinned, or else the value
// at the time of the grant. The dispatching node and the masking node therefore agree, even if their Views differ.
func LeasedSecret(v View, l *command.Leased, name string, open func(name, sealed string) (string, error)) (string, bool, error) {
	s := StateOf(v)
	if t, ok := s.Tasks.Get(l.Task); ok && s.ExecOf(t).IsFunctionTask(t) {
		if reference, pinned := s.ExecOf(t).Function.PinnedSecret(name); pinned {
			return v.Secret(reference, open)
		}
	}
	var granted state.OldSecret
	for _, x := range s.OldSecrets.Backward() {
		if l.Lease == 0 || x.Index <= leaseIndex(l.Lease) {
			break
		}
		if x.Name == name {
			granted = x
		}
	}
	if granted.Name == "" {
		return v.Secret(name, open)
	}
	value, err := open(name, granted.Value)
	return value, err == nil, err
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
	Unpinned []command.SettingInfo
	// IsCall means that a function receives the task's output.
	IsCall bool
	// Encrypts means that the execution accepts encrypted references.
	Encrypts bool
}

// TaskSecrets returns the secrets for a report on a task. lease is 0 if the report has none. open decrypts a secret, as for
// Complete. After an error, the result still has all values that could be decrypted.
func (v View) TaskSecrets(id types.TaskID, lease command.Lease, open func(name, sealed string) (string, error)) (x TaskSecrets, found bool, err error) {
	s := StateOf(v)
	t, ok := s.FindTask(id)
	if !ok || t.Place == state.PlaceParked && s.ExecOf(t).Method != nil { // the entity's state, and its secrets, are not recorded yet
		return x, false, nil
	}
	e := s.ExecOf(t)
	x.IsCall, x.Encrypts = e.IsCall(t), s.Since(command.EncryptedReferences) && admin.UsesSecretMarkers(s, e)
	add := func(list *[]string, value string, ok bool, failure error) {
		if err = cmp.Or(err, failure); ok {
			*list = append(*list, value)
		}
	}
	for _, name := range v.secretNames(e, t) {
		value, ok, failure := LeasedSecret(v, &command.Leased{Task: id, Lease: cmp.Or(lease, t.Last)}, name, open)
		switch _, _, encrypted := expr.SplitEncryptedName(name); {
		case encrypted, e.IsFunctionTask(t):
			add(&x.Shared, value, ok, failure)
			add(&x.Returnable, value, ok && encrypted, failure) // a function has passed it on
			if ok && e.IsFunctionTask(t) {
				if _, pinned := e.Function.PinnedSecret(name); !pinned {
					x.Unpinned = append(x.Unpinned, command.SettingInfo{Name: name, Value: value})
				}
			}
		default:
			add(&x.Private, value, ok, failure)
			for _, old := range admin.OldSecretValues(s, name, t) { // from earlier leases of the attempt
				value, failure := open(name, old)
				add(&x.Private, value, failure == nil, failure)
			}
		}
	}
	if fn, ok := s.FunctionTask(e); ok && x.IsCall { // a local step shares its function's memory
		for _, name := range v.secretNames(e, fn) {
			value, ok, failure := LeasedSecret(v, &command.Leased{Task: fn.ID, Lease: fn.Last}, name, open)
			add(&x.Shared, value, ok, failure)
		}
		x.Returnable = x.Shared
	}
	return x, true, err
}

// secretNames returns the distinct names of the secrets in a task's input and runtime metadata. A function also has
// its pinned secrets, because its recorded results may contain them after a rerun or an upgrade has replaced its input.
func (v View) secretNames(e *state.Execution, t *state.Task) (names []string) {
	s := StateOf(v)
	n := s.NodeOf(e, t.Node)
	l := command.Leased{Task: t.ID, Input: s.FullInput(e.ID, state.InputOfTask(e, t, n)).Bytes(), Wants: s.TypeOf(n).RuntimeMetadata}
	seen := map[string]bool{}
	if e.IsFunctionTask(t) {
		if state := dispatch.RecordedEntityState(s, e); expr.HasEncrypted(state) {
			l.Input = expr.SetKey(l.Input, def.EntityRef, state)
		}
		for _, p := range e.Function.Secrets {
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

// origin tells where the text of an input comes from.
type origin struct {
	s    *state.State
	e    *state.Execution
	get  func(name string) (string, bool)
	said *expr.Said // by all definitions that the execution may have it from
}

// brings says whether what an expression finds may be what a definition says. Else it is
// what people and workers have sent.
func (o *origin) brings(root, second string) bool {
	if root == "workflow" {
		return second == "variables" || second == "input" && (!o.e.Parent.IsZero() || o.e.Event != "")
	}
	t, ok := o.s.LatestOf(o.e, root)
	if !ok || second == "input" {
		return ok
	}
	switch o.s.NodeOf(o.e, t.Node).Kind {
	case def.Worker, def.Call, def.Human, def.Wait, def.PullMessages:
		return false
	}
	return true
}

// fillSaid fills an input of version 1 in with those secrets that definitions have brought
// there.
func fillSaid(s *state.State, e *state.Execution, l *command.Leased, get func(name string) (string, bool)) []byte {
	if !expr.MayNameSecret(l.Input) {
		return l.Input
	}
	o := &origin{s: s, e: e, get: get}
	t, ok := s.Tasks.Get(l.Task)
	if !ok || t.Member != 0 { // its template is data itself
		return expr.FillSaid(l.Input, o.declaredSecrets(), get)
	}
	n := s.NodeOf(e, t.Node)
	template := []byte(state.EmptyObject)
	if tt := s.TypeOf(n); tt.InputTemplate != nil && flow.TakesTemplate(n) {
		template = tt.InputTemplate
	}
	if n.Input != nil {
		template = expr.Merge(template, n.Input.Raw())
	}
	return o.fillTemplate(template, l.Input)
}

// fillTemplate resolves the secrets in a value that was evaluated from a template. It resolves each part with the
// secrets that the corresponding part of the template can refer to.
func (o *origin) fillTemplate(template, in []byte) []byte {
	switch kind := expr.KindOf(template); {
	case kind == expr.Map && expr.KindOf(in) == expr.Map:
		out := []byte{'{'}
		for key, v := range expr.Members(in) {
			if part, ok := expr.Get(template, key); ok {
				v = o.fillTemplate(part, v)
			} else {
				v = expr.FillSaid(v, o.declaredSecrets(), o.get)
			}
			if len(out) > 1 {
				out = append(out, ',')
			}
			out = append(append(expr.AppendString(out, key), ':'), v...)
		}
		return append(out, '}')
	case kind == expr.Array && expr.KindOf(in) == expr.Array:
		out, i := []byte{'['}, 0
		for v := range expr.Elements(in) {
			part, _ := expr.Index(template, i)
			if i++; i > 1 {
				out = append(out, ',')
			}
			out = append(out, o.fillTemplate(part, v)...)
		}
		return append(out, ']')
	case kind != expr.String:
		return in
	}
	said := &expr.Said{}
	said.Add(template)
	if t, err := expr.ParseTemplate(template); err == nil {
		for _, ref := range t.Refs() {
			if o.brings(ref.Root, ref.Second) {
				said = o.declaredSecrets()
			}
		}
	}
	return expr.FillSaid(in, said, o.get)
}

// declaredSecrets returns the secrets that are named in the definitions of an execution and its ancestors, or in the
// event handlers that may have started them.
func (o *origin) declaredSecrets() *expr.Said {
	if o.said != nil {
		return o.said
	}
	o.said = &expr.Said{}
	for e, depth := o.e, 0; depth <= state.MaxDepth; depth++ {
		o.said.Add(o.s.PlanOf(e).Source)
		if e.Event != "" {
			for h := range (View{o.s}).Handlers(e.Event) {
				o.said.Add(h.Source)
			}
		}
		parent, ok := o.s.Executions.Get(e.Parent.Exec)
		if !ok {
			break
		}
		e = parent
	}
	return o.said
}
