package query

import (
	"slices"
	"strings"
)

// Free is a condition of a free text: what Elasticsearch's query strings say with words,
// phrases, fields, AND, OR, NOT and parentheses. Words that stand side by side have to be
// found all. The zero Free holds for everything.
type Free struct {
	Kind   FreeKind
	Kids   []Free
	Phrase Phrase // FreeWords
	Field  Node   // FreeField: a condition as Parse gives it
}

// FreeKind is what a Free asks for.
type FreeKind uint8

// The kinds.
const (
	FreeAll   FreeKind = iota // all of Kids
	FreeAny                   // one of Kids
	FreeNot                   // not the only one of Kids
	FreeWords                 // Phrase
	FreeField                 // Field
)

// ParseFree reads a free text. What it does not know of the syntax is an error, so that
// nothing is searched for that was not meant: a *Error that says what to write instead.
func ParseFree(text string) (Free, error) {
	if len(text) > MaxLength {
		return Free{}, &Error{At: MaxLength, Found: text[MaxLength:], Want: "a shorter text"}
	}
	p := &freeParser{src: text}
	if p.over() {
		return Free{}, nil
	}
	f := p.either("")
	if p.err == nil && p.at < len(p.src) {
		p.fail(p.at, "no ) without its (, or the text in quotes")
	}
	if p.err != nil {
		return Free{}, p.err
	}
	return f, nil
}

// freeParser reads a free text; after the first error it stands still.
type freeParser struct {
	src   string
	at    int
	depth int // of parentheses
	words int
	err   *Error
}

func (p *freeParser) fail(at int, want string) {
	if p.err == nil {
		p.err = &Error{At: at, Found: p.src[at:], Want: want}
	}
	p.at = len(p.src)
}

func (p *freeParser) blanks() {
	for p.at < len(p.src) && blank(p.src[p.at]) {
		p.at++
	}
}

// operator takes one of some signs or words, if it is next.
func (p *freeParser) operator(signs ...string) bool {
	p.blanks()
	for _, sign := range signs {
		rest, ok := strings.CutPrefix(p.src[p.at:], sign)
		if ok && (rest == "" || blank(rest[0]) || rest[0] == '(' || rest[0] == '"' || sign == "&&" || sign == "||") {
			p.at += len(sign)
			return true
		}
	}
	return false
}

// over reports whether a list ends here.
func (p *freeParser) over() bool {
	p.blanks()
	return p.at == len(p.src) || p.depth > 0 && p.src[p.at] == ')'
}

// either reads conditions with OR between them, all of field if that is not empty.
func (p *freeParser) either(field string) Free {
	kids := []Free{p.all(field)}
	for p.operator("OR", "||") {
		if p.over() {
			p.fail(p.at, "something behind OR")
		}
		kids = append(kids, p.all(field))
	}
	if len(kids) == 1 {
		return kids[0]
	}
	return Free{Kind: FreeAny, Kids: kids}
}

// all reads conditions with AND or nothing between them. A list without any condition is an error,
// because it would select everything.
func (p *freeParser) all(field string) Free {
	var kids []Free
	p.blanks()
	start := p.at
	for asked := false; ; {
		if p.over() || strings.HasPrefix(p.src[p.at:], "||") || p.word("OR") {
			if asked {
				p.fail(p.at, "something behind AND")
			}
			break
		}
		kids = append(kids, p.one(field)...)
		asked = p.operator("AND", "&&")
	}
	if len(kids) == 0 {
		p.fail(start, "a word with letters or digits, or * for everything")
	}
	kids = slices.DeleteFunc(kids, func(f Free) bool { return f.Kind == FreeAll && len(f.Kids) == 0 })
	if len(kids) == 1 {
		return kids[0]
	}
	return Free{Kind: FreeAll, Kids: kids}
}

// word reports whether a word is next, without taking it.
func (p *freeParser) word(w string) bool {
	at := p.at
	ok := p.operator(w)
	p.at = at
	return ok
}

