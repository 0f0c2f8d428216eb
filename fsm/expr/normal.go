package expr

import (
	"bytes"
	"slices"
	"strings"
	"unicode/utf16"
)

// Normal returns raw, which Check has accepted, with all strings in one form, so that two
// spellings of a text are the same bytes: letters stand for themselves, and an escape is
// left where JSON asks for one, and for half of a surrogate pair. Numbers, blanks and the
// order of members stay as they are. The result is never longer; it is raw itself when
// nothing changes.
func Normal(raw []byte) []byte {
	var out []byte
	done := 0
	for i := 0; i < len(raw); {
		n := bytes.IndexByte(raw[i:], '\\')
		if n < 0 {
			break
		}
		i += n
		end := i + 2
		if end <= len(raw) && raw[i+1] == 'u' {
			end = i + 6
			if r := hex4(raw, i+2); utf16.IsSurrogate(r) && end+6 <= len(raw) && raw[end] == '\\' && raw[end+1] == 'u' &&
				utf16.DecodeRune(r, hex4(raw, end+2)) != '\uFFFD' {
				end += 6
			}
		}
		end = min(end, len(raw))
		var room [16]byte
		text := appendUnquoted(room[:0], raw[i:end])
		short := AppendString(nil, string(text))
		short = short[1 : len(short)-1]
		if !bytes.Equal(short, raw[i:end]) {
			if out == nil {
				out = make([]byte, 0, len(raw))
			}
			out = append(append(out, raw[done:i]...), short...)
			done = end
		}
		i = end
	}
	if out == nil {
		return raw
	}
	return append(out, raw[done:]...)
}

// Keep gives the form in which a payload is kept, for one that Check has accepted: that of
// Canon and of Normal. Texts that mean the same have one, but for blanks and the order of
// members.
func Keep(raw []byte) []byte { return Normal(unique(raw)) }

// Legible gives the texts in a JSON document as people read them: its strings without their
// escapes, characters that cannot be seen as blanks. All else stays.
func Legible(doc string) string {
	if strings.IndexByte(doc, '\\') < 0 {
		return doc
	}
	out := make([]byte, 0, len(doc))
	for from := 0; from < len(doc); {
		n := strings.IndexByte(doc[from:], '\\')
		if n < 0 || from+n+1 == len(doc) {
			out = append(out, doc[from:]...)
			break
		}
		out = append(out, doc[from:from+n]...)
		from += n
		switch end := from + 2; doc[from+1] {
		case '"', '\\', '/':
			out = append(out, doc[from+1])
			from = end
		case 'u':
			end = min(from+6, len(doc))
			out = append(out, mend(string(appendUnquoted(nil, []byte(doc[from:end]))))...)
			from = end
		default:
			out = append(out, ' ')
			from = end
		}
	}
	return string(out)
}

// AppendAlike appends raw, which Check has accepted, so that two texts that mean the same
// give the same bytes: without blanks, members by name, strings as Normal has them, and of
// members with one name the last. Numbers keep their digits.
func AppendAlike(dst, raw []byte) []byte { return appendAlike(dst, unique(trim(raw))) }

func appendAlike(dst, raw []byte) []byte {
	switch KindOf(raw) {
	case String:
		return append(dst, Normal(raw)...)
	case Array:
		open := len(dst)
		for el := range Elements(raw) {
			dst = appendAlike(append(dst, ','), el)
		}
		return closed(dst, open, '[', ']')
	case Map:
		return appendSorted(dst, raw)
	}
	return append(dst, raw...)
}

func appendSorted(dst, obj []byte) []byte {
	type member struct {
		name string
		val  []byte
	}
	list := make([]member, 0, smallObject)
	c, ok := open(obj, '{')
	for ok {
		var key, val []byte
		if key, val, ok = c.next(); ok {
			list = append(list, member{unquote(key), val})
		}
	}
	slices.SortFunc(list, func(a, b member) int { return strings.Compare(a.name, b.name) })
	from := len(dst)
	for _, m := range list {
		dst = appendAlike(append(AppendString(append(dst, ','), m.name), ':'), m.val)
	}
	return closed(dst, from, '{', '}')
}

// closed puts brackets around what follows open, each part of it behind a comma.
func closed(dst []byte, open int, begin, end byte) []byte {
	if len(dst) == open {
		return append(dst, begin, end)
	}
	dst[open] = begin
	return append(dst, end)
}
