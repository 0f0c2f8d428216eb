package charset

import (
	"bytes"
	"encoding/json"
	"mime"
	"regexp"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/unicode"
)

// Guess converts a body from another program to UTF-8. It takes the encoding from a byte order mark, the
// content type, a declaration in the text, or the bytes themselves, in this order. Undeclared text that is
// not UTF-8 is decoded as windows-1252. If the body may be binary, invalid bytes are replaced.
func Guess(contentType string, body []byte) []byte {
	media, parameters, _ := mime.ParseMediaType(contentType) // an invalid content type is ignored
	told, isText := named(parameters["charset"]), textual(media)
	if rest, ok := bytes.CutPrefix(body, []byte(byteOrderMark)); ok {
		return decoded(unicode.UTF8, rest)
	}
	if e := wide(body); e != nil && (isText || told != nil) {
		return decoded(e, body)
	}
	// A body that is already valid JSON is not UTF-16 or UTF-32.
	if told != nil && !(isWide(told) && json.Valid(body)) {
		return decoded(told, body)
	}
	if !isText || utf8.Valid(body) {
		return bytes.ToValidUTF8(body, []byte(unreadable))
	}
	own := named(declared(body))
	if own == nil || isWide(own) {
		own = charmap.Windows1252
	}
	return decoded(own, body)
}

// textual reports whether a media type is text. A body without a media type may be text.
func textual(media string) bool {
	return media == "" || strings.HasPrefix(media, "text/") || strings.HasSuffix(media, "json") || strings.HasSuffix(media, "xml") ||
		strings.HasSuffix(media, "javascript") || strings.HasSuffix(media, "yaml") || media == "application/x-www-form-urlencoded"
}

// ownCharset matches the encoding declaration of an XML or HTML document.
var ownCharset = regexp.MustCompile(`(?i)^\s*<\?xml[^>]*encoding\s*=\s*["']([\w.:-]+)|<meta[^>]+charset\s*=\s*["']?([\w.:-]+)`)

// declaredWithin is the number of leading bytes that are searched for an encoding declaration.
const declaredWithin = 1024

func declared(body []byte) string {
	m := ownCharset.FindSubmatch(body[:min(len(body), declaredWithin)])
	if m == nil {
		return ""
	}
	return string(m[1]) + string(m[2])
}

func decoded(e encoding.Encoding, body []byte) []byte {
	out, err := e.NewDecoder().Bytes(body)
	if err != nil {
		out = body
	}
	return bytes.ToValidUTF8(out, []byte(unreadable))
}
