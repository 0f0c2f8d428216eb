package search

import (
	"errors"
	"testing"

	"github.com/pawlhq/pawl/fsm/query"
)

// FuzzCursor checks that an accepted cursor is encoded again as a cursor with the same meaning.
func FuzzCursor(f *testing.F) {
	const check = 7
	at := Position{Start: 1_700_000_000_000, Exec: [2]uint64{1, 2}, Serial: 3}
	f.Add((&cursor{check: check, scan: at, total: -1}).text(), uint8(0))
	f.Add((&cursor{check: check, total: 9, after: &hit{at: at, keys: []sortKey{{text: "a"}, {null: true}, {num: -4}}}}).text(), uint8(3))
	f.Add("08", uint8(1))
	f.Fuzz(func(t *testing.T, text string, keys uint8) {
		c, err := parseCursor(text, check, int(keys))
		if err != nil {
			return
		}
		again, err := parseCursor(c.text(), check, int(keys))
		if err != nil || again.text() != c.text() {
			t.Errorf("got %s, %v, want %s", again.text(), err, c.text())
		}
	})
}

// FuzzSearchBox checks that any text is compiled or rejected with a field, and that the index finds a short id.
func FuzzSearchBox(f *testing.F) {
	for _, seed := range []string{
		"order-17", "3f-05c2…a71", "3f-05c2-a71", "05c2", "0a1b2c3f-05c2-80", `"two words" -not`, "status = FAILED", "input.items[0].sku = A1",
		"startTime > -1h30m", "endTime BETWEEN 2027-01-31 AND '2027-02-01 18:30'", "startTime IN (2027-01-31T18:30:00Z, 20270131)", "status:RUNNING OR (a*",
	} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		for _, q := range []Query{{Search: text, Limit: 1}, {Text: text, Limit: 1}} {
			for _, fields := range [][]Named{Executions, Tasks} {
				var rejected *Error
				if _, err := New(&q, fields, 1_800_000_000_000, true); err != nil && (!errors.As(err, &rejected) || rejected.Field == "" || rejected.Message == "") {
					t.Errorf("got %#v, want an error with a field and a message", err)
				}
			}
		}
		if id, ok := ParseShortID(text); ok {
			if term := id.term(); id.Matches("0a1b2c3f-05c2-8000-8aba-710000000000") && term != wordTerm(query.Fold("05c2")) {
				t.Error("the short id matches an execution that lacks its search term")
			}
		}
	})
}
