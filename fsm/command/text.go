package command

import (
	"strconv"
	"strings"
)

// Join concatenates strings. The state machine avoids fmt, whose output may change between Go releases.
func Join(parts ...string) string {
	n := 0
	for _, p := range parts {
		n += len(p)
	}
	b := make([]byte, 0, n)
	for _, p := range parts {
		b = append(b, p...)
	}
	return string(b)
}

// Quote encloses a name in double quotes, without escaping it.
func Quote(name string) string { return Join(`"`, name, `"`) }

// VersionedName returns "NAME version N", or only the name if version is 0.
func VersionedName(name string, version int32) string {
	if version == 0 {
		return name
	}
	return Join(name, " version ", Itoa(int64(version)))
}

func joinTexts[T ~string](list []T) string {
	texts := make([]string, len(list))
	for i, text := range list {
		texts[i] = string(text)
	}
	return strings.Join(texts, ",")
}

// Truncate shortens a text to at most MaxReason bytes.
func Truncate(reason string) string { return TruncateTo(reason, MaxReason) }

// TruncateTo shortens a text to at most n bytes, without splitting a UTF-8 character.
func TruncateTo(reason string, n int) string {
	if len(reason) <= n {
		return reason
	}
	for n > 0 && reason[n]&0xc0 == 0x80 { // not inside a character
		n--
	}
	return reason[:n]
}

// TrimBlanks removes leading and trailing spaces, but no other white space.
func TrimBlanks(s string) string {
	for len(s) > 0 && s[0] == ' ' {
		s = s[1:]
	}
	for len(s) > 0 && s[len(s)-1] == ' ' {
		s = s[:len(s)-1]
	}
	return s
}

// Itoa returns n in decimal.
func Itoa(n int64) string { return strconv.FormatInt(n, 10) }

// AppendInt appends n to b in decimal.
func AppendInt(b []byte, n int64) []byte { return strconv.AppendInt(b, n, 10) }

// Atoi reads an integer token.
func Atoi(b []byte) (int64, bool) {
	n, err := strconv.ParseInt(string(b), 10, 64)
	return n, err == nil
}
