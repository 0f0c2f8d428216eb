package fsm

import (
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
)

// Secrets are kept by their names until a worker gets their values. What a definition names
// is filled in, wherever that text has gone since; the same text in data is data. The two
// are told apart by how expr writes them, except in executions of version 1, where they look
// alike: there an input is held against the definitions that it was made of.

// names says whether an execution tells the names of secrets from data. One of version 1
// does not to its end, and neither do the children that it starts.
func (s *State) names(e *execution) bool {
	for depth := 0; depth <= MaxDepth; depth++ {
		if !s.since(Version2) || s.raised > 0 && s.createdAt(e.id) <= s.raised {
			return false
		}
		parent, ok := s.executions.Get(e.parent.Exec)
		if !ok {
			return true
		}
		e = parent
	}
	return true
}

// literal is JSON of a definition that is no template, as an execution keeps it.
func (s *State) literal(e *execution, definition []byte) []byte {
	if !s.names(e) {
		return definition
	}
	return expr.NameSecrets(definition)
}

// definitionMade takes a definition that was made while an execution ran. It may name the
// secrets that the definition of its execution names in it, and no others: whoever sends
// text to a workflow could have any.
func (s *State) definitionMade(e *execution, source []byte) (definition []byte, failure string) {
	if !s.names(e) {
		return source, ""
	}
	if name, found := expr.SecretInData(source); found {
		return nil, join("is made of data and names ${", cut(name), "}. Give the value to it as an input, which may be that expression, and name the input there")
	}
	return expr.Normal(source), ""
}

// NeedsSettings reports whether View.Complete may have something to fill in.
func (l *Leased) NeedsSettings() bool { return len(l.Wants) > 0 || expr.MayNameSecret(l.Input) }

// Complete fills in what State never holds with a task: the secrets that its input
// names, and the values that its task type wants told. open gives the value of a secret
// from what is stored of it; its first error is Complete's, and nothing is filled in then.
// Complete is for whoever hands the task to its worker; what it returns must be stored
// nowhere.
func (v View) Complete(l Leased, open func(name, sealed string) (string, error)) (Leased, error) {
	return v.complete(l, func(name string) (string, bool, error) { return v.leasedSecret(&l, name, open) })
}

// complete is Complete with a function that looks up the value of a secret.
func (v View) complete(l Leased, lookup func(name string) (string, bool, error)) (Leased, error) {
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
	if e, ok := stateOf(v).executions.Get(l.Task.Exec); ok && !stateOf(v).names(e) {
		input = stateOf(v).fillSaid(e, &l, named)
	} else {
		input = expr.Fill(input, named)
	}
	for _, name := range l.Wants {
		value, ok := secret(name)
		if !ok {
			var x setting
			x, ok = stateOf(v).environment.Get(name)
			value = x.value
		}
		if ok {
			told = append(told, SettingInfo{Name: name, Value: value})
		}
	}
	if failed != nil {
		return l, failed
	}
	l.Input, l.Told, l.Secrets, l.SecretNames = input, told, filled, names
	return l, nil
}

// Secret gives the value of a secret, for whoever uses it at once. open gives it from what is
// stored; its error is Secret's.
func (v View) Secret(name string, open func(name, sealed string) (string, error)) (value string, ok bool, err error) {
	if key, _, encrypted := expr.SplitEncryptedName(name); encrypted {
		value, err = stateOf(v).decryptReference(name, key, open)
		return value, err == nil, err
	}
	x, ok := stateOf(v).secrets.Get(name)
	if !ok {
		return "", false, nil
	}
	value, err = open(name, x.value)
	return value, err == nil, err
}

// fillSaid fills an input of version 1 in with those secrets that definitions have brought
// there.
func (s *State) fillSaid(e *execution, l *Leased, get func(name string) (string, bool)) []byte {
	if !expr.MayNameSecret(l.Input) {
		return l.Input
	}
	o := &origin{s: s, e: e, get: get}
	t, ok := s.tasks.Get(l.Task)
	if !ok || t.member != 0 { // its template is data itself
		return expr.FillSaid(l.Input, o.all(), get)
	}
	n := s.nodeOf(e, t.node)
	template := []byte(emptyObject)
	if tt := s.typeOf(n); tt.InputTemplate != nil && takesTemplate(n) {
		template = tt.InputTemplate
	}
	if n.Input != nil {
		template = expr.Merge(template, n.Input.Raw())
	}
	return o.fill(template, l.Input)
}

// origin tells where the text of an input comes from.
type origin struct {
	s    *State
	e    *execution
	get  func(name string) (string, bool)
	said *expr.Said // by all definitions that the execution may have it from
}

// fill fills in what is made of a template, part by part.
func (o *origin) fill(template, in []byte) []byte {
	switch kind := expr.KindOf(template); {
	case kind == expr.Map && expr.KindOf(in) == expr.Map:
		out := []byte{'{'}
		for key, v := range expr.Members(in) {
			if part, ok := expr.Get(template, key); ok {
				v = o.fill(part, v)
			} else {
				v = expr.FillSaid(v, o.all(), o.get)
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
			out = append(out, o.fill(part, v)...)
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
				said = o.all()
			}
		}
	}
	return expr.FillSaid(in, said, o.get)
}

// brings says whether what an expression finds may be what a definition says. Else it is
// what people and workers have sent.
func (o *origin) brings(root, second string) bool {
	if root == "workflow" {
		return second == "variables" || second == "input" && (!o.e.parent.IsZero() || o.e.event != "")
	}
	t, ok := o.s.latestOf(o.e, root)
	if !ok || second == "input" {
		return ok
	}
	switch o.s.nodeOf(o.e, t.node).Kind {
	case def.Worker, def.Call, def.Human, def.Wait, def.PullMessages:
		return false
	}
	return true
}

// all is what the definitions of an execution, of those above it, and of the handlers that
// may have started it say.
func (o *origin) all() *expr.Said {
	if o.said != nil {
		return o.said
	}
	o.said = &expr.Said{}
	for e, depth := o.e, 0; depth <= MaxDepth; depth++ {
		o.said.Add(o.s.planOf(e).Source)
		if e.event != "" {
			for h := range (View{o.s}).Handlers(e.event) {
				o.said.Add(h.Source)
			}
		}
		parent, ok := o.s.executions.Get(e.parent.Exec)
		if !ok {
			break
		}
		e = parent
	}
	return o.said
}
