package schema

import (
	"encoding/json"
	"io"
	"math/big"
	"net/netip"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/santhosh-tekuri/jsonschema/v6"
)

type size string

func (size) JSONSchema() json.RawMessage { return json.RawMessage(`{"enum":["","S","L"]}`) }

type audit struct {
	Author string
	ID     bool `json:"id"` // hidden by order.ID
	Twice  int
}

type Shipping struct{ Carrier, Twice string }

type order struct {
	audit
	*Shipping
	ID       int64 `json:"id,string"`
	Note     *string
	Secret   func()         `json:"-"`
	Size     size           `json:",omitempty"`
	Count    uint8          `json:",omitempty"`
	Parts    []order        `json:",omitempty"`
	At       time.Time      `json:",omitzero"`
	Host     netip.Addr     `json:",omitzero"`
	Total    *big.Int       `json:",omitempty"`
	Image    []byte         `json:",omitempty"`
	Pair     [2]float64     `json:",omitzero"`
	ByNumber map[int][]bool `json:",omitempty"`
}

func validate(t *testing.T, generate func(reflect.Type) (string, error), of reflect.Type, document string) error {
	t.Helper()
	parse := func(text string, err error) any {
		value, syntaxErr := jsonschema.UnmarshalJSON(strings.NewReader(text))
		if err != nil || syntaxErr != nil {
			t.Fatal(err, syntaxErr)
		}
		return value
	}
	compiler := jsonschema.NewCompiler()
	if err := compiler.AddResource("urn:test", parse(generate(of))); err != nil {
		t.Fatal(err)
	}
	return compiler.MustCompile("urn:test").Validate(parse(document, nil))
}

func TestResultSchemaAcceptsEncodedValues(t *testing.T) {
	full := order{
		Shipping: &Shipping{}, Note: new("n"), Size: "L", Count: 255, Parts: []order{{}}, At: time.Now(), Host: netip.IPv6Loopback(),
		Total: big.NewInt(7), Image: []byte{1}, Pair: [2]float64{1, 2}, ByNumber: map[int][]bool{-1: nil},
	}
	for _, value := range []any{order{}, full, &full, (*order)(nil), []order(nil), map[string]any(nil), json.RawMessage("7"), time.Second} {
		text, err := json.Marshal(value)
		if err == nil {
			err = validate(t, Result, reflect.TypeOf(value), string(text))
		}
		if err != nil {
			t.Errorf("%T %s: %v", value, text, err)
		}
	}
}

func TestArgumentSchemaRefusesMissingUnknownAndMistypedFields(t *testing.T) {
	for members, want := range map[string]bool{
		`"Note":null`: true, `"Carrier":"c"`: true, `"Size":"S"`: true, `"Parts":[{"Author":"b","id":"2"}]`: true, `"Total":7`: true,
		`"Parts":[{"id":"2"}]`: false, `"Twice":1`: false, `"Secret":1`: false, `"Size":"M"`: false, `"Count":256`: false,
		`"Count":-1`: false, `"Pair":[1]`: false, `"ByNumber":{"x":[]}`: false, `"Host":{}`: false, `"Image":[1]`: false,
	} {
		document := `{"Author":"a","id":"1",` + members + `}`
		if err := validate(t, Arguments, reflect.TypeFor[*order](), document); (err == nil) != want {
			t.Errorf("%s: got the error %v, want valid = %t", members, err, want)
		}
		if err := json.Unmarshal([]byte(document), new(order)); want && err != nil {
			t.Errorf("%s is valid, but cannot be decoded: %v", members, err)
		}
	}
}

func TestArgumentsAreAnObjectOrNameTheUnsupportedField(t *testing.T) {
	type described struct {
		ID string `jsonschema:"The id, if any"`
	}
	type upload struct{ Files []struct{ Body io.Reader } }
	for of, want := range map[reflect.Type]string{
		reflect.TypeFor[any]():          `{"type":"object"}`,
		reflect.TypeFor[string]():       `"properties":{"result":{"type":"string"}},"required":["result"],"type":"object"}`,
		reflect.TypeFor[described]():    `"ID":{"description":"The id, if any","type":"string"}`,
		reflect.TypeFor[upload]():       "schema.upload.Files.Body has the type io.Reader",
		reflect.TypeFor[map[bool]int](): "keys of the type bool",
	} {
		got, err := Arguments(of)
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, want) {
			t.Errorf("%v: got %s, want %s", of, got, want)
		}
	}
}
