package query

import (
	"iter"
	"strings"
	"unicode/utf8"
)

// Match reports whether text has the parts in order, with anything between them: the
// first at its beginning and the last at its end.
func Match(parts []string, text string) bool {
	if len(parts) == 1 {
		return text == parts[0]
	}
	first, last := parts[0], parts[len(parts)-1]
	if len(text) < len(first)+len(last) || !strings.HasPrefix(text, first) || !strings.HasSuffix(text, last) {
		return false
	}
	text = text[len(first) : len(text)-len(last)]
	for _, part := range parts[1 : len(parts)-1] {
		i := strings.Index(text, part)
		if i < 0 {
			return false
		}
		text = text[i+len(part):]
	}
	return true
}

// MaxWords bounds the words of a free text; further ones are an error.
const MaxWords = 64

// Phrase is words that have to follow each other. They are compared as Fold writes them; a word with wildcards matches as Match does.
type Phrase struct{ words [][]string }

// PhraseOf reads a text as one phrase, its stars being wildcards within words.
func PhraseOf(text string) Phrase { return phraseOf(text) }

func phraseOf(text string) Phrase {
	var p Phrase
	for text != "" {
		var word string
		word, text = nextWord(text, true)
		if strings.Trim(word, "*") != "" {
			p.words = append(p.words, strings.Split(Fold(word), "*"))
		}
	}
	return p
}

// Len returns the number of words.
func (p Phrase) Len() int { return len(p.words) }

// Empty reports whether the phrase has no words; it is then in no text.
func (p Phrase) Empty() bool { return len(p.words) == 0 }

// In reports whether text has the phrase.
func (p Phrase) In(text string) bool {
	for text != "" && len(p.words) > 0 {
		var word string
		word, text = nextWord(text, false)
		if word != "" && p.mayBegin(word[0]) && Match(p.words[0], Fold(word)) && p.follows(text) {
			return true
		}
	}
	return false
}

// mayBegin spares most words their folding: bit 5 is all that cases of ASCII differ in.
func (p Phrase) mayBegin(c byte) bool {
	first := p.words[0][0]
	return first == "" || c >= utf8.RuneSelf || first[0] >= utf8.RuneSelf || c|0x20 == first[0]|0x20
}

func (p Phrase) follows(rest string) bool {
	for _, want := range p.words[1:] {
		word := ""
		for word == "" && rest != "" {
			word, rest = nextWord(rest, false)
		}
		if word == "" || !Match(want, Fold(word)) {
			return false
		}
	}
	return true
}

// nextWord cuts the first run of letters and digits off a text, of any script. It is empty
// when only other characters were left.
func nextWord(text string, wild bool) (word, rest string) {
	start := 0
	for start < len(text) {
		size, in, single := character(text[start:], wild)
		if single {
			return text[start : start+size], text[start+size:]
		}
		if in {
			break
		}
		start += size
	}
	end := start
	for end < len(text) && text[end] < utf8.RuneSelf && letter(text[end], wild) {
		end++
	}
	for end < len(text) {
		size, in, single := character(text[end:], wild)
		if !in || single {
			break
		}
		end += size
	}
	return text[start:end], text[end:]
}

// character tells of the first character of a text its size, and whether it is part of a
// word or one by itself.
func character(text string, wild bool) (size int, in, single bool) {
	if c := text[0]; c < utf8.RuneSelf {
		return 1, letter(c, wild), false
	}
	r, size := utf8.DecodeRuneInString(text)
	if alone(r) {
		return size, true, true
	}
	return size, !parted(r), false
}

func letter(c byte, wild bool) bool {
	return c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' || c >= '0' && c <= '9' || c >= utf8.RuneSelf || c == '_' || wild && c == '*'
}

// NextWord appends the next word of a text, as Fold writes it, and gives what follows. Nothing is
// appended when there is none left.
func NextWord(dst []byte, text string) (word []byte, rest string) {
	i := 0
	for i < len(text) && text[i] < utf8.RuneSelf && foldedASCII[text[i]] == 0 {
		i++
	}
	for word = dst; i < len(text) && foldedASCII[text[i]] != 0; i++ {
		word = append(word, foldedASCII[text[i]])
	}
	if i == len(text) || text[i] < utf8.RuneSelf {
		return word, text[i:]
	}
	next, rest := nextWord(text, false)
	return append(dst, Fold(next)...), rest
}

// foldedASCII has what Fold makes of the ASCII in words, and 0 for all other bytes.
var foldedASCII = func() (table [256]byte) {
	for c := range byte(utf8.RuneSelf) {
		if letter(c, false) {
			table[c] = Fold(string(rune(c)))[0]
		}
	}
	return table
}()

// Whole gives the words that a text with the phrase has as they are: those without wildcards.
func (p Phrase) Whole() iter.Seq[string] {
	return func(yield func(string) bool) {
		for _, parts := range p.words {
			if len(parts) == 1 && !yield(parts[0]) {
				return
			}
		}
	}
}
