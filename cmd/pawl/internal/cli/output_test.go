package cli

import (
	"slices"
	"strings"
	"testing"
)

func TestRowsWithEmptyLastCellsKeepTheColumnsAligned(t *testing.T) {
	got := TableLines(func(table *Table) {
		table.Row("a", "short", "")
		table.Row("b", "", "")
		table.Row("c", "a longer cell", "x")
	}, "ID", "NAME", "NOTE")
	if column := strings.Index(got[0], "NOTE"); strings.Index(got[3], "x") != column || got[2] != "b" {
		t.Errorf("got misaligned columns or trailing spaces:\n%s", strings.Join(got, "\n"))
	}
}

func TestTablesFitTheTerminal(t *testing.T) {
	for width, want := range map[int]string{80: "ID STATUS CREATED KEY REASON", 55: "ID STATUS KEY REASON"} {
		rows := fitColumns([][]string{
			{"ID", "STATUS", "CREATED", "ENDED", "KEY", "CORRELATION", "REASON"},
			{"3f-05c2-a71", "FAILED", "2027-01-31T18:30:00Z", "2027-01-31T18:31:00Z", "B2", "", strings.Repeat("long ", 30)},
		}, width, []string{"ENDED", "CREATED", "CORRELATION", "KEY"})
		lines := TableLines(func(t *Table) { t.WideRow(rows[1]...) }, slices.Clone(rows[0])...)
		if got := strings.Join(rows[0], " "); got != want || len([]rune(lines[1])) != width {
			t.Errorf("width %d: got %q, want the columns %s and a full line", width, lines, want)
		}
	}
}
