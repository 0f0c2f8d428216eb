package pawl

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"strings"

	"connectrpc.com/connect"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk/internal/replay"
)

// This file detects mistakes in the declarations and the code of functions and steps.

// checkTypes returns an error if the input and output types of a step contradict its options.
func (o *stepOptions) checkTypes(in, out reflect.Type) error {
	if o.Strict && o.NotStrict {
		return errors.New("it has both Strict and NotStrict; remove one of them")
	}
	if o.readOnly && o.compensation != "" {
		return errors.New("it has both ReadOnly and CompensatedBy, but a read leaves nothing to undo; remove one of them")
	}
	if !o.inline { // Each call of an inline step has its own input type.
		if err := o.checkInput(in); err != nil {
			return err
		}
	}
	return o.checkStrict(out)
}

func (o *stepOptions) checkInput(in reflect.Type) error {
	if t := o.compensationInput; t != nil && t != in && t != reflect.TypeFor[any]() && t != reflect.TypeFor[json.RawMessage]() {
		return fmt.Errorf("its input is %v, but its compensation %s takes %v; a declared compensation gets the step's input", in, o.compensation, t)
	}
	return o.checkStrict(in)
}

func (o *stepOptions) checkStrict(t reflect.Type) error {
	if !o.Strict {
		return nil
	}
	return checkLossless(t, t.String(), make(map[reflect.Type]bool))
}

// checkLossless returns an error if JSON omits or cannot restore a part of type t. path names t in the error.
func checkLossless(t reflect.Type, path string, seen map[reflect.Type]bool) error {
	if seen[t] || decodesItself(t) {
		return nil
	}
	seen[t] = true
	switch t.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map:
		return checkLossless(t.Elem(), path, seen)
	case reflect.Chan, reflect.Func, reflect.Complex64, reflect.Complex128, reflect.Interface:
		if t.Kind() != reflect.Interface || t.NumMethod() > 0 {
			return fmt.Errorf("%s has the type %v, which cannot be decoded from JSON", path, t)
		}
	case reflect.Struct:
		for field := range t.Fields() {
			if field.Tag.Get("json") == "-" || field.Name == "_" {
				continue
			}
			if !field.IsExported() && !(field.Anonymous && field.Type.Kind() == reflect.Struct) {
				return fmt.Errorf(`%s.%s is not exported, so its value would be lost; export it, or add the tag json:"-"`, path, field.Name)
			}
			if err := checkLossless(field.Type, path+"."+field.Name, seen); err != nil {
				return err
			}
		}
	}
	return nil
}

// checkKnownFields returns an error if a payload has a field that T lacks.
func checkKnownFields[T any](payload string) error {
	decoder := json.NewDecoder(strings.NewReader(cmp.Or(unwrap(payload, reflect.TypeFor[T]()), "{}")))
	decoder.DisallowUnknownFields()
	return decoder.Decode(new(T))
}

// checkDeclaredOnce stalls a function that calls two steps with the same name. A worker would run the same body for both.
func (c *Context) checkDeclaredOnce(name string, step *stepOptions) {
	switch earlier := c.steps[name]; {
	case step.remote, earlier == step:
	case earlier != nil:
		c.machine.Stall("the step " + name + " is declared twice, and the function calls both; give each call of NewStep its own name")
	case c.steps == nil:
		c.steps = map[string]*stepOptions{name: step}
	default:
		c.steps[name] = step
	}
}

// refuseInFunction stalls a function that sends a write with a Client, because every replay would repeat the
// write. A start with an execution key is safe to repeat.
func refuseInFunction(ctx context.Context, req connect.AnyRequest) error {
	advice := "move the call into a step"
	switch m := req.Any().(type) {
	case *apiv1.SignalExecutionRequest:
		advice += ", or use Signal.ToID"
	case *apiv1.StartAndWaitRequest:
		advice += ", or use Call instead of Run"
	case *apiv1.RegisterFunctionRequest:
		return nil
	case *apiv1.StartExecutionRequest:
		if m.Key != "" {
			return nil
		}
	}
	if replay.InBranch() {
		panic("the function calls " + req.Spec().Procedure + " with a Client, which every replay would repeat; " + advice)
	}
	if c, ok := ctx.Value(functionKey{}).(*Context); ok {
		return c.machine.Enter() // It refuses a goroutine that is not a branch.
	}
	return nil
}
