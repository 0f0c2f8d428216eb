package search

import (
	"slices"
	"strings"

	"github.com/pawlhq/pawl/fsm/query"
)

const blanks = " \t\r\n"

// IsConditions reports whether the text of a search box is read as conditions. Any other text is a
// lookup. A single word such as a=b is a lookup unless it begins with a field, because it may be a key.
func IsConditions(text string, fields []Named) bool {
	name, sign, ok := query.FirstCondition(text)
	if !ok {
		return false
	}
	_, known := find(fields, name)
	payload, _ := payloadField(fields, name)
	return known || payload != None || name == idField || sign && strings.ContainsAny(strings.Trim(text, blanks), blanks)
}

// addSearch narrows the filter by the text of a search box.
func (f *filter) addSearch(text string) error {
	if IsConditions(text, f.fields) {
		n, err := query.Parse(text)
		if err != nil {
			return err
		}
		c, err := f.compile(&n)
		f.condition = Condition{Op: query.And, Kids: slices.Concat(f.condition.conjuncts(), c.conjuncts())}
		return err
	}
	if len(text) > query.MaxLength {
		return &query.Error{At: query.MaxLength, Found: text[query.MaxLength:], Want: "a shorter text"}
	}
	if text = strings.Trim(text, blanks); text != "" && text != "*" {
		f.free = free{kind: query.FreeAll, kids: []free{f.free, f.lookup(text)}}
	}
	return nil
}

func (c *Condition) conjuncts() []Condition {
	if c.Op == query.And {
		return c.Kids
	}
	return []Condition{*c}
}

// lookup matches a record whose key, correlation id or id is the text, or that contains its words.
func (f *filter) lookup(text string) free {
	out := free{kind: query.FreeAny}
	exact := []Literal{{Value: query.Value{Text: text, Parts: []string{text}}}}
	for _, field := range []Field{Key, Correlation} {
		out.kids = append(out.kids, free{kind: query.FreeField, condition: Condition{Op: query.Equal, Field: field, Values: exact}})
	}
	id := text
	if len(id) == idLength && !hasField(f.fields, TaskID) { // a task id finds its execution
		id = id[:ordinalEnd+1]
	}
	if short, ok := ParseShortID(id); ok {
		c := Condition{Op: query.Equal, Field: Abbreviation, Kind: OfShortID, Values: []Literal{{short: short}}}
		out.kids = append(out.kids, free{kind: query.FreeField, condition: c})
	}
	parsed, err := query.ParseFree(text)
	words := free{}
	if err == nil {
		words, err = f.compileFree(&parsed)
	}
	if err != nil { // such as order:17, which is not a field and a value
		words = free{kind: query.FreeWords, phrase: query.PhraseOf(text)}
	}
	if err == nil || !words.phrase.Empty() && words.phrase.Len() <= query.MaxWords {
		out.kids = append(out.kids, words)
	}
	return out
}

// idField is the field that takes a full or short execution id. It has no terms of its own, so it is
// not in the lists of fields.
const idField = "id"

// compileID compiles a condition on idField.
func compileID(n *query.Node) (Condition, error) {
	c := Condition{Op: n.Op, Field: Abbreviation, Kind: OfShortID}
	if n.Op != query.Equal && n.Op != query.NotEqual && n.Op != query.In {
		return c, &query.Error{At: n.At, Found: n.Field, Want: "workflowId, because id takes only =, != and IN"}
	}
	for _, v := range n.Values {
		short, ok := ParseShortID(v.Text)
		if !ok {
			return c, &query.Error{At: v.At, Found: v.Text, Want: "an execution id, or a short id such as 3f-05c2-a71"}
		}
		c.Values = append(c.Values, Literal{Value: v, short: short})
	}
	return c, nil
}

// anyNeeds adds the terms that a record needs to match one of several alternatives. Each group joins
// one group of every alternative.
func (c *free) anyNeeds(all *[][]uint64) {
	each, most := make([][][]uint64, len(c.kids)), 0
	for i := range c.kids {
		if c.kids[i].needs(&each[i]); len(each[i]) == 0 {
			return
		}
		most = max(most, len(each[i]))
	}
	for n := range most {
		var group []uint64
		for _, groups := range each {
			group = append(group, groups[n%len(groups)]...)
		}
		*all = append(*all, group)
	}
}
