package command

import (
	"slices"
	"strings"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

// Limits of StartExecution.
const (
	// MaxPriority is the highest priority of an execution; 0 is the lowest.
	MaxPriority = 99
	// MaxDomains bounds the entries of a start's task-to-domain map.
	MaxDomains = 256
)

// MaxStartDelay limits the delay of a start to 100 years.
const MaxStartDelay types.Millis = 36_525 * 24 * 3_600_000

// StartExecution starts an execution of a registered or inline definition. It is
// answered with the execution's id.
type StartExecution struct {
	Name         string
	Version      int32  // 0: the highest registered
	Definition   []byte // inline definition; Name and Version are then taken from it
	Input        []byte // JSON object; empty means {}
	Correlation  string
	Priority     int32
	Domains      []Domain // ascending by Type
	Key          string   // idempotency key, scoped to the definition's name
	Strategy     Strategy
	CreatedBy    string
	Event        string
	Context      RequestContext
	Delay        types.Millis // the time between the creation of the execution and its first task
	Tool         *ToolCall    // set for the call of an MCP tool
	Build        string       // pins a function or a job to this build instead of a promoted one
	KeyWasQuoted bool         // Key is the result of UnquoteKey
}

// DefinitionName returns the name of the definition to start.
func (c *StartExecution) DefinitionName() string {
	if len(c.Definition) > 0 {
		return DefinitionName(c.Definition)
	}
	return c.Name
}

// ToleratesFullQueue reports whether rej concerns only the current length of a queue that a delayed start joins later.
func (c *StartExecution) ToleratesFullQueue(rej *Rejection) bool {
	return c.Delay > 0 && rej.Code == Exhausted
}

func (c *StartExecution) feature() *Feature {
	if c.KeyWasQuoted {
		return featureQuotedKeys
	}
	if c.Build != "" {
		return FeatureBuilds
	}
	if c.Tool != nil {
		return FeatureTools
	}
	if c.Delay != 0 {
		return FeatureInteraction
	}
	if c.Context != "" {
		return FeatureRequestContext
	}
	return featureStepOptions.when(def.UsesOptions(c.Definition))
}

func (c *StartExecution) payloads() payloadRefs { return payloadRefs{first: &c.Input, Large: "input"} }
func (*StartExecution) acceptsTrace()           {}

func (c *StartExecution) fields(f *store.Codec) {
	store.Str(f, 1, &c.Name)
	store.Signed(f, 2, &c.Version)
	f.Bytes(3, &c.Definition)
	f.Bytes(4, &c.Input)
	store.Str(f, 5, &c.Correlation)
	store.Signed(f, 6, &c.Priority)
	store.List(f, 7, &c.Domains, (*Domain).Fields)
	store.Str(f, 8, &c.Key)
	store.Num(f, 9, &c.Strategy)
	store.Str(f, 10, &c.CreatedBy)
	store.Str(f, 11, &c.Event)
	store.Str(f, 12, &c.Context)
	store.Signed(f, 70, &c.Delay)
	store.Optional(f, 90, &c.Tool, (*ToolCall).Fields)
	store.Str(f, 150, &c.Build)
	f.Flag(196, &c.KeyWasQuoted)
}

func (c *StartExecution) validate() *Rejection {
	if rej := FirstRejection(
		CheckName("name", c.Name, len(c.Definition) == 0),
		checkObject("input", c.Input), CheckName("correlation", c.Correlation, false),
		CheckName("key", c.Key, false), CheckName("created_by", c.CreatedBy, false), CheckName("event", c.Event, false),
		c.Context.Validate(), c.Tool.validate(),
	); rej != nil {
		return rej
	}
	switch {
	case c.Version < 0:
		return BadField("version", "must be 0 for the latest, or above")
	case c.Priority < 0 || c.Priority > MaxPriority:
		return BadField("priority", "is ", Itoa(int64(c.Priority)), "; 0 to ", Itoa(MaxPriority), " are allowed")
	case c.Delay < 0 || c.Delay > MaxStartDelay:
		return BadField("delay_millis", "must be from 0 to ", Itoa(int64(MaxStartDelay)), " (100 years)")
	case c.Strategy > FailOnRunning:
		return BadField("strategy", "is not known")
	case len(c.Domains) > MaxDomains:
		return BadField("domains", "has ", Itoa(int64(len(c.Domains))), " entries; at most ", Itoa(MaxDomains), " are allowed")
	}
	for i, d := range c.Domains {
		if rej := FirstRejection(CheckName("domains", d.Type, true), CheckName("domains", d.Domain, true)); rej != nil {
			return rej
		}
		if i > 0 && d.Type <= c.Domains[i-1].Type {
			return BadField("domains", "must be in ascending order without repeats")
		}
	}
	if c.Build != "" {
		return CheckBuildName("build", c.Build)
	}
	return nil
}

// Strategy says what a start with an idempotency key does when the key is taken.
type Strategy uint8

// The strategies.
const (
	FailExisting   Strategy = iota // refuse, naming the execution
	ReturnExisting                 // answer with the execution that has the key
	FailOnRunning                  // refuse only while that execution has not ended
)

// ParseStrategy parses the name of an idempotency strategy, and reports whether it is known. An empty name means
// FailExisting.
func ParseStrategy(name string) (Strategy, bool) {
	switch name {
	case "", "FAIL":
		return FailExisting, true
	case "RETURN_EXISTING":
		return ReturnExisting, true
	case "FAIL_ON_RUNNING":
		return FailOnRunning, true
	}
	return FailExisting, false
}

// Domain sends the tasks of one type to workers of a domain.
type Domain struct {
	Type   string // task type, or * for all
	Domain string // comma list tried in order; NO_DOMAIN for the plain queue
}

// Fields encodes or decodes the task type and its domains.
func (d *Domain) Fields(f *store.Codec) {
	store.Str(f, 1, &d.Type)
	store.Str(f, 2, &d.Domain)
}

// DomainsOf converts a JSON object that maps task types to domains into a list sorted by task type. It skips values
// that are not strings.
func DomainsOf(obj []byte) []Domain {
	var out []Domain
	for k, v := range expr.Members(obj) {
		if text, ok := expr.Unquote(v); ok {
			out = append(out, Domain{Type: k, Domain: text})
		}
	}
	slices.SortStableFunc(out, func(a, b Domain) int { return strings.Compare(a.Type, b.Type) })
	return out
}

// ToolCall identifies the MCP call that has started an execution. The API boundary creates and compares its fields.
type ToolCall struct {
	// Token is the random part of the task id. It grants nothing without the caller's credential.
	Token string
	// Caller and Arguments are digests. A repeated call must match Caller, and either Arguments or View.SentWith.
	Caller, Arguments string
}

// Fields encodes or decodes the tool call.
func (c *ToolCall) Fields(f *store.Codec) {
	store.Str(f, 1, &c.Token)
	store.Str(f, 2, &c.Caller)
	store.Str(f, 3, &c.Arguments)
}

func (c *ToolCall) validate() *Rejection {
	if c == nil {
		return nil
	}
	return FirstRejection(CheckName("tool.token", c.Token, true), CheckName("tool.caller", c.Caller, true), CheckName("tool.arguments", c.Arguments, true))
}

// Every lease and every descendant of an execution has a copy of its request context, so the limits are small.
const (
	MaxContextEntries = 16
	MaxContextBytes   = 2048 // of all keys and values
	maxContextKey     = 64
)

// RequestContext is a JSON object of strings, such as a tenant and a user, or "" for none. It is fixed at the start of
// an execution, whose tasks and descendants receive it.
type RequestContext string

// With returns c with an additional entry.
func (c RequestContext) With(key, value string) RequestContext {
	b := []byte("{")
	if c != "" {
		b = append([]byte(c[:len(c)-1]), ',')
	}
	return RequestContext(append(expr.AppendString(append(expr.AppendString(b, key), ':'), value), '}'))
}

// Map returns the entries in a new map, or nil if there are none.
func (c RequestContext) Map() map[string]string {
	if c == "" {
		return nil
	}
	m := map[string]string{}
	for key, value := range expr.Members([]byte(c)) {
		m[key], _ = expr.Unquote(value)
	}
	return m
}

// Validate checks that the context is empty, or is a JSON object of strings with valid keys and within the size limits.
func (c RequestContext) Validate() *Rejection {
	if c == "" {
		return nil
	}
	if rej := checkObject("context", []byte(c)); rej != nil {
		return rej
	}
	entries, size := 0, 0
	for key, value := range expr.Members([]byte(c)) {
		text, isText := expr.Unquote(value)
		switch entries, size = entries+1, size+len(key)+len(text); {
		case !isIdentifier(key, maxContextKey):
			return BadField("context", "the key ", Quote(TruncateTo(key, maxContextKey)), " must have 1 to ", Itoa(maxContextKey), " letters, digits, dots, underscores or hyphens")
		case !isText:
			return BadField("context", "the value of ", Quote(key), " must be a string")
		case entries > MaxContextEntries || size > MaxContextBytes:
			return BadField("context", "may have at most ", Itoa(MaxContextEntries), " entries and ", Itoa(MaxContextBytes), " bytes; pass larger data as input")
		}
	}
	return nil
}
