package search

import (
	"cmp"
	"iter"
	"slices"
	"strings"
)

// Query holds the parameters of a search.
type Query struct {
	Where string      // conditions in the language of package query; empty selects all
	Equal [][2]string // additional conditions, as pairs of field and required value
	Text  string      // free text in the syntax of query.ParseFree; empty or * selects all
	Sort  string      // field:ASC or field:DESC, several separated by |; empty: time order
	Start int         // number of matches to skip, up to MaxStart; not allowed with After
	After string      // cursor that Next returned for the previous page of the same query
	Limit int         // 1 to MaxPage
	Count bool        // count all matches, within the scan budget
	Check uint64      // identifies the query, so that cursors of other queries are rejected

	// Search is the text of a search box: conditions, or a key, correlation id, id or words. It narrows the other fields.
	Search string
	// Zone converts a wall-clock time, given as if it were in UTC, to milliseconds since 1970. It applies
	// to the dates and times of a query that have no zone. Nil means UTC.
	Zone func(wall int64) int64
	// Reserve, unless nil, is called with the size of each record before its payloads are read.
	Reserve func(bytes int) error
}

// Bounds of a search.
const (
	// MaxPage is the maximum page size.
	MaxPage = 5000
	// MaxStart is the maximum offset of a page.
	MaxStart = 100_000
	// MaxScan limits the records that one search scans. The cursor continues with the remaining records.
	MaxScan = 200_000
	// SizeUnit is the number of payload bytes that count as one additional record.
	SizeUnit = 4 << 10
	// maxSortFields limits the sort fields of a query.
	maxSortFields = 8
)

// Error reports which part of a Query is invalid, and why.
type Error struct{ Field, Message string }

func (e *Error) Error() string { return e.Field + ": " + e.Message }

// hit is a record that satisfies a search.
type hit struct {
	at   Position
	keys []sortKey
}

// order is a field that a search is sorted by.
type order struct {
	field Field
	kind  Kind
	desc  bool
}

// Search is one running search. If a search that is not in time order reaches its budget, it sorts only the scanned
// records, and the cursor continues with the remaining ones.
type Search struct {
	Total   int  // records that the query selects; -1 when it is not known
	Partial bool // the search reached its budget, so the page is incomplete

	q      *Query
	f      *filter
	orders []order // empty for time order
	oldest bool    // in time order: oldest first
	from   cursor

	budget  int
	scanned Position // the last record scanned
	hits    []hit    // of the page
	matched int
	stopped bool // the scan stopped early
	more    bool // more matches may follow the page
}

// New compiles a query for records with the given fields. Relative times count back from now. byStart means that
// time order is the order of the field Start.
func New(q *Query, fields []Named, now int64, byStart bool) (*Search, error) {
	s := &Search{q: q, budget: MaxScan}
	switch {
	case q.Limit < 1 || q.Limit > MaxPage:
		return nil, &Error{"limit", "must be from 1 to 5000"}
	case q.Start < 0 || q.Start > MaxStart:
		return nil, &Error{"start", "must be from 0 to 100000; use a cursor for later pages"}
	case q.Start > 0 && q.After != "":
		return nil, &Error{"start", "cannot be combined with a cursor"}
	}
	var err error
	if s.f, err = newFilter(q, fields, now); err != nil {
		return nil, err
	}
	if s.orders, err = parseSort(q.Sort, fields); err != nil {
		return nil, err
	}
	if o := s.orders; byStart && len(o) == 1 && o[0].field == Start {
		s.oldest, s.orders = !o[0].desc, nil
	}
	s.from, err = parseCursor(q.After, q.Check, len(s.orders))
	return s, err
}

// parseSort parses a sort order. The default direction is ascending.
func parseSort(text string, fields []Named) ([]order, error) {
	var out []order
	for rest := text; rest != ""; {
		var part string
		part, rest, _ = strings.Cut(rest, "|")
		name, direction, _ := strings.Cut(strings.Trim(part, " "), ":")
		known, ok := find(fields, name)
		o := order{field: known.Field, kind: known.Kind}
		switch {
		case !ok:
			return nil, &Error{"sort", "found \"" + name + "\", want one of " + names(fields)}
		case known.Kind == OfDocument:
			return nil, &Error{"sort", name + " cannot be sorted by"}
		case len(out) == maxSortFields:
			return nil, &Error{"sort", "at most 8 fields"}
		}
		switch direction {
		case "", "ASC", "asc":
		case "DESC", "desc":
			o.desc = true
		default:
			return nil, &Error{"sort", "found \"" + direction + "\", want ASC or DESC"}
		}
		out = append(out, o)
	}
	return out, nil
}

// Condition returns the query's condition without its free text. The caller can use it to select an index.
func (s *Search) Condition() *Condition { return &s.f.condition }

// HasText reports whether the query has free text in addition to its Condition.
func (s *Search) HasText() bool { return !s.f.free.all() }

// Selects tests one record outside of Run, and returns its cost as a number of records.
func (s *Search) Selects(x Subject) (selected bool, cost int) { return s.f.holds(x), s.cost(x) }

// Reserve calls Query.Reserve for a record, if the query reads payloads.
func (s *Search) Reserve(x Subject) error {
	if s.q.Reserve == nil || !s.f.reads() {
		return nil
	}
	return s.q.Reserve(x.Size())
}

// From returns the position after which the scan starts, or zero for the beginning, and whether the oldest record
// comes first.
func (s *Search) From() (behind Position, oldest bool) { return s.from.scan, s.oldest }

