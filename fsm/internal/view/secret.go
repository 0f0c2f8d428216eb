package view

import (
	"iter"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/internal/admin"
	"github.com/pawlhq/pawl/fsm/types"
)

// Secret gives the value of a secret, for whoever uses it at once. open gives it from what is
// stored; its error is Secret's.
func (v View) Secret(name string, open func(name, sealed string) (string, error)) (value string, ok bool, err error) {
	if key, _, encrypted := expr.SplitEncryptedName(name); encrypted {
		value, err = admin.DecryptReference(StateOf(v), name, key, open)
		return value, err == nil, err
	}
	x, ok := StateOf(v).Secrets.Get(name)
	if !ok {
		return "", false, nil
	}
	value, err = open(name, x.Value)
	return value, err == nil, err
}

// Secrets gives the names of all secrets, ascending. Their values are not shown.
//
//go:noinline
func (v View) Secrets() iter.Seq[command.SettingInfo] {
	return func(yield func(command.SettingInfo) bool) {
		for name, x := range StateOf(v).Secrets.All() {
			if !yield(command.SettingInfo{Name: name, Created: x.Created, Updated: x.Updated}) {
				return
			}
		}
	}
}

// Sealed returns the names and encrypted values of the namespace's secrets. In the default namespace, they include the
// client secrets of identity providers.
//
//go:noinline
func (v View) Sealed() iter.Seq2[string, string] {
	return func(yield func(name, sealed string) bool) {
		for name, x := range StateOf(v).Secrets.All() {
			if !yield(name, x.Value) {
				return
			}
		}
		for _, p := range StateOf(v).Providers.All() {
			if p.ClientSecret != "" && v.Namespace() == types.DefaultNamespace && !yield(p.SecretName(), p.ClientSecret) {
				return
			}
		}
	}
}

// InternalSecrets returns the names and encrypted values of the reference keys and of the old values of secrets. A key
// rotation must re-encrypt them. They do not affect readiness, because an operator cannot set them again.
//
//go:noinline
func (v View) InternalSecrets() iter.Seq2[string, string] {
	return func(yield func(name, encrypted string) bool) {
		for name, x := range StateOf(v).ReferenceKeys.All() {
			if !yield(name, x.Value) {
				return
			}
		}
		for _, x := range StateOf(v).OldSecrets.All() {
			if !yield(x.Name, x.Value) {
				return
			}
		}
	}
}

// HasSecrets reports whether any worker may hold the value of a secret.
//
//go:noinline
func (v View) HasSecrets() bool { return StateOf(v).HasSecrets() }

// DecryptCalls resolves the encrypted references in a page that was read for a replay. The page must not be stored.
func (v View) DecryptCalls(page *CallPage, open func(name, sealed string) (string, error)) (err error) {
	get := func(name string) (value string, ok bool) {
		if err == nil {
			value, ok, err = v.Secret(name, open)
		}
		return value, ok
	}
	for i := range page.Calls {
		page.Calls[i].Output = expr.Fill(page.Calls[i].Output, get)
		page.Calls[i].Input = expr.Fill(page.Calls[i].Input, get)
	}
	return err
}

// Environment gives the variables of the environment by name, ascending.
//
//go:noinline
func (v View) Environment() iter.Seq[command.SettingInfo] {
	return func(yield func(command.SettingInfo) bool) {
		for name, x := range StateOf(v).Environment.All() {
			if !yield(command.SettingInfo{Name: name, Value: x.Value, Created: x.Created, Updated: x.Updated}) {
				return
			}
		}
	}
}

// Variable gives a variable of the environment.
func (v View) Variable(name string) (command.SettingInfo, bool) {
	x, ok := StateOf(v).Environment.Get(name)
	return command.SettingInfo{Name: name, Value: x.Value, Created: x.Created, Updated: x.Updated}, ok
}
