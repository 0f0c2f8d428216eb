package search

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
)

// shoe is a Subject with a few fields.
type shoe struct {
	name  string
	size  int64
	notes string
}

func (s shoe) Size() int { return len(s.notes) }
func (s shoe) Value(f Field) Value {
	switch f {
	case TaskName:
		return Text(s.name)
	case Priority:
		return Value{Num: s.size}
	case End:
		return Time[int64](0)
	}
	return Value{Text: s.notes, JSON: true}
}

var (
	shoeFields = []Named{{"name", TaskName, OfText}, {"size", Priority, OfNumber}, {"sold", End, OfNumber}, {"notes", Input, OfDocument}}
	shoes      = []shoe{{"sneaker", 42, `{"colour":"red"}`}, {"boot", 44, `{"colour":"black", "for":"snow"}`}, {"clog", 38, `{}`}, {"loafer", 42, `{"colour":"brown"}`}}
)

// pages returns the names of the records that a query selects, page by page.
func pages(t *testing.T, q Query) (names []string) {
	t.Helper()
	for {
		s, err := New(&q, shoeFields, 0, false)
		if err != nil {
			t.Fatal(err)
		}
		behind, _ := s.From()
		s.Run(-1, func(yield func(Position, Subject) bool) {
			for i := int(behind.Serial); i < len(shoes) && yield(Position{Serial: uint32(i + 1)}, shoes[i]); i++ {
			}
		})
		n := 0
		for at := range s.Found() {
			n++
			names = append(names, shoes[at.Serial-1].name)
		}
		if n > q.Limit {
			t.Errorf("a page of %d has %d records", q.Limit, n)
		}
		if q.After = s.Next(); q.After == "" {
			return names
		}
	}
}

func TestEveryPageGoesOnBehindTheOneBefore(t *testing.T) {
	for _, x := range []struct {
		q    Query
		want string
	}{
		{Query{}, "sneaker boot clog loafer"},
		{Query{Sort: "size"}, "clog sneaker loafer boot"},
		{Query{Sort: "size:DESC|name"}, "boot loafer sneaker clog"},
		{Query{Where: "size = 42"}, "sneaker loafer"},
		{Query{Where: "size > 40 AND name != boot", Sort: "name:DESC"}, "sneaker loafer"},
		{Query{Equal: [][2]string{{"name", "boot"}}}, "boot"},
		{Query{Text: "colour red"}, "sneaker"},
		{Query{Text: "notes:snow OR size:38"}, "boot clog"},
		{Query{Where: "sold IS null", Text: "NOT red"}, "boot clog loafer"},
	} {
		for limit := 1; limit < 6; limit++ {
			x.q.Limit = limit
			if got := strings.Join(pages(t, x.q), " "); got != x.want {
				t.Errorf("%+v: got %s, want %s", x.q, got, x.want)
			}
		}
		page, total, err := Pick(&x.q, shoeFields, 0, slices.Values(shoes))
		var picked []string
		for _, s := range page {
			picked = append(picked, s.name)
		}
		if got := strings.Join(picked, " "); got != x.want || total != len(page) || err != nil {
			t.Errorf("%+v: picked %s of %d, %v", x.q, got, total, err)
		}
	}
}

func TestWhatIsWrongIsToldWithItsPart(t *testing.T) {
	s, err := New(&Query{Limit: 1, Sort: "size"}, shoeFields, 0, false)
	if err != nil {
		t.Fatal(err)
	}
	s.Run(-1, func(yield func(Position, Subject) bool) {
		_ = yield(Position{Serial: 1}, shoes[0]) && yield(Position{Serial: 2}, shoes[1])
	})
	for _, x := range []struct {
		q    Query
		want string
	}{
		{Query{}, "limit"}, {Query{Limit: MaxPage + 1}, "limit"}, {Query{Limit: 1, Start: -1}, "start"}, {Query{Limit: 1, Start: 1, After: "00"}, "start"},
		{Query{Limit: 1, Where: "colour = red"}, "query"}, {Query{Limit: 1, Text: `"red`}, "text"}, {Query{Limit: 1, Sort: "notes"}, "sort"},
		{Query{Limit: 1, After: "zz"}, "cursor"}, {Query{Limit: 1, After: s.Next()}, "cursor"}, {Query{Limit: 1, Sort: "size", After: s.Next(), Check: 1}, "cursor"},
	} {
		var wrong *Error
		if _, err := New(&x.q, shoeFields, 0, false); !errors.As(err, &wrong) || wrong.Field != x.want || wrong.Message == "" {
			t.Errorf("%s: got %v, want what is wrong with %s", fmt.Sprintf("%+v", x.q), err, x.want)
		}
	}
}
