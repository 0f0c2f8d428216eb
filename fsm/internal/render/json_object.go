package render

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/internal/state"
)

// object is a JSON object in the making.
type object struct{ b []byte }

func (o *object) raw(key string, value []byte) {
	before := byte(',')
	if len(o.b) == 0 {
		before = '{'
	}
	o.b = append(append(expr.AppendString(append(o.b, before), key), ':'), value...)
}

// text adds a text, null when there is none.
func (o *object) text(key, value string) {
	if value == "" {
		o.raw(key, []byte("null"))
		return
	}
	o.raw(key, expr.AppendString(nil, value))
}

func (o *object) number(key string, n int64) { o.raw(key, command.AppendInt(nil, n)) }

func (o *object) flag(key string, on bool) {
	if on {
		o.raw(key, []byte("true"))
		return
	}
	o.raw(key, []byte("false"))
}

func (o *object) close() []byte {
	if len(o.b) == 0 {
		return []byte(state.EmptyObject)
	}
	return append(o.b, '}')
}

func (o *object) names(key string, list []string) {
	b := []byte{'['}
	for i, name := range list {
		if i > 0 {
			b = append(b, ',')
		}
		b = expr.AppendString(b, name)
	}
	o.raw(key, append(b, ']'))
}

// Truncate shrinks a JSON value to about limit bytes. An object keeps its small members, and a marker
// replaces everything else.
func Truncate(value []byte, limit int) []byte {
	if len(value) <= limit {
		return value
	}
	var o object
	if expr.KindOf(value) == expr.Map && limit >= 64 {
		complete := true
		for key, member := range expr.Members(value) {
			if member = Truncate(member, limit/2); len(o.b)+len(key)+len(member) > limit {
				complete = false
				continue
			}
			o.raw(key, member)
		}
		if complete && len(o.b) > 0 {
			return append(o.b, '}')
		}
	}
	return expr.SetKey(o.close(), OmittedKey, expr.AppendString(nil, command.Join("too large: ", command.Itoa(int64(len(value))), " bytes")))
}

// OmittedKey is the member that marks an object from which something was omitted.
const OmittedKey = "_omitted"

// AppendKey appends the name of a JSON member and its colon.
func AppendKey(b []byte, key string) []byte { return append(expr.AppendString(b, key), ':') }
