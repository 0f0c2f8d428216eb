package conductor

import (
	"encoding/json"
	"math"
	"reflect"
	"strconv"
	"strings"

	"github.com/pawlhq/pawl/fsm/expr"
)

// Whole is an integer that clients also send as a text, or with a fraction, which is cut off:
// workers count seconds and milliseconds with fractions.
type Whole int64

// UnmarshalJSON reads it; null is zero.
func (n *Whole) UnmarshalJSON(raw []byte) error {
	s := strings.Trim(string(raw), `"`)
	if s == "" || s == "null" {
		return nil
	}
	if v, err := strconv.ParseInt(s, 10, 64); err == nil {
		*n = Whole(v)
		return nil
	}
	f, err := strconv.ParseFloat(s, 64)
	if err != nil || !(math.Abs(f) < 1<<63) {
		return &json.UnmarshalTypeError{Value: string(raw), Type: reflect.TypeFor[int64]()} // decodeBody adds the field.
	}
	*n = Whole(f)
	return nil
}

// int32 is the number as fields of 32 bits have it; what does not fit is out of every range
// that they are checked for.
func (n Whole) int32() int32 { return int32(min(max(int64(n), -1<<31), 1<<31-1)) }

// Text is a text that clients also send as a number or a boolean: the number of an order is a
// correlation id.
type Text string

// UnmarshalJSON reads it; null is an empty one.
func (t *Text) UnmarshalJSON(raw []byte) error {
	switch expr.KindOf(raw) {
	case expr.Map:
		return &json.UnmarshalTypeError{Value: "object", Type: reflect.TypeFor[string]()}
	case expr.Array:
		return &json.UnmarshalTypeError{Value: "array", Type: reflect.TypeFor[string]()}
	case expr.Null:
		return nil
	case expr.String:
		return json.Unmarshal(raw, (*string)(t))
	}
	*t = Text(raw)
	return nil
}

// Remark is a text for people that clients also send as any other value. Python's worker gives
// the first argument of an exception as the reason of a failure, which for a file that is
// missing is the number 2.
type Remark string

// UnmarshalJSON reads it: what is no text is its own JSON.
func (r *Remark) UnmarshalJSON(raw []byte) error {
	if (*Text)(r).UnmarshalJSON(raw) != nil {
		*r = Remark(raw)
	}
	return nil
}
