package plainjson

import (
	"math"
	"reflect"
	"strconv"
	"sync"

	"github.com/pawlhq/pawl/sdk/internal/stablejson"
)

// maxPooledBytes limits the buffers that are kept for reuse.
const maxPooledBytes = 1 << 20

var encoders = sync.Pool{New: func() any { return new(encoder) }}

type encoder struct{ text []byte }

// Marshal returns the result of stablejson.Marshal, which is valid UTF-8. It returns false if v is not plain, or if it
// contains a number that JSON cannot express.
func Marshal(v any) (string, bool) {
	if v == nil {
		return "", false
	}
	s := shapeOf(reflect.TypeOf(v))
	if s == nil {
		return "", false
	}
	e := encoders.Get().(*encoder)
	e.text = e.text[:0]
	ok := e.value(s, reflect.ValueOf(v))
	text := string(e.text)
	if cap(e.text) <= maxPooledBytes {
		encoders.Put(e)
	}
	return text, ok
}

func (e *encoder) value(s *shape, v reflect.Value) bool {
	switch {
	case s.kind == reflect.String:
		return e.string(v.String())
	case s.kind == reflect.Struct:
		return e.object(s, v)
	case s.elem != nil && v.IsNil():
		e.text = append(e.text, "null"...)
	case s.kind == reflect.Pointer:
		return e.value(s.elem, v.Elem())
	case s.kind == reflect.Slice:
		return e.array(s, v)
	case s.kind == reflect.Bool:
		e.text = strconv.AppendBool(e.text, v.Bool())
	case s.kind == reflect.Float64:
		return e.float(v.Float())
	case v.CanInt():
		e.text = strconv.AppendInt(e.text, v.Int(), 10)
	default:
		e.text = strconv.AppendUint(e.text, v.Uint(), 10)
	}
	return true
}

func (e *encoder) object(s *shape, v reflect.Value) bool {
	e.text = append(e.text, '{')
	start := len(e.text)
	for _, f := range s.fields {
		member := v.Field(f.index)
		if f.omitEmpty && isEmpty(member) {
			continue
		}
		if len(e.text) > start {
			e.text = append(e.text, ',')
		}
		if e.text = append(e.text, f.key...); !e.value(f.shape, member) {
			return false
		}
	}
	e.text = append(e.text, '}')
	return true
}

func isEmpty(v reflect.Value) bool {
	if v.Kind() == reflect.Slice {
		return v.Len() == 0
	}
	return v.Kind() != reflect.Struct && v.IsZero()
}

func (e *encoder) array(s *shape, v reflect.Value) bool {
	e.text = append(e.text, '[')
	for i := range v.Len() {
		if i > 0 {
			e.text = append(e.text, ',')
		}
		if !e.value(s.elem, v.Index(i)) {
			return false
		}
	}
	e.text = append(e.text, ']')
	return true
}

func (e *encoder) string(text string) bool {
	if plainPrefix(text) < len(text) {
		return e.delegate(text)
	}
	e.text = append(append(append(e.text, '"'), text...), '"')
	return true
}

func (e *encoder) float(f float64) bool {
	if size := math.Abs(f); size == 0 || size >= 1e-6 && size < 1e21 { // Other numbers have an exponent.
		e.text = strconv.AppendFloat(e.text, f, 'f', -1, 64)
		return true
	}
	return e.delegate(f)
}

// delegate encodes a scalar with encoding/json.
func (e *encoder) delegate(scalar any) bool {
	text, err := stablejson.Marshal(scalar)
	e.text = append(e.text, text...)
	return err == nil
}
