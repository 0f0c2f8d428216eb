package guard

import (
	"errors"
	"fmt"
	"io/fs"
	"net"
	"syscall"

	"github.com/pawlhq/pawl/cluster/disk"
	"github.com/pawlhq/pawl/internal/platform"
)

// Exit codes of a node. A supervisor may start it again, with backoff, on
// ExitInvariant to ExitNoSpace; the others need a person.
const (
	ExitOK        = 0  // was asked to stop
	ExitConfig    = 64 // bad configuration
	ExitDamaged   = 65 // damaged data: repair or rebuild
	ExitIdentity  = 66 // wrong cluster, identity or incarnation
	ExitInvariant = 70 // something that cannot happen did
	ExitStorage   = 71 // the disk, or the system, answered with an error
	ExitWatchdog  = 72 // the disk did not answer
	ExitNoSpace   = 73 // the disk is full
	ExitVersion   = 74 // data of a newer version
)

// Damaged is the error of data that was stored and can no longer be read as
// it was: a checksum does not match, or something is missing in the middle.
type Damaged struct {
	File   string // name below the data folder
	Offset int64  // where in the file; -1 when that means nothing
	What   string // what was found, as the end of a sentence
}

// Error names the file and the place.
func (d *Damaged) Error() string {
	if d.Offset < 0 {
		return fmt.Sprintf("%s is damaged: %s", d.File, d.What)
	}
	return fmt.Sprintf("%s is damaged at byte %d: %s", d.File, d.Offset, d.What)
}

// ExitCode is ExitDamaged.
func (d *Damaged) ExitCode() int { return ExitDamaged }

// WayBack is what a person can do about a folder that is not what its node left.
const WayBack = "`pawl node rebuild` rebuilds the node from its peers; " +
	"alternatively, restore the data directory exactly as the node last left it (an older copy is not safe)"

// RebuildAdvice explains how to recover a node whose data directory the cluster no longer accepts.
const RebuildAdvice = "`pawl node rebuild` moves its data aside; it can then join as a new node with a token from `pawl cluster token`"

// RunNewer is what a person can do about data that a newer program wrote.
const RunNewer = "Start this node with the same version as the other nodes, or a newer one; nothing was changed"

// Missing is the error of data that a node stored and that is not there any more, or only
// as it was before.
type Missing struct {
	File string // name below the data folder
	What string // what is wrong, behind the name
}

// Error says what is missing and how to come back.
func (m *Missing) Error() string {
	return fmt.Sprintf("%s %s: this node could lose votes or entries that it acknowledged. %s", m.File, m.What, WayBack)
}

// ExitCode is ExitDamaged.
func (m *Missing) ExitCode() int { return ExitDamaged }

// Foreign is the error of files that belong to another node or cluster.
type Foreign struct {
	File string // name below the data folder
	What string // which of the ids differs, as the end of a sentence
}

// Error names the file and what differs.
func (f *Foreign) Error() string {
	return fmt.Sprintf("%s belongs to another node or cluster: %s. Start the server with this node's own data directory (--data)", f.File, f.What)
}

// ExitCode is ExitIdentity.
func (f *Foreign) ExitCode() int { return ExitIdentity }

// Newer is the error of a file in a format this binary does not know yet.
type Newer struct {
	File    string // name below the data folder
	Version uint16 // what the file says
	Known   uint16 // the newest version this binary reads
}

// Error names the file and both versions, and says what to do.
func (n *Newer) Error() string {
	return fmt.Sprintf("%s has format version %d, this binary reads up to %d. %s", n.File, n.Version, n.Known, RunNewer)
}

// ExitCode is ExitVersion.
func (n *Newer) ExitCode() int { return ExitVersion }

// Code is the exit code for a storage error: what the error itself says,
// ExitNoSpace for a full disk, else ExitStorage. Nil is ExitOK.
func Code(err error) int {
	var coded interface{ ExitCode() int }
	switch {
	case err == nil:
		return ExitOK
	case errors.As(err, &coded):
		return coded.ExitCode()
	case disk.IsNoSpace(err):
		return ExitNoSpace
	}
	return ExitStorage
}

// StartCode is the exit code for an error that kept a node from starting, or ended it:
// ExitConfig for what stays wrong until a person mends it, such as a folder that is a file
// or belongs to somebody else, otherwise that of Code. So what may pass by itself, such as
// a port or a folder that the process before this one still has, is tried again.
func StartCode(err error) int {
	var coded interface{ ExitCode() int }
	var address *net.AddrError
	switch {
	case errors.As(err, &coded):
		return coded.ExitCode()
	case errors.Is(err, syscall.ENOTDIR), errors.Is(err, syscall.ENAMETOOLONG), errors.Is(err, fs.ErrPermission), errors.As(err, &address),
		errors.As(err, new(*platform.UnsupportedError)):
		return ExitConfig
	}
	return Code(err)
}
