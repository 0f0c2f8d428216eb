package pawl

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"sync"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk/internal/replay"
	"github.com/pawlhq/pawl/sdk/internal/schema"
)

const (
	// entityRef is the reference name of the record that holds an entity's state at the start of a method.
	entityRef = "$entity"
	// entityKeyField is the member of a method's input that holds the entity's key.
	entityKeyField = "entityKey"
)

var errReservedField = errors.New("the input has the reserved field " + entityKeyField + "; remove it, and read the key with EntityKey")

// Entity is a type of durable state, with one value of S for each key. The methods of one key run one at a time, in
// the order of their starts. It is safe for concurrent use.
type Entity[S any] struct {
	name   string
	format stateFormat
	strict bool
}

// EntityOption configures an Entity.
type EntityOption[S any] func(initial *S)

// InitialState sets the state of a new entity, and the values of fields that a stored state lacks. The default is the
// zero value. Each call of a method gets its own copy.
func InitialState[S any](state S) EntityOption[S] { return func(initial *S) { *initial = state } }

// NewEntity declares an entity type, typically as a package variable. S is a struct with at most 256 KiB of JSON.
// Stored fields that S lacks are preserved, except in a changed list element that has no id. A stored state that
// does not fit S stalls the call. To rename or convert a field, use Entity.WithStateVersion.
//
// name has 1 to 64 letters, digits, underscores and hyphens. NewEntity panics with the file and line of the
// declaration if name is invalid, or if S has a field that JSON cannot carry, such as an unexported one.
func NewEntity[S any](name string, opts ...EntityOption[S]) *Entity[S] {
	var initial S
	for _, opt := range opts {
		opt(&initial)
	}
	defaults, err := defaultsOf(&initial)
	if !shortName.MatchString(name) {
		err = errInvalidName
	}
	if err != nil {
		panic(fmt.Sprintf("pawl: %s: entity %q: %v", declarationLocation(), name, err))
	}
	t := reflect.TypeFor[S]()
	return &Entity[S]{name: name, format: stateFormat{goType: t, fields: declareFields(t), defaults: defaults, methods: new(sync.Map), warning: new(sync.Once)}}
}

// Name returns the name of the entity type.
func (e *Entity[S]) Name() string { return e.name }

// State returns the committed state of an entity, or the initial state if none is stored. It needs no worker, and does
// not wait for a running method. It returns ErrNotFound if no method has been registered. It migrates an older state
// without storing the result, and returns an error for a newer one.
//
// State panics in a function, because a replay would read another state. Call a method there.
func (e *Entity[S]) State(ctx context.Context, c *Client, key string) (state S, err error) {
	if replay.InBranch() {
		panic("the function reads the state of " + e.name + " with a Client, so a replay could see another state; call a method instead")
	}
	var resp *apiv1.GetEntityResponse
	if err = c.require(ctx, featureInteraction); err == nil {
		resp, err = c.entities.Get(ctx, &apiv1.GetEntityRequest{Type: e.name, Key: key})
	}
	var text string
	if err == nil {
		text, _, err = e.format.upgrade(resp.Entity.GetState())
	}
	if err == nil {
		err = decodeState(text, e.format.defaults, &state)
	}
	if err != nil {
		return state, fmt.Errorf("read the state of %s: %w", e.name, err)
	}
	return state, nil
}

// Method is a durable function that has exclusive access to the state of one entity. It is safe for concurrent use.
type Method[In, Out any] struct{ callee callee }

// NewMethod declares the method TYPE.NAME of an entity, typically as a package variable. f follows the rules of
// NewFunction, but cannot use ContinueWith. The options are StrictFunction, Rules, MessageOrder, Version, Dropped,
// OnEvent and Tool. With Rules("0.6"), the method is forward-only, and has the settings of NewDurable.
//
// The changes that f makes to the state commit together with its result. If the call fails or is canceled, the state
// is unchanged. The entity stays locked while f sleeps or is stalled, so reject a call with Terminal, and use
// Target.WithDelay and Detach for timers. A cycle of calls fails with the error type Deadlock, and an input that does not fit
// In fails with BadRequest.
//
// NewMethod panics with the file and line of the declaration if the name, the input type or an option is invalid.
func NewMethod[S, In, Out any](e *Entity[S], name string, f func(*Context, *S, In) (Out, error), opts ...FunctionOption) *Method[In, Out] {
	code := &functionCode{name: e.name + "." + name, version: 1, entity: e.name, state: &e.format, strict: e.strict, location: declarationLocation()}
	code.entry = reflect.ValueOf(f).Pointer()
	code.run = func(c *Context, input string) (string, error) {
		var in In
		if err := decodeMethodInput(c, input, &in); err != nil {
			c.noteDecodeError("", err)
			return "", err
		}
		state := new(S)
		if err := c.entity.load(code.state, state); err != nil {
			c.noteDecodeError(entityRef, err)
			c.machine.Mismatch(fmt.Sprintf("the state of %s does not fit its type: %v", e.name, err))
		}
		c.checkRenamedFields()
		return encodeOutput(f(c, state, in))
	}
	code.checkInput = validateMethodInput[In]
	if err := cmp.Or(code.configure(reflect.TypeFor[In](), reflect.TypeFor[Out](), opts), checkMethod(name, code, reflect.TypeFor[In]())); err != nil {
		panic(fmt.Sprintf("pawl: %s: method %q of entity %s: %v", code.location, name, e.name, err))
	}
	prepareTriggers[In](code)
	prepareTool[In, Out](code.tool, code.name, schema.Arguments)
	m := &Method[In, Out]{callee{name: code.name, version: code.version, code: code, entity: e.name}}
	declared.add(m)
	e.format.methods.Store(name, true)
	return m
}

