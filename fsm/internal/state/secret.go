package state

import (
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

// Setting is a secret or a variable of the environment.
type Setting struct {
	Value            string
	Created, Updated types.Millis
}

func settingRowFields(f *store.Codec, name *string, s *Setting) {
	store.Str(f, 1, name)
	store.Str(f, 2, &s.Value)
	store.Signed(f, 3, &s.Created)
	store.Signed(f, 4, &s.Updated)
}

// OldSecret is a value that a secret had until it was replaced or deleted. The rows are numbered in that order.
type OldSecret struct {
	Name, Value string
	Index       uint64 // of the entry that replaced the value
	At          types.Millis
}

func oldSecretFields(f *store.Codec, n *uint64, x *OldSecret) {
	store.Num(f, 1, n)
	store.Str(f, 2, &x.Name)
	store.Str(f, 3, &x.Value)
	store.Num(f, 4, &x.Index)
	store.Signed(f, 5, &x.At)
}
