package cluster

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/pawlhq/pawl/cluster/disk"
	"github.com/pawlhq/pawl/cluster/guard"
	"github.com/pawlhq/pawl/cluster/peer"
	"github.com/pawlhq/pawl/cluster/stable"
	"github.com/pawlhq/pawl/cluster/wal"
	"github.com/pawlhq/pawl/cluster/wire"
	"github.com/pawlhq/pawl/fsm"
)

const (
	witnessFile    = "witness"
	witnessMagic   = "PAWLWT01"
	witnessVersion = 1
	// witnessSlot is the room of each of the two places in the file, which are written by
	// turns: the longest record takes some 8 KB.
	witnessSlot = 16 << 10
	// maxSightings bounds the nodes that are remembered: a cluster has at most 15.
	maxSightings = 64
	// bornSlack is more than any file system rounds the time of a file's birth by.
	bornSlack = 2 * uint64(time.Second)
	// witnessEvery is how often it is written down how far the log has come, if it has
	// moved: once a write of a few bytes, beside thousands of the log.
	witnessEvery = 10 * time.Second
)

// witness remembers, beside the stores of a node, how much they held. With it a start
// tells a folder that lost something, or that got a part of itself back as it was before,
// from one that a crash has left. What it says is a lower bound: the stores may hold more.
//
// It also remembers the starts of this node and of its peers. A node tells the others which
// starts led to this one, and one that lacks a start in which it promised them something
// runs from an older copy of its folder.
//
// Its methods may be called from any goroutine once begin has returned.
type witness struct {
	fs    disk.FS
	guard *guard.Guard
	known bool // there is a file: data of the first version has none

	floor atomic.Pointer[tip] // held.Floor, for raft, which waits for no write

	// busy holds a token while what is below is in use, writes included. It is no mutex,
	// since a disk may hang.
	busy    chan struct{}
	file    disk.File
	turn    uint64 // of the last write
	held    held
	members map[fsm.NodeID]bool // whose starts are remembered; nil before there are any
	log     *wal.Log
	votes   *stable.Store
	applied func() uint64
}

// held is what the file holds.
type held struct {
	Node   fsm.NodeID
	Boot   uint32  // raised before that of the identity
	Stored bool    // the node has a log, and may have voted
	Closed bool    // the stores hold what is said here, and no more
	Log    wal.End // the log is durable so far
	Done   uint64  // entries up to this index are applied: no leader may take them back
	Votes  uint64  // stable.Held.Writes
	Starts []start // of this node that others may have seen, oldest first
	Seen   []sighting

	Born  uint64 // disk.File.Born of the file that this stands in
	Copy  bool   // it stood in another one: the others may know of more than there is here
	Floor tip    // see witness.mayLead
}

// tip is the end of a log as elections compare it.
type tip struct{ Term, Index uint64 }

func (t tip) before(o tip) bool { return t.Term < o.Term || t.Term == o.Term && t.Index < o.Index }

// start is one start of a node.
type start struct {
	Boot  uint32
	Nonce [16]byte
}

// sighting is the newest start of another node in which it could promise this one
// something.
type sighting struct {
	Node fsm.NodeID
	start
}

func newWitness(fsys disk.FS, g *guard.Guard) *witness {
	return &witness{fs: fsys, guard: g, busy: make(chan struct{}, 1)}
}

func (w *witness) lock()   { w.busy <- struct{}{} }
func (w *witness) unlock() { <-w.busy }

// readWitness reads the witness of a folder. It changes nothing.
func readWitness(fsys disk.FS, g *guard.Guard) (*witness, error) {
	w := newWitness(fsys, g)
	f, err := fsys.Open(witnessFile, os.O_RDONLY, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return w, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", witnessFile, err)
	}
	born := f.Born()
	b, err := disk.ReadFile(fsys, witnessFile)
	if err = errors.Join(err, f.Close()); err != nil {
		return nil, fmt.Errorf("read %s: %w", witnessFile, err)
	}
	err = &guard.Damaged{File: witnessFile, Offset: -1, What: "it is unreadable"}
	for len(b) >= witnessSlot {
		turn, h, bad := readSlot(b[:witnessSlot])
		var newer *guard.Newer
		switch {
		case errors.As(bad, &newer):
			return nil, bad
		case bad == nil && (!w.known || turn > w.turn):
			w.known, w.turn, w.held, err = true, turn, h, nil
		}
		b = b[witnessSlot:]
	}
	if w.held.Born != 0 && born != 0 && max(born, w.held.Born)-min(born, w.held.Born) > bornSlack {
		w.held.Copy = true
	}
	floor := w.held.Floor
	w.floor.Store(&floor)
	return w, err
}

func readSlot(b []byte) (turn uint64, h held, err error) {
	size := binary.BigEndian.Uint32(b)
	if size > witnessSlot-4 {
		return 0, h, wire.ErrMalformed
	}
	body, err := unseal(witnessFile, witnessMagic, witnessVersion, b[4:4+size])
	if err != nil {
		return 0, h, err
	}
	r := wire.Reader{Rest: body}
	turn = r.Uint()
	h.decode(&r)
	if r.Err != nil || len(r.Rest) != 0 {
		return 0, h, wire.ErrMalformed
	}
	return turn, h, nil
}

