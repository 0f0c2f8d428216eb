package render

import (
	"strconv"
	"strings"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// If no execution has the key "k", including the quotes, that key finds the execution with the key k whose start
// had the quotes. An execution that was started with a plain k is different work; see command.QuotedKeys.

// QuotesAreRemoved is the only State version that removed the quotes of a key without recording that.
const QuotesAreRemoved = command.Version18

// UnquotedKey returns a scoped key without its quotes. It returns false if the key has none.
func UnquotedKey(s *state.State, key state.StartIndexKey) (state.StartIndexKey, bool) {
	if !s.Since(command.QuotedKeys) || !strings.HasSuffix(key.Key, `"`) {
		return key, false
	}
	scope, sent := splitScopedKey(key.Key)
	plain, ok := command.UnquoteKey(sent)
	return state.StartIndexKey{Name: key.Name, Key: state.ScopedKey(scope, plain)}, ok
}

// splitScopedKey is the inverse of state.ScopedKey.
func splitScopedKey(scoped string) (scope, key string) {
	rest, hasScope := strings.CutPrefix(scoped, "\x00")
	if !hasScope {
		return "", scoped
	}
	length, rest, _ := strings.Cut(rest, ":")
	n, err := strconv.Atoi(length)
	if err != nil || n < 0 || n > len(rest) {
		return "", scoped
	}
	return rest[:n], rest[n:]
}

// MayHaveHadQuotes reports whether the key of an execution may have been sent in quotes. recorded is its KeyWasQuoted.
// An execution from the State version QuotesAreRemoved has no record, so both spellings find it.
func MayHaveHadQuotes(s *state.State, id types.ExecID, recorded bool) bool {
	h := s.KeyHistory
	return recorded || h != nil && h.Upgraded <= s.CreatedAt(id) && s.CreatedAt(id) < h.QuotesRecorded
}

// ExecutionWithKey returns the execution in the table Keys that a scoped key finds, or the zero id.
func ExecutionWithKey(s *state.State, key state.StartIndexKey) types.ExecID {
	if id, ok := s.Keys.Get(key); ok {
		return id
	}
	plain, quoted := UnquotedKey(s, key)
	if !quoted {
		return types.ExecID{}
	}
	id, _ := s.Keys.Get(plain)
	if e, ok := s.Find(id); ok && MayHaveHadQuotes(s, id, e.Linked().KeyWasQuoted) {
		return id
	}
	return types.ExecID{}
}
