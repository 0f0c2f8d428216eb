package pawl

import (
	"encoding/json"
	"fmt"
	"net/netip"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/santhosh-tekuri/jsonschema/v6"

	"github.com/pawlhq/pawl/sdk/internal/schema"
)

func TestOptionsMustFitTheRules(t *testing.T) {
	body := func(*Context, int) (int, error) { return 0, nil }
	method := func(*Context, *profile, int) (int, error) { return 0, nil }
	for want, declare := range map[string]func(){
		"remove Rules":      func() { NewDurable("f", body, Rules("0.4")) },
		"remove OnContinue": func() { NewDurable("f", body, OnContinue(KeepCompensations)) },
		"TimeLimit is 1ms":  func() { NewDurable("f", body, TimeLimit(time.Millisecond)) },
		"of a JSON field":   func() { NewDurable("f", body, MaskedFields("")) },
		"use NewDurable":    func() { NewFunction("f", body, MaskedFields("card")) },
		`add Rules("0.6")`:  func() { NewMethod(profiles, "m", method, Description("text")) },
		"use pawl.Raise":    func() { TaskType[int, int]{}.OnError("ignore") },
	} {
		func() {
			defer func() {
				if got := fmt.Sprint(recover()); !strings.Contains(got, want) {
					t.Errorf("got the panic %q, want %q", got, want)
				}
			}()
			declare()
		}()
	}
}

type narrowEnum string

func (narrowEnum) JSONSchema() json.RawMessage { return json.RawMessage(`{"enum":["a"]}`) }

type inputTree struct {
	V    int        `json:"v,string"`
	Next *inputTree `json:"result"`
}

func TestInputSchemaAcceptsEveryInputThatDecodes(t *testing.T) {
	for _, check := range []func(*testing.T){
		checkInputs[int8], checkInputs[uint64], checkInputs[float64], checkInputs[bool], checkInputs[*string], checkInputs[any],
		checkInputs[[]byte], checkInputs[[]int], checkInputs[[1]int], checkInputs[map[int]int], checkInputs[map[string]int],
		checkInputs[time.Time], checkInputs[time.Duration], checkInputs[json.Number], checkInputs[json.RawMessage], checkInputs[netip.Addr],
		checkInputs[narrowEnum], checkInputs[inputTree], checkInputs[*inputTree], checkInputs[struct{}], checkInputs[chan int], checkInputs[error],
	} {
		check(t)
	}
}

// checkInputs checks T as an input, and as a field of one.
func checkInputs[T any](t *testing.T) {
	compareSchemaWithDecoder[T](t)
	if refused := compareSchemaWithDecoder[struct {
		V      T `json:"v"`
		Result T `json:"result"`
		N      int
	}](t); refused == 0 {
		t.Errorf("%v: the schema refuses no input, want it to check the field N", reflect.TypeFor[T]())
	}
}

func compareSchemaWithDecoder[T any](t *testing.T) (refused int) {
	text := schema.Input(reflect.TypeFor[T]())
	if text == "" {
		return 0
	}
	parse := func(text string) any {
		value, err := jsonschema.UnmarshalJSON(strings.NewReader(text))
		if err != nil {
			t.Fatal(err)
		}
		return value
	}
	compiler := jsonschema.NewCompiler()
	compiler.AssertFormat()
	if err := compiler.AddResource("input.json", parse(text)); err != nil {
		t.Fatal(err)
	}
	compiled := compiler.MustCompile("input.json")
	for value := range strings.FieldsSeq(`null true 0 -128 1.5 18446744073709551615 "" "7" "YQ==" "127.0.0.1" "2020-01-02T3:04:05,5Z"
		[] [1] [null] [1,"x"] {} {"+1":1} {"v":"1"} {"v":null} {"result":1}`) {
		for form := range strings.FieldsSeq(`{"v":%s} {"V":%s} {"N":%s} {"result":%s} {"result":{"result":%s}}
			{"result":%s,"pawl.types":{}} {"result":%s,"_executionId":"x"}`) {
			input := fmt.Sprintf(form, value)
			if err := compiled.Validate(parse(input)); err != nil {
				if refused++; decodeInput(input, rules06, new(T)) == nil {
					t.Errorf("%v decodes %s, but its schema refuses it: %v", reflect.TypeFor[T](), input, err)
				}
			}
		}
	}
	return refused
}
