package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"
)

// printJSON prints one value as JSON, on one line. A message is printed as the API writes
// it, with its empty fields, so that scripts find each name they ask for, and with its payloads as
// objects too. The commands that are useful next come last.
func printJSON(cmd *cobra.Command, v any) error {
	var line []byte
	var err error
	if m, ok := v.(proto.Message); ok {
		line, err = protojson.MarshalOptions{EmitDefaultValues: true}.Marshal(m)
		var same bytes.Buffer // protojson varies its spaces from build to build
		if err == nil && json.Compact(&same, line) == nil {
			line, err = withObjects(m.ProtoReflect().Descriptor(), same.Bytes())
		}
	} else {
		line, err = plainJSON(v)
	}
	if err != nil {
		return err
	}
	if next := nextCommands(cmd, v); len(next) > 0 && line[0] == '{' {
		list, _ := plainJSON(next) // texts have no faults
		line = appendMember(line, "nextCommands", list)
	}
	_, err = fmt.Fprintln(cmd.OutOrStdout(), decrypted(cmd, string(line)))
	return err
}

// plainJSON leaves <, > and & as they are: what is printed is no part of a page.
func plainJSON(v any) ([]byte, error) {
	var line bytes.Buffer
	e := json.NewEncoder(&line)
	e.SetEscapeHTML(false)
	err := e.Encode(v)
	return bytes.TrimSuffix(line.Bytes(), []byte("\n")), err
}

// table prints aligned columns without borders, so that scripts can cut them.
type table struct {
	w       *tabwriter.Writer
	aligned bytes.Buffer
	out     io.Writer
}

func newTable(out io.Writer, heads ...string) *table {
	t := &table{out: out}
	t.w = tabwriter.NewWriter(&t.aligned, 0, 0, columnGap, ' ', 0)
	t.row(heads...)
	return t
}

func (t *table) row(cells ...string) {
	for i, c := range cells {
		cells[i] = oneLine(c)
	}
	fmt.Fprintln(t.w, strings.Join(cells, "\t"))
}

// wide is row with a last cell that may be as long as it is.
func (t *table) wide(cells ...string) {
	last := len(cells) - 1
	for i, c := range cells[:last] {
		cells[i] = oneLine(c)
	}
	cells[last] = inLine(cells[last])
	fmt.Fprintln(t.w, strings.Join(cells, "\t"))
}

// flush prints the rows. Empty cells at the end of a row keep the columns aligned, and are trimmed here.
func (t *table) flush() error {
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

func oneLine(s string) string { return cutLine(s, maxCell) }

func cutLine(s string, most int) string {
	s = inLine(s)
	if r := []rune(s); len(r) > most {
		return string(r[:most-1]) + "…"
	}
	return s
}

// inLine gives a text of others without line ends, tabs and what steers a terminal.
func inLine(s string) string { return visible(strings.Join(strings.Fields(s), " ")) }

// below gives a text of others whose further lines cannot be taken for lines of ours, as they
// stand this far to the right.
func below(column int, s string) string {
	return strings.ReplaceAll(s, "\n", "\n"+strings.Repeat(" ", column))
}

// when shows a time, empty when there is none.
func when(t *timestamppb.Timestamp) string {
	if t == nil || t.AsTime().UnixMilli() == 0 {
		return ""
	}
	return t.AsTime().UTC().Format(time.RFC3339)
}

func yesNo(b bool) string {
	if b {
		return "yes"
	}
	return "no"
}