func (h *held) encode(w *wire.Writer) {
	w.Node(h.Node)
	w.Uint(uint64(h.Boot))
	w.Bool(h.Stored)
	w.Bool(h.Closed)
	w.Uint(h.Log.Syncs)
	w.Uint(h.Log.Next)
	w.Uint(h.Done)
	w.Uint(h.Votes)
	w.Uint(uint64(len(h.Starts)))
	for _, s := range h.Starts {
		writeStart(w, s)
	}
	w.Uint(uint64(len(h.Seen)))
	for _, s := range h.Seen {
		w.Node(s.Node)
		writeStart(w, s.start)
	}
	w.Uint(h.Born)
	w.Bool(h.Copy)
	w.Uint(h.Floor.Term)
	w.Uint(h.Floor.Index)
}

func (h *held) decode(r *wire.Reader) {
	h.Node, h.Boot = r.Node(), uint32(r.Uint())
	h.Stored, h.Closed = r.Byte() == 1, r.Byte() == 1
	h.Log = wal.End{Syncs: r.Uint(), Next: r.Uint()}
	h.Done, h.Votes = r.Uint(), r.Uint()
	for range r.Count() {
		h.Starts = append(h.Starts, readStart(r))
	}
	for range r.Count() {
		h.Seen = append(h.Seen, sighting{r.Node(), readStart(r)})
	}
	h.Born, h.Copy = r.Uint(), r.Byte() == 1
	h.Floor = tip{Term: r.Uint(), Index: r.Uint()}
}

func writeStart(w *wire.Writer, s start) {
	w.Uint(uint64(s.Boot))
	w.Buf = append(w.Buf, s.Nonce[:]...)
}

func readStart(r *wire.Reader) (s start) {
	s.Boot = uint32(r.Uint())
	copy(s.Nonce[:], r.Take(len(s.Nonce)))
	return s
}

// holdings are what the stores of a node were found to hold.
type holdings struct {
	log       wal.Found
	votes     stable.Held
	votesFile string
	snapshot  raft.SnapshotMeta // the newest good one
	damaged   []*guard.Damaged  // snapshots
}

// check compares what there is with what there was.
func (w *witness) check(id Identity, h holdings) error {
	is, logTerm := w.held, max(h.log.LastTerm, h.snapshot.Term)
	lost := func(file, what string) error { return &guard.Missing{File: file, What: what} }
	switch {
	case w.known && is.Node != id.Node && is.Boot > 0:
		return &guard.Foreign{File: witnessFile, What: fmt.Sprintf("it was written by node %s, but this node is %s", is.Node, id.Node)}
	case h.log.Missing && (is.Stored || !w.known && (h.votes.Missing || h.votes.Term > 0)):
		return lost("raft/wal", "is missing")
	case h.log.Next < is.Log.Next && h.log.Syncs <= is.Log.Syncs:
		return lost("raft/wal", fmt.Sprintf("ends with entry %d, but entry %d was stored in it", h.log.Next-1, is.Log.Next-1))
	case h.log.Syncs < is.Log.Syncs, is.Stored && h.log.Syncs == is.Log.Syncs && h.log.Next != is.Log.Next:
		return lost("raft/wal", "is older than its last recorded write")
	case h.votes.Missing && (logTerm > 0 || is.Votes > 0):
		return lost(h.votesFile, "is missing")
	case h.votes.Writes < is.Votes, h.votes.Term < logTerm:
		return lost(h.votesFile, "is older than its last recorded vote")
	case !w.known && (h.votes.Writes > 0 || h.log.Boot > 0):
		return lost(witnessFile, "is missing")
	case id.Boot < h.log.Boot, id.Boot+1 < is.Boot:
		return lost(identityFile, "is older than the rest of the data directory")
	case h.log.Boot == 0: // the first version ran last, and did not write here
	case w.known && (is.Boot < h.log.Boot || is.Boot < id.Boot && !id.Alone), is.Closed && (h.log.End != is.Log || h.votes.Writes != is.Votes):
		return lost(witnessFile, "is older than the rest of the data directory")
	}
	return h.contiguous()
}

// contiguous says whether the log goes on from the snapshot.
func (h *holdings) contiguous() error {
	if h.log.Begin <= h.snapshot.Index+1 {
		return nil
	}
	if len(h.damaged) > 0 {
		return h.damaged[0]
	}
	what := fmt.Sprintf("has no snapshot at entry %d or later, and the log starts after that entry", h.log.Begin-1)
	return &guard.Missing{File: "raft/snap", What: what}
}

// renew makes the witness that of a new node. That of a node that had a log says that its
// identity is missing.
func (w *witness) renew() error {
	if w.held.Stored {
		return &guard.Missing{File: identityFile, What: "is missing"}
	}
	w.held = held{}
	return nil
}

