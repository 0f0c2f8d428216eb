package pawl

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"math/big"
	"strings"
	"testing"
	"time"
)

type comparedState struct {
	Cents  int             `json:"cents,omitempty"`
	Extra  map[string]any  `json:"extra,omitempty"`
	Lots   []comparedState `json:"lots,omitempty"`
	Due    time.Time
	Total  *big.Int
	Raw    json.RawMessage
	Number json.Number
	Text   string
	Seen   []string     `json:"-"`
	Log    *slog.Logger `json:"-"`
	count  int          `json:"-"`
}

func TestStateIsComparedWithItsDecodedJSON(t *testing.T) {
	format := NewEntity[comparedState]("Compared").format
	for want, state := range map[string]comparedState{
		"": {
			Extra: map[string]any{"a": []any{1.0, "b", nil}}, Lots: []comparedState{}, Due: time.Now(),
			Total: big.NewInt(5), Raw: json.RawMessage(`{ }`), Seen: []string{}, Log: slog.Default(),
		},
		"field extra.n":      {Extra: map[string]any{"n": 1}},
		"field extra.list.0": {Extra: map[string]any{"list": []any{time.Now()}}},
		"field Text":         {Text: "\xff"},
		"field Seen":         {Seen: []string{"a"}},
		"field lots.0.count": {Lots: []comparedState{{count: 1}}},
	} {
		text, err := object(&state)
		got := format.difference(&state, text)
		if field, _, _ := strings.Cut(got, ":"); field != want || err != nil {
			t.Errorf("got %q and %v, want %q", got, err, want)
		}
	}
}

func TestMigrationCannotTurnAMissingValueIntoZero(t *testing.T) {
	for _, test := range []struct{ stored, result, want string }{
		{`{"old":5}`, `{"cents":null}`, "field cents:"},
		{`{"old":5}`, `{"lots":[{"due":null}]}`, "field lots.0.due:"},
		{`{"old":[{}]}`, `{"lots":null}`, "field lots:"},
		{`{"old":null}`, `{"lots":null}`, "<nil>"},
		{`{"old":5}`, `{"Total":null,"Raw":null,"extra":{"a":null},"unknown":null}`, "<nil>"},
	} {
		entity := NewEntity[comparedState]("Compared").WithStateVersion(2, func(map[string]any, int) (map[string]any, error) {
			return parseExact(test.result).(map[string]any), nil
		})
		if _, _, err := entity.format.upgrade(test.stored); !strings.Contains(fmt.Sprint(err), test.want) {
			t.Errorf("%s: got %v, want %s", test.result, err, test.want)
		}
	}
}
