package search

import (
	"errors"
	"strconv"

	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/query"
)

// free is a free text whose fields have been read. The zero one holds for everything.
type free struct {
	kind      query.FreeKind
	kids      []free
	phrase    query.Phrase
	condition Condition
}

func (f *filter) compileFree(q *query.Free) (free, error) {
	c := free{kind: q.Kind, phrase: q.Phrase}
	for i := range q.Kids {
		kid, err := f.compileFree(&q.Kids[i])
		if err != nil {
			return c, err
		}
		c.kids = append(c.kids, kid)
	}
	if q.Kind != query.FreeField {
		return c, nil
	}
	var err error
	var wrong *query.Error
	if c.condition, err = f.compile(&q.Field); errors.As(err, &wrong) {
		wrong.Want += "; or the text in quotes, to find it as it stands"
	}
	return c, err
}

// all reports whether c holds for everything.
func (c *free) all() bool { return c.kind == query.FreeAll && len(c.kids) == 0 }

func (c *free) holds(x *legible) bool {
	switch c.kind {
	case query.FreeWords:
		return x.has(c.phrase)
	case query.FreeField:
		return c.condition.holds(x.x)
	case query.FreeNot:
		return !c.kids[0].holds(x)
	}
	for i := range c.kids {
		if c.kids[i].holds(x) == (c.kind == query.FreeAny) {
			return c.kind == query.FreeAny
		}
	}
	return c.kind == query.FreeAll
}

// legible is the text of all fields of a record, made when it is needed.
type legible struct {
	f     *filter
	x     Subject
	texts []string
}

// has reports whether some field has a phrase.
func (l *legible) has(p query.Phrase) bool {
	if l.texts == nil {
		l.texts = make([]string, 0, len(l.f.fields))
		for _, known := range l.f.fields {
			switch v := l.x.Value(known.Field); {
			case v.Null, known.Field.isProblem():
			case known.Kind == OfList:
				l.texts = append(l.texts, v.List...)
			case known.Kind == OfNumber:
				l.texts = append(l.texts, strconv.FormatInt(v.Num, 10))
			default:
				l.texts = append(l.texts, v.legible())
			}
		}
	}
	for _, text := range l.texts {
		if p.In(text) {
			return true
		}
	}
	return false
}

// legible is a text as people read it: of JSON without the escapes in its strings.
func (v *Value) legible() string {
	if !v.JSON {
		return v.Text
	}
	return expr.Legible(v.Text)
}
