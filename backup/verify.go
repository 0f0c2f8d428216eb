package backup

import (
	"context"
	"errors"
	"fmt"
	"io/fs"

	"github.com/pawlhq/pawl/backup/store"
)

// Verify reads all that a place has of a cluster. The log behind each full backup has to lead to
// the next one, unless entries between them are missing, which is no damage. Each thing that is wrong
// is told. The Backup is what the newest entry leads to; nil if something is wrong on the way there.
func Verify(ctx context.Context, dst store.Store, line store.Timeline, tell func(damage error)) (b *Backup, err error) {
	for _, p := range line.History {
		_, err := fetchEnded(ctx, dst, p)
		if errors.As(err, new(*damagedPart)) {
			tell(err)
		} else if err != nil && !errors.Is(err, fs.ErrNotExist) { // it has expired
			return nil, err
		}
	}
	fulls := line.Fulls
	for i, full := range fulls {
		next, err := readFull(ctx, dst, full)
		switch {
		case errors.Is(err, fs.ErrNotExist): // it was old
		case errors.As(err, new(*damagedPart)):
			tell(err)
		case err != nil:
			return nil, err
		default:
			if b != nil && b.Index == full.To && b.Digest() != next.Digest() {
				tell(fmt.Errorf("%s: the log leads to another state", full.Name))
			}
			if b != nil {
				_ = b.Close() // it only has temporary files
			}
			b = next
		}
		if b == nil {
			continue
		}
		var until store.Target
		if i < len(fulls)-1 {
			until.Index = fulls[i+1].To
		}
		err = b.advance(ctx, dst, &line, until)
		if bad := new(damagedPart); errors.As(err, &bad) {
			tell(err)
			line.Avoid(bad.name) // which is told once
			b = nil
		} else if err != nil {
			return nil, err
		}
	}
	return b, nil
}