// RemoteMethod refers to the highest version of a method by its name. Use it for a method that another program serves,
// and in a method that calls itself, whose variable cannot refer to itself.
func RemoteMethod[In, Out, S any](e *Entity[S], name string) *Method[In, Out] {
	m := &Method[In, Out]{callee{name: e.name + "." + name, entity: e.name}}
	declared.addRemote(remoteName{name: m.Name(), function: true})
	e.format.methods.Store(name, true)
	return m
}

// Name returns TYPE.NAME, which is the name of the method's definition.
func (m *Method[In, Out]) Name() string { return m.callee.name }

// Queue returns TYPE.NAME.vVERSION; see Function.Queue.
func (m *Method[In, Out]) Queue() string { return functionQueue(m.callee.name, m.callee.version) }

// On selects the entity with this key, which has 1 to 255 bytes. An entity needs no explicit creation.
func (m *Method[In, Out]) On(key string) Target[In, Out] {
	t := Target[In, Out]{callee: m.callee}
	t.scope = key
	return t
}

func (m *Method[In, Out]) compensator(In) callee { return m.callee }

func (m *Method[In, Out]) handlers() []*handler {
	if m.callee.code == nil {
		panic("pawl: method " + m.Name() + " has no body")
	}
	return []*handler{{name: m.Queue(), function: m.callee.code}}
}

// EntityKey returns the key of the entity whose method is running. Outside a method, it stalls the execution.
func EntityKey(c *Context) string { return c.runningEntity("EntityKey").key }

// DeleteEntity deletes the entity's state if the running method completes. The next call gets the initial state.
// Outside a method, it stalls the execution.
func DeleteEntity(c *Context) { c.runningEntity("DeleteEntity").deleted = true }

func (c *Context) runningEntity(operation string) *entityRun {
	if c.machine.Enter() != nil {
		return new(entityRun)
	}
	if c.entity == nil {
		c.machine.Stall(operation + " works only in a method of an entity; declare " + c.code.name + " with NewMethod")
	}
	return c.entity
}

func checkMethod(name string, code *functionCode, in reflect.Type) error {
	if in.Kind() == reflect.Pointer {
		in = in.Elem()
	}
	reserved := func(field reflect.StructField) bool {
		tag, _, _ := strings.Cut(field.Tag.Get("json"), ",")
		return field.IsExported() && cmp.Or(tag, field.Name) == entityKeyField
	}
	switch {
	case !shortName.MatchString(name):
		return errInvalidName
	case in.Kind() == reflect.Struct && slices.ContainsFunc(reflect.VisibleFields(in), reserved):
		return errReservedField
	case slices.ContainsFunc(code.triggers, func(t trigger) bool { return t.message.GetCron() != nil }):
		return errors.New("a cron trigger has no entity key; move Cron to a function that calls the method")
	}
	return nil
}

// encodeMethodInput returns the encoded arguments with the entity's key as an additional member.
func encodeMethodInput(key string, in any) (string, error) {
	arguments, err := encodeValue(in, true)
	if err != nil {
		return "", err
	}
	members := parseObject(arguments)
	if members[entityKeyField] != nil {
		return "", errReservedField
	}
	members[entityKeyField], _ = json.Marshal(key) // A string always encodes.
	return encodeValue(members, false)
}

// validateMethodInput returns an error if a result of encodeMethodInput does not fit In.
func validateMethodInput[In any](input string) error {
	members := parseObject(input)
	delete(members, entityKeyField)
	return validateValue[In](members.String())
}

// decodeMethodInput reverses encodeMethodInput, and stores the key in c.entity.
func decodeMethodInput[In any](c *Context, input string, in *In) error {
	run, members := c.entity, parseObject(input)
	if key := members[entityKeyField]; json.Unmarshal(key, &run.key) != nil {
		run.key = string(key) // The server also accepts an integer.
	}
	delete(members, entityKeyField)
	input = members.String()
	err := validate(func(text string, _ *In) error { return decodeInput(text, c.rules, in) }, input)
	c.checkInputFields(input, reflect.TypeFor[In](), err)
	switch {
	case err == nil:
		return nil
	case run.fresh:
		run.inputRejected = true
		return Terminal(&Failure{Type: "BadRequest", Message: "input: " + err.Error()})
	}
	return &payloadError{err: fmt.Errorf("input: %w", err), input: true}
}
