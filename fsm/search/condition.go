package search

import (
	"cmp"
	"errors"
	"strconv"
	"strings"

	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/query"
)

// Condition is a query with resolved fields and parsed numbers. The zero Condition matches every record.
type Condition struct {
	Op     query.Op
	Kids   []Condition
	Field  Field
	Kind   Kind
	Values []Literal
	path   []string // for OfPath: keys and indexes inside the payload
}

// Literal is a value in a query, parsed for the kind of its field.
type Literal struct {
	query.Value
	Num     int64
	Whole   bool         // Num is valid
	real    float64      // for numbers with a fraction
	phrase  query.Phrase // for documents
	alike   string       // for documents: the canonical form of a JSON object
	numeric bool         // for OfPath: the text is a number
	short   ShortID      // for OfShortID
}

// filter is the condition and the free text that a record must match.
type filter struct {
	condition Condition
	free      free
	fields    []Named
	now       int64
	zone      func(wall int64) int64
}

// newFilter compiles a query for records with the given fields. Relative times count back from now.
func newFilter(q *Query, fields []Named, now int64) (*filter, error) {
	n, err := query.Parse(q.Where)
	if err != nil {
		return nil, badQuery("query", err)
	}
	n = narrowed(n, q)
	f := &filter{fields: fields, now: now, zone: q.Zone}
	if f.condition, err = f.compile(&n); err != nil {
		return nil, badQuery("query", err)
	}
	text, err := query.ParseFree(q.Text)
	if err == nil {
		f.free, err = f.compileFree(&text)
	}
	if err != nil {
		return nil, badQuery("text", err)
	}
	if err := f.addSearch(q.Search); err != nil {
		return nil, badQuery("search", err)
	}
	return f, nil
}

// narrowed adds the conditions in q.Equal to n.
func narrowed(n query.Node, q *Query) query.Node {
	kids := []query.Node{n}
	if n.Op == query.And { // flatten, so that index selection sees all parts at one level
		kids = n.Kids
	}
	for _, e := range q.Equal {
		value := query.Value{Text: e[1], Parts: []string{e[1]}}
		kids = append(kids, query.Node{Op: query.Equal, Field: e[0], Values: []query.Value{value}})
	}
	if len(kids) == 1 {
		return kids[0]
	}
	return query.Node{Op: query.And, Kids: kids}
}

func badQuery(field string, err error) error {
	var e *query.Error
	if !errors.As(err, &e) {
		return err
	}
	return &Error{field, e.Error()}
}

func (f *filter) compile(n *query.Node) (Condition, error) {
	c := Condition{Op: n.Op}
	if n.Op == query.And || n.Op == query.Or {
		for i := range n.Kids {
			kid, err := f.compile(&n.Kids[i])
			if err != nil {
				return c, err
			}
			if c.Op == query.And { // Flatten, so that index selection sees all parts at one level.
				c.Kids = append(c.Kids, kid.conjuncts()...)
			} else {
				c.Kids = append(c.Kids, kid)
			}
		}
		return c, nil
	}
	if payload, path := payloadField(f.fields, n.Field); payload != None {
		return compilePath(n, payload, path)
	}
	if n.Field == idField && hasField(f.fields, WorkflowID) {
		return compileID(n)
	}
	known, ok := find(f.fields, n.Field)
	if !ok {
		return c, &query.Error{At: n.At, Found: n.Field, Want: "one of " + names(f.fields) + pathHint(f.fields)}
	}
	c.Field, c.Kind = known.Field, known.Kind
	if c.Field.isTime() && c.Op != query.StartsWith {
		return f.compileTime(n, c)
	}
	for _, v := range n.Values {
		l := Literal{Value: v}
		switch {
		case c.Kind == OfDocument:
			l.phrase = query.PhraseOf(v.Text)
			if text := []byte(v.Text); expr.KindOf(text) == expr.Map && expr.Check(text) == nil {
				l.alike = string(expr.AppendAlike(nil, text))
			}
		case c.Field.IsBool() && !l.boolean():
			return c, &query.Error{At: v.At, Found: v.Text, Want: "true or false"}
		case c.Field == Status:
			l.Value = upper(v)
		case c.Kind != OfNumber || l.number():
		default:
			return c, &query.Error{At: v.At, Found: v.Text, Want: "a number, because " + n.Field + " is numeric"}
		}
		c.Values = append(c.Values, l)
	}
	return c, nil
}

// upper converts a value to upper case, so that statuses are case-insensitive.
func upper(v query.Value) query.Value {
	parts := make([]string, len(v.Parts))
	for i, part := range v.Parts {
		parts[i] = query.Fold(part)
	}
	v.Text, v.Parts = query.Fold(v.Text), parts
	return v
}

// maxNumber is the maximum length of a numeric literal.
const maxNumber = 32

