package history

import (
	"errors"

	"github.com/pawlhq/pawl/cluster/datakey"
)

// ImportLive is Import for a part from a backup. It fills only the holes within the given ranges, and omits the
// executions that have expired or have a tombstone in this store as of an index. Erased data therefore never
// returns to the store's files. The part is filtered in a temporary store, which has an ephemeral encryption key.
func (s *Store) ImportLive(p Part, ranges []Range, at uint64, expired Expired) (err error) {
	if ranges = clip(ranges, p.Range); len(ranges) == 0 {
		return nil
	}
	staged, err := Open(Options{Keys: datakey.Ephemeral()})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, staged.Close()) }()
	if err := errors.Join(staged.Skip(at), staged.Import(p)); err != nil {
		return err
	}
	for _, r := range ranges {
		for !r.Empty() {
			live, err := staged.export(r, len(p.Data), func(one *record) bool { return s.isLive(one, at, expired) })
			if err != nil {
				return err
			}
			if err := s.Import(live); err != nil { // An empty part is an ErrPart, so the loop always advances.
				return err
			}
			r.From = live.Range.To
		}
	}
	return nil
}
