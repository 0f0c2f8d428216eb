package main

import (
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"runtime"
	"strconv"
	"strings"
	"unsafe"

	"golang.org/x/sys/unix"
)

// perfEvent is a tracepoint with an optional filter. The zero value is the task clock, which counts nanoseconds of CPU time.
type perfEvent struct{ tracepoint, filter string }

var perfEvents = [len(usage{})]perfEvent{
	systemCalls: {tracepoint: "raw_syscalls/sys_enter"},
	// The low byte of the state is zero if the thread is still runnable, which makes the switch involuntary.
	contextSwitches: {tracepoint: "sched/sched_switch", filter: "prev_state & 255"},
	cpuNanoseconds:  {},
}

// withCounters calls use on a separate thread. The function read returns the usage of the programs that use has started
// on its own goroutine. That includes all their threads and descendants, even those that have exited.
func withCounters(use func(read func() (usage, error)) error) error {
	result := make(chan error)
	go func() {
		// A child process inherits the counters of the thread that starts it.
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		result <- countOnThread(use)
	}()
	return <-result
}

func countOnThread(use func(read func() (usage, error)) error) error {
	const openCounters = "open the kernel's counters (they need root and tracepoints; MEASURE=counts,times omits them)"
	// If all events of a thread are inheritable, the kernel may swap them with a child's copies. That child then clears
	// enable_on_exec in the originals, and later children are not counted. One event that is not inheritable prevents the swap.
	anchor, err := openEvent(unix.PerfEventAttr{Type: unix.PERF_TYPE_SOFTWARE, Config: unix.PERF_COUNT_SW_DUMMY})
	if err != nil {
		return fmt.Errorf("%s: %w", openCounters, err)
	}
	defer anchor.Close()
	var counters [len(perfEvents)]*os.File
	for i, event := range perfEvents {
		counter, err := event.open()
		if err != nil {
			return fmt.Errorf("%s: %w", openCounters, err)
		}
		defer counter.Close()
		counters[i] = counter
	}
	return use(func() (total usage, err error) {
		for i, counter := range counters {
			var value uint64
			if err := binary.Read(counter, binary.NativeEndian, &value); err != nil {
				return total, fmt.Errorf("read a counter: %w", err)
			}
			total[i] = float64(value)
		}
		return total, nil
	})
}

// open attaches a counter to the calling thread. The counter is disabled there, and is enabled in each child when it executes a program.
func (e perfEvent) open() (_ *os.File, err error) {
	attr := unix.PerfEventAttr{Type: unix.PERF_TYPE_SOFTWARE, Config: unix.PERF_COUNT_SW_TASK_CLOCK,
		Bits: unix.PerfBitDisabled | unix.PerfBitInherit | unix.PerfBitEnableOnExec}
	if e.tracepoint != "" {
		attr.Type = unix.PERF_TYPE_TRACEPOINT
		if attr.Config, err = tracepointID(e.tracepoint); err != nil {
			return nil, fmt.Errorf("find the tracepoint %s: %w", e.tracepoint, err)
		}
	}
	counter, err := openEvent(attr)
	if err != nil {
		return nil, err
	}
	if e.filter != "" {
		if err := unix.IoctlSetString(int(counter.Fd()), unix.PERF_EVENT_IOC_SET_FILTER, e.filter); err != nil {
			return nil, errors.Join(fmt.Errorf("set the filter of %s: %w", e.tracepoint, err), counter.Close())
		}
	}
	return counter, nil
}

func openEvent(attr unix.PerfEventAttr) (*os.File, error) {
	const callingThread, anyCPU, noGroup = 0, -1, -1
	attr.Size = uint32(unsafe.Sizeof(attr))
	fd, err := unix.PerfEventOpen(&attr, callingThread, anyCPU, noGroup, unix.PERF_FLAG_FD_CLOEXEC)
	if err != nil {
		return nil, os.NewSyscallError("perf_event_open", err)
	}
	return os.NewFile(uintptr(fd), "perf_event"), nil
}

// tracepointID reads the id from a detached mount of tracefs, because containers and small virtual machines do not mount it.
// The mount is in no directory, and ends when its descriptor is closed.
func tracepointID(name string) (uint64, error) {
	config, err := unix.Fsopen("tracefs", unix.FSOPEN_CLOEXEC)
	if err != nil {
		return 0, os.NewSyscallError("fsopen", err)
	}
	defer unix.Close(config)
	if err := unix.FsconfigCreate(config); err != nil {
		return 0, os.NewSyscallError("fsconfig", err)
	}
	root, err := unix.Fsmount(config, unix.FSMOUNT_CLOEXEC, unix.MOUNT_ATTR_RDONLY)
	if err != nil {
		return 0, os.NewSyscallError("fsmount", err)
	}
	defer unix.Close(root)
	text, err := os.ReadFile(fmt.Sprintf("/proc/self/fd/%d/events/%s/id", root, name))
	if err != nil {
		return 0, err
	}
	return strconv.ParseUint(strings.TrimSpace(string(text)), 10, 64)
}
