package redact

import (
	"html"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// encoding is one way to escape characters.
type encoding struct {
	// triggers are the ASCII characters that can start an escape sequence.
	triggers string
	// unescape decodes the sequence at the start of s. It returns size 0 if there is none.
	unescape func(s string) (decoded string, size int)
}

var encodings = []encoding{
	{"%", unescapePercent},
	{"%+", unescapePercent}, // in a query, + stands for a space
	{`\`, unescapeBackslash},
	{"&", unescapeEntity},
	{`"'`, unescapeQuote},
}

// walk calls f for consecutive pieces of text: literal runs, and escape sequences with their values.
func (e encoding) walk(text string, f func(raw, decoded string)) {
	for text != "" {
		size := strings.IndexAny(text, e.triggers)
		if size < 0 {
			size = len(text)
		}
		decoded := text[:size]
		if size == 0 {
			if decoded, size = e.unescape(text); size == 0 {
				decoded, size = text[:1], 1
			}
		}
		f(text[:size], decoded)
		text = text[size:]
	}
}

// decode removes one layer of the encoding.
func (e encoding) decode(text string) (decoded string, changed bool) {
	if !strings.ContainsAny(text, e.triggers) {
		return text, false
	}
	var b strings.Builder
	b.Grow(len(text))
	e.walk(text, func(_, piece string) { b.WriteString(piece) })
	return b.String(), b.String() != text
}

// locate translates sorted, disjoint spans of the decoded text to spans of text, in place.
func (e encoding) locate(text string, spans []span) []span {
	if len(spans) == 0 {
		return nil
	}
	from, to, begins, ends := 0, 0, 0, 0
	e.walk(text, func(raw, decoded string) {
		literal := raw == decoded
		for ; begins < len(spans) && spans[begins].begin < to+len(decoded); begins++ {
			if sp := &spans[begins]; literal {
				sp.begin += from - to
			} else {
				sp.begin = from
			}
		}
		for ; ends < begins && spans[ends].end <= to+len(decoded); ends++ {
			if sp := &spans[ends]; literal {
				sp.end += from - to
			} else {
				sp.end = from + len(raw)
			}
		}
		from, to = from+len(raw), to+len(decoded)
	})
	return spans
}

// hexAt parses the given number of hexadecimal digits after prefix.
func hexAt(s, prefix string, digits int) (rune, bool) {
	s, ok := strings.CutPrefix(s, prefix)
	if !ok || len(s) < digits {
		return 0, false
	}
	n, err := strconv.ParseUint(s[:digits], 16, 31)
	return rune(n), err == nil
}

func unescapePercent(s string) (string, int) {
	if s[0] == '+' {
		return " ", 1
	}
	if b, ok := hexAt(s, "%", 2); ok {
		return string([]byte{byte(b)}), 3
	}
	return "", 0
}

// unescapeBackslash decodes the escapes of JSON, Go, Python, shells and regular expressions.
func unescapeBackslash(s string) (string, int) {
	if r, ok := hexAt(s, `\u`, 4); ok {
		if low, ok := hexAt(s[6:], `\u`, 4); ok && utf16.IsSurrogate(r) {
			return string(utf16.DecodeRune(r, low)), 12
		}
		return string(r), 6
	}
	if r, multibyte, tail, err := strconv.UnquoteChar(s, 0); err == nil {
		if multibyte {
			return string(r), len(s) - len(tail)
		}
		return string([]byte{byte(r)}), len(s) - len(tail)
	}
	if len(s) > 1 && s[1] < utf8.RuneSelf {
		return s[1:2], 2
	}
	return "", 0
}

// maxEntity is the length of the longest HTML entity that is decoded.
const maxEntity = 12

func unescapeEntity(s string) (string, int) {
	size := strings.IndexByte(s[:min(len(s), maxEntity)], ';') + 1
	if size == 0 || strings.Contains(s[1:size], "&") {
		return "", 0
	}
	return html.UnescapeString(s[:size]), size
}

// unescapeQuote decodes the doubled quotes of SQL, CSV and YAML, and a shell's quoted apostrophe.
func unescapeQuote(s string) (string, int) {
	for _, quoted := range []string{`'\''`, `'"'"'`, `''`, `""`} {
		if strings.HasPrefix(s, quoted) {
			return s[:1], len(quoted)
		}
	}
	return "", 0
}
