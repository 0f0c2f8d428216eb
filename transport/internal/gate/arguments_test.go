package gate

import (
	"fmt"
	"testing"

	"github.com/pawlhq/pawl/fsm"
)

func TestArgumentCacheIsBounded(t *testing.T) {
	var c argumentCache
	large := fsm.Arguments{Ref: "a", Name: "a", Input: make([]byte, maxArgumentCacheBytes/2)}
	first, second, third := fsm.ExecID{Lo: 1}, fsm.ExecID{Lo: 2}, fsm.ExecID{Lo: 3}
	for _, exec := range []fsm.ExecID{first, second, first, third} {
		c.put(exec, large)
	}
	if c.get(first, "a").Ref == "" || c.get(second, "a").Ref != "" || c.bytes != maxArgumentCacheBytes {
		t.Errorf("got %d bytes, want a full cache without the least recently used execution", c.bytes)
	}
	c.remove(third)
	for i := range 2 * maxCachedNames {
		c.put(first, fsm.Arguments{Name: fmt.Sprint(i), Input: make([]byte, 1)})
	}
	if c.bytes != maxCachedNames || len(c.byExec) != 1 {
		t.Errorf("got %d bytes of %d executions, want %d of 1", c.bytes, len(c.byExec), maxCachedNames)
	}
}