// number parses the value as an integer or a decimal number.
func (l *Literal) number() bool {
	if len(l.Text) > maxNumber {
		return false
	}
	if n, err := strconv.ParseInt(l.Text, 10, 64); err == nil {
		l.Num, l.real, l.Whole = n, float64(n), true
		return true
	}
	for _, c := range []byte(l.Text) {
		if !strings.ContainsRune("0123456789+-.eE", rune(c)) {
			return false // ParseFloat would also accept hexadecimal, Inf and NaN
		}
	}
	var err error
	l.real, err = strconv.ParseFloat(l.Text, 64)
	return err == nil
}

// holds reports whether a record matches the filter.
func (f *filter) holds(x Subject) bool {
	return f.condition.holds(x) && (f.free.all() || f.free.holds(&legible{f: f, x: x}))
}

// reads reports whether the filter reads payloads.
func (f *filter) reads() bool { return !f.free.all() || f.condition.reads() }

func (c *Condition) reads() bool {
	for i := range c.Kids {
		if c.Kids[i].reads() {
			return true
		}
	}
	return c.Field == Input || c.Field == Output || c.Field == Variables || c.Field == Classifier
}

// holds reports whether a record matches the condition. query.MaxDepth limits the recursion.
func (c *Condition) holds(x Subject) bool {
	switch c.Op {
	case query.And:
		for i := range c.Kids {
			if !c.Kids[i].holds(x) {
				return false
			}
		}
		return true
	case query.Or:
		for i := range c.Kids {
			if c.Kids[i].holds(x) {
				return true
			}
		}
		return false
	}
	field := c.Field
	if field == Abbreviation {
		field = WorkflowID
	}
	v := x.Value(field)
	if c.Kind == OfPath {
		return c.holdsInPayload([]byte(v.Text))
	}
	switch c.Op {
	case query.IsNull:
		return v.Null
	case query.IsNotNull:
		return !v.Null
	case query.NotEqual:
		return !c.equal(&v, &c.Values[0])
	case query.Equal, query.In:
		for i := range c.Values {
			if c.equal(&v, &c.Values[i]) {
				return true
			}
		}
		return false
	}
	return c.ordered(&v)
}

// equal reports whether a value equals a literal. Null equals the empty text, because clients use that to select
// top-level executions.
func (c *Condition) equal(v *Value, l *Literal) bool {
	switch c.Kind {
	case OfShortID:
		return l.short.Matches(v.Text)
	case OfNumber:
		if l.Whole {
			return !v.Null && v.Num == l.Num
		}
		return !v.Null && float64(v.Num) == l.real
	case OfList:
		for _, text := range v.List {
			if query.Match(l.Parts, text) {
				return true
			}
		}
		return v.Null && l.Text == ""
	case OfDocument:
		if l.Wild() {
			return !v.Null && (query.Match(l.Parts, v.Text) || query.Match(l.Parts, v.legible()))
		}
		return v.Text == l.Text || l.phrase.In(v.legible()) || l.alike != "" && v.JSON && l.alike == string(expr.AppendAlike(nil, []byte(v.Text)))
	}
	return query.Match(l.Parts, v.Text) && (!v.Null || !l.Wild())
}

// ordered evaluates the operators that never match null.
func (c *Condition) ordered(v *Value) bool {
	if v.Null {
		return false
	}
	if c.Kind == OfList {
		for _, text := range v.List {
			if c.orderedText(text) {
				return true
			}
		}
		return false
	}
	if c.Op == query.StartsWith && c.Kind == OfNumber {
		return strings.HasPrefix(strconv.FormatInt(v.Num, 10), c.Values[0].Text)
	}
	if c.Kind != OfNumber {
		return c.orderedText(v.Text)
	}
	return c.inOrder(c.Values[0].compare(v.Num), func() int { return c.Values[1].compare(v.Num) })
}

func (c *Condition) orderedText(text string) bool {
	if c.Op == query.StartsWith {
		return strings.HasPrefix(text, c.Values[0].Text)
	}
	return c.inOrder(strings.Compare(text, c.Values[0].Text), func() int { return strings.Compare(text, c.Values[1].Text) })
}

// inOrder applies the operator to the comparison of a value with the first bound and, for BETWEEN, with the second.
func (c *Condition) inOrder(first int, second func() int) bool {
	switch c.Op {
	case query.Less:
		return first < 0
	case query.Greater:
		return first > 0
	case query.LessOrEqual:
		return first <= 0
	case query.GreaterOrEqual:
		return first >= 0
	}
	return first >= 0 && second() <= 0
}

// compare compares a record's number with the literal.
func (l *Literal) compare(n int64) int {
	if l.Whole {
		return cmp.Compare(n, l.Num)
	}
	return cmp.Compare(float64(n), l.real)
}
