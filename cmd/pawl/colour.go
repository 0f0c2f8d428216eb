package main

import (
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

// wantsColour reports whether a person reads w on a terminal that knows colours.
func wantsColour(w io.Writer) bool { return knowsEscapes(w) && os.Getenv("NO_COLOR") == "" }

// knowsEscapes reports whether w is a terminal that obeys escape sequences. Of the consoles of
// Windows only Windows Terminal does so without being asked.
func knowsEscapes(w io.Writer) bool {
	return onTerminal(w) && os.Getenv("TERM") != "dumb" &&
		(runtime.GOOS != "windows" || os.Getenv("WT_SESSION") != "")
}

var (
	capitals = regexp.MustCompile(`\b[A-Z_]{6,}\b`)
	// statusColours are red, green, yellow and cyan as terminals number them. PAUSED and SCHEDULED have
	// none, as columns are called so too.
	statusColours = map[string]int{
		"FAILED": 31, "FAILED_WITH_TERMINAL_ERROR": 31, "TIMED_OUT": 31, "COMPLETED": 32,
		"COMPLETED_WITH_ERRORS": 33, "TERMINATED": 33, "CANCELED": 33, "RUNNING": 36, "IN_PROGRESS": 36,
	}
)

// colourStatuses is for text whose columns are aligned already.
func colourStatuses(text []byte) []byte {
	return capitals.ReplaceAllFunc(text, func(word []byte) []byte {
		if colour, ok := statusColours[string(word)]; ok {
			return fmt.Appendf(nil, "\x1b[%dm%s\x1b[0m", colour, word)
		}
		return word
	})
}
