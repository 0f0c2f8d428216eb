package fsm

import (
	"iter"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/store"
)

// Bounds of integrations.
const (
	// MaxIntegrations bounds them; every node may hold a connection for each.
	MaxIntegrations = 1000
	// MaxIntegration bounds the document of one, in bytes: certificates fit.
	MaxIntegration = 64 << 10
)

// The events of integrations. Ref is the name.
const (
	IntegrationPut EventKind = 105 + iota
	IntegrationDeleted
)

// PutIntegration registers an integration, or changes the one of its name.
type PutIntegration struct{ Source []byte }

// DeleteIntegration forgets an integration. Sinks that name it fail from then on.
type DeleteIntegration struct{ Name string }

func (c *PutIntegration) document() []byte { return c.Source }

func (c *PutIntegration) fields(f *store.Codec)    { f.Bytes(1, &c.Source) }
func (c *DeleteIntegration) fields(f *store.Codec) { store.Str(f, 1, &c.Name) }
func (c *PutIntegration) validate() *Rejection {
	switch n := len(c.Source); {
	case n == 0:
		return badField("source", "must not be empty")
	case n > MaxIntegration:
		return reject(TooLarge, "the integration takes ", itoa(int64(n)), " bytes; at most ", itoa(MaxIntegration), " are allowed")
	}
	return nil
}
func (c *DeleteIntegration) validate() *Rejection { return checkName("name", c.Name, true) }

// integration is a named connection to something outside.
type integration struct {
	parsed           *def.Integration
	created, updated Millis
}

func integrationFields(f *store.Codec, name *string, i *integration) {
	store.Str(f, 1, name)
	store.Parsed(f, 2, &i.parsed, func(x *def.Integration) []byte { return x.Source }, def.ParseIntegration)
	store.Signed(f, 3, &i.created)
	store.Signed(f, 4, &i.updated)
	if f.Reading() && i.parsed != nil && i.parsed.Name != *name {
		f.Fail(ErrCorrupt)
	}
}

func (s *State) doPutIntegration(c *PutIntegration) (Result, *Rejection) {
	parsed, problems := def.ParseIntegration(c.Source)
	if parsed == nil {
		rej := Invalid(problems)
		rej.Message = "the integration is not valid"
		return Result{}, rej
	}
	old, known := s.integrations.Get(parsed.Name)
	switch {
	case !known && s.integrations.Len() >= MaxIntegrations:
		return Result{}, crowded(MaxIntegrations, "integrations")
	case !known:
		old.created = s.now
	case s.same(def.ShapeIntegration, old.parsed.Source, parsed.Source):
		return Result{Repeated: true}, nil
	}
	s.integrations.Put(parsed.Name, integration{parsed: parsed, created: old.created, updated: s.now})
	s.emit(Event{Kind: IntegrationPut, Ref: parsed.Name})
	return Result{}, nil
}

func (s *State) doDeleteIntegration(c *DeleteIntegration) (Result, *Rejection) {
	if !s.integrations.Drop(c.Name) {
		return Result{}, notFound("integration ", quote(c.Name), " not found")
	}
	s.emit(Event{Kind: IntegrationDeleted, Ref: c.Name})
	return Result{}, nil
}

// IntegrationInfo is an integration as readers see it.
type IntegrationInfo struct {
	Name    string
	Type    string
	Enabled bool
	Source  []byte // the document, with what logs in somewhere hidden
	Created Millis
	Updated Millis
}

func (i integration) info() IntegrationInfo {
	return IntegrationInfo{Name: i.parsed.Name, Type: i.parsed.Type, Enabled: i.parsed.Enabled, Source: i.parsed.Shown(),
		Created: i.created, Updated: i.updated}
}

// Integration gives an integration as readers see it.
func (v View) Integration(name string) (IntegrationInfo, bool) {
	i, ok := stateOf(v).integrations.Get(name)
	if !ok {
		return IntegrationInfo{}, false
	}
	return i.info(), true
}

// Integrations gives all integrations by name, ascending.
//
//go:noinline
func (v View) Integrations() iter.Seq[IntegrationInfo] {
	return infos(stateOf(v).integrations.All(), integration.info)
}

// Connect gives an integration with its passwords and secrets filled in, for whoever
// opens the connection; what it returns must be stored and logged nowhere. open gives the
// value of a secret from what is stored of it; its first error is Connect's.
func (v View) Connect(name string, open func(name, sealed string) (string, error)) (i def.Integration, ok bool, err error) {
	x, ok := stateOf(v).integrations.Get(name)
	if !ok {
		return i, false, nil
	}
	i = *x.parsed
	i.Configuration = expr.FillSecrets(i.Configuration, func(name string) (string, bool) {
		secret, ok := stateOf(v).secrets.Get(name)
		if !ok || err != nil {
			return "", false
		}
		if secret.value, err = open(name, secret.value); err != nil {
			return "", false
		}
		i.Secrets = append(i.Secrets, secret.value)
		return secret.value, true
	})
	return i, true, err
}

// Integrates reports whether an integration of a type is enabled: then the server works
// on the steps of def.Integrated itself.
//
//go:noinline
func (v View) Integrates(typ string) bool { return stateOf(v).integrates(typ) }

func (s *State) integrates(typ string) bool {
	for _, i := range s.integrations.All() {
		if i.parsed.Type == typ && i.parsed.Enabled {
			return true
		}
	}
	return false
}
