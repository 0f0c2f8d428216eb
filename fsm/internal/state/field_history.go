package state

import (
	"cmp"

	"github.com/pawlhq/pawl/fsm/internal/fields"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

// PayloadRole is the use of a declared type. The numbers are stored.
type PayloadRole uint8

// The values of PayloadRole.
const (
	StepInput PayloadRole = 1 + iota
	StepResult
	FunctionInput // also of a method or a request
	FunctionResult
	SignalPayload
)

// PayloadSite identifies a type that code declares.
type PayloadSite struct {
	Role PayloadRole
	Name string // of the step, the function or the request's definition
	// Version is set only for the input of a function, and Signal only for a SignalPayload.
	Version int32
	Signal  string
}

func comparePayloadSites(a, b PayloadSite) int {
	if a.Name != b.Name {
		return cmp.Compare(a.Name, b.Name)
	}
	return cmp.Or(cmp.Compare(a.Role, b.Role), cmp.Compare(a.Version, b.Version), cmp.Compare(a.Signal, b.Signal))
}

// FieldHistory records how the fields of a PayloadSite have changed. Its lists are never changed in place.
type FieldHistory struct {
	// Changes has one element for each new set of fields, oldest first. The first one removes nothing.
	Changes []FieldChange
	// Defaults has the first constant default that each field of an input has had.
	Defaults []fields.Default
	// Current has the most recent declaration of a few programs, newest first.
	Current []ProgramFields
	// CurrentSince is the time since which the first declaration in Current has had its set of fields.
	CurrentSince types.Millis
	// Unrelated has the sorted paths that were new when an unnamed program first declared a step's input beside other
	// programs, and that no deployment has added or removed since.
	Unrelated []string
}

// FieldChange is the difference between two sets of fields. Both lists hold sorted paths.
type FieldChange struct {
	At             types.Millis
	Added, Removed []string
	// Sources lists the code that has declared the resulting set. It is empty if the set applies everywhere.
	Sources []FieldSource
}

// FieldSource identifies code that declares a type. Its domain and its application may be empty.
type FieldSource struct {
	Domain, Application string
	// ServesOthers means that the application owned or shared the name at that time, so any caller may have used its fields.
	ServesOthers bool
}

// ProgramFields is the declaration of one program or application.
type ProgramFields struct{ Program, Declaration string }

func fieldHistoryFields(f *store.Codec, k *PayloadSite, h *FieldHistory) {
	store.Num(f, 1, &k.Role)
	store.Str(f, 2, &k.Name)
	store.Signed(f, 3, &k.Version)
	store.Str(f, 4, &k.Signal)
	store.List(f, 5, &h.Changes, func(c *FieldChange, f *store.Codec) {
		store.Signed(f, 1, &c.At)
		store.Each(f, 2, &c.Added, store.Str)
		store.Each(f, 3, &c.Removed, store.Str)
		store.List(f, 4, &c.Sources, func(x *FieldSource, f *store.Codec) {
			store.Str(f, 1, &x.Domain)
			store.Str(f, 2, &x.Application)
			f.Flag(3, &x.ServesOthers)
		})
	})
	store.List(f, 6, &h.Defaults, func(d *fields.Default, f *store.Codec) {
		store.Str(f, 1, &d.Path)
		store.Str(f, 2, &d.Value)
	})
	store.List(f, 7, &h.Current, func(p *ProgramFields, f *store.Codec) {
		store.Str(f, 1, &p.Program)
		store.Str(f, 2, &p.Declaration)
	})
	store.Signed(f, 8, &h.CurrentSince)
	store.Each(f, 9, &h.Unrelated, store.Str)
}
