package dispatch

import (
	"slices"
	"strconv"
	"strings"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/internal/state"
)

// maxMatches bounds the paths that one record looks at.
const maxMatches = 32

// SubscriptionOf parses the matches in a task's input. If they are invalid, failure describes the problem.
func SubscriptionOf(input []byte) (l state.Subscription, failure string) {
	matches, ok := expr.Get(input, "matches")
	if !ok || expr.KindOf(matches) == expr.Null || expr.KindOf(matches) == expr.Map && expr.Count(matches) == 0 {
		return state.Subscription{}, ""
	}
	if expr.KindOf(matches) != expr.Map {
		return state.Subscription{}, "matches: found no object, allowed is one of paths into the message and the values that they must have"
	}
	if n := expr.Count(matches); n > maxMatches {
		return state.Subscription{}, command.Join("matches: found ", command.Itoa(int64(n)), " paths, allowed are ", command.Itoa(maxMatches))
	}
	var list []match
	for path, v := range expr.Members(matches) {
		p, err := expr.ParsePath(path)
		if err != nil {
			return state.Subscription{}, command.Truncate(command.Join("matches: ", path, ": ", err.Error()))
		}
		if p.Newer() {
			return state.Subscription{}, command.Truncate(command.Join("matches: ", path, ": its operators and functions are not known here"))
		}
		list = append(list, match{path, v})
	}
	slices.SortStableFunc(list, func(a, b match) int { return strings.Compare(a.path, b.path) })
	paths, values := []byte{'['}, []byte(nil)
	for i, m := range list {
		if i > 0 {
			paths = append(paths, ',')
		}
		paths = expr.AppendString(paths, m.path)
		values = append(AppendAlike(values, m.value), '\n')
	}
	return state.Subscription{Paths: string(append(paths, ']')), Values: string(values)}, ""
}

type match struct {
	path  string
	value []byte
}

// AppendAlike writes a value so that two are equal when their texts are: 7 is "7" and 7.0,
// which senders do not tell apart, and an object is the same in any order.
func AppendAlike(dst, v []byte) []byte {
	switch expr.KindOf(v) {
	case expr.Map:
		var list []match
		for key, value := range expr.Members(v) {
			list = append(list, match{key, value})
		}
		slices.SortStableFunc(list, func(a, b match) int { return strings.Compare(a.path, b.path) })
		dst = append(dst, '{')
		for _, m := range list {
			dst = AppendAlike(append(expr.AppendString(dst, m.path), ':'), m.value)
		}
		return append(dst, '}')
	case expr.Array:
		dst = append(dst, '[')
		for e := range expr.Elements(v) {
			dst = append(AppendAlike(dst, e), ',')
		}
		return append(dst, ']')
	case expr.String:
		text, _ := expr.Unquote(v)
		return expr.AppendString(dst, text)
	case expr.Number:
		text := string(v)
		if strings.ContainsAny(text, ".eE") {
			f, _ := strconv.ParseFloat(text, 64)
			text = expr.FormatNumber(f)
		}
		return expr.AppendString(dst, text)
	case expr.Bool:
		return expr.AppendString(dst, string(v))
	}
	return append(dst, "null"...)
}
