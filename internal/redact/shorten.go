package redact

import "strings"

// Shorten returns s as valid UTF-8 of at most limit bytes; limit is at least 3. It replaces the middle
// of a longer text with an ellipsis, because the cause of an error is usually at its start or its end.
// Mask a text before you shorten it.
func Shorten(s string, limit int) string {
	const ellipsis = "…"
	s = strings.ToValidUTF8(s, "\uFFFD")
	if len(s) <= limit {
		return s
	}
	tail := (limit - len(ellipsis)) / 2
	head := limit - len(ellipsis) - tail
	return strings.ToValidUTF8(s[:head], "") + ellipsis + strings.ToValidUTF8(s[len(s)-tail:], "")
}
