package view

import (
	"strings"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/search"
)

// SearchKey is like Search, but treats Query.Search as an idempotency key, and scans no execution in State. It finds the
// executions that hold the key in any definition, and the archived ones. It returns false if there is none, if they do
// not fit on one page, or if the query is no first page of a lookup.
func (v View) SearchKey(q Query) (_ Page, found bool, _ error) {
	key := strings.Trim(q.Search, " \t\r\n")
	if key == "" || strings.Contains(key, "*") || q.After != "" || q.SearchIsConditions(false) {
		return Page{}, false, nil
	}
	spans := v.holdersOf(key)
	if len(spans) > maxSpans {
		return Page{}, false, nil
	}
	q.Search = ""
	p := SearchQuery(&q)
	p.Equal = append(p.Equal, [2]string{"idempotencyKey", key})
	s, err := search.New(p, search.Executions, int64(v.Time()), true)
	if err != nil {
		return Page{}, false, wrongQuery(err)
	}
	page, err := v.runSearch(s, &q, spans, -1)
	return page, len(page.Items) > 0 && page.Next == "", err
}

// holdersOf returns a span for each execution in State that holds a key. It takes one step for each definition.
func (v View) holdersOf(key string) (spans []span) {
	s := StateOf(v)
	one := span{kind: spanOne, lo: state.FirstTime, hi: state.LastTime}
	for name, more := v.firstType(""); more; name, more = v.firstType(command.Join(name, "\x00")) {
		indexed := state.StartIndexKey{Name: name, Key: key}
		if id, ok := s.Keys.Get(indexed); ok {
			one.exec = id
			spans = append(spans, one)
		}
		for k := range s.SharedKeys.From(state.SharedKey{StartIndexKey: indexed}) {
			if k.StartIndexKey != indexed || len(spans) > maxSpans {
				break
			}
			one.exec = k.Exec
			spans = append(spans, one)
		}
	}
	return spans
}
