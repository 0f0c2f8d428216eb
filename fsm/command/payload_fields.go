package command

import (
	"cmp"

	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/store"
)

// PayloadsAreDeclared is the State version from which workers declare the fields of all payloads, and a forward-only
// function keeps the data that does not fit its code.
const PayloadsAreDeclared = Version20

var featurePayloadFields = &Feature{PayloadsAreDeclared, "the fields of payloads cannot be declared until all nodes are upgraded"}

const (
	// MaxPayloadFields limits one declaration. It is above MaxFieldDeclaration, because the declaration also has defaults.
	MaxPayloadFields = 8 << 10
	// MaxDeclaredFieldBytes limits the declarations of one DeclareFields.
	MaxDeclaredFieldBytes = 512 << 10
)

// DeclareFields stores the fields that a worker's code declares for its inputs and results. Those of a build take effect
// when the build is promoted.
type DeclareFields struct {
	Build string
	// Domain and Application belong to a worker without a build. Either may be empty.
	Domain, Application string
	// Program distinguishes programs without a build that have steps with the same name. It may be empty.
	Program  string
	Payloads []PayloadFields
}

func (c *DeclareFields) fields(f *store.Codec) {
	store.Str(f, 1, &c.Build)
	store.Str(f, 2, &c.Domain)
	store.Str(f, 3, &c.Program)
	store.List(f, 4, &c.Payloads, (*PayloadFields).Fields)
	store.Str(f, 5, &c.Application)
}

func (c *DeclareFields) validate() *Rejection {
	size, rej := 0, FirstRejection(checkOptionalBuild(c.Build), CheckName("domain", c.Domain, false), CheckName("program", c.Program, false),
		CheckName("application", c.Application, false))
	for _, p := range c.Payloads {
		size += p.Size()
		rej = FirstRejection(rej, CheckName("name", p.Name, true), CheckName("request", p.Request, false), checkFields("fields.input", p.Input), checkFields("fields.result", p.Result))
	}
	if size > MaxDeclaredFieldBytes {
		return RejectTooLarge("fields", size, MaxDeclaredFieldBytes)
	}
	return rej
}

func checkFields(field, declaration string) *Rejection {
	switch {
	case len(declaration) > MaxPayloadFields:
		return RejectTooLarge(field, len(declaration), MaxPayloadFields)
	case declaration != "" && expr.Check([]byte(declaration)) != nil:
		return BadField(field, "must be JSON")
	}
	return nil
}

// PayloadFields holds the declarations of one step, function or request.
type PayloadFields struct {
	Name    string // of the step or the function
	Version int32  // of the function, or 0 for a step
	Request string // the name of one of the function's requests, or ""
	// Input and Result are JSON texts. They are empty if the fields are unknown.
	Input, Result string
}

// Fields encodes or decodes the declarations.
func (p *PayloadFields) Fields(f *store.Codec) {
	store.Str(f, 1, &p.Name)
	store.Signed(f, 2, &p.Version)
	store.Str(f, 3, &p.Request)
	store.Str(f, 4, &p.Input)
	store.Str(f, 5, &p.Result)
}

// Size returns an upper limit for the bytes of the encoding.
func (p *PayloadFields) Size() int {
	return 32 + len(p.Name) + len(p.Request) + len(p.Input) + len(p.Result)
}

// ComparePayloadFields orders declarations by their subject.
func ComparePayloadFields(a, b PayloadFields) int {
	return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Version, b.Version), cmp.Compare(a.Request, b.Request))
}
