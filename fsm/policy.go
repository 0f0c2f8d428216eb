package fsm

import (
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/store"
)

// policy is a registered policy.
type policy struct {
	store.Meta
	name             string
	created, updated Millis
	parsed           *def.Policy
}

func (p *policy) Key() string { return p.name }

func (p *policy) Fields(f *store.Codec) {
	store.Str(f, 1, &p.name)
	store.Signed(f, 2, &p.created)
	store.Signed(f, 3, &p.updated)
	store.Parsed(f, 4, &p.parsed, func(x *def.Policy) []byte { return x.Source }, def.ParsePolicy)
}
