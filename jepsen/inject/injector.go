// Package inject injects disk and clock faults inside a server process. It reads the fault to inject, called an
// order, from a file. Only binaries built with the tag "faults" include the package. A process creates one Injector,
// before it opens its data.
package inject

import (
	"errors"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/pawlhq/pawl/cluster/disk"
	"github.com/pawlhq/pawl/cluster/guard"
)

// DisableVariable names the environment variable that makes a server run without an Injector.
const DisableVariable = "CHAOS_NO_INJECTOR"

// orders maps the content of the order file to disk fault rules.
var orders = map[string][]disk.Rule{
	"":     nil,
	"slow": {{Ops: disk.OpWrite | disk.OpSync, Do: disk.Delay, Delay: 40 * time.Millisecond, Vary: true}},
	"hang": {{Ops: disk.OpSync, Do: disk.Hang}},
	"fail": {{Ops: disk.OpSync, Do: disk.Fail}},
	"full": {{Ops: disk.OpWrite | disk.OpZero, Do: disk.Full}},
	"torn": {{Ops: disk.OpWrite, Do: disk.Torn, Count: 1}},
}

// These orders do not affect individual disk calls.
const (
	power    = "power"   // unsynced data may be lost, and the process exits
	ahead    = "ahead"   // the clock jumps an hour ahead
	behind   = "behind"  // the clock jumps an hour back
	drift    = "drift"   // the clock runs 10% fast from now on
	clockBy  = time.Hour // the size of a clock jump
	exitCode = 137       // the exit code of a killed process
)

// lookEvery is the poll interval for the order file.
const lookEvery = 20 * time.Millisecond

// Injector is the disk and the clock of one process.
type Injector struct {
	FS disk.FS
	// FastMaintenance is set if EnableFastMaintenance was called for the parent of the data directory.
	FastMaintenance bool

	fs     *disk.FaultFS
	shadow *disk.FaultFS // injects faults into the backup directory
	backup atomic.Pointer[sharedDir]
	path   string
	lost   chan struct{} // closed when a power loss begins
	offset atomic.Int64
	fast   atomic.Int64 // start of the clock drift, in Unix nanoseconds; 0 without drift
}

// Open opens the data directory of a server and starts to poll the order file, which is next to that directory.
func Open(data string) (*Injector, error) {
	fs, err := disk.Dir(data)
	if err != nil {
		return nil, err
	}
	f := disk.Faulty(withoutBolt{fs}, disk.Plan{Seed: uint64(time.Now().UnixNano())})
	in := &Injector{FS: withBolt{f, fs}, fs: f, shadow: disk.Faulty(disk.Mem(), disk.Plan{Seed: uint64(time.Now().UnixNano())}), path: orderPath(data)}
	in.lost = make(chan struct{})
	for _, old := range []string{in.path, in.path + feltSuffix} { // left by an earlier process
		if err := os.Remove(old); err != nil && !errors.Is(err, os.ErrNotExist) {
			return nil, err
		}
	}
	_, err = os.Stat(filepath.Join(filepath.Dir(filepath.Clean(data)), fastMaintenanceFile))
	in.FastMaintenance = err == nil
	go in.pollOrders()
	return in, nil
}

// BackupFS returns a backup directory that suffers the same faults as the data directory.
func (in *Injector) BackupFS(dir string) disk.FS {
	d := &sharedDir{FS: disk.Path(dir), shadow: in.shadow, files: map[string]bool{}}
	in.backup.Store(d)
	return d
}

// PowerLost returns a channel that is closed when a power loss begins. The server must then stop its storage watchdog.
// Disk calls block while the Injector rewrites the files, and a kill at that time could destroy synced data.
func (in *Injector) PowerLost() <-chan struct{} { return in.lost }

// Wall returns the wall clock time, including any injected jump or drift.
func (in *Injector) Wall() time.Time {
	now := time.Now().Round(0).Add(time.Duration(in.offset.Load()))
	if since := in.fast.Load(); since != 0 {
		now = now.Add(time.Since(time.Unix(0, since)) / 10)
	}
	return now
}

// pollOrders executes orders until the process exits, and records each order that took effect.
func (in *Injector) pollOrders() {
	order, before := "", 0
	for ; ; time.Sleep(lookEvery) {
		next, err := os.ReadFile(in.path)
		if err != nil {
			continue // there is no order yet
		}
		if string(next) == power {
			in.felt(power) // record it first, because the process is about to exit
		}
		if string(next) != order {
			order, before = string(next), len(in.fs.Log())
			in.do(order)
		}
		if order == ahead || order == behind || order == drift || len(in.fs.Log()) > before {
			in.felt(order)
		}
	}
}

func (in *Injector) felt(order string) {
	_ = os.WriteFile(in.path+feltSuffix, []byte(order), 0o600) // the sender of the order notices a missing file
}

func (in *Injector) do(order string) {
	in.offset.Store(0)
	in.fast.Store(0)
	in.fs.Clear()
	in.shadow.Clear()
	switch order {
	case power:
		close(in.lost)
		if d := in.backup.Load(); d != nil {
			d.losePower()
		}
		in.fs.Crash(disk.KeepSome)
		os.Exit(exitCode)
	case ahead:
		in.offset.Store(int64(clockBy))
	case behind:
		in.offset.Store(-int64(clockBy))
	case drift:
		in.fast.Store(time.Now().UnixNano())
	default:
		in.shadow.Add(orders[order]...)
		in.fs.Add(orders[order]...)
	}
}

func orderPath(data string) string { return filepath.Clean(data) + ".order" }

// feltSuffix is the suffix of the file that holds the last order that took effect.
const feltSuffix = ".felt"

// Order sends an order to the server that uses the given data directory.
func Order(data, order string) error {
	// An earlier order of the same kind must not confirm this one.
	if err := os.Remove(orderPath(data) + feltSuffix); err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	next := orderPath(data) + ".next"
	if err := os.WriteFile(next, []byte(order), 0o600); err != nil {
		return err
	}
	return os.Rename(next, orderPath(data))
}

// ExplainsExit reports whether a correct server may exit with the given code because of an order.
func ExplainsExit(order string, code int) bool {
	switch order {
	case power: // a disk call can fail between the power loss and the exit
		return code == exitCode || code == guard.ExitStorage
	case "fail", "torn":
		return code == guard.ExitStorage
	case "full":
		return code == guard.ExitNoSpace || code == guard.ExitStorage
	case "hang": // the watchdog normally uses SIGKILL, which is reported as -1
		return code == -1 || code == guard.ExitWatchdog
	}
	return false
}

// fastMaintenanceFile is the marker that EnableFastMaintenance writes.
const fastMaintenanceFile = "fast-maintenance"

// EnableFastMaintenance makes every server whose data directory is in dir compact its log, trim its
// history and write a full backup every few seconds, from its next start on.
func EnableFastMaintenance(dir string) error {
	return os.WriteFile(filepath.Join(dir, fastMaintenanceFile), nil, 0o600)
}

// Felt reports whether an order has affected the server. An order that was only read does not count.
func Felt(data, order string) bool {
	b, err := os.ReadFile(orderPath(data) + feltSuffix)
	return err == nil && string(b) == order
}
