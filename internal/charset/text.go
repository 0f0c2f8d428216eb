package charset

import (
	"bytes"
	"errors"
	"fmt"
	"mime"
	"unicode/utf8"
)

const (
	byteOrderMark = "\uFEFF"
	// unreadable is the replacement character that decoders emit for invalid input.
	unreadable = "\uFFFD"
)

var errTorn = errors.New("the text is in UTF-16 or UTF-32 and ends within a character, or has half of one: save it as UTF-8")

// Text converts a text file to UTF-8 without a byte order mark. It accepts UTF-8, and UTF-16 and UTF-32 as
// Windows writes them, with or without a mark. Other encodings cannot be distinguished from each other, so
// Text rejects them with an error that names the offending line.
func Text(src []byte) ([]byte, error) {
	if e := wide(src); e != nil {
		text, err := e.NewDecoder().Bytes(src)
		if err != nil || bytes.Contains(text, []byte(unreadable)) {
			return nil, errTorn
		}
		src = text
	}
	for bytes.HasPrefix(src, []byte(byteOrderMark)) {
		src = src[len(byteOrderMark):]
	}
	if utf8.Valid(src) {
		return src, nil
	}
	at := 0
	for {
		r, size := utf8.DecodeRune(src[at:])
		if r == utf8.RuneError && size <= 1 {
			break
		}
		at += size
	}
	line := 1 + bytes.Count(src[:at], []byte{'\n'})
	return nil, fmt.Errorf("line %d: the byte 0x%02X is no UTF-8: save the text as UTF-8, not as ANSI or Windows-1252", line, src[at])
}

// Sent converts a request body to UTF-8. The Content-Type may name an encoding, but many clients name one
// and send UTF-8 anyway, so Sent tries UTF-8 first.
func Sent(src []byte, contentType string) ([]byte, error) {
	text, err := Text(src)
	if err == nil {
		return text, nil
	}
	_, params, _ := mime.ParseMediaType(contentType) // an invalid content type names no encoding
	if e := named(params["charset"]); e != nil && !isWide(e) {
		if text, fault := e.NewDecoder().Bytes(src); fault == nil && !bytes.Contains(text, []byte(unreadable)) {
			return text, nil
		}
	}
	return nil, err
}
