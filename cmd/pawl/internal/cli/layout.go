package cli

import (
	"io"
	"os"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/spf13/cobra"
	"golang.org/x/term"
)

const (
	// HelpWidth is the line length of help texts.
	HelpWidth = 80
	// ColumnGap is the number of spaces between columns.
	ColumnGap = 2
	// minLastColumn is the width that a fitted table reserves for its last column.
	minLastColumn = 24
)

// TerminalWidth returns the number of columns of the terminal behind w, or 0 if w is not a terminal.
func TerminalWidth(w io.Writer) int {
	f, ok := Unfiltered(w).(*os.File)
	if !ok {
		return 0
	}
	width, _, err := term.GetSize(int(f.Fd()))
	if err != nil {
		return 0
	}
	return width
}

// Wrap breaks a text between words so that it fits a width, and indents all lines but the first.
// The first line is assumed to begin at the indent. A width of 0 leaves the text on one line.
func Wrap(text string, indent, width int) string {
	var b strings.Builder
	column := indent
	for i, word := range strings.Fields(text) {
		n := utf8.RuneCountInString(word)
		if i > 0 && width > 0 && column+1+n > width {
			b.WriteString("\n" + strings.Repeat(" ", indent))
			column = indent
		} else if i > 0 {
			b.WriteByte(' ')
			column++
		}
		b.WriteString(word)
		column += n
	}
	return b.String()
}

// WrapFlagHelp makes the help wrap the descriptions of flags at the width of the terminal.
func WrapFlagHelp(root *cobra.Command) {
	root.SetUsageTemplate(strings.ReplaceAll(root.UsageTemplate(), ".FlagUsages ", ".FlagUsagesWrapped (terminalWidth) "))
}

func init() { cobra.AddTemplateFunc("terminalWidth", func() int { return TerminalWidth(os.Stdout) }) }

// PrintFitted prints rows, of which the first is the header. On a terminal it makes them fit: it omits
// optional columns that are empty, then more of them in the given order, and shortens the last column.
func PrintFitted(out io.Writer, rows [][]string, optional ...string) error {
	if width := TerminalWidth(out); width > 0 {
		rows = fitColumns(rows, width, optional)
	}
	t := NewTable(out, rows[0]...)
	for _, row := range rows[1:] {
		t.WideRow(row...)
	}
	return t.Flush()
}

func fitColumns(rows [][]string, width int, optional []string) [][]string {
	omit := func(name string) {
		if at := slices.Index(rows[0], name); at >= 0 {
			for i := range rows {
				rows[i] = slices.Delete(rows[i], at, at+1)
			}
		}
	}
	for _, name := range optional {
		if at := slices.Index(rows[0], name); len(rows) > 1 && columnWidth(rows[1:], at) == 0 {
			omit(name)
		}
	}
	// room returns the width that is left for the last column.
	room := func() int {
		left := width
		for at := range len(rows[0]) - 1 {
			left -= columnWidth(rows, at) + ColumnGap
		}
		return left
	}
	for _, name := range optional {
		last := len(rows[0]) - 1
		if room() < min(minLastColumn, columnWidth(rows, last)) && name != rows[0][last] {
			omit(name)
		}
	}
	last, left := len(rows[0])-1, max(room(), minLastColumn/2)
	for _, row := range rows {
		row[last] = CutLine(row[last], left)
	}
	return rows
}

func columnWidth(rows [][]string, at int) (width int) {
	for _, row := range rows {
		width = max(width, utf8.RuneCountInString(OneLine(row[at])))
	}
	return width
}