// Run scans records until the page is full or the source ends. source yields the records in time order, starting at
// the position that From returns. rows is the number of records that match the condition, or -1 if it is unknown.
// Errors come from Query.Reserve.
func (s *Search) Run(rows int, source iter.Seq2[Position, Subject]) error {
	s.Total = s.from.total
	if rows >= 0 && s.f.free.all() {
		s.Total = rows
	}
	for at, x := range source {
		if s.Spent() {
			break
		}
		if len(s.orders) == 0 && s.full() && !s.counting() {
			s.more, s.stopped = true, true
			break
		}
		if err := s.Reserve(x); err != nil {
			return err
		}
		s.scanned = at
		s.budget -= s.cost(x)
		if !s.f.holds(x) {
			continue
		}
		s.matched++
		switch {
		case len(s.orders) > 0:
			s.keep(s.hitOf(at, x))
		case s.matched > s.q.Start && len(s.hits) < s.q.Limit:
			s.hits = append(s.hits, hit{at: at})
		case s.full():
			s.more = true
		}
	}
	if len(s.orders) > 0 {
		s.rank()
	}
	if !s.stopped && s.Total < 0 && s.q.After == "" {
		s.Total = s.matched
	}
	return nil
}

// Spent reports whether the budget is used up; if so it stops the search.
func (s *Search) Spent() bool {
	if s.budget > 0 {
		return false
	}
	s.stopped, s.more = true, true
	s.Partial = len(s.orders) > 0 || !s.full()
	return true
}

// Pass charges the budget for skipping a position at which no record can match.
func (s *Search) Pass(at Position) {
	s.budget--
	if at != (Position{}) {
		s.scanned = at
	}
}

func (s *Search) full() bool { return len(s.hits) == s.q.Limit }

// counting reports whether the scan continues after the page is full, to count matches.
func (s *Search) counting() bool { return s.q.Count && s.Total < 0 && s.q.After == "" }

// cost returns the budget needed to test a record.
func (s *Search) cost(x Subject) int {
	if s.f.reads() {
		return 1 + x.Size()/SizeUnit
	}
	return 1
}

func (s *Search) hitOf(at Position, x Subject) hit {
	h := hit{at: at, keys: make([]sortKey, len(s.orders))}
	for i, o := range s.orders {
		v := x.Value(o.field)
		h.keys[i] = sortKey{null: v.Null, text: v.Text, num: v.Num}
		if o.kind == OfList {
			h.keys[i].text = strings.Join(v.List, ",")
		}
	}
	return h
}

// keep stores a hit if it may belong to the requested page or precede it.
func (s *Search) keep(h hit) {
	if s.from.after != nil && s.compare(h, *s.from.after) <= 0 {
		s.matched-- // returned on an earlier page
		return
	}
	if s.hits = append(s.hits, h); len(s.hits) >= 2*s.most() {
		s.prune()
	}
}

// most returns the number of hits needed to fill the page.
func (s *Search) most() int { return s.q.Start + s.q.Limit }

// prune sorts the hits and drops those after the end of the page.
func (s *Search) prune() {
	slices.SortFunc(s.hits, s.compare)
	s.hits = s.hits[:min(len(s.hits), s.most())]
}

// rank reduces the hits to the sorted page.
func (s *Search) rank() {
	s.prune()
	s.more = s.more || s.matched > len(s.hits)
	s.hits = s.hits[min(s.q.Start, len(s.hits)):]
}

// compare orders hits by the sort fields. Null sorts last, and ties are in time order.
func (s *Search) compare(a, b hit) int {
	for i, o := range s.orders {
		x, y := &a.keys[i], &b.keys[i]
		switch {
		case x.null && y.null:
			continue
		case x.null:
			return 1
		case y.null:
			return -1
		}
		c := strings.Compare(x.text, y.text)
		if o.kind == OfNumber {
			c = cmp.Compare(x.num, y.num)
		}
		if c != 0 && o.desc {
			c = -c
		}
		if c != 0 {
			return c
		}
	}
	return a.at.Compare(b.at)
}

// Found returns the positions of the records on the page.
func (s *Search) Found() iter.Seq[Position] {
	return func(yield func(Position) bool) {
		for i := range s.hits {
			if !yield(s.hits[i].at) {
				return
			}
		}
	}
}

// Next returns the cursor of the next page, or an empty string at the end.
func (s *Search) Next() string {
	if !s.more {
		return ""
	}
	c := cursor{check: s.from.check, scan: s.from.scan, total: s.Total}
	switch {
	case len(s.orders) == 0 && s.full():
		c.scan = s.hits[len(s.hits)-1].at
	case len(s.orders) == 0 || s.Partial && s.matched <= len(s.hits)+s.q.Start:
		c.scan = s.scanned // all scanned matches have been returned
	default:
		c.after = &s.hits[len(s.hits)-1]
	}
	return c.text()
}

// Pick returns the page that a query selects from unindexed rows, and the total number of matches. It scans at most
// MaxScan rows. The sort is stable.
func Pick[R Subject](q *Query, fields []Named, now int64, rows iter.Seq[R]) (page []R, total int, err error) {
	s, err := New(q, fields, now, false)
	if err != nil {
		return nil, 0, err
	}
	var hits []hit
	var all []R
	seen := 0
	for x := range rows {
		if seen++; seen > MaxScan {
			break
		}
		if s.f.holds(x) {
			hits = append(hits, s.hitOf(Position{Serial: uint32(len(all))}, x))
			all = append(all, x)
		}
	}
	slices.SortFunc(hits, s.compare)
	for _, h := range hits[min(q.Start, len(hits)):min(s.most(), len(hits))] {
		page = append(page, all[h.at.Serial])
	}
	return page, len(all), nil
}
