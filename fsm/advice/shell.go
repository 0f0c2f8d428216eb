package advice

import (
	"strings"
	"unicode/utf8"
)

// plainCharacters have no special meaning in any position of a word.
const plainCharacters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_./:,@+-"

// shellWord returns s as one word of a shell. It uses the escapes of $'…' only for text that a reader could not copy.
// A shell without that syntax then passes other text, but still runs none of it.
func shellWord(s string) string {
	switch {
	case s != "" && strings.Trim(s, plainCharacters) == "":
		return s
	case !strings.ContainsFunc(s, needsEscape):
		return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'"
	}
	const digits = "0123456789abcdef"
	word := []byte("$'")
	for len(s) > 0 {
		r, size := utf8.DecodeRuneInString(s)
		for _, b := range []byte(s[:size]) {
			if needsEscape(r) || r == '\'' || r == '\\' {
				word = append(word, '\\', 'x', digits[b>>4], digits[b&0xf])
			} else {
				word = append(word, b)
			}
		}
		s = s[size:]
	}
	return string(append(word, '\''))
}

// needsEscape reports whether r is invalid, controls a terminal or the direction of text, or would end an excerpt.
func needsEscape(r rune) bool {
	return r < ' ' || r == '`' || r >= 0x7f && r <= 0x9f || r == 0x61c || r == 0x200e || r == 0x200f ||
		r >= 0x2028 && r <= 0x202e || r >= 0x2066 && r <= 0x2069 || r == utf8.RuneError
}
