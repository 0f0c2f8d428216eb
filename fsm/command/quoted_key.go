package command

import "strings"

// The header Idempotency-Key may hold its key in quotes, as a string of a structured field (RFC 8941). The execution
// stores the key without the quotes, and records that it had them. Other clients can then use either spelling.

// QuotedKeys is the State version from which a key in quotes finds the execution that such a header has started.
const QuotedKeys = Version19

var featureQuotedKeys = &Feature{QuotedKeys, "a start can record the quotes of its key only after all nodes are upgraded"}

// UnquoteKey returns the content of a key in quotes. It returns false unless the key is a valid, non-empty string of a
// structured field.
func UnquoteKey(key string) (string, bool) {
	if len(key) < len(`"k"`) || key[0] != '"' || strings.ContainsFunc(key, func(r rune) bool { return r < ' ' || r > '~' }) {
		return "", false
	}
	plain := strings.NewReplacer(`\"`, `"`, `\\`, `\`).Replace(key[1 : len(key)-1])
	return plain, QuoteKey(plain) == key
}

// QuoteKey is the inverse of UnquoteKey.
func QuoteKey(plain string) string {
	return Join(`"`, strings.ReplaceAll(strings.ReplaceAll(plain, `\`, `\\`), `"`, `\"`), `"`)
}