// one reads a condition; what is only signs gives none.
func (p *freeParser) one(field string) []Free {
	start := p.at
	switch c := p.src[p.at]; {
	case p.operator("NOT"), (c == '-' || c == '!') && p.at+1 < len(p.src) && !blank(p.src[p.at+1]):
		if p.at == start {
			p.at++
		}
		if p.over() {
			p.fail(p.at, "something behind NOT")
			return nil
		}
		if not := p.one(field); len(not) == 1 {
			return []Free{{Kind: FreeNot, Kids: not}}
		}
		return nil
	case c == '+' && p.at+1 < len(p.src) && !blank(p.src[p.at+1]):
		p.at++
		return p.one(field)
	case c == '(':
		return []Free{p.group(field)}
	case c == '"':
		return p.leaf(field, start, p.quoted())
	}
	name, text := p.text()
	if name == "" {
		return p.leaf(field, start, text)
	}
	if p.at == len(p.src) || blank(p.src[p.at]) {
		p.fail(p.at, "a value of the field "+name+", or the text in quotes")
		return nil
	}
	switch p.src[p.at] {
	case '(':
		return []Free{p.group(name)}
	case '"':
		return p.leaf(name, start, p.quoted())
	case '[', '{', '<', '>':
		p.fail(p.at, "a value; ranges are told by the query, as "+name+" > 5")
		return nil
	}
	from := p.at
	p.at = p.end(from)
	return p.leaf(name, start, p.plain(from, p.src[from:p.at]))
}

func (p *freeParser) group(field string) Free {
	if p.depth++; p.depth > MaxDepth {
		p.fail(p.at, "fewer parentheses within each other")
		return Free{}
	}
	open := p.at
	p.at++
	f := p.either(field)
	if p.err == nil && p.at == len(p.src) {
		p.fail(open, "a ) for this (, or the text in quotes")
	}
	p.at = min(p.at+1, len(p.src))
	p.depth--
	return f
}

func (p *freeParser) quoted() string {
	length := strings.IndexByte(p.src[p.at+1:], '"')
	if length < 0 {
		p.fail(p.at, "a quote at the end of the phrase")
		return ""
	}
	text := p.src[p.at+1 : p.at+1+length]
	p.at += length + 2
	return text
}

// text takes a word, or the name of a field with the colon behind it.
func (p *freeParser) text() (field, text string) {
	from := p.at
	end := p.end(from)
	for i := from; i < end; i++ {
		c := p.src[i]
		switch {
		case c == ':' && i > from && !strings.HasPrefix(p.src[i:], "://"):
			p.at = i + 1
			return p.src[from:i], ""
		case c >= 'a' && c <= 'z', c >= 'A' && c <= 'Z', i > from && (c >= '0' && c <= '9' || c == '_' || c == '.'):
			continue
		}
		break
	}
	p.at = end
	if p.src[from:end] == "*:*" {
		return "", "*"
	}
	return "", p.plain(from, p.src[from:end])
}

// end is where the word ends that begins at from.
func (p *freeParser) end(from int) int {
	for i := from; i < len(p.src); i++ {
		if c := p.src[i]; blank(c) || c == '"' || c == ')' && p.depth > 0 {
			return i
		}
	}
	return len(p.src)
}

// plain refuses words with signs that mean something there and nothing here.
func (p *freeParser) plain(at int, word string) string {
	for i := 1; i < len(word); i++ {
		before := letter(word[i-1], true)
		switch {
		case word[i-1] == '\\', !before:
		case word[i] == '?' && i+1 < len(word):
			p.fail(at+i, "* for any letters, or the text in quotes, as ? is not known")
		case (word[i] == '~' || word[i] == '^') && strings.Trim(word[i+1:], "0123456789.") == "":
			p.fail(at+i, "the word without ~ and ^, which are not known, or in quotes")
		}
	}
	return word
}

// leaf is the condition that words are found, anywhere or in a field.
func (p *freeParser) leaf(field string, at int, text string) []Free {
	if field != "" {
		value := Value{At: at, Text: text, Parts: strings.Split(text, "*")}
		return []Free{{Kind: FreeField, Field: Node{Op: Equal, At: at, Field: field, Values: []Value{value}}}}
	}
	if text != "" && strings.Trim(text, "*") == "" {
		return []Free{{Kind: FreeAll}}
	}
	phrase := phraseOf(text)
	if phrase.Empty() {
		return nil
	}
	if p.words += len(phrase.words); p.words > MaxWords {
		p.fail(at, "at most 64 words")
	}
	return []Free{{Kind: FreeWords, Phrase: phrase}}
}
