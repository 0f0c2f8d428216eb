package fsm

import (
	"iter"

	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/store"
)

// Bounds of settings.
const (
	// MaxSettings bounds the secrets, and the variables of the environment.
	MaxSettings = 10_000
	// MaxSetting bounds the value of one, in bytes.
	MaxSetting = 64 << 10
	// maxSealed bounds the value of a secret as it is stored, which takes more.
	maxSealed = 2 * MaxSetting
)

// PutSecret sets a secret, which templates name as ${workflow.secrets.NAME}. It is
// filled in where a task is handed to its worker, and no read shows it. Value is sealed
// by whoever proposes it: the machine never has a secret in clear.
type PutSecret struct{ Name, Value string }

// DeleteSecret forgets a secret. Templates that name it find nothing.
type DeleteSecret struct{ Name string }

// PutVariable sets a variable of the environment, which templates read as
// ${workflow.env.NAME}.
type PutVariable struct{ Name, Value string }

// DeleteVariable forgets a variable of the environment.
type DeleteVariable struct{ Name string }

func settingFields(f *store.Codec, name, value *string) {
	store.Str(f, 1, name)
	store.Str(f, 2, value)
}

func (c *PutSecret) fields(f *store.Codec)      { settingFields(f, &c.Name, &c.Value) }
func (c *DeleteSecret) fields(f *store.Codec)   { store.Str(f, 1, &c.Name) }
func (c *PutVariable) fields(f *store.Codec)    { settingFields(f, &c.Name, &c.Value) }
func (c *DeleteVariable) fields(f *store.Codec) { store.Str(f, 1, &c.Name) }
func (c *PutSecret) validate() *Rejection       { return checkSetting(c.Name, c.Value, maxSealed) }
func (c *DeleteSecret) validate() *Rejection    { return checkSettingName(c.Name) }
func (c *PutVariable) validate() *Rejection     { return checkSetting(c.Name, c.Value, MaxSetting) }
func (c *DeleteVariable) validate() *Rejection  { return checkSettingName(c.Name) }

// checkSettingName lets names be written in a path without quotes.
func checkSettingName(name string) *Rejection {
	for i := 0; i < len(name); i++ {
		switch c := name[i]; {
		case c >= 'a' && c <= 'z', c >= 'A' && c <= 'Z', c >= '0' && c <= '9', c == '_', c == '-':
		default:
			return badField("name", "may contain only letters, digits, _ and -")
		}
	}
	return checkName("name", name, true)
}

func checkSetting(name, value string, most int) *Rejection {
	if len(value) > most {
		return badField("value", "takes ", itoa(int64(len(value))), " bytes; at most ", itoa(int64(most)), " are allowed")
	}
	return first(checkSettingName(name), checkText("value", value))
}

// setting is a secret or a variable of the environment.
type setting struct {
	value            string
	created, updated Millis
}

func settingRowFields(f *store.Codec, name *string, s *setting) {
	store.Str(f, 1, name)
	store.Str(f, 2, &s.value)
	store.Signed(f, 3, &s.created)
	store.Signed(f, 4, &s.updated)
}

func (s *State) putSetting(t settingTable, kind EventKind, name, value string) (Result, *Rejection) {
	old, known := t.Get(name)
	switch {
	case !known && t.Len() >= MaxSettings:
		return Result{}, crowded(MaxSettings, "entries")
	case !known:
		old.created = s.now
	case old.value == value:
		return Result{Repeated: true}, nil
	}
	t.Put(name, setting{value: value, created: old.created, updated: s.now})
	s.emit(Event{Kind: kind, Ref: name})
	return Result{}, nil
}

func (s *State) deleteSetting(t settingTable, kind EventKind, what, name string) (Result, *Rejection) {
	if !t.Drop(name) {
		return Result{}, notFound(what, " ", quote(name), " not found").
			inConductor("No such ", what, ": ", name)
	}
	s.emit(Event{Kind: kind, Ref: name})
	return Result{}, nil
}

func (s *State) doPutSecret(c *PutSecret) (Result, *Rejection) {
	s.keepOldSecret(c.Name, c.Value)
	return s.putSetting(s.secrets, SecretPut, c.Name, c.Value)
}

func (s *State) doDeleteSecret(c *DeleteSecret) (Result, *Rejection) {
	s.keepOldSecret(c.Name, "")
	return s.deleteSetting(s.secrets, SecretDeleted, "secret", c.Name)
}

func (s *State) doPutVariable(c *PutVariable) (Result, *Rejection) {
	return s.putSetting(s.environment, VariablePut, c.Name, c.Value)
}

func (s *State) doDeleteVariable(c *DeleteVariable) (Result, *Rejection) {
	return s.deleteSetting(s.environment, VariableDeleted, "variable", c.Name)
}

// SettingInfo is a secret or a variable of the environment as readers see it.
type SettingInfo struct {
	Name    string
	Value   string // empty for a secret
	Created Millis
	Updated Millis
}

// Secrets gives the names of all secrets, ascending. Their values are not shown.
//
//go:noinline
func (v View) Secrets() iter.Seq[SettingInfo] {
	return func(yield func(SettingInfo) bool) {
		for name, x := range stateOf(v).secrets.All() {
			if !yield(SettingInfo{Name: name, Created: x.created, Updated: x.updated}) {
				return
			}
		}
	}
}

// Sealed returns the names and encrypted values of all secrets, including the client secrets of identity providers.
//
//go:noinline
func (v View) Sealed() iter.Seq2[string, string] {
	return func(yield func(name, sealed string) bool) {
		for name, x := range stateOf(v).secrets.All() {
			if !yield(name, x.value) {
				return
			}
		}
		for _, p := range stateOf(v).providers.All() {
			if p.ClientSecret != "" && !yield(p.SecretName(), p.ClientSecret) {
				return
			}
		}
	}
}

// Environment gives the variables of the environment by name, ascending.
//
//go:noinline
func (v View) Environment() iter.Seq[SettingInfo] {
	return func(yield func(SettingInfo) bool) {
		for name, x := range stateOf(v).environment.All() {
			if !yield(SettingInfo{Name: name, Value: x.value, Created: x.created, Updated: x.updated}) {
				return
			}
		}
	}
}

// Variable gives a variable of the environment.
func (v View) Variable(name string) (SettingInfo, bool) {
	x, ok := stateOf(v).environment.Get(name)
	return SettingInfo{Name: name, Value: x.value, Created: x.created, Updated: x.updated}, ok
}

// environmentValue answers ${workflow.env.NAME} and a path into its value.
func (s *State) environmentValue(p *expr.Path, b *expr.Budget) (v expr.Value, ok bool, err error) {
	if p.Root() != "workflow" {
		return v, false, nil
	}
	if second, _ := p.Second(); second != "env" {
		return v, false, nil
	}
	name, rest, ok := p.Third()
	x, known := s.environment.Get(name)
	if !ok || !known {
		return expr.Raw([]byte("null")), true, nil
	}
	v, err = expr.Setting(x.value, rest, b)
	return v, true, err
}

// Resolve answers what a template reads of the environment.
func (v *rootEnv) Resolve(p *expr.Path, b *expr.Budget) (expr.Value, bool, error) {
	return v.s.environmentValue(p, b)
}
