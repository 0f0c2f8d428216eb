package builtin

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"math/big"
	"net/url"
	"path"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/santhosh-tekuri/jsonschema/v6"
	"github.com/santhosh-tekuri/jsonschema/v6/kind"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/internal/redact"
)

const (
	// schemaURL is where a schema stands for itself, and before the names of those that it
	// refers to. Nothing is ever loaded from elsewhere.
	schemaURL = "pawl:///schemas/"
	// keptSchemas bounds the schemas that a child keeps compiled.
	keptSchemas = 64
)

// compiledSchemas are those that were used last, by their source.
type compiledSchemas struct {
	mu  sync.Mutex
	all map[string]*jsonschema.Schema
}

var schemas = compiledSchemas{all: map[string]*jsonschema.Schema{}}

// get compiles a schema unless it is there.
func (c *compiledSchemas) get(source string) (*jsonschema.Schema, Outcome) {
	c.mu.Lock()
	x := c.all[source]
	c.mu.Unlock()
	if x != nil {
		return x, Outcome{}
	}
	x, o := compileSchema(source, false)
	if x != nil {
		c.mu.Lock()
		defer c.mu.Unlock()
		if len(c.all) >= keptSchemas {
			clear(c.all)
		}
		c.all[source] = x
	}
	return x, o
}

// registered gives a schema those that it refers to by name, and refuses all else that it
// wants to have loaded.
type registered struct {
	schemas map[string]any
	alone   bool // they are not at hand, and every name will do
}

func (r *registered) Load(address string) (any, error) {
	u, err := url.Parse(address)
	if err != nil {
		return nil, err
	}
	name, named := strings.CutPrefix(u.Path, "/schemas/")
	if named = named && strings.HasPrefix(address, schemaURL); !named {
		name = path.Base(u.Path) // behind the $id of the schema
	}
	schema, known := r.schemas[name]
	switch {
	case known:
		return schema, nil
	case !named:
		return nil, fmt.Errorf("$ref to %s: a reference must point into the schema itself or name a registered schema", address)
	case r.alone:
		return true, nil
	}
	return nil, fmt.Errorf("$ref to %s: no schema of that name is registered", name)
}

// compileSchema reads a schema, or a list of one and an object of those that it refers to.
func compileSchema(source string, alone bool) (*jsonschema.Schema, Outcome) {
	doc, err := jsonschema.UnmarshalJSON(strings.NewReader(source))
	if err != nil {
		return nil, failed(fsm.JobMalformed, err.Error())
	}
	others := &registered{alone: alone}
	if list, ok := doc.([]any); ok && len(list) == 2 {
		doc = list[0]
		others.schemas, _ = list[1].(map[string]any)
	}
	c := jsonschema.NewCompiler()
	c.DefaultDraft(jsonschema.Draft2020) // else an update of the library could change what a schema means
	c.UseRegexpEngine(compilePattern)
	c.UseLoader(others)
	if err := c.AddResource(schemaURL, doc); err != nil {
		return nil, failed(fsm.JobMalformed, err.Error())
	}
	x, err := c.Compile(schemaURL)
	if err != nil {
		return nil, failed(fsm.JobMalformed, schemaFault(err))
	}
	return x, Outcome{}
}

// schemaFault says what is wrong with a schema.
func schemaFault(err error) string {
	var invalid *jsonschema.SchemaValidationError
	var found *jsonschema.ValidationError
	if errors.As(err, &invalid) && errors.As(invalid.Err, &found) {
		if list := mismatches(nil, found); len(list) > 0 {
			return strings.TrimPrefix(list[0].Path+": "+list[0].Message, ": ")
		}
	}
	var load *jsonschema.LoadURLError
	if errors.As(err, &load) {
		return load.Err.Error()
	}
	return strings.ReplaceAll(err.Error(), schemaURL, "")
}

// runSchema holds a job's input to its source. The result lists what does not match.
func runSchema(j *Job, limit time.Duration) (o Outcome) {
	late := time.Now().Add(limit)
	defer func() {
		switch x := recover().(type) {
		case nil:
		case patternError:
			o = failed(fsm.JobThrew, x.Error())
		default:
			panic(x)
		}
	}()
	x, o := schemas.get(j.Source)
	if x == nil {
		return o
	}
	doc, err := jsonschema.UnmarshalJSON(strings.NewReader(string(j.Input)))
	if err != nil {
		return failed(fsm.JobThrew, "input: "+err.Error())
	}
	list := []fsm.Problem{}
	var found *jsonschema.ValidationError
	if err := x.Validate(doc); errors.As(err, &found) {
		list = mismatches(x, found)
	} else if err != nil {
		return failed(fsm.JobThrew, err.Error())
	}
	if time.Now().After(late) { // nothing can interrupt it but the end of the process
		return timedOut(limit)
	}
	result, err := json.Marshal(list)
	if err != nil {
		return failed(fsm.JobThrew, err.Error())
	}
	return Outcome{Result: result}
}

