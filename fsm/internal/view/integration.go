package view

import (
	"iter"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/trigger"
	"github.com/pawlhq/pawl/fsm/types"
)

// IntegrationInfo is an integration as readers see it.
type IntegrationInfo struct {
	Name    string
	Type    string
	Enabled bool
	Source  []byte // the document, with what logs in somewhere hidden
	Created types.Millis
	Updated types.Millis
}

// Integration gives an integration as readers see it.
func (v View) Integration(name string) (IntegrationInfo, bool) {
	i, ok := StateOf(v).Integrations.Get(name)
	if !ok {
		return IntegrationInfo{}, false
	}
	return integrationInfo(i), true
}

// Integrations gives all integrations by name, ascending.
//
//go:noinline
func (v View) Integrations() iter.Seq[IntegrationInfo] {
	return infos(StateOf(v).Integrations.All(), integrationInfo)
}

// Connect gives an integration with its passwords and secrets filled in, for whoever
// opens the connection; what it returns must be stored and logged nowhere. open gives the
// value of a secret from what is stored of it; its first error is Connect's.
func (v View) Connect(name string, open func(name, sealed string) (string, error)) (i def.Integration, ok bool, err error) {
	x, ok := StateOf(v).Integrations.Get(name)
	if !ok {
		return i, false, nil
	}
	i = *x.Parsed
	i.Configuration = expr.FillSecrets(i.Configuration, func(name string) (string, bool) {
		secret, ok := StateOf(v).Secrets.Get(name)
		if !ok || err != nil {
			return "", false
		}
		if secret.Value, err = open(name, secret.Value); err != nil {
			return "", false
		}
		i.Secrets = append(i.Secrets, secret.Value)
		return secret.Value, true
	})
	return i, true, err
}

// Integrates reports whether an integration of a type is enabled: then the server works
// on the steps of def.Integrated itself.
//
//go:noinline
func (v View) Integrates(typ string) bool { return trigger.HasIntegration(StateOf(v), typ) }

func integrationInfo(i state.Integration) IntegrationInfo {
	return IntegrationInfo{Name: i.Parsed.Name, Type: i.Parsed.Type, Enabled: i.Parsed.Enabled, Source: i.Parsed.Shown(),
		Created: i.Created, Updated: i.Updated}
}
