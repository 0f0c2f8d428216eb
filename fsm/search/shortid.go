package search

import (
	"strings"

	"github.com/pawlhq/pawl/fsm/query"
)

// Offsets in the text of an execution id, cccccccc-cccc-8000-8ioo-oook00000000. The digits c are the
// counter, and the digits o tell apart the executions that one log entry created.
const (
	idLength   = 36
	counterEnd = 13
	ordinalEnd = 27
	groupSize  = 4 // digits of the counter's last group, which every short id contains
)

// ShortID is an abbreviated execution id: the end of the counter, and optionally the end of the
// ordinal or the text that follows the counter.
type ShortID struct{ counter, ordinal, next string }

// Shorten returns the short form of an execution id, such as 3f-05c2-a71. Other text is returned unchanged.
func Shorten(id string) string {
	if len(id) != idLength {
		return id
	}
	return id[counterEnd-7:counterEnd] + "-" + id[ordinalEnd-3:ordinalEnd]
}

// ParseShortID accepts 3f-05c2-a71, the same with an ellipsis or dots before the last part, 3f-05c2,
// 05c2, and any prefix of an id that includes its second group.
func ParseShortID(text string) (ShortID, bool) {
	text = strings.NewReplacer("…", ".", "A", "a", "B", "b", "C", "c", "D", "d", "E", "e", "F", "f").Replace(text)
	if len(text) > idLength || strings.Trim(text, "0123456789abcdef-.") != "" {
		return ShortID{}, false
	}
	head, ordinal, _ := strings.Cut(text, ".")
	id := ShortID{ordinal: strings.TrimLeft(ordinal, ".")}
	groups := strings.Split(head, "-")
	switch {
	case len(groups) > 1 && len(groups[1]) == groupSize && groups[0] != "" && len(groups[0]) <= 8:
		id.counter = groups[0] + "-" + groups[1]
	case len(groups[0]) == groupSize:
		id.counter = groups[0]
	default:
		return ShortID{}, false
	}
	rest := head[len(id.counter):]
	if len(id.counter) == counterEnd || id.ordinal != "" {
		id.next = rest
		return id, !strings.Contains(id.ordinal, ".")
	}
	id.ordinal = strings.TrimPrefix(rest, "-")
	return id, rest == "" || len(id.ordinal) == 3
}

// Matches reports whether s abbreviates an execution id.
func (s ShortID) Matches(id string) bool {
	return len(id) == idLength && strings.HasSuffix(id[:counterEnd], s.counter) && strings.HasPrefix(id[counterEnd:], s.next) &&
		(strings.HasSuffix(id[:ordinalEnd], s.ordinal) || len(s.ordinal) != 3 && strings.HasSuffix(id[:ordinalEnd+1], s.ordinal) ||
			strings.HasPrefix(id, "0000") && strings.HasSuffix(id[:ordinalEnd+1], "0"+s.ordinal)) // as the console shows ids of 0.2.0
}

// term returns a word term that every matching execution has: the second group of its id.
func (s ShortID) term() uint64 {
	return wordTerm(query.Fold(s.counter[len(s.counter)-groupSize:]))
}
