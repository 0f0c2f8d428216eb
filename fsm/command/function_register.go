package command

import (
	"slices"
	"strings"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/store"
)

// RegisterFunction registers the definition of a function, unless that version exists. It changes only the declared settings of a definition,
// and it never puts a function in front of a JSON workflow with the same name. A new version inherits the function's settings.
type RegisterFunction struct {
	Name     string
	Version  int32
	Protocol uint32 // of the worker
	Entity   string // the entity type, if the function is a method
	Requests []RequestDeclaration
	Tool     *ToolDeclaration // nil leaves the declaration unchanged
	Strict   bool
	Domain   string // of the worker
	// ForwardOnly means that new executions follow Rules06.
	ForwardOnly bool
	// Settings requires ForwardOnly. If it is nil, a forward-only function keeps its settings.
	Settings *FunctionSettings
	// InputFields and StateFields are JSON texts that describe the fields which the code declares. They are empty if
	// the fields are unknown. StateVersion is that of a method's entity, or 0 if it is unknown.
	InputFields, StateFields string
	StateVersion             uint32
	// Alone means that no node had a connected worker for any version of the function. The sender checks that only for new
	// InputFields, and from NewInputsAreMarked on.
	Alone bool
	// Application is the name of the worker's application, if it is not pinned.
	Application string
}

// NewInputsAreMarked is the State version from which a classic function records whether its input is newer than its deployment.
const NewInputsAreMarked = Version20

var featureNewInputs = &Feature{NewInputsAreMarked, "the end of a deployment cannot be recorded until all nodes are upgraded"}

// MaxFieldDeclaration limits InputFields and StateFields, because leases contain them.
const MaxFieldDeclaration = 4 << 10

func (c *RegisterFunction) declaresFields() bool {
	return c.InputFields != "" || c.StateFields != "" || c.StateVersion != 0
}

var featureDeclaredFields = &Feature{FieldsAreDeclared, "field declarations are unavailable until all nodes are upgraded"}

// DeclaresTools reports whether the function or one of its requests has a tool declaration, even a disabled one.
func (c *RegisterFunction) DeclaresTools() bool {
	return c.Tool != nil || slices.ContainsFunc(c.Requests, func(d RequestDeclaration) bool { return d.Tool != nil })
}

func (c *RegisterFunction) feature() *Feature {
	if c.Application != "" {
		return featureApplications
	}
	if c.Alone {
		return featureNewInputs
	}
	if c.ForwardOnly {
		return FeatureForwardOnly
	}
	if c.declaresFields() {
		return featureDeclaredFields
	}
	if c.Domain != "" {
		return featureDomainDeclarations
	}
	if c.Strict {
		return FeatureRepairs
	}
	if c.DeclaresTools() {
		return FeatureTools
	}
	if c.Entity != "" || len(c.Requests) > 0 {
		return FeatureInteraction
	}
	return functionFeature(c.Protocol != 0)
}

func (c *RegisterFunction) fields(f *store.Codec) {
	c.optionFields(f)
	c.dataFields(f)
}

func (c *RegisterFunction) dataFields(f *store.Codec) {
	store.Str(f, 300, &c.InputFields)
	store.Str(f, 301, &c.StateFields)
	store.Num(f, 302, &c.StateVersion)
	f.Flag(303, &c.Alone)
	store.Str(f, 304, &c.Application)
}

func (c *RegisterFunction) optionFields(f *store.Codec) {
	store.Str(f, 1, &c.Name)
	store.Signed(f, 2, &c.Version)
	store.Num(f, 3, &c.Protocol)
	store.List(f, 50, &c.Requests, (*RequestDeclaration).fields)
	store.Str(f, 60, &c.Entity)
	store.Optional(f, 90, &c.Tool, (*ToolDeclaration).Fields)
	f.Flag(150, &c.Strict)
	store.Str(f, 160, &c.Domain)
	f.Flag(200, &c.ForwardOnly)
	store.Optional(f, 210, &c.Settings, (*FunctionSettings).Fields)
}

func (c *RegisterFunction) validate() *Rejection {
	switch {
	case c.Version < 1:
		return BadField("version", "must be 1 or above")
	case c.ForwardOnly && !c.Strict:
		return BadField("forward_only", "requires strict")
	case max(len(c.InputFields), len(c.StateFields)) > MaxFieldDeclaration:
		return BadField("input_fields", "a field declaration may have at most ", Itoa(MaxFieldDeclaration), " bytes")
	case c.Entity == "" && (c.StateFields != "" || c.StateVersion != 0):
		return BadField("state_fields", "is allowed only for a method of an entity")
	case len(c.Name) > maxFunctionName:
		return BadField("name", "has ", Itoa(int64(len(c.Name))), " bytes; at most ", Itoa(int64(maxFunctionName)), " are allowed")
	}
	return FirstRejection(CheckName("name", c.Name, true), CheckName("domain", c.Domain, false), checkProtocol(c.Protocol), c.validateEntity(), c.validateRequests(), c.validateTools(),
		c.validateSettings(), checkOptionalApplication(c.Application))
}

