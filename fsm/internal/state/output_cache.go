package state

import (
	"cmp"
	"strings"

	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

// CacheKey names an output by the name of the task definition and the step's key, or,
// with an age, says when it was kept: ages ascend behind all outputs.
type CacheKey struct {
	Age       uint64
	Name, Key string
}

// Cached is an output that is kept; the row of its age has none.
type Cached struct {
	Output  Data
	Expires types.Millis
	Age     uint64
}

func compareCache(a, b CacheKey) int {
	return cmp.Or(cmp.Compare(a.Age, b.Age), strings.Compare(a.Name, b.Name), strings.Compare(a.Key, b.Key))
}

func cacheFields(f *store.Codec, k *CacheKey, v *Cached) {
	store.Num(f, 1, &k.Age)
	store.Str(f, 2, &k.Name)
	store.Str(f, 3, &k.Key)
	DataField(f, 4, &v.Output)
	store.Signed(f, 5, &v.Expires)
	store.Num(f, 6, &v.Age)
}
