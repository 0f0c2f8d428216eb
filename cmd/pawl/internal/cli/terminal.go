package cli

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"regexp"
	"runtime"
	"sync"
	"unicode"
	"unicode/utf8"

	"golang.org/x/term"
)

// Screen is the writer to which commands print. Much of the output is untrusted, because it comes from workers,
// definitions and callers. Screen therefore escapes terminal control characters and bidirectional overrides. It uses
// the escapes of JSON, so a document keeps its meaning. Line breaks, tabs and the letters of all languages are
// unchanged.
type Screen struct {
	To     io.Writer
	colour bool // statuses get one; set before anything is written

	mu   sync.Mutex
	rest []byte // the beginning of a character whose end is still to come
}

// Write prints p. It may keep the last bytes until more comes.
func (s *Screen) Write(p []byte) (int, error) {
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
	if _, err := s.To.Write(shown); err != nil {
		return 0, err
	}
	return len(p), nil
}

// Unfiltered returns the writer that a Screen wraps, or w itself if it is not a Screen. Use it only for trusted output.
func Unfiltered(w io.Writer) io.Writer {
	if s, ok := w.(suggestionWriter); ok {
		w = s.to
	}
	if s, ok := w.(*Screen); ok {
		return s.To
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

// Visible returns a text as a Screen shows it, so that its width can be measured.
func Visible(s string) string {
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

// IsTerminal reports whether w writes to a terminal.
func IsTerminal(w io.Writer) bool {
	f, ok := Unfiltered(w).(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}

// wantsColour reports whether w is a terminal that supports colours, and NO_COLOR is unset.
func wantsColour(w io.Writer) bool { return SupportsEscapes(w) && os.Getenv("NO_COLOR") == "" }

// SupportsEscapes reports whether w is a terminal that supports escape sequences. On Windows, only Windows
// Terminal supports them by default.
func SupportsEscapes(w io.Writer) bool {
	return IsTerminal(w) && os.Getenv("TERM") != "dumb" &&
		(runtime.GOOS != "windows" || os.Getenv("WT_SESSION") != "")
}

var (
	capitals = regexp.MustCompile(`\b[A-Z_]{6,}\b`)
	// statusColours maps statuses to the ANSI codes of red, green, yellow and cyan. PAUSED and SCHEDULED
	// have no colour, because they are also column headings.
	statusColours = map[string]int{
		"FAILED": 31, "FAILED_WITH_TERMINAL_ERROR": 31, "TIMED_OUT": 31, "COMPLETED": 32,
		"COMPLETED_WITH_ERRORS": 33, "TERMINATED": 33, "CANCELED": 33, "RUNNING": 36, "IN_PROGRESS": 36,
	}
)

// colourStatuses colours the statuses in text. The columns must already be aligned.
func colourStatuses(text []byte) []byte {
	if heading := []byte("RUNNING  WAITING"); bytes.Contains(text, heading) { // column headings of the tables of policies
		parts := bytes.Split(text, heading)
		for i, part := range parts {
			parts[i] = colourStatuses(part)
		}
		return bytes.Join(parts, heading)
	}
	return capitals.ReplaceAllFunc(text, func(word []byte) []byte {
		if colour, ok := statusColours[string(word)]; ok {
			return fmt.Appendf(nil, "\x1b[%dm%s\x1b[0m", colour, word)
		}
		return word
	})
}
