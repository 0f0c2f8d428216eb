package search

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/query"
)

// maxPathLength bounds the keys and indexes of one payload path.
const maxPathLength = 32

// payloadField splits a field name such as input.items[0].sku into the payload and the path inside it.
// It returns None if the name does not begin with a payload that these records have.
func payloadField(fields []Named, name string) (payload Field, path string) {
	root, path, dotted := strings.Cut(name, ".")
	if !dotted {
		return None, ""
	}
	if known, ok := find(fields, root); ok && (known.Field == Input || known.Field == Output) {
		return known.Field, path
	}
	if root == "variables" && hasField(fields, Key) { // only executions have variables
		return Variables, path
	}
	return None, ""
}

// splitPath returns the keys and indexes of a path. A backslash escapes the next character.
func splitPath(path string) (keys []string, ok bool) {
	var key []byte
	for i := 0; i < len(path); i++ {
		switch c := path[i]; {
		case c == '\\' && i+1 < len(path):
			i++
			key = append(key, path[i])
		case c == '.' || c == '[':
			keys, key = append(keys, string(key)), nil
		case c != ']':
			key = append(key, c)
		}
	}
	keys = append(keys, string(key))
	return keys, len(keys) <= maxPathLength && !slices.Contains(keys, "") && !slices.Contains(keys, "*")
}

// compilePath compiles a condition on a field inside a payload.
func compilePath(n *query.Node, payload Field, path string) (Condition, error) {
	keys, ok := splitPath(path)
	if !ok {
		return Condition{}, &query.Error{At: n.At, Found: n.Field,
			Want: "a path of 1 to 32 keys or indexes without wildcards, such as input.customer.name or input.items[0].sku"}
	}
	c := Condition{Op: n.Op, Field: payload, Kind: OfPath, path: keys}
	for _, v := range n.Values {
		l := Literal{Value: v}
		l.numeric = l.number()
		c.Values = append(c.Values, l)
	}
	return c, nil
}

// holdsInPayload tests a condition on a payload path. A missing field counts as null.
func (c *Condition) holdsInPayload(doc []byte) bool {
	switch c.Op {
	case query.IsNull, query.IsNotNull:
		present := anyAt(doc, c.path, func(raw []byte) bool { return expr.KindOf(raw) != expr.Null })
		return present == (c.Op == query.IsNotNull)
	case query.NotEqual:
		return !anyAt(doc, c.path, c.matchesValue)
	}
	return anyAt(doc, c.path, c.matchesValue)
}

// anyAt reports whether a value at the path passes the test. In an array, a number selects one element,
// and any other key is looked up in every object of the array.
func anyAt(raw []byte, path []string, test func([]byte) bool) bool {
	if len(path) == 0 {
		return test(raw)
	}
	if expr.KindOf(raw) != expr.Array {
		member, ok := expr.Get(raw, path[0])
		return ok && anyAt(member, path[1:], test)
	}
	if i, err := strconv.Atoi(path[0]); err == nil {
		element, ok := expr.Index(raw, i)
		return ok && anyAt(element, path[1:], test)
	}
	for element := range expr.Elements(raw) {
		if expr.KindOf(element) == expr.Map && anyAt(element, path, test) {
			return true
		}
	}
	return false
}

// matchesValue tests a JSON value, or each element of an array. NotEqual is tested as Equal.
func (c *Condition) matchesValue(raw []byte) bool {
	if expr.KindOf(raw) != expr.Array {
		return c.matchesScalar(raw)
	}
	for element := range expr.Elements(raw) {
		if c.matchesScalar(element) {
			return true
		}
	}
	return false
}

func (c *Condition) matchesScalar(raw []byte) bool {
	kind := expr.KindOf(raw)
	if kind == expr.Map || kind == expr.Array || kind == expr.Invalid {
		return false
	}
	var got Literal
	if got.Text, _ = expr.Unquote(raw); kind != expr.String {
		got.Text = string(raw)
	}
	got.numeric = got.number()
	switch c.Op {
	case query.Equal, query.NotEqual, query.In:
		return slices.ContainsFunc(c.Values, func(l Literal) bool {
			if kind == expr.Number && got.numeric && l.numeric {
				return got.order(&l) == 0
			}
			return query.Match(l.Parts, got.Text) && (kind != expr.Null || !l.Wild())
		})
	case query.StartsWith:
		return kind != expr.Null && strings.HasPrefix(got.Text, c.Values[0].Text)
	}
	for i := range c.Values { // a numeric bound applies to numbers, any other bound to strings
		if numeric := c.Values[i].numeric; numeric && !got.numeric || !numeric && kind != expr.String {
			return false
		}
	}
	return c.inOrder(got.order(&c.Values[0]), func() int { return got.order(&c.Values[1]) })
}

// order compares two values: as numbers if both are numeric, otherwise as text.
func (l *Literal) order(other *Literal) int {
	switch {
	case !l.numeric || !other.numeric:
		return strings.Compare(l.Text, other.Text)
	case isInteger(l.Text) && isInteger(other.Text) && (!l.Whole || !other.Whole) && l.real == other.real:
		// Integers beyond 64 bits keep every digit.
		c := cmp.Or(cmp.Compare(len(l.Text), len(other.Text)), strings.Compare(l.Text, other.Text))
		if l.real < 0 {
			return -c
		}
		return c
	case l.Whole && other.Whole:
		return cmp.Compare(l.Num, other.Num)
	}
	return cmp.Compare(l.real, other.real)
}

func isInteger(number string) bool { return !strings.ContainsAny(number, ".eE") }

// pathNeeds adds the words that every matching payload contains. It uses only word terms, which all
// releases have stored. Variables have no terms, and a number has many spellings, so neither adds any.
func (c *Condition) pathNeeds(all *[][]uint64) {
	if c.Field == Variables || c.Op == query.IsNull || c.Op == query.NotEqual {
		return
	}
	if len(c.Values) == 1 && (c.Op == query.Equal || c.Op == query.In) && !c.Values[0].numeric {
		addJSONWords(all, c.Values[0].Text)
	}
	for _, key := range c.path {
		if _, err := strconv.Atoi(key); err != nil {
			addJSONWords(all, key)
		}
	}
}

// addJSONWords adds the words of a JSON string. It adds none if the string has a character that JSON
// may escape as a surrogate pair, because the terms split a word there.
func addJSONWords(all *[][]uint64, text string) {
	if !strings.ContainsFunc(text, func(r rune) bool { return r >= utf8.RuneError }) {
		addWords(all, query.PhraseOf(text))
	}
}
