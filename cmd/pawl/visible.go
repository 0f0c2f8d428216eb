package main

import (
	"bytes"
	"fmt"
	"io"
	"sync"
	"unicode"
	"unicode/utf8"
)

// screen is where commands print. Much of that others wrote: workers, definitions, callers.
// What would steer a terminal, or turn the direction of its text, is shown as an escape, the
// same as in JSON, so that a document keeps its meaning. Line ends and tabs stay, and so do
// the letters of all languages.
type screen struct {
	to     io.Writer
	colour bool // statuses get one; set before anything is written

	mu   sync.Mutex
	rest []byte // the beginning of a character whose end is still to come
}

// Write prints p. It may keep the last bytes until more comes.
func (s *screen) Write(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	text := p
	if len(s.rest) > 0 {
		text = append(s.rest, p...)
	}
	var shown []byte
	shown, s.rest = escape(text)
	if s.colour {
		shown = colourStatuses(shown)
	}
	if _, err := s.to.Write(shown); err != nil {
		return 0, err
	}
	return len(p), nil
}

// bare is the writer below a screen, for what this program, or a command that the user
// started, writes itself.
func bare(w io.Writer) io.Writer {
	if s, ok := w.(*screen); ok {
		return s.to
	}
	return w
}

// escape gives p as it is shown, and the beginning of a character at its end. Without
// anything to escape it copies nothing.
func escape(p []byte) (shown, rest []byte) {
	from := 0 // what is before it is in shown
	for i := 0; i < len(p); {
		r, n := utf8.DecodeRune(p[i:])
		switch {
		case r == utf8.RuneError && n == 1 && !utf8.FullRune(p[i:]), r == '\r' && i+1 == len(p):
			return join(shown, p[from:i]), bytes.Clone(p[i:])
		case r == utf8.RuneError && n == 1: // a terminal may take a single byte for a control character
			shown = append(append(shown, p[from:i]...), string(utf8.RuneError)...)
			from = i + n
		case r == '\r' && p[i+1] == '\n': // the line end of Windows
		case steers(r):
			shown = fmt.Appendf(append(shown, p[from:i]...), `\u%04x`, r)
			from = i + n
		}
		i += n
	}
	return join(shown, p[from:]), nil
}

func join(a, b []byte) []byte {
	if len(a) == 0 {
		return b
	}
	return append(a, b...)
}

// steers reports whether a character does something to a terminal or to the text around it,
// other than ending a line or being a tab.
func steers(r rune) bool {
	return r != '\n' && r != '\t' && (unicode.IsControl(r) || unicode.Is(unicode.Bidi_Control, r) || r == '\u2028' || r == '\u2029')
}

// visible is a text as it is shown, for where its width counts.
func visible(s string) string {
	shown, rest := escape([]byte(s))
	for _, b := range rest {
		if b == '\r' {
			shown = append(shown, `\u000d`...)
		} else {
			shown = append(shown, string(utf8.RuneError)...)
		}
	}
	return string(shown)
}
