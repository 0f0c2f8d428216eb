package command

import (
	"github.com/pawlhq/pawl/fsm/store"
)

// FunctionSettings holds the settings that a forward-only function declares in code. A zero field declares nothing.
type FunctionSettings struct {
	TimeLimitSeconds int64
	MaskedFields     []string
	Description      string
	InputSchema      string // a JSON Schema of at most MaxToolSchema bytes
}

const (
	// maxTimeLimitSeconds is 100 years. A larger value is probably in the wrong unit.
	maxTimeLimitSeconds = 100 * 365 * 24 * 3600
	// maxDeclaredMasks limits one declaration, because each read compares every member of a payload with these names.
	maxDeclaredMasks = 100
)

// Fields encodes or decodes the settings.
func (x *FunctionSettings) Fields(f *store.Codec) {
	store.Signed(f, 1, &x.TimeLimitSeconds)
	store.Each(f, 2, &x.MaskedFields, store.Str)
	store.Str(f, 3, &x.Description)
	store.Str(f, 4, &x.InputSchema)
}

// OrZero returns a shallow copy of the settings, or the zero value if x is nil.
func (x *FunctionSettings) OrZero() FunctionSettings {
	if x == nil {
		return FunctionSettings{}
	}
	return *x
}

// EqualExceptMasks reports whether all settings other than the masked fields are equal. Both arguments may be nil.
func (x *FunctionSettings) EqualExceptMasks(other *FunctionSettings) bool {
	a, b := x.OrZero(), other.OrZero()
	return a.TimeLimitSeconds == b.TimeLimitSeconds && a.Description == b.Description && a.InputSchema == b.InputSchema
}

func (c *RegisterFunction) validateSettings() *Rejection {
	x := c.Settings
	switch {
	case x == nil:
		return nil
	case !c.ForwardOnly:
		return BadField("settings", "requires forward_only; to configure a classic function, edit its definition")
	case x.TimeLimitSeconds < 0 || x.TimeLimitSeconds > maxTimeLimitSeconds:
		return BadField("settings.time_limit_seconds", "must be from 0 (no limit) to ", Itoa(maxTimeLimitSeconds))
	case len(x.MaskedFields) > maxDeclaredMasks:
		return BadField("settings.masked_fields", "at most ", Itoa(maxDeclaredMasks), " names are allowed")
	case len(x.Description) > MaxToolDescription:
		return RejectTooLarge("settings.description", len(x.Description), MaxToolDescription)
	}
	rej := FirstRejection(checkText("settings.description", x.Description), checkToolSchema("settings.input_schema", x.InputSchema))
	for i, name := range x.MaskedFields {
		rej = FirstRejection(rej, CheckName(Join("settings.masked_fields[", Itoa(int64(i)), "]"), name, true))
	}
	return rej
}
