package fsm_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/search"
	"github.com/pawlhq/pawl/fsm/types"
)

func TestPayloadFieldsKeysAndShortIDsAreFoundInMemoryAndInHistory(t *testing.T) {
	w, o := leavers(t)
	w.define(`{"name":"w","version":1,"schemaVersion":2,"outputParameters":{"paid":"${workflow.input.total}"},"tasks":[
	 {"name":"s","taskReferenceName":"s","type":"SET_VARIABLE","inputParameters":{"stage":"packed","count":"${workflow.input.total}"}}]}`)
	var ids []types.ExecID
	for _, x := range [][3]string{
		{"B2", "shop-7", `{"customer":"bob","total":1e2,"items":[{"sku":"A1"},{"sku":"A2"}],"tags":["gift"],"big":9007199254740993}`},
		{"order:17", "???", `{"customer":"ann","note":"for bob","total":20.5,"to":{"first name":"Zo\u00eb","a.b":true},"big":9007199254740992}`},
		{"x=y", "", `{"customer":"b\u006fb\ud83d\ude00","total":"300","day":"2027-01-31","to":null,"big":123456789012345678901}`},
	} {
		ids = append(ids, w.must(&command.StartExecution{Name: "w", Key: x[0], Correlation: x[1], Input: []byte(x[2])}).Exec)
	}
	w.tick(0)
	second := ids[1].String()
	check := func(where string) {
		for text, want := range map[string]string{
			"input.customer = bob": "a", "input.customer = Bob": "", "input.customer != bob": "bc", "input.customer = b*": "ac",
			"input.customer = bob😀": "c", "input.customer IN (ann, bob)": "ab", "input.customer STARTS_WITH an": "b",
			"input.total = 100": "a", "input.total > 21": "ac", "input.total BETWEEN 20 AND 100": "ab", "input.customer > 5": "",
			"input.big = 9007199254740993": "a", "input.big = 123456789012345678900": "", "input.big > 123456789012345678900": "c",
			"input.items.sku = A2": "a", "input.items[0].sku = A2": "", "input.items[1].sku = A2": "a", "input.tags = gift": "a",
			"'input.to.first name' = Zoë": "b", `input.to.a\.b = true`: "b", "input.to IS null": "ac", "input.to IS NOT null": "b",
			"input.day >= 2027-01-01": "c", "output.paid < 50": "b", "variables.stage = packed": "abc", "variables.count = 20.5": "b",
			"input.customer = ann OR input.total = 100": "ab", "input.customer:ann": "b", "key = B2": "a", "key=B2": "a",
			"B2": "a", "shop-7": "a", "order:17": "b", "???": "b", "x=y": "c", "ann bob": "b", "gift OR ann": "ab", "nothing": "",
			second: "b", second[9:13]: "b", second[:13]: "b", search.Shorten(second): "b", second[6:13] + "…" + second[24:27]: "b",
			second[6:13] + "-fff": "", types.TaskID{Exec: ids[1], Serial: 1}.String(): "b", "id = " + search.Shorten(second): "b",
			"id != " + second: "ac",
		} {
			q := view.Query{Search: text, Sort: "started", Past: o}
			page, err := view.Snapshot(w.a).Search(q)
			got := ""
			for _, x := range page.Items {
				got += string(rune('a' + slices.Index(ids, x.ID)))
			}
			tally, _ := view.Snapshot(w.a).Tally(q)
			if got != want || tally.Of[types.Completed] != len(want) || err != nil {
				t.Errorf("%s, %s: got %q, a count of %d, %v; want %q", where, text, got, tally.Of[types.Completed], err, want)
			}
		}
		for _, text := range []string{"B2", search.Shorten(second), "input.count = 20.5"} {
			if page, err := view.Snapshot(w.a).SearchTasks(view.Query{Search: text, Past: o}); len(page.Items) != 1 || err != nil {
				t.Errorf("%s, tasks for %s: got %d, %v; want 1", where, text, len(page.Items), err)
			}
		}
	}
	check("in memory")
	packAll(w.a, nil)
	check("with signatures")
	if w.tick(3 * command.MinStay); len(o.kept) != len(ids) {
		t.Fatalf("got %d archived executions, want %d", len(o.kept), len(ids))
	}
	check("in history")
}

func TestInvalidSearchTextIsRejected(t *testing.T) {
	w := newTwin(t)
	w.now = 1_800_000_000_000
	w.define(twoSteps)
	for text, want := range map[string]string{
		"stauts = FAILED": "payload field such as", "input. = 1": "a path of", "input.a[*].b = 1": "without wildcards", "status =": "a value",
		"id = bob": "short id", "id > 05c2": "workflowId", "started > 20261225": "after 1970", "ended < 1800000000": "after 1970",
	} {
		if _, err := view.Snapshot(w.a).Search(view.Query{Search: text}); err == nil || !strings.Contains(err.Error(), "search: ") || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want an error with %q", text, err, want)
		}
	}
}

func TestQueryTimesUseTheZoneAndDatesCoverTheirDay(t *testing.T) {
	w := newTwin(t)
	w.define(twoSteps)
	w.now = 1_800_000_000_000 + 5*3600_000 + 10_500 // 2027-01-15 13:00:10.5 UTC, 22:00:10.5 in Tokyo
	for range 5 {
		w.start("two", `{}`)
		w.now += 3600_000
	}
	tokyo := func(wall int64) int64 { return wall - 9*3600_000 }
	for where, want := range map[string]int{
		"started = 2027-01-15": 2, "started != 2027-01-15": 3, "started > 2027-01-15": 3, "started >= 2027-01-16": 3, "started <= 2027-01-15": 2,
		"started < 2027-01-16": 2, "started BETWEEN 2027-01-16 AND 2027-01-16": 3, "started IN (2027-01-14, 2027-01-16)": 3,
		"started > '2027-01-15 23:00'": 4, "started = '2027-01-15 23:00'": 1, "started = '2027-01-15 23:00:10'": 1, "started < 2027-01-15T23:00": 1,
		"started > 2027-01-15T15:30:00Z": 2, "started > '2027-01-15 15:30 UTC'": 2, "started > 0": 5, "ended != 2027-01-15": 5,
	} {
		if page, err := view.Snapshot(w.a).Search(view.Query{Where: where, Zone: tokyo, Count: true}); err != nil || page.Total != want || len(page.Items) != want {
			t.Errorf("%s: got %d of %d, %v; want %d", where, len(page.Items), page.Total, err, want)
		}
	}
}
