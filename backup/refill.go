package backup

import (
	"bytes"

	"github.com/pawlhq/pawl/cluster/history"
)

// refillPartBytes is the approximate size of a part that is sent to a running node, which holds several copies of
// it in memory.
const refillPartBytes = 4 << 20

// ExportHistory passes the executions that the log entries in (after, through] archived to send, as parts for
// archive.Archive.Refill. It omits executions that are deleted or expired as of the backup.
func (b *Backup) ExportHistory(after, through uint64, send func(part []byte) error) error {
	v := b.state.View()
	expired := v.Expiry().Expired
	for r := (history.Range{From: after, To: through}); !r.Empty(); {
		p, err := b.history.ExportLive(r, refillPartBytes, v.Index(), expired)
		if err != nil || p.Range.Empty() {
			return err
		}
		var object bytes.Buffer
		if err := p.WriteObject(&object); err != nil {
			return err
		}
		if err := send(object.Bytes()); err != nil {
			return err
		}
		r.From = p.Range.To
	}
	return nil
}
