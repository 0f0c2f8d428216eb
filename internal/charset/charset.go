// Package charset converts text to UTF-8 from the encoding in which it was saved or sent. Text and Sent
// reject input that they cannot decode with certainty, and report the position. Guess decodes the output
// of other programs on a best-effort basis. All functions are safe for concurrent use.
package charset

import (
	"fmt"
	"strings"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/htmlindex"
	"golang.org/x/text/encoding/ianaindex"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/encoding/unicode/utf32"
)

// named returns the encoding with a WHATWG or IANA name, or nil if the name is unknown.
func named(name string) encoding.Encoding {
	name = strings.ToLower(strings.Trim(name, " \t\"'"))
	switch name {
	case "":
		return nil
	case "utf-16": // big-endian unless a byte order mark says otherwise
		return unicode.UTF16(unicode.BigEndian, unicode.UseBOM)
	case "utf-32", "utf-32be":
		return utf32.UTF32(utf32.BigEndian, utf32.UseBOM)
	case "utf-32le":
		return utf32.UTF32(utf32.LittleEndian, utf32.UseBOM)
	case "latin-1", "latin_1":
		return charmap.Windows1252
	case "utf8mb4":
		return unicode.UTF8
	}
	if e, err := htmlindex.Get(name); err == nil {
		return e
	}
	e, _ := ianaindex.IANA.Encoding(name) // nil for an unknown name
	return e
}

func isWide(e encoding.Encoding) bool {
	name := strings.ToUpper(fmt.Sprint(e))
	return strings.HasPrefix(name, "UTF-16") || strings.HasPrefix(name, "UTF-32")
}

// wide detects UTF-16 and UTF-32 by the byte order mark, or by the zero bytes next to each ASCII
// character, which UTF-8 text never has. It returns nil for all other encodings.
func wide(text []byte) encoding.Encoding {
	if len(text) < 2 {
		return nil
	}
	long := len(text) >= 4
	var b [4]byte
	copy(b[:], text)
	switch {
	case long && (b == [4]byte{0, 0, 0xFE, 0xFF} || b[0] == 0 && b[1] == 0 && b[2] == 0 && b[3] != 0):
		return utf32.UTF32(utf32.BigEndian, utf32.UseBOM)
	case long && (b == [4]byte{0xFF, 0xFE, 0, 0} || b[0] != 0 && b[1] == 0 && b[2] == 0 && b[3] == 0):
		return utf32.UTF32(utf32.LittleEndian, utf32.UseBOM)
	case b[0] == 0xFE && b[1] == 0xFF, b[0] == 0 && b[1] != 0:
		return unicode.UTF16(unicode.BigEndian, unicode.UseBOM)
	case b[0] == 0xFF && b[1] == 0xFE, b[0] != 0 && b[1] == 0:
		return unicode.UTF16(unicode.LittleEndian, unicode.UseBOM)
	}
	return nil
}
