package command

import (
	"strings"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

// Call is a call that a function makes for the first time.
type Call struct {
	Ref    string // unique within the execution
	Kind   def.CallKind
	Name   string
	Digest uint64 // the SDK's hash of the arguments
	Input  []byte
	// Local asks to lease the first attempt of a step to the function's worker in the same entry.
	Local bool
	// Compensation marks a call that cancellation does not interrupt.
	Compensation bool
	Version      int32 // of a child or a detached execution; 0 is the highest
	// Millis is the duration of a sleep or the timeout of a signal, and Until is the same as a deadline.
	// For a child or a detached execution, Millis is the start delay.
	Millis, Until types.Millis
	// Shielded exempts the call from an ordinary cancellation. Interrupted records it as canceled without starting it.
	Shielded, Interrupted bool
	// CompensatedBy names the step or definition that undoes this step or child, with the same input.
	CompensatedBy string
	// Replaces is the reference name of an earlier call. In a registration, that call's CompensatedBy no longer applies.
	// In a step or a task, that call has had no effect, and this one corrects its arguments.
	Replaces string
	// Delta replaces Input; see View.EncodeDeltas.
	Delta *Delta
	// PlainHash is the hash of the input before its secrets were encrypted, or 0 if it has none.
	PlainHash uint64
	// Key is the idempotency key of a started execution, the deduplication key of a signal, the id of a callback's handle,
	// or the key of a step or a task.
	Key string
	// Repeats is the reference name of an earlier step or task with the same name and key.
	Repeats  string
	Conflict KeyConflict
	// Domain routes a step, a task or a compensation to the workers of one domain.
	Domain string
	// Child is set in a registration whose Name is a definition.
	Child bool
	// Request is the task that a reply ends, and Rejects makes that task fail.
	Request types.TaskID
	Rejects bool
	// Validated means that the worker accepts or rejects the body of a callback.
	Validated bool
	// Inline means that the body of the step is a closure in the function's code.
	Inline bool
	Branch types.Branch
	// Strict means that the function must stall instead of guessing which work the call is.
	Strict bool
	// MayRepeat is the reference name of an unused call that may be the same work. The new call is then parked.
	MayRepeat string
	// MovedValue means that such a call may have received a UUID or a result that belongs to another call.
	MovedValue bool
	// Own and OwnCompensation mean that the worker serves the steps Name and CompensatedBy, and does not share them.
	Own, OwnCompensation bool
	// RaiseErrors means that a forward-only function receives every error of the call.
	RaiseErrors bool
	// Location is the source line at which a forward-only function makes the call. It may be empty.
	Location string
	// Expected is the declaration of the type that a forward-only function expects from a signal or a callback. It may be empty.
	Expected string
	// ReadOnly means that the step of a forward-only function has no effect.
	ReadOnly bool
	// AfterNewField means that the run of a forward-only function has used a record that lacks an optional field.
	AfterNewField bool
}

// MayShare reports whether the input of the call is for a worker. State itself interprets the inputs of other calls.
func (c *Call) MayShare() bool {
	return c.Kind == def.CallStep || c.Kind == def.CallCompensation || c.Kind == def.CallTask && !reservedStep(c.Name)
}

// HasLargeArguments reports whether the input may be encoded as a Delta and has at least MinSharedInput bytes.
func (c *Call) HasLargeArguments() bool { return len(c.Input) >= MinSharedInput && c.MayShare() }

// HasDelta reports whether the input is encoded as a Delta.
func (c *Call) HasDelta() bool { return c.Delta != nil }

// InputSize returns the size of a valid call's full input.
func (c *Call) InputSize() int {
	if c.Delta == nil {
		return len(c.Input)
	}
	_, size, _ := c.Delta.Sizes()
	return int(size)
}

// IsAgentTool reports whether c has the name and the input that an agent adapter gives to the call of a tool.
func (c *Call) IsAgentTool() bool {
	has := func(member string) bool {
		_, ok := expr.Get(c.Input, member)
		return ok
	}
	return c.Inline && len(c.Input) > 0 && (strings.HasSuffix(c.Name, ".tool") || strings.Contains(c.Name, ".tool.")) &&
		has("id") && has("name") && has("arguments")
}

// AgentToolIdentity hashes the input without the call id and the order of its members. A model that is asked again
// after a restore may change both, but the same action must keep its idempotency key.
func (c *Call) AgentToolIdentity() uint64 {
	input := expr.SetKey(c.Input, "id", []byte("null"))
	if expr.HasEncrypted(input) { // the ciphertext of a secret also differs
		input = expr.HideEncrypted(input)
	}
	return store.HashPayload(expr.AppendAlike(nil, input))
}

// StartsExecution reports whether the call starts a child or a detached execution.
func (c *Call) StartsExecution() bool { return c.Kind == def.CallChild || c.Kind == def.CallStart }

// RecordsCompensation reports whether the call registers or declares a compensation.
func (c *Call) RecordsCompensation() bool {
	return c.Kind == def.CallCompensation || c.CompensatedBy != ""
}

// HasStepKey reports whether the call is a step or a task with a key.
func (c *Call) HasStepKey() bool { return c.Key != "" && IsStepKind(c.Kind) }

// Queue returns the queue of a step, a task or a registered compensation, without the domains of its execution.
func (c *Call) Queue() Queue {
	if c.Domain == "" {
		return Queue(c.Name)
	}
	return Queue(Join(c.Domain, ":", c.Name))
}

// IsTrueGuard reports whether the call records that the execution follows newer code. A protocol 1 worker with the older
// code would ignore that, and run the other side of the guard.
func (c *Call) IsTrueGuard() bool {
	return c.Kind == def.CallValue && strings.HasPrefix(c.Name, "since.") && strings.Contains(string(c.Input), "true")
}

// Corrects reports whether the call replaces a step or a task that had wrong arguments.
func (c *Call) Corrects() bool { return c.Replaces != "" && IsStepKind(c.Kind) }

// IsPossibleRepeat reports whether the call may repeat the work of an unused call.
func (c *Call) IsPossibleRepeat() bool { return c.MayRepeat != "" }

// Fields encodes or decodes the call.
func (c *Call) Fields(f *store.Codec) {
	store.Str(f, 1, &c.Ref)
	store.Num(f, 2, &c.Kind)
	store.Str(f, 3, &c.Name)
	store.Num(f, 4, &c.Digest)
	f.Bytes(5, &c.Input)
	f.Flag(6, &c.Local)
	f.Flag(7, &c.Compensation)
	store.Signed(f, 8, &c.Version)
	store.Signed(f, 9, &c.Millis)
	store.Signed(f, 10, &c.Until)
	f.Flag(11, &c.Shielded)
	f.Flag(12, &c.Interrupted)
	store.Str(f, 13, &c.CompensatedBy)
	store.Str(f, 14, &c.Replaces)
	store.Optional(f, 15, &c.Delta, (*Delta).fields)
	store.Num(f, 40, &c.PlainHash)
	store.Str(f, 41, &c.Key)
	store.Str(f, 42, &c.Domain)
	f.Flag(43, &c.Child)
	TaskIDField(f, 44, &c.Request)
	f.Flag(45, &c.Rejects)
	f.Flag(46, &c.Validated)
	f.Flag(80, &c.Inline)
	store.Str(f, 90, &c.MayRepeat)
	f.Flag(91, &c.MovedValue)
	BranchFields(f, &c.Branch)
	f.Flag(105, &c.Strict)
	store.Str(f, 120, &c.Repeats)
	store.Num(f, 121, &c.Conflict)
	f.Flag(160, &c.Own)
	f.Flag(161, &c.OwnCompensation)
	f.Flag(200, &c.RaiseErrors)
	store.Str(f, 201, &c.Location)
	store.Str(f, 202, &c.Expected)
	f.Flag(203, &c.ReadOnly)
	f.Flag(204, &c.AfterNewField)
}

// Validate checks the fields of the call, and that its kind allows them.
func (c *Call) Validate() *Rejection {
	switch {
	case c.Kind < def.CallStep || c.Kind > def.CallSend || c.Kind == def.CallCancellation:
		return BadField("calls.kind", "must be STEP, TASK, CHILD, START, SLEEP, SIGNAL, VALUE, STATE, COMPENSATION, REQUEST, REPLY, CALLBACK or SEND")
	case c.Ref == def.FunctionRef:
		return BadField("calls.ref", "must not be ", def.FunctionRef)
	case c.Kind == def.CallTask && !def.Callable(c.Name):
		return BadField("calls.name", "a function cannot call a task of type ", Quote(Truncate(c.Name)), "; allowed are task types of workers, ", def.CallableTypes)
	case (c.Kind == def.CallStep || c.Kind == def.CallCompensation && !c.Child) && reservedStep(c.Name):
		return BadField("calls.name", "the step name ", Quote(Truncate(c.Name)), " is reserved for the server")
	case c.CompensatedBy != "" && (c.Kind != def.CallStep && c.Kind != def.CallChild || c.Compensation):
		return BadField("calls.compensated_by", "is allowed only for a STEP or a CHILD that is not a compensation")
	case c.CompensatedBy != "" && c.Kind == def.CallStep && reservedStep(c.CompensatedBy):
		return BadField("calls.compensated_by", "the step name ", Quote(Truncate(c.CompensatedBy)), " is reserved for the server")
	case c.Replaces != "" && c.Kind != def.CallCompensation && !c.Corrects():
		return BadField("calls.replaces", "is allowed only for the kinds COMPENSATION, STEP and TASK")
	case c.ReadOnly && (!IsStepKind(c.Kind) || c.Compensation || c.CompensatedBy != ""):
		return BadField("calls.read_only", "is allowed only for a STEP or a TASK that neither is nor has a compensation")
	case c.Version < 0:
		return BadField("calls.version", "must be 0 for the latest, or above")
	case c.Millis < 0 || c.Millis > maxCallWait || c.Until < 0 || c.Until > maxCallWait:
		return BadField("calls.millis", "the duration and the deadline must be from 0 to ", Itoa(int64(maxCallWait)), " ms")
	}
	return FirstRejection(CheckName("calls.ref", c.Ref, true), CheckName("calls.name", c.Name, true), checkObject("calls.input", c.Input),
		CheckName("calls.compensated_by", c.CompensatedBy, false), CheckName("calls.replaces", c.Replaces, false), c.validateDelta(), c.validateOptions(), c.validateReception(),
		c.validateInline(), c.validateBranch(), c.validateKeyOptions(), c.validateMayRepeat(), CheckName("calls.location", c.Location, false),
		checkFields("calls.fields", c.Expected))
}

func (c *Call) validateDelta() *Rejection {
	if c.Delta == nil {
		return nil
	}
	switch inserted, size, _ := c.Delta.Sizes(); {
	case len(c.Input) > 0 || !c.MayShare():
		return BadField(DeltaField, "is allowed only instead of the input of a step, a compensation or a worker's task")
	case len(c.Delta.Edits) > MaxEdits || inserted != int64(len(c.Delta.Literals)) || size == 0 || size > MaxPayload:
		return BadField(DeltaField, "must have at most ", Itoa(MaxEdits), " edits, which use all literals and produce 1 to ", Itoa(MaxPayload), " bytes")
	}
	return CheckName(DeltaField, c.Delta.Base, true)
}

func (c *Call) validateBranch() *Rejection {
	if len(c.Branch.Path) > types.MaxBranchLevels {
		return BadField("calls.branch", "at most ", Itoa(types.MaxBranchLevels), " levels are allowed")
	}
	for _, l := range c.Branch.Path {
		if l.ID == 0 || l.Items != 0 && l.Item > l.Items {
			return BadField("calls.branch", "each id must be 1 or above, and no item may exceed the number of items")
		}
	}
	return nil
}

func (c *Call) validateInline() *Rejection {
	if c.Inline && (c.Kind != def.CallStep || c.Compensation) {
		return BadField("calls.inline", "is allowed only for a STEP that is not a compensation")
	}
	return nil
}

func (c *Call) validateKeyOptions() *Rejection {
	switch {
	case c.Repeats != "" && !c.HasStepKey():
		return BadField("calls.repeats", "is allowed only for a STEP or a TASK with a key")
	case c.Conflict > ConflictFailIfRunning:
		return BadField("calls.conflict", "must be JOIN, FAIL or FAIL_IF_RUNNING")
	case c.Conflict != ConflictJoin && (c.Key == "" || !c.StartsExecution()):
		return BadField("calls.conflict", "is allowed only for a CHILD or a START with a key")
	}
	return CheckName("calls.repeats", c.Repeats, false)
}

func (c *Call) validateOptions() *Rejection {
	queued := c.Kind == def.CallStep || c.Kind == def.CallCompensation && !c.Child || c.Kind == def.CallTask && !def.IsBuiltIn(c.Name)
	switch {
	case c.Key != "" && !IsStepKind(c.Kind) && !c.StartsExecution() && c.Kind != def.CallSend && c.Kind != def.CallCallback:
		return BadField("calls.key", "is allowed only for the kinds STEP, TASK, CHILD, START, SEND and CALLBACK")
	case c.Key != "" && c.CompensatedBy != "" && c.StartsExecution():
		return BadField("calls.key", "cannot be combined with a compensation, because another call with this key would get the result of work that ",
			"was undone; give the key to the calling function instead")
	case c.Child && c.Kind != def.CallCompensation:
		return BadField("calls.child", "is allowed only for the kind COMPENSATION")
	case c.Domain == "":
	case !queued:
		return BadField("calls.domain", "is allowed only for a step, a worker's task, or a compensation that is a step")
	case strings.Contains(c.Domain, ",") || TrimBlanks(c.Domain) != c.Domain || c.Domain[0] == '$' || def.NoDomain(c.Domain):
		return BadField("calls.domain", "must be one domain other than NO_DOMAIN, without commas, surrounding spaces or a leading $")
	case len(c.Domain)+1+max(len(c.Name), len(c.CompensatedBy)) > MaxName:
		return BadField("calls.domain", "is too long; the queue name DOMAIN:NAME may have at most ", Itoa(MaxName), " bytes")
	}
	return FirstRejection(CheckName("calls.key", c.Key, false), CheckName("calls.domain", c.Domain, false), c.validateSend())
}

func (c *Call) validateReception() *Rejection {
	switch reply := c.Kind == def.CallReply; {
	case reply == c.Request.IsZero():
		return BadField("calls.request", "is required for the kind REPLY, and allowed for no other kind")
	case c.Rejects && !reply:
		return BadField("calls.rejects", "is allowed only for the kind REPLY")
	case c.Validated && c.Kind != def.CallCallback:
		return BadField("calls.validated", "is allowed only for the kind CALLBACK")
	case c.Kind == def.CallCallback:
		return CheckName("calls.key", c.Key, true)
	}
	return nil
}

func (c *Call) validateSend() *Rejection {
	if c.Kind != def.CallSend {
		return nil
	}
	if rej := checkObject(SendField, c.Input); rej != nil {
		return rej
	}
	q := ObjectReader{In: c.Input}
	id, definition, key := q.Text("id"), q.Text("definition"), q.Text("key")
	if q.Object("payload"); q.Failure != "" || (id == "") == (key == "") || key != "" && definition == "" {
		return BadField(SendField, `a SEND needs either "id", or "definition" and "key"; its "payload" must be an object`)
	}
	return nil
}

func (c *Call) validateMayRepeat() *Rejection {
	switch {
	case c.IsPossibleRepeat() && (!c.Kind.HasEffect() || c.Compensation):
		return BadField("calls.may_repeat", "is allowed only for a STEP, TASK, CHILD, START or SEND that is not a compensation")
	case c.MovedValue && !c.IsPossibleRepeat():
		return BadField("calls.moved_value", "requires may_repeat")
	}
	return CheckName("calls.may_repeat", c.MayRepeat, false)
}

func (c *Call) hasAnnotations() bool {
	b := c.Branch
	return c.Strict || c.Own || c.OwnCompensation || b.Known || b.Joined || b.Handler || b.SeenFailure != 0 || len(b.Path) > 0
}

func (c *Call) isInline() bool { return c.Inline }

// usesKeyOptions reports whether the call has an option that requires the State version Repairs.
func (c *Call) usesKeyOptions() bool {
	return c.HasStepKey() || c.Repeats != "" || c.Conflict != ConflictJoin
}

func (c *Call) usesInteraction() bool {
	return c.Kind >= def.CallRequest || c.Key != "" || c.Domain != "" || c.Child || !c.Request.IsZero() || c.Rejects || c.Validated ||
		c.Kind == def.CallChild && c.CompensatedBy != ""
}

func (c *Call) needsProtocol2() bool {
	return c.Kind == def.CallCompensation || c.Shielded || c.Interrupted || c.Inline || c.IsPossibleRepeat() || c.CompensatedBy != "" || c.usesInteraction()
}

// maxCallWait is longer than any real wait, and keeps deadlines from overflowing.
const maxCallWait types.Millis = 1 << 45

// SendField is the Field of the Forbidden rejection for a SEND call.
const SendField = "calls.input"

// IsStepKind reports whether kind is def.CallStep or def.CallTask.
func IsStepKind(kind def.CallKind) bool { return kind == def.CallStep || kind == def.CallTask }

func reservedStep(name string) bool { return strings.HasPrefix(name, "$") || def.IsBuiltIn(name) }

// BranchFields uses the tags 100 to 104 of the enclosing record, so a call in the main branch stores only one flag.
func BranchFields(f *store.Codec, b *types.Branch) {
	f.Flag(100, &b.Known)
	store.List(f, 101, &b.Path, branchLevelFields)
	store.Num(f, 102, &b.SeenFailure)
	f.Flag(103, &b.Joined)
	f.Flag(104, &b.Handler)
}

func branchLevelFields(l *types.BranchLevel, f *store.Codec) {
	store.Num(f, 1, &l.ID)
	store.Num(f, 2, &l.OpenedAfter)
	store.Num(f, 3, &l.Item)
	store.Num(f, 4, &l.Items)
	store.Num(f, 5, &l.StartedAfter)
}

// KeyConflict is the behaviour of a call whose key belongs to an existing execution. The numbers are stored.
type KeyConflict uint8

// The values of KeyConflict.
const (
	ConflictJoin          KeyConflict = iota // use that execution
	ConflictFail                             // fail the call
	ConflictFailIfRunning                    // fail the call while that execution is open, and otherwise start a new one
)

// Strategy returns the equivalent strategy of a StartExecution. It panics if k is invalid.
func (k KeyConflict) Strategy() Strategy {
	return [...]Strategy{ReturnExisting, FailExisting, FailOnRunning}[k]
}

// StrategyName returns the name that ParseStrategy reads.
func (k KeyConflict) StrategyName() string {
	return [...]string{"RETURN_EXISTING", "FAIL", "FAIL_ON_RUNNING"}[k]
}

// Delta encodes the canonical input of a call as changes to its base, the input of an earlier call of the execution.
type Delta struct {
	Base     string // reference name
	BaseHash uint64
	Hash     uint64 // of the result
	Edits    []Edit
	Literals []byte // the bytes that the edits insert
}

// Sizes returns the number of inserted bytes, the size of the result, and the minimum size of the base.
func (d *Delta) Sizes() (inserted, result, base int64) {
	for _, x := range d.Edits {
		inserted += int64(x.Insert)
		result += int64(x.Insert) + int64(x.Copy)
		base = max(base, int64(x.From)+int64(x.Copy))
	}
	return inserted, result, base
}

// Patch returns the result of the delta.
func (d *Delta) Patch(base []byte) []byte {
	_, size, _ := d.Sizes()
	b, literals := make([]byte, 0, size), d.Literals
	for _, x := range d.Edits {
		b = append(append(b, literals[:x.Insert]...), base[x.From:x.From+x.Copy]...)
		literals = literals[x.Insert:]
	}
	return b
}

func (d *Delta) fields(f *store.Codec) {
	store.Str(f, 1, &d.Base)
	store.Num(f, 2, &d.BaseHash)
	store.Num(f, 3, &d.Hash)
	store.List(f, 4, &d.Edits, (*Edit).fields)
	f.Bytes(5, &d.Literals)
}

const (
	// MinSharedInput is the size from which an input is compared with an earlier one.
	MinSharedInput = 4 << 10
	// DeltaField is the Field of the rejections for which RejectsDelta is true.
	DeltaField = "calls.delta"
)

// Edit produces the next bytes of an input: first Insert literal bytes, and then Copy bytes from offset From of the base.
type Edit struct{ Insert, From, Copy uint32 }

func (x *Edit) fields(f *store.Codec) {
	store.Num(f, 1, &x.Insert)
	store.Num(f, 2, &x.From)
	store.Num(f, 3, &x.Copy)
}

// MaxEdits limits the edits of one delta.
const MaxEdits = 1024
