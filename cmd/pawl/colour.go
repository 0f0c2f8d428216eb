package main

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"regexp"
	"runtime"

	"golang.org/x/term"
)

func onTerminal(w io.Writer) bool {
	f, ok := bare(w).(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}

// wantsColour reports whether w is a terminal that supports colours, and NO_COLOR is unset.
func wantsColour(w io.Writer) bool { return knowsEscapes(w) && os.Getenv("NO_COLOR") == "" }

// knowsEscapes reports whether w is a terminal that supports escape sequences. On Windows, only Windows
// Terminal supports them by default.
func knowsEscapes(w io.Writer) bool {
	return onTerminal(w) && os.Getenv("TERM") != "dumb" &&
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
