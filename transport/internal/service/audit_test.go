package service

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/pawlhq/pawl/fsm"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// auditedState returns a state machine with an audit log, and a function that applies an entry. The time of
// an entry is its index in seconds.
func auditedState(t testing.TB) (fsm.Machine, func(...fsm.Body)) {
	s := fsm.NewMachine(0)
	apply := func(bodies ...fsm.Body) {
		e := &fsm.Entry{Time: fsm.Millis(1000 * (s.Index() + 1)), Work: fsm.MaxWork}
		for _, b := range bodies {
			e.Commands = append(e.Commands, &fsm.Command{Body: b, Principal: "account:ann"})
		}
		for _, r := range s.Apply(s.Index()+1, e).Results {
			if r.Rejection != nil {
				t.Fatal(r.Rejection)
			}
		}
	}
	apply()
	apply(&fsm.RequireKey{})
	return s, apply
}

// mixedAuditLog has access:1 at second 2, and then one record per second.
func mixedAuditLog(t testing.TB) fsm.View {
	s, apply := auditedState(t)
	apply(&fsm.PutVariable{Name: "HOST", Value: "a"})
	apply(&fsm.RecordOperation{Action: "backup", Target: "first"})
	apply(&fsm.RecordDenials{Denials: []fsm.Denial{{Subject: "anonymous", Count: 2}}})
	apply(&fsm.RecordOperation{Action: "backup", Target: "second"}, &fsm.PutVariable{Name: "PORT", Value: "b"})
	return s.View()
}

// allAuditPages follows the cursors of a request, and returns the records as CHAIN:NUMBER.
func allAuditPages(t *testing.T, v fsm.View, req *apiv1.ListAuditRecordsRequest) (records []string, pages int) {
	t.Helper()
	for req.Cursor = ""; pages == 0 || req.Cursor != ""; pages++ {
		q, err := parseAuditQuery(req)
		if err != nil {
			t.Fatal(err)
		}
		page, _ := q.page(v)
		for _, r := range page.Records {
			records = append(records, fmt.Sprint(r.Chain, ":", r.Number))
		}
		req.Cursor = page.Cursor
	}
	return records, pages
}

func TestAuditListMergesFiltersAndResumes(t *testing.T) {
	v := mixedAuditLog(t)
	second := func(n int64) *timestamppb.Timestamp { return timestamppb.New(time.Unix(n, 0)) }
	for req, records := range map[*apiv1.ListAuditRecordsRequest]string{
		{}:                                   "access:1 work:1 access:2 denied:1 access:3 work:2",
		{Chain: "work"}:                      "work:1 work:2",
		{Since: second(4), Until: second(6)}: "access:2 denied:1",
		{Since: second(7)}:                   "",
		{Until: second(2)}:                   "",
		{Subject: "anon"}:                    "denied:1",
		{Action: "back", Target: "sec"}:      "access:3",
	} {
		for _, req.Limit = range []int32{0, 1, 2} {
			for _, req.Ascending = range []bool{true, false} {
				want := strings.Fields(records)
				if !req.Ascending {
					slices.Reverse(want)
				}
				if got, _ := allAuditPages(t, v, req); !slices.Equal(got, want) {
					t.Errorf("%v: got %v, want %v", req, got, want)
				}
			}
		}
	}
}

func TestAuditPageIsBoundedInScannedRecordsAndBytes(t *testing.T) {
	s, apply := auditedState(t)
	long := strings.Repeat("x", fsm.MaxReason)
	denials := slices.Repeat([]fsm.Denial{{Subject: "anonymous", Source: long, Operation: long, Reason: long, Count: 1}}, fsm.MaxDenials)
	for range fsm.MaxDeniedRecords/fsm.MaxDenials + 1 { // The chain deletes its oldest records.
		apply(&fsm.RecordDenials{Denials: denials})
	}
	if got, pages := allAuditPages(t, s.View(), &apiv1.ListAuditRecordsRequest{Action: "key.require"}); len(got) != 1 || pages != 2 {
		t.Errorf("got %v in %d pages, want the oldest record in the second page", got, pages)
	}
	q, _ := parseAuditQuery(&apiv1.ListAuditRecordsRequest{Chain: "denied", Ascending: true, Limit: maxAuditPage})
	page, size := q.page(s.View())
	if n := len(page.Records); n == maxAuditPage || size > maxAuditBytes+size/n+1 || page.Cursor == "" || page.Records[0].Number != fsm.MaxDenials+1 {
		t.Errorf("got %d records from number %d with %d bytes, want a page that ends at %d bytes", n, page.Records[0].Number, size, maxAuditBytes)
	}
}

func TestInvalidAuditQueryNamesItsField(t *testing.T) {
	for req, want := range map[*apiv1.ListAuditRecordsRequest]string{
		{Chain: "all"}:            "chain",
		{Limit: maxAuditPage + 1}: "limit",
		{Limit: -1}:               "limit",
		{Since: timestamppb.Now(), Until: timestamppb.New(time.Unix(1, 0))}: "until",
		{Cursor: "x"}:                         "cursor",
		{Chain: "work", Cursor: "d.access-1"}: "cursor",
		{Chain: "work", Cursor: "a.work-1"}:   "cursor",
	} {
		if _, err := parseAuditQuery(req); err == nil || !strings.HasPrefix(err.Error(), want+": ") {
			t.Errorf("%v: got %v, want an error about %s", req, err, want)
		}
	}
}

func FuzzAuditCursor(f *testing.F) {
	for _, cursor := range []string{"d.access-2.work-0.denied-1", "a.access-18446744073709551615.work-0.denied-9", "d...", "a.access--1"} {
		f.Add(cursor, cursor[0] == 'a')
	}
	v := mixedAuditLog(f)
	f.Fuzz(func(t *testing.T, cursor string, ascending bool) {
		if q, err := parseAuditQuery(&apiv1.ListAuditRecordsRequest{Cursor: cursor, Ascending: ascending}); err == nil {
			if page, _ := q.page(v); len(page.Records) > 6 || page.Cursor != "" {
				t.Errorf("got %v, want at most the six records and no cursor", page)
			}
		}
	})
}
