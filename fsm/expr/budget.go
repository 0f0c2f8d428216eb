package expr

import "errors"

// MaxEvalSteps is the budget of one evaluation: about 30 ms of work.
const MaxEvalSteps = 262144

const (
	bytesPerStep       = 64  // scanned, parsed or converted
	copiedBytesPerStep = 256 // only copied: at most 64 MiB in one evaluation
	maxCounted         = 1 << 20
)

// ErrBudget is the error of an evaluation that used up its Budget.
var ErrBudget = errors.New("expression budget")

// Budget bounds the work of one evaluation. A step is 64 bytes scanned or one
// node visited. It is not safe for concurrent use. A nil *Budget has no bound.
type Budget struct {
	Steps int // left
	// Exact has scripts leave whole numbers above 2^53 to the engine, which keeps them.
	Exact bool
	// Names has templates keep the names of secrets that they say apart from the same
	// text in data, for Fill, and functions follow JsonPath. Without it names are plain text,
	// and a function is always applied to all that a path finds: so it was in version 1 of
	// the machine.
	Names bool
	// Variables is a JSON object, nil or with what templates have for $${name}: they write
	// ${name} where it has no such member. It takes Names.
	Variables []byte
	// Large counts no more than maxCounted of one scan, so that as many paths lead into a
	// payload of 10 MiB as into one of that size.
	Large bool
	// Members, if not nil, is shared by evaluations that read the same immutable payloads.
	Members *MemberCache
}

func (b *Budget) names() bool { return b != nil && b.Names }

// spend takes one step and those for n bytes.
func (b *Budget) spend(n int) error {
	if b != nil && b.Large {
		n = min(n, maxCounted)
	}
	return b.take(1 + n/bytesPerStep)
}

// copied takes the steps for n bytes copied.
func (b *Budget) copied(n int) error { return b.take(n / copiedBytesPerStep) }

func (b *Budget) take(steps int) error {
	if b == nil {
		return nil
	}
	if b.Steps -= steps; b.Steps < 0 {
		b.Steps = 0
		return ErrBudget
	}
	return nil
}
