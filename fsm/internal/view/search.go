package view

import (
	"errors"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/render"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/search"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

// Query is what a search asks for.
type Query struct {
	// Definition, Status and Correlation narrow, when given, what Where selects. They
	// are of executions: a search for tasks leaves them aside.
	Definition  string
	Status      types.Status
	Correlation string

	Where string // conditions in the language of package query; empty selects all
	Text  string // what query.ParseFree reads: words, phrases, fields, operators; empty or * selects all
	Sort  string // field:ASC or field:DESC, several separated by |; empty: newest first
	Start int    // leave out so many; only without After, and up to MaxStart
	After string // Next of the page before, of the same Where, Text and Sort
	Limit int    // 1 to MaxSearch; 0 means DefaultPage
	Count bool   // count all that it selects, as far as the budget goes
	// Search is the text of a search box: conditions, or a key, correlation id, id or words. It narrows the other fields.
	Search string
	// Zone converts a wall-clock time, given as if it were in UTC, to milliseconds since 1970. It applies
	// to the dates and times of a query that have no zone. Nil means UTC.
	Zone func(wall int64) int64
	// Payloads wants the payloads of what is found too.
	Payloads bool
	// Reserve, unless nil, is called with the payload size of each record before the search reads its
	// payloads. An error stops the search and is returned.
	Reserve func(bytes int) error
	// Canceled, unless nil, is called for each execution that the search visits. An error stops the search and is returned.
	Canceled func() error
	// Past is where to look besides the View, for what has left State; nil for nowhere. An error
	// that is no *Rejection is of it.
	Past Past
}

// Bounds of a search.
const (
	// MaxSearch is the longest page.
	MaxSearch = search.MaxPage
	// MaxStart is how far a page may be from the beginning.
	MaxStart = search.MaxStart
)

// These are the default and the maximum number of items in a page of a list.
const (
	DefaultPage = 100
	MaxPage     = 1000
)

// Page is one page of executions, without payloads.
type Page struct {
	Items []render.ExecutionInfo
	Next  string // empty at the end
	Total int    // executions that the query selects; -1 when it is not known
	// Partial says that a search was cut short at its budget; Next goes on.
	Partial bool
	// View spares With most of its reading: it has some of what was found outside of State.
	View View
}

// Search gives executions. A wrong query is a *Rejection that says where it is wrong.
// Where the order is not that of time and a search was cut short, what has been looked
// at is sorted by itself, and the cursor goes on with the rest.
func (v View) Search(q Query) (Page, error) {
	s, err := search.New(SearchQuery(&q), search.Executions, int64(v.Time()), true)
	if err != nil {
		return Page{}, wrongQuery(err)
	}
	a := PlanSearch(v, s.Condition(), false)
	rows := -1
	if a.exact {
		rows = a.Rows
	}
	if q.Past != nil {
		if n, ok := countPast(q.Past, s.Condition()); ok && rows >= 0 {
			rows += n
		} else {
			rows = -1
		}
	}
	return v.runSearch(s, &q, a.Spans, rows)
}

// runSearch returns the page that s selects from spans and from the archive. rows is as for search.Search.Run.
func (v View) runSearch(s *search.Search, q *Query, spans []span, rows int) (Page, error) {
	behind, oldest := s.From()
	l := NewTimeline(v, spans, NewPastQuery(s, KeyAt(behind), oldest).narrowTo(s.Condition()), q.Past)
	l.needs, l.canceled = s.Needs(), q.Canceled
	defer l.close()
	if err := s.Run(rows, l.Subjects); err != nil {
		return Page{}, err
	}
	page := Page{Total: s.Total, Partial: s.Partial, Next: s.Next(), View: v}
	for at := range s.Found() {
		l.add(&page, KeyAt(at).Exec, q.Payloads)
	}
	if l.failed != nil {
		return Page{}, l.failed
	}
	return page, nil
}

// SearchQuery converts q to a query of the package search.
func SearchQuery(q *Query) *search.Query {
	p := &search.Query{Where: q.Where, Text: q.Text, Sort: q.Sort, Start: q.Start, After: q.After, Limit: q.Limit, Count: q.Count, Reserve: q.Reserve}
	p.Search, p.Zone = q.Search, q.Zone
	if q.Limit == 0 {
		p.Limit = DefaultPage
	}
	status := ""
	if q.Status != 0 {
		status = q.Status.String()
	}
	for _, e := range [][2]string{{"workflowType", q.Definition}, {"status", status}, {"correlationId", q.Correlation}} {
		if e[1] != "" {
			p.Equal = append(p.Equal, e)
		}
	}
	p.Check = store.HashRow([]byte(command.Join(q.Where, "\x00", q.Text, "\x00", q.Sort, "\x00", q.Definition, "\x00", q.Correlation,
		"\x00", q.Status.String(), q.Search))).Lo
	return p
}

// SearchIsConditions reports whether Search is read as conditions on executions, or on tasks.
func (q *Query) SearchIsConditions(ofTasks bool) bool {
	if ofTasks {
		return search.IsConditions(q.Search, search.Tasks)
	}
	return search.IsConditions(q.Search, search.Executions)
}

// wrongQuery gives a Rejection for what package search refuses.
func wrongQuery(err error) error {
	var e *search.Error
	if !errors.As(err, &e) {
		return err
	}
	return command.BadField(e.Field, e.Message)
}

// KeyAt returns the time index key of the execution at a search position.
func KeyAt(p search.Position) state.TimeKey {
	return state.TimeKey{Created: types.Millis(p.Start), Exec: types.ExecID{Hi: p.Exec[0], Lo: p.Exec[1]}}
}
