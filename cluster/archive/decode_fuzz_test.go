package archive

import (
	"reflect"
	"testing"

	"github.com/pawlhq/pawl/cluster/history"
	"github.com/pawlhq/pawl/fsm"
)

// FuzzPeerMessages checks that a request or response for archived executions is rejected, or can be encoded again.
func FuzzPeerMessages(f *testing.F) {
	messages := []any{
		question{At: 9, Scan: &history.Scan{Any: [][]uint64{{1, 2}}}, Part: &history.Range{To: 4}, Need: &need{}},
		answer{Found: []*fsm.Kept{{Definition: "w", Body: []byte("b"), Shared: [][]byte{{1}}}}, More: true},
		chunk{Length: 3, Hash: 4, Piece: []byte("abc")},
	}
	for i, m := range messages {
		b, err := marshal(m)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(uint8(i), b)
	}
	f.Fuzz(func(t *testing.T, kind uint8, b []byte) {
		m := reflect.New(reflect.TypeOf(messages[int(kind)%len(messages)])).Interface()
		if unmarshal(b, m) != nil {
			return
		}
		if _, err := marshal(m); err != nil {
			t.Error(err)
		}
	})
}
