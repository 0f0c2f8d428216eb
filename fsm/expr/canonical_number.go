package expr

import (
	"bytes"
	"strconv"
)

// CanonicalNumbers returns a copy of valid JSON in which equal numbers have equal text. Languages format a number
// differently, for example as 5.0 or 5, and as 1e-05 or 0.00001. No digit is rounded.
func CanonicalNumbers(text []byte) []byte {
	out := make([]byte, 0, len(text))
	var quoted, escaped bool
	for len(text) > 0 {
		switch c := text[0]; {
		case quoted:
			quoted, escaped = escaped || c != '"', !escaped && c == '\\'
		case c == '-' || '0' <= c && c <= '9':
			rest := bytes.TrimLeft(text, "0123456789+-.eE")
			out, text = appendCanonicalNumber(out, text[:len(text)-len(rest)]), rest
			continue
		default:
			quoted = c == '"'
		}
		out, text = append(out, text[0]), text[1:]
	}
	return out
}

// appendCanonicalNumber appends the significant digits of a number, and its exponent unless that is 0.
func appendCanonicalNumber(out, number []byte) []byte {
	mantissa, negative := bytes.CutPrefix(number, []byte("-"))
	var exponent int64
	if i := bytes.IndexAny(mantissa, "eE"); i >= 0 {
		var err error
		if exponent, err = strconv.ParseInt(string(mantissa[i+1:]), 10, 32); err != nil {
			return append(out, number...) // A number with such an exponent keeps its text.
		}
		mantissa = mantissa[:i]
	}
	whole, fraction, _ := bytes.Cut(mantissa, []byte("."))
	digits := bytes.TrimLeft(append(whole[:len(whole):len(whole)], fraction...), "0")
	significant := bytes.TrimRight(digits, "0")
	if len(significant) == 0 {
		return append(out, '0')
	}
	if negative {
		out = append(out, '-')
	}
	out = append(out, significant...)
	if exponent += int64(len(digits) - len(significant) - len(fraction)); exponent != 0 {
		out = strconv.AppendInt(append(out, 'e'), exponent, 10)
	}
	return out
}
