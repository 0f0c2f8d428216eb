// Package breaker breaks the disk and the clock of a server process from inside, as it is
// ordered by a file. Programs have it only when they are built with the tag "faults". A Breaker
// is made once in a process, before its data is opened.
package breaker

import (
	"errors"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/pawlhq/pawl/cluster/disk"
)

// orders are what a file may hold, and what that does to the disk.
var orders = map[string][]disk.Rule{
	"":     nil,
	"slow": {{Ops: disk.OpWrite | disk.OpSync, Do: disk.Delay, Delay: 40 * time.Millisecond, Vary: true}},
	"hang": {{Ops: disk.OpSync, Do: disk.Hang}},
	"fail": {{Ops: disk.OpSync, Do: disk.Fail}},
	"full": {{Ops: disk.OpWrite | disk.OpZero, Do: disk.Full}},
	"torn": {{Ops: disk.OpWrite, Do: disk.Torn, Count: 1}},
}

// The orders that are not about calls to the disk.
const (
	power    = "power"   // everything that was not synced may be lost, and the process ends
	ahead    = "ahead"   // the clock jumps an hour ahead
	behind   = "behind"  // or back
	drift    = "drift"   // or runs a tenth too fast from now on
	clockBy  = time.Hour // so far
	exitCode = 137       // as of a process that was killed
)

// lookEvery is the time between two looks at the orders.
const lookEvery = 20 * time.Millisecond

// Breaker is the disk and the clock of one process.
type Breaker struct {
	FS disk.FS
	// FastMaintenance is set if EnableFastMaintenance was called for the parent of the data directory.
	FastMaintenance bool

	fs     *disk.FaultFS
	shadow *disk.FaultFS // of the backup directory
	backup atomic.Pointer[sharedDir]
	path   string
	offset atomic.Int64
	fast   atomic.Int64 // since when the clock runs too fast, in Unix nanoseconds; 0 when it does not
}

// Open takes the data folder of a server, and orders from then on. They lie beside the folder.
func Open(data string) (*Breaker, error) {
	fs, err := disk.Dir(data)
	if err != nil {
		return nil, err
	}
	f := disk.Faulty(withoutBolt{fs}, disk.Plan{Seed: uint64(time.Now().UnixNano())})
	b := &Breaker{FS: withBolt{f, fs}, fs: f, shadow: disk.Faulty(disk.Mem(), disk.Plan{Seed: uint64(time.Now().UnixNano())}), path: orderPath(data)}
	for _, old := range []string{b.path, b.path + feltSuffix} { // of an earlier process
		if err := os.Remove(old); err != nil && !errors.Is(err, os.ErrNotExist) {
			return nil, err
		}
	}
	_, err = os.Stat(filepath.Join(filepath.Dir(filepath.Clean(data)), fastMaintenanceFile))
	b.FastMaintenance = err == nil
	go b.obey()
	return b, nil
}

// BackupFS returns a backup directory that suffers the same faults as the data directory.
func (b *Breaker) BackupFS(dir string) disk.FS {
	d := &sharedDir{FS: disk.Path(dir), shadow: b.shadow, files: map[string]bool{}}
	b.backup.Store(d)
	return d
}

// Wall is the clock on the wall, as far as it was not broken.
func (b *Breaker) Wall() time.Time {
	now := time.Now().Round(0).Add(time.Duration(b.offset.Load()))
	if since := b.fast.Load(); since != 0 {
		now = now.Add(time.Since(time.Unix(0, since)) / 10)
	}
	return now
}

// obey does what is ordered, for as long as the process lives, and writes down what took effect.
func (b *Breaker) obey() {
	order, before := "", 0
	for ; ; time.Sleep(lookEvery) {
		next, err := os.ReadFile(b.path)
		if err != nil {
			continue // nothing was ordered
		}
		if string(next) == power {
			b.felt(power) // nobody will be there to say so afterwards
		}
		if string(next) != order {
			order, before = string(next), len(b.fs.Log())
			b.do(order)
		}
		if order == ahead || order == behind || order == drift || len(b.fs.Log()) > before {
			b.felt(order)
		}
	}
}

func (b *Breaker) felt(order string) {
	_ = os.WriteFile(b.path+feltSuffix, []byte(order), 0o600) // whoever orders sees that it is missing
}

func (b *Breaker) do(order string) {
	b.offset.Store(0)
	b.fast.Store(0)
	b.fs.Clear()
	b.shadow.Clear()
	switch order {
	case power:
		if d := b.backup.Load(); d != nil {
			d.losePower()
		}
		b.fs.Crash(disk.KeepSome)
		os.Exit(exitCode)
	case ahead:
		b.offset.Store(int64(clockBy))
	case behind:
		b.offset.Store(-int64(clockBy))
	case drift:
		b.fast.Store(time.Now().UnixNano())
	default:
		b.shadow.Add(orders[order]...)
		b.fs.Add(orders[order]...)
	}
}

func orderPath(data string) string { return filepath.Clean(data) + ".order" }

// feltSuffix is that of the file with the last order that took effect.
const feltSuffix = ".felt"

// Order lets the server of a data folder do what is ordered.
func Order(data, order string) error {
	next := orderPath(data) + ".next"
	if err := os.WriteFile(next, []byte(order), 0o600); err != nil {
		return err
	}
	return os.Rename(next, orderPath(data))
}

// fastMaintenanceFile is the marker that EnableFastMaintenance writes.
const fastMaintenanceFile = "fast-maintenance"

// EnableFastMaintenance makes every server whose data directory is in dir compact its log, trim its
// history and write a full backup every few seconds, from its next start on.
func EnableFastMaintenance(dir string) error {
	return os.WriteFile(filepath.Join(dir, fastMaintenanceFile), nil, 0o600)
}

// Felt says whether what is ordered has hit the server, and not only been heard.
func Felt(data, order string) bool {
	b, err := os.ReadFile(orderPath(data) + feltSuffix)
	return err == nil && string(b) == order
}