func (c *RegisterFunction) validateEntity() *Rejection {
	if _, ok := def.MethodName(c.Entity, c.Name); !ok && c.Entity != "" {
		return BadField("name", "must be ", Quote(Join(Truncate(c.Entity), ".METHOD")), ", where METHOD contains no dot")
	}
	return nil
}

func (c *RegisterFunction) validateRequests() *Rejection {
	if len(c.Requests) > MaxDeclaredRequests {
		return BadField("requests", "at most ", Itoa(MaxDeclaredRequests), " requests are allowed")
	}
	const allowed = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-"
	for i, d := range c.Requests {
		switch field := Join("requests[", Itoa(int64(i)), "].name"); {
		case d.Name == "" || len(d.Name) > maxRequestName || strings.Trim(d.Name, allowed) != "":
			return BadField(field, "must have 1 to ", Itoa(maxRequestName), " letters, digits, underscores and hyphens")
		case len(c.Name)+1+len(d.Name) > MaxName:
			return BadField(field, "must have at most ", Itoa(MaxName), " bytes together with the function's name")
		case slices.ContainsFunc(c.Requests[:i], func(x RequestDeclaration) bool { return x.Name == d.Name }):
			return BadField(field, Quote(d.Name), " is declared twice")
		}
	}
	return nil
}

func (c *RegisterFunction) validateTools() *Rejection {
	rej := c.Tool.Validate("tool")
	for i, d := range c.Requests {
		rej = FirstRejection(rej, d.Tool.Validate(Join("requests[", Itoa(int64(i)), "].tool")))
	}
	return rej
}

// maxFunctionName leaves space for the version in the name of the function's queue.
const maxFunctionName = MaxName - len(".v2147483647")

// RequestDeclaration declares a request that a function receives.
type RequestDeclaration struct {
	Name   string           // without the function's name
	Starts bool             // the request may start the function
	Tool   *ToolDeclaration // nil leaves the declaration unchanged
}

func (d *RequestDeclaration) fields(f *store.Codec) {
	store.Str(f, 1, &d.Name)
	f.Flag(2, &d.Starts)
	store.Optional(f, 90, &d.Tool, (*ToolDeclaration).Fields)
}

const (
	// MaxDeclaredRequests and maxRequestName limit one registration.
	MaxDeclaredRequests = 100
	maxRequestName      = 64
)

// MaxRequestPayload limits the payload of a request, and the body of a callback.
const MaxRequestPayload = 1 << 20

// ToolDeclaration describes a function, a method or a request as an MCP tool.
type ToolDeclaration struct {
	Enabled     bool // false deletes an earlier declaration
	Description string
	// InputSchema and OutputSchema are optional JSON Schemas. The input of a request is its payload.
	InputSchema, OutputSchema string
}

// Fields encodes or decodes the declaration.
func (d *ToolDeclaration) Fields(f *store.Codec) {
	f.Flag(1, &d.Enabled)
	store.Str(f, 2, &d.Description)
	store.Str(f, 3, &d.InputSchema)
	store.Str(f, 4, &d.OutputSchema)
}

// Validate checks the description and the schemas, and accepts nil. The field names in a rejection start with field.
func (d *ToolDeclaration) Validate(field string) *Rejection {
	switch {
	case d == nil:
		return nil
	case len(d.Description) > MaxToolDescription:
		return RejectTooLarge(Join(field, ".description"), len(d.Description), MaxToolDescription)
	}
	return FirstRejection(checkText(Join(field, ".description"), d.Description),
		checkToolSchema(Join(field, ".input_schema"), d.InputSchema), checkToolSchema(Join(field, ".output_schema"), d.OutputSchema))
}

// These limits keep a tool small enough for a model's context.
const (
	MaxToolDescription = 16 << 10
	MaxToolSchema      = 64 << 10
)

func checkToolSchema(field, schema string) *Rejection {
	if len(schema) > MaxToolSchema {
		return RejectTooLarge(field, len(schema), MaxToolSchema)
	}
	return checkObject(field, []byte(schema))
}
