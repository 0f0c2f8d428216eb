package cli

import (
	"bytes"
	"fmt"
	"io"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"
)

// PrintResult prints the result of a command: the message as JSON with -o json, and otherwise the line.
func PrintResult(g *Globals, cmd *cobra.Command, message any, line string) error {
	if g.Answer = message; g.JSON() {
		return PrintJSON(cmd, message)
	}
	_, err := fmt.Fprintln(cmd.OutOrStdout(), line)
	return err
}

// PrintNote prints a line for a person on standard error, so that scripts can consume standard output.
func PrintNote(g *Globals, cmd *cobra.Command, line string) {
	if !g.JSON() {
		fmt.Fprintln(cmd.ErrOrStderr(), line)
	}
}

// PrintFields prints one name and value on each line. It omits empty values.
func PrintFields(out io.Writer, fields [][2]string) {
	for _, line := range fields {
		if line[1] != "" {
			fmt.Fprintf(out, "%-12s%s\n", line[0], Indent(12, line[1]))
		}
	}
}

// PrintSource prints the message as JSON with -o json, and otherwise the source of a document.
func PrintSource(g *Globals, cmd *cobra.Command, message any, source string) error {
	if g.JSON() {
		return PrintJSON(cmd, message)
	}
	_, err := fmt.Fprintln(cmd.OutOrStdout(), source)
	return err
}

// PrintJSONIf prints v as JSON if do is true.
func PrintJSONIf(do bool, cmd *cobra.Command, v any) error {
	if !do {
		return nil
	}
	return PrintJSON(cmd, v)
}

// PrintWarning prints the warning of a response, if it has one.
func PrintWarning(cmd *cobra.Command, res proto.Message) {
	if w, ok := res.(interface{ GetWarning() string }); ok && w.GetWarning() != "" {
		fmt.Fprintln(cmd.ErrOrStderr(), "warning: "+InLine(w.GetWarning()))
	}
}

// Table prints aligned columns without borders, so that scripts can cut them.
type Table struct {
	w       *tabwriter.Writer
	aligned bytes.Buffer
	out     io.Writer
}

// NewTable returns a table that writes to out, and has heads as its first row.
func NewTable(out io.Writer, heads ...string) *Table {
	t := &Table{out: out}
	t.w = tabwriter.NewWriter(&t.aligned, 0, 0, ColumnGap, ' ', 0)
	t.Row(heads...)
	return t
}

// Row adds a row. It shortens each cell with OneLine.
func (t *Table) Row(cells ...string) {
	for i, c := range cells {
		cells[i] = OneLine(c)
	}
	fmt.Fprintln(t.w, strings.Join(cells, "\t"))
}

// WideRow is like Row, but does not shorten the last cell.
func (t *Table) WideRow(cells ...string) {
	last := len(cells) - 1
	for i, c := range cells[:last] {
		cells[i] = OneLine(c)
	}
	cells[last] = InLine(cells[last])
	fmt.Fprintln(t.w, strings.Join(cells, "\t"))
}

// Flush prints the rows. Empty cells at the end of a row keep the columns aligned, and are trimmed here.
func (t *Table) Flush() error {
	_ = t.w.Flush() // into memory
	var text strings.Builder
	for line := range strings.Lines(t.aligned.String()) {
		text.WriteString(strings.TrimRight(line, " \n") + "\n")
	}
	t.aligned.Reset()
	_, err := io.WriteString(t.out, text.String())
	return err
}

// maxCell cuts long cells: a table never wraps.
const maxCell = 80

// OneLine is like CutLine, with the maximum width of a table cell.
func OneLine(s string) string { return CutLine(s, maxCell) }

// CutLine is like InLine, and also shortens the text to a number of characters.
func CutLine(s string, most int) string {
	s = InLine(s)
	if r := []rune(s); len(r) > most {
		return string(r[:most-1]) + "…"
	}
	return s
}

// InLine makes untrusted text safe to print on one line. The result has no line breaks, tabs or terminal control
// characters.
func InLine(s string) string { return Visible(strings.Join(strings.Fields(s), " ")) }

// Indent indents all lines of untrusted text except the first, so that they cannot be mistaken for the command's own
// output.
func Indent(column int, s string) string {
	return strings.ReplaceAll(s, "\n", "\n"+strings.Repeat(" ", column))
}

// TimeText formats a timestamp, or returns "" if there is none.
func TimeText(t *timestamppb.Timestamp) string {
	if t == nil || t.AsTime().UnixMilli() == 0 {
		return ""
	}
	return t.AsTime().UTC().Format(time.RFC3339)
}

// YesNo returns "yes" or "no".
func YesNo(b bool) string {
	if b {
		return "yes"
	}
	return "no"
}

// TableLines returns the lines of a table.
func TableLines(fill func(*Table), heads ...string) []string {
	var text strings.Builder
	t := NewTable(&text, heads...)
	fill(t)
	_ = t.Flush() // writes to memory cannot fail
	return strings.Split(strings.TrimSuffix(text.String(), "\n"), "\n")
}

// Count returns a number with its noun, such as "1 task" or "2 tasks".
func Count(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return strconv.Itoa(n) + " " + noun + "s"
}

// TextOrDash returns text if show is true, and otherwise "-".
func TextOrDash(show bool, text string) string {
	if !show {
		return "-"
	}
	return text
}
