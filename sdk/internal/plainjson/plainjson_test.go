package plainjson

import (
	"encoding/json"
	"math"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/pawlhq/pawl/jepsen/seed"
	"github.com/pawlhq/pawl/sdk/internal/stablejson"
)

type (
	label string
	item  struct {
		SKU   label   `json:"sku"`
		Other string  `json:"SKU,omitempty"`
		Price float64 `json:"price,omitempty"`
		Count uint16
	}
	order struct {
		ID     int64 `json:"id"`
		Small  int8  `json:",omitempty"`
		Large  uint64
		Paid   bool      `json:"is-paid,omitempty"`
		Items  []item    `json:"items,omitempty"`
		First  *item     `json:"first,omitempty"`
		Empty  struct{}  `json:"empty,omitempty"`
		Notes  []*string `json:"notes"`
		Grid   [][]int32
		Nested **bool
		//lint:ignore SA5008 This tag gives the field the name "-".
		Dash    string `json:"-,"`
		Skipped string `json:"-"`
		//lint:ignore U1000 Both encoders must skip an unexported field.
		hidden int
	}
)

var plainTypes = []reflect.Type{
	reflect.TypeFor[order](), reflect.TypeFor[*item](), reflect.TypeFor[[]float64](), reflect.TypeFor[label](), reflect.TypeFor[int](),
}

var (
	textParts = []string{"", "a", "plain text", `"`, `\`, "<", ">", "&", "\n", "\x00", "\x7f", "é", "\u2028", "😀", "\xff", "\xe2\x80", "null"}
	floats    = []float64{0, math.Copysign(0, -1), 1, -2.5, 1e-6, 9e-7, 1e20, 1e21, math.MaxFloat64, 0.1, math.NaN(), math.Inf(1)}
	jsonParts = []string{
		"", " ", ",", ":", `"`, `\`, "{", "}", "[", "]", "{}", "[]", "null", "true", "false", "-", "0", "7", ".", ".5", "e2", "99999999999999999999",
		`\u00e9`, `\ud800`, `\x`, "\n", "\xff", `"id":1,`, `"ID":2,`, `"sku":"x",`, `"items":[{"Count":1}],`, `"unknown":0,`, `"Skipped":"x",`,
	}
)

func pick[T any](r *rand.Rand, choices []T) T { return choices[r.IntN(len(choices))] }

// fill sets v to a random value.
func fill(r *rand.Rand, v reflect.Value) {
	switch {
	case !v.CanSet() || r.IntN(6) == 0:
	case v.CanInt():
		v.SetInt(int64(r.Uint64()) >> r.IntN(64))
	case v.CanUint():
		v.SetUint(r.Uint64() >> r.IntN(64))
	case v.CanFloat():
		v.SetFloat(pick(r, []float64{pick(r, floats), r.NormFloat64() * 1000}))
	case v.Kind() == reflect.Bool:
		v.SetBool(true)
	case v.Kind() == reflect.String:
		v.SetString(strings.Repeat("x", r.IntN(9)) + pick(r, textParts) + pick(r, textParts))
	case v.Kind() == reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fill(r, v.Elem())
	case v.Kind() == reflect.Slice:
		n := r.IntN(3)
		v.Set(reflect.MakeSlice(v.Type(), n, n))
		for i := range n {
			fill(r, v.Index(i))
		}
	default:
		for i := range v.NumField() {
			fill(r, v.Field(i))
		}
	}
}

func randomValue(r *rand.Rand) reflect.Value {
	v := reflect.New(pick(r, plainTypes)).Elem()
	fill(r, v)
	return v
}

func TestMarshalAgreesWithTheStandardLibrary(t *testing.T) {
	r := rand.New(rand.NewPCG(seed.Of(t), 0))
	for range seed.Runs(t, 5000) {
		v := randomValue(r).Interface()
		want, err := stablejson.Marshal(v)
		if got, ok := Marshal(v); ok != (err == nil) || ok && got != string(want) {
			t.Fatalf("Marshal(%#v) = %s, %t; want %s, error %v", v, got, ok, want, err)
		}
	}
}

func TestUnmarshalAgreesWithTheStandardLibrary(t *testing.T) {
	r := rand.New(rand.NewPCG(seed.Of(t), 0))
	for range seed.Runs(t, 30_000) {
		v := randomValue(r)
		raw, _ := json.Marshal(v.Interface()) // A NaN results in empty input.
		text, edits := string(raw), r.IntN(3)
		for range edits {
			at := r.IntN(len(text) + 1)
			text = text[:at] + pick(r, jsonParts) + text[min(at+r.IntN(2), len(text)):]
		}
		got, want := reflect.New(v.Type()), reflect.New(v.Type())
		ok, err := Unmarshal(text, got.Interface()), json.Unmarshal([]byte(text), want.Interface())
		hasExponent := strings.Contains(text, "e+") || strings.Contains(text, "e-")
		switch {
		case ok && (err != nil || !reflect.DeepEqual(got.Interface(), want.Interface())):
			t.Fatalf("Unmarshal(%q) = %#v; want %#v, error %v", text, got.Elem(), want.Elem(), err)
		case !ok && !got.Elem().IsZero():
			t.Fatalf("Unmarshal(%q) declined, but changed its target to %#v", text, got.Elem())
		case !ok && edits == 0 && err == nil && !hasExponent:
			t.Fatalf("Unmarshal(%q) declined the output of json.Marshal", text)
		}
	}
}

func TestUnmarshalDeclinesToMerge(t *testing.T) {
	filled := item{Count: 1}
	if Unmarshal(`{"sku":"a"}`, &filled) || filled != (item{Count: 1}) {
		t.Errorf("Unmarshal used a target that is not zero, which is now %+v", filled)
	}
	if Unmarshal(`{"items":[{"sku":"a"}],"items":[{"Count":1}]}`, new(order)) {
		t.Error("Unmarshal accepted a repeated key")
	}
}

type (
	upper string
	tree  struct{ Children []tree }
)

func (u *upper) UnmarshalText(text []byte) error {
	*u = upper(strings.ToUpper(string(text)))
	return nil
}

func TestOtherTypesAreDeclined(t *testing.T) {
	tagged := func(tags ...reflect.StructTag) any {
		var fields []reflect.StructField
		for i, tag := range tags {
			fields = append(fields, reflect.StructField{Name: string(rune('A' + i)), Type: reflect.TypeFor[int](), Tag: tag})
		}
		return reflect.New(reflect.StructOf(fields)).Interface()
	}
	for _, target := range []any{
		new(time.Time), new([]upper), new(json.Number), new(json.RawMessage), new([]byte), new(float32), new(any), new(map[string]int),
		new([1]int), new(tree), new(struct{ item }), new(chan int), (*time.Time)(nil), nil,
		tagged(`json:",string"`), tagged(`json:",omitzero"`), tagged(`json:"a<b"`), tagged(`json:"B"`, ``),
	} {
		if _, ok := Marshal(target); ok || Unmarshal("null", target) {
			t.Errorf("the type %T was accepted, want it declined", target)
		}
	}
}