// mismatches lists up to maxFaults violations of the schema root, ordered by path. The messages omit the values, which
// may be secrets. root is nil if the document is itself a schema.
func mismatches(root *jsonschema.Schema, e *jsonschema.ValidationError) []fsm.Problem {
	var list []fsm.Problem
	var walk func(e *jsonschema.ValidationError)
	walk = func(e *jsonschema.ValidationError) {
		switch e.ErrorKind.(type) {
		case *kind.AnyOf, *kind.OneOf:
			if cause := unionCause(e); cause != nil {
				walk(cause)
				return
			}
		case *kind.Not: // the parts say what was tried, not what is wrong
		default:
			for _, cause := range e.Causes {
				walk(cause)
			}
			if len(e.Causes) > 0 {
				return
			}
		}
		if len(list) < maxFaults {
			message := cmp.Or(numberMismatch(root, e), mismatch(e.ErrorKind))
			list = append(list, fsm.Problem{Path: spot(e.InstanceLocation), Message: redact.Shorten(message, maxMessage)})
		}
	}
	walk(e)
	slices.SortStableFunc(list, func(a, b fsm.Problem) int {
		return cmp.Or(strings.Compare(a.Path, b.Path), strings.Compare(a.Message, b.Message))
	})
	return list
}

// unionCause explains why a value matches no alternative of a union. It returns the error of the only alternative that
// allows the value's type, or a type error if none does. It returns nil if several alternatives allow the type.
func unionCause(e *jsonschema.ValidationError) *jsonschema.ValidationError {
	var wrongType kind.Type
	var others []*jsonschema.ValidationError
	for _, cause := range e.Causes {
		inner := cause
		for len(inner.Causes) == 1 {
			inner = inner.Causes[0]
		}
		if k, ok := inner.ErrorKind.(*kind.Type); ok && len(inner.InstanceLocation) == len(e.InstanceLocation) {
			wrongType = kind.Type{Got: k.Got, Want: slices.Compact(append(wrongType.Want, k.Want...))}
		} else {
			others = append(others, cause)
		}
	}
	switch {
	case len(others) == 1:
		return others[0]
	case len(others) == 0 && len(e.Causes) > 0:
		return &jsonschema.ValidationError{InstanceLocation: e.InstanceLocation, ErrorKind: &wrongType}
	}
	return nil
}

// spot writes the place of a value as definitions do: order.items[0].price.
func spot(tokens []string) string {
	var b strings.Builder
	for _, t := range tokens {
		if _, err := strconv.Atoi(t); err == nil {
			b.WriteString("[" + t + "]")
			continue
		}
		if b.Len() > 0 {
			b.WriteByte('.')
		}
		b.WriteString(t)
	}
	return b.String()
}

func mismatch(k jsonschema.ErrorKind) string {
	switch k := k.(type) {
	case *kind.Type:
		return "is " + k.Got + ", allowed is " + strings.Join(k.Want, " or ")
	case *kind.Required:
		return "lacks " + strings.Join(k.Missing, ", ")
	case *kind.AdditionalProperties:
		return "has " + strings.Join(k.Properties, ", ") + ", which is not allowed"
	case *kind.Enum:
		return "is not one of the allowed values " + values(k.Want)
	case *kind.Const:
		return "is not " + values([]any{k.Want})
	case *kind.Pattern:
		return "does not match the pattern " + k.Want
	case *kind.Format:
		return "is no " + k.Want
	case *kind.AnyOf, *kind.OneOf:
		return "does not match exactly what " + k.KeywordPath()[0] + " allows"
	case *kind.Not, *kind.FalseSchema:
		return "is not allowed"
	}
	return "breaks the rule " + strings.TrimSpace(strings.Join(k.KeywordPath(), " ")+" "+bound(k))
}

// bound is the number that a rule names.
func bound(k jsonschema.ErrorKind) string {
	switch k := k.(type) {
	case *kind.Minimum:
		return number(k.Want)
	case *kind.Maximum:
		return number(k.Want)
	case *kind.ExclusiveMinimum:
		return number(k.Want)
	case *kind.ExclusiveMaximum:
		return number(k.Want)
	case *kind.MultipleOf:
		return number(k.Want)
	case *kind.MinLength:
		return strconv.Itoa(k.Want)
	case *kind.MaxLength:
		return strconv.Itoa(k.Want)
	case *kind.MinItems:
		return strconv.Itoa(k.Want)
	case *kind.MaxItems:
		return strconv.Itoa(k.Want)
	}
	return ""
}

func number(r *big.Rat) string {
	f, _ := r.Float64()
	return strconv.FormatFloat(f, 'g', -1, 64)
}

// values writes what a schema allows.
func values(list []any) string {
	text, err := json.Marshal(list)
	if err != nil {
		return "of the schema"
	}
	return strings.Trim(string(text), "[]")
}
