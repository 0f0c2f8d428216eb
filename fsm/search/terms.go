package search

import (
	"strconv"

	"github.com/pawlhq/pawl/fsm/query"
	"github.com/pawlhq/pawl/fsm/store"
)

// Terms are hashes of what a record may be found by. Whoever keeps many records apart from their
// terms can tell from those alone which records no search selects: a search needs certain terms,
// and a record that it selects has them. They are stored, so how they are made is for ever.
type Terms struct {
	list []uint64
	// seen are hashes of texts and terms that were added of late: the tasks of an execution have much in common.
	seen [256]uint64
	word []byte
}

// List gives the terms that were added, few of them more than once. It is good until the next call.
func (t *Terms) List() []uint64 { return t.list }

// Reset makes them as new, but for the memory that they have.
func (t *Terms) Reset() {
	t.list = t.list[:0]
	clear(t.seen[:])
}

// Add adds the terms of a record that has some fields: the words in all of them, and the values
// of those that are short texts.
func (t *Terms) Add(x Subject, fields []Named) {
	var seen uint64 // fields that have been looked at: some have two names
	for i := range fields {
		f := &fields[i]
		if seen>>f.Field&1 == 1 {
			continue
		}
		seen |= 1 << f.Field
		v := x.Value(f.Field)
		switch {
		case v.Null:
			continue
		case f.Kind == OfNumber:
			t.number(max(v.Num, -v.Num)) // a sign is part of no word
		case f.Kind == OfList:
			for _, text := range v.List {
				t.AddValue(f.Field, text)
				t.words(text)
			}
		default:
			t.words(v.legible())
			if f.Kind == OfText {
				t.AddValue(f.Field, v.Text)
			}
		}
	}
}

func (t *Terms) number(n int64) {
	if !t.again(^uint64(n)) {
		t.word = strconv.AppendInt(t.word[:0], n, 10)
		t.add()
	}
}

func (t *Terms) words(text string) {
	if t.again(^store.HashText(text)) { // apart from the term that a text of one word has
		return
	}
	for text != "" {
		if t.word, text = query.NextWord(t.word[:0], text); len(t.word) > 0 {
			t.add()
		}
	}
}

// AddValue adds the term of a value that a field has.
func (t *Terms) AddValue(f Field, text string) {
	t.word = append(append(t.word[:0], 0, byte(f)), text...)
	t.add()
}

// add adds the term of t.word.
func (t *Terms) add() {
	if h := store.HashPayload(t.word); !t.again(h) {
		t.list = append(t.list, h)
	}
}

// again notes a hash, and reports whether it is known to have come before.
func (t *Terms) again(h uint64) bool {
	at := &t.seen[h%uint64(len(t.seen))]
	was := *at
	*at = h
	return was == h && h != 0
}

func wordTerm(folded string) uint64 { return store.HashPayload([]byte(folded)) }

// ValueTerm is the term of records that have a value in a field. It differs from the terms of
// words, which have no zero byte.
func ValueTerm(f Field, text string) uint64 {
	return store.HashPayload(append([]byte{0, byte(f)}, text...))
}

// Needs gives groups of terms: a record that the search selects has at least one term of each
// group. Without groups it may be any.
func (s *Search) Needs() [][]uint64 {
	var all [][]uint64
	s.f.condition.needs(&all)
	s.f.free.needs(&all)
	return all
}

func (c *Condition) needs(all *[][]uint64) {
	if c.Kind == OfPath {
		c.pathNeeds(all)
		return
	}
	switch c.Op {
	case query.And:
		for i := range c.Kids {
			c.Kids[i].needs(all)
		}
	case query.Or:
		if group := c.oneOf(); group != nil {
			*all = append(*all, group)
		}
	case query.Equal, query.In:
		if c.Kind == OfDocument && len(c.Values) == 1 {
			c.Values[0].needs(all)
		} else if group := c.oneOf(); group != nil {
			*all = append(*all, group)
		}
	}
}

// oneOf gives terms of which a record that satisfies c has one, none if it may have others.
func (c *Condition) oneOf() (group []uint64) {
	if c.Op == query.Or {
		for i := range c.Kids {
			kid := c.Kids[i].oneOf()
			if kid == nil {
				return nil
			}
			group = append(group, kid...)
		}
		return group
	}
	if c.Kind == OfShortID && c.Op != query.NotEqual {
		for i := range c.Values {
			group = append(group, c.Values[i].short.term())
		}
		return group
	}
	if c.Op != query.Equal && c.Op != query.In || c.Kind != OfText && c.Kind != OfList {
		return nil
	}
	for i := range c.Values {
		if l := &c.Values[i]; l.Wild() || l.Text == "" { // the empty text is also what has no value
			return nil
		}
		group = append(group, ValueTerm(c.Field, c.Values[i].Parts[0]))
	}
	return group
}

// needs adds the words of a text that is looked for in a document. A whole document may equal the
// text without having its words as people read them.
func (l *Literal) needs(all *[][]uint64) {
	for i := range l.Text {
		if c := l.Text[i]; c == '{' || c == '[' || c == '"' || c == '\\' {
			return
		}
	}
	addWords(all, l.phrase)
}

func (c *free) needs(all *[][]uint64) {
	switch c.kind {
	case query.FreeWords:
		addWords(all, c.phrase)
	case query.FreeField:
		c.condition.needs(all)
	case query.FreeAny:
		c.anyNeeds(all)
	case query.FreeAll:
		for i := range c.kids {
			c.kids[i].needs(all)
		}
	}
}

func addWords(all *[][]uint64, p query.Phrase) {
	for word := range p.Whole() {
		*all = append(*all, []uint64{wordTerm(word)})
	}
}