// begin notes a start of this node. It comes before the boot of the identity is raised
// and before anybody is met.
func (w *witness) begin(id Identity, s start, found wal.Found) error {
	w.lock()
	defer w.unlock()
	w.held.Node, w.held.Boot, w.held.Closed = id.Node, s.Boot, false
	if found.Next > 1 {
		w.held.Stored, w.held.Log = true, found.End
	}
	w.held.Starts = append(w.held.Starts, s)
	w.held.Starts = w.held.Starts[max(0, len(w.held.Starts)-peer.MaxPast):]
	return w.saveLocked()
}

// attach makes the witness follow the stores, which hold something from now on.
func (w *witness) attach(s stores, applied func() uint64) error {
	w.lock()
	defer w.unlock()
	w.log, w.votes, w.applied = s.log, s.stable, applied
	if w.held.Stored {
		return nil // begin wrote so
	}
	w.held.Stored = true
	return w.saveLocked()
}

// saveLocked writes down what is held. The older of the two places is replaced, so that a
// crash leaves one. The file stays open: what is left of a process whose disk was taken
// away cannot write into it.
func (w *witness) saveLocked() error {
	if w.log != nil {
		w.held.Log = w.log.End()
		w.held.Done = max(w.held.Done, w.applied())
	}
	if w.votes != nil {
		votes, err := w.votes.Held()
		if err != nil {
			return err
		}
		w.held.Votes = votes.Writes
	}
	if err := w.guard.Do(guard.OpWitness, w.put); err != nil {
		return fmt.Errorf("write %s: %w", witnessFile, err)
	}
	w.known, w.turn = true, w.turn+1
	return nil
}

func (w *witness) put() (err error) {
	at := int64(w.turn%2) * witnessSlot
	if !w.known {
		whole := make([]byte, 2*witnessSlot)
		copy(whole[at:], w.slot())
		if err := disk.Replace(w.fs, witnessFile, whole); err != nil {
			return err
		}
	}
	if w.file == nil {
		if w.file, err = w.fs.Open(witnessFile, os.O_RDWR, disk.FilePerm); err != nil {
			return err
		}
		w.held.Born = w.file.Born()
	}
	if _, err := w.file.WriteAt(w.slot(), at); err != nil {
		return err
	}
	return w.file.Sync()
}

func (w *witness) slot() []byte {
	body := wire.Writer{}
	body.Uint(w.turn + 1)
	w.held.encode(&body)
	sealed := seal(witnessMagic, witnessVersion, body.Buf)
	return append(binary.BigEndian.AppendUint32(nil, uint32(len(sealed))), sealed...)
}

// settle says who the members are: of others no start is remembered.
func (w *witness) settle(members []Member) {
	w.lock()
	defer w.unlock()
	w.members = map[fsm.NodeID]bool{}
	for _, m := range members {
		w.members[m.ID] = true
	}
	w.held.Seen = slices.DeleteFunc(w.held.Seen, func(s sighting) bool { return !w.members[s.Node] })
}

// seen gives the newest start that was seen of each node.
func (w *witness) seen() []sighting {
	w.lock()
	defer w.unlock()
	return slices.Clone(w.held.Seen)
}

// met notes a start of another node, durably, before it promises anything.
func (w *witness) met(id fsm.NodeID, boot uint32, nonce [16]byte) error {
	w.lock()
	defer w.unlock()
	if w.members != nil && !w.members[id] {
		return nil
	}
	now := sighting{id, start{boot, nonce}}
	if slices.Contains(w.held.Seen, now) {
		return nil
	}
	before := w.held.Seen
	w.held.Seen = append(slices.DeleteFunc(slices.Clone(before), func(s sighting) bool { return s.Node == id }), now)
	w.held.Seen = w.held.Seen[max(0, len(w.held.Seen)-maxSightings):]
	if err := w.saveLocked(); err != nil {
		w.held.Seen = before
		return err
	}
	return nil
}

// past is what peers are told of the starts before this one; see peer.Identity.
func (w *witness) past() []byte {
	w.lock()
	defer w.unlock()
	known := map[uint32][16]byte{}
	for _, s := range w.held.Starts {
		known[s.Boot] = s.Nonce
	}
	return peer.Past(w.held.Boot, func(boot uint32) [16]byte { return known[boot] })
}

// Run writes down how far the log has come, now and then, until ctx ends.
func (w *witness) Run(ctx context.Context) error {
	tick := time.NewTicker(witnessEvery)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return nil
		}
		w.lock()
		var err error
		if w.log.End() != w.held.Log {
			err = w.saveLocked()
		}
		w.unlock()
		if err != nil {
			return err
		}
	}
}

// close writes down how the stores were left. Nothing needs that: without it less is
// noticed.
func (w *witness) close(clean bool) (err error) {
	w.lock()
	defer w.unlock()
	if w.file == nil {
		return nil
	}
	if clean {
		w.held.Closed = w.log != nil
		err = w.saveLocked()
	}
	err = errors.Join(err, w.file.Close())
	w.file = nil
	return err
}
