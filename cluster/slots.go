package cluster

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/pawlhq/pawl/cluster/peer"
	"github.com/pawlhq/pawl/cluster/wire"
	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/internal/syncx"
)

const (
	// goneAfter is how long a link may be down before the node's slots are taken for
	// gone: a link that is made anew at once loses nothing.
	goneAfter = time.Second
	// maxLeases bounds the leases that wait to be sent to one node, and leaseBytes
	// their payloads. A node finds what was not sent in its own log.
	maxLeases  = 4_096
	leaseBytes = 8 << 20
)

// Slots carries slots to the leader and leases to the nodes that have them. Its methods
// may be called from any goroutine and do not wait.
type Slots struct {
	self    fsm.NodeID
	links   links
	lead    *Leadership
	replica *Replica
	log     *slog.Logger
	host    SlotHost
	local   func(fsm.Leased)

	wake chan struct{} // capacity 1

	mu  sync.Mutex
	box map[fsm.NodeID]*leases
}

// leases are those that wait for one node.
type leases struct {
	list  []fsm.Leased
	bytes int
}

// Register hands a set to the node that leads its term. An error says that it did not
// leave this node.
func (s *Slots) Register(set fsm.SlotSet) error {
	to := s.lead.nodeOf(set.Term)
	switch {
	case to.IsZero():
		return fmt.Errorf("register slots in term %d: %w", set.Term, fsm.ErrNoLeader)
	case to == s.self:
		s.host.Register(set.Term, s.self, set)
		return nil
	}
	b, err := wire.Marshal(set)
	if err != nil {
		return err
	}
	if err := s.links.Cast(to, peer.Slots, b); err != nil {
		return fmt.Errorf("register slots: %w", err)
	}
	return nil
}

// Deliver hands a lease to the node that has its slot. An error says that it was not
// handed over. Leases to one node keep their order.
func (s *Slots) Deliver(node fsm.NodeID, l fsm.Leased) error {
	if node == s.self {
		s.local(l)
		return nil
	}
	if !s.links.Connected(node) {
		return fmt.Errorf("deliver to %s: %w", node, peer.ErrNotSent)
	}
	s.mu.Lock()
	q := s.box[node]
	if q == nil {
		q = &leases{}
		s.box[node] = q
	}
	if len(q.list) >= maxLeases || q.bytes+l.PayloadBytes() > leaseBytes {
		s.mu.Unlock()
		return fmt.Errorf("deliver to %s: %w: too many leases are waiting", node, peer.ErrNotSent)
	}
	q.list = append(q.list, l)
	q.bytes += l.PayloadBytes()
	s.mu.Unlock()
	syncx.Notify(s.wake)
	return nil
}

// run sends leases until ctx ends.
func (s *Slots) run(ctx context.Context) {
	for {
		select {
		case <-s.wake:
			s.send()
		case <-ctx.Done():
			return
		}
	}
}

func (s *Slots) send() {
	s.mu.Lock()
	box := s.box
	s.box = make(map[fsm.NodeID]*leases, len(box))
	s.mu.Unlock()
	published := s.replica.access.Load()
	var rulesAt uint64
	if published.rules.KeyRequired {
		rulesAt = published.index
	}
	for node, q := range box {
		kind, write := s.leaseFormat(node, published.rules.KeyRequired)
		w := wire.Writer{Buf: make([]byte, 0, 1024)}
		for i := range q.list {
			if kind != peer.Deliver && kind != peer.Leases && len(w.Buf) == 0 {
				w.Uint(rulesAt)
			}
			write(&w, &q.list[i])
			if len(w.Buf) >= frameBytes || i == len(q.list)-1 {
				if err := s.links.Cast(node, kind, w.Buf); err != nil {
					s.log.Debug("failed to send leases", "peer", node, "err", err)
				}
				w.Buf = make([]byte, 0, 1024)
			}
		}
	}
}

// leaseFormat returns the newest encoding that a node can read. An older encoding would lose fields, so a node of
// unknown version gets the newest one. If it cannot read that, it takes the leases from its own log.
func (s *Slots) leaseFormat(node fsm.NodeID, guarded bool) (peer.Kind, func(*wire.Writer, *fsm.Leased)) {
	switch h, known := s.links.Remote(node); {
	case !known || h.MaxVersion >= uint16(fsm.ForwardOnly):
		return peer.RuledLeases, writeWithRules
	case h.MaxVersion >= uint16(fsm.InlineSteps):
		return peer.InlineLeases, writeWithInline
	case h.MaxVersion >= uint16(fsm.Interaction):
		return peer.EntityLeases, writeWithEntity
	case h.MaxVersion >= uint16(fsm.Checkpoints):
		return peer.ResumableLeases, writeResumable
	case h.MaxVersion >= uint16(fsm.KeysSurviveRestores):
		return peer.IdentifiedLeases, writeIdentified
	case h.MaxVersion >= uint16(fsm.Tracing):
		return peer.TracedLeases, writeTraced
	case h.MaxVersion >= uint16(fsm.Version10):
		return peer.KeyedLeases, writeKeyed
	case guarded:
		return peer.GuardedLeases, writeWhole
	case h.MaxVersion < uint16(fsm.Version2):
		return peer.Deliver, writeLeased
	}
	return peer.Leases, writeWhole
}

// takeLeases takes leases of the leader, on the goroutine of the link.
func (s *Slots) takeLeases(read func(r *wire.Reader) fsm.Leased) peer.Handler {
	return func(_ context.Context, _ fsm.NodeID, b []byte) ([]byte, error) {
		r := wire.Reader{Rest: b}
		for len(r.Rest) > 0 && r.Err == nil {
			l := read(&r)
			if r.Err == nil {
				s.local(l)
			}
		}
		return nil, r.Err
	}
}

// takeGuardedLeases is takeLeases for a cluster with access control. A lease arrives ahead of the log, so this
// node may not know yet that the worker's permission is revoked. If its rules are older than the leader's, the
// node drops the leases, and takes them from its own log like those of a lost message.
func (s *Slots) takeGuardedLeases(read func(r *wire.Reader) fsm.Leased) peer.Handler {
	return func(_ context.Context, _ fsm.NodeID, b []byte) ([]byte, error) {
		r := wire.Reader{Rest: b}
		rulesAreCurrent := r.Uint() <= s.replica.Applied()
		for len(r.Rest) > 0 && r.Err == nil {
			l := read(&r)
			if isNote := l.Lease == 0; r.Err == nil && (rulesAreCurrent || isNote) {
				s.local(l)
			}
		}
		return nil, r.Err
	}
}

// takeSlots takes slots of another node, on the goroutine of the link.
func (s *Slots) takeSlots(_ context.Context, from fsm.NodeID, b []byte) ([]byte, error) {
	var set fsm.SlotSet
	if err := wire.Unmarshal(b, &set); err != nil {
		return nil, err
	}
	s.host.Register(set.Term, from, set)
	return nil, nil
}

// down takes note of a link that went.
func (s *Slots) down(id fsm.NodeID) {
	time.AfterFunc(goneAfter, func() {
		if !s.links.Connected(id) {
			s.host.Gone(id)
		}
	})
}

// writeLeased writes a lease as nodes of Version1 know it, without its schema.
func writeLeased(w *wire.Writer, l *fsm.Leased) {
	w.Node(l.Slot.Node)
	w.Uint(uint64(l.Slot.Boot))
	w.Uint(l.Slot.N)
	w.Task(l.Task)
	w.Fixed(uint64(l.Lease))
	for _, s := range [...]string{string(l.Queue), l.Type, l.Ref, l.Definition, l.Correlation, l.Worker} {
		w.Text(s)
	}
	w.Uint(uint64(l.Retry))
	w.Uint(uint64(l.Iteration))
	w.Int(int64(l.Priority))
	w.Bytes(l.Input)
	w.Int(int64(l.Scheduled))
	w.Int(int64(l.ResponseMillis))
	wire.WriteTexts(w, l.Hints)
	w.Uint(l.Index)
	wire.WriteTexts(w, l.Wants)
}

func readLeased(r *wire.Reader) fsm.Leased {
	return fsm.Leased{
		Slot: fsm.Slot{Node: r.Node(), Boot: uint32(r.Uint()), N: r.Uint()}, Task: r.Task(), Lease: fsm.Lease(r.Fixed()),
		Queue: fsm.Queue(r.Text()), Type: r.Text(), Ref: r.Text(), Definition: r.Text(), Correlation: r.Text(), Worker: r.Text(),
		Retry: uint32(r.Uint()), Iteration: uint32(r.Uint()), Priority: int32(r.Int()), Input: append([]byte(nil), r.Bytes()...),
		Scheduled: fsm.Millis(r.Int()), ResponseMillis: fsm.Millis(r.Int()),
		Hints: wire.ReadTexts[fsm.Queue](r), Index: r.Uint(), Wants: wire.ReadTexts[string](r),
	}
}

// writeWhole writes all that the node of the worker needs. What only View.Complete fills in
// there never travels, nor does the source of the schema, which nobody there reads.
func writeWhole(w *wire.Writer, l *fsm.Leased) {
	writeLeased(w, l)
	x := l.Schema
	if x == nil {
		w.Byte(0)
		return
	}
	w.Byte(1)
	w.Text(x.Name)
	w.Int(int64(x.Version))
	w.Text(x.Type)
	w.Bytes(x.Data)
	w.Text(x.External)
	w.Uint(uint64(len(x.Refs)))
	for _, ref := range x.Refs {
		w.Text(ref.Path)
		w.Text(ref.To)
	}
}

func readWhole(r *wire.Reader) fsm.Leased {
	l := readLeased(r)
	if r.Byte() == 0 {
		return l
	}
	l.Schema = &fsm.Schema{
		Name: r.Text(), Version: int32(r.Int()), Type: r.Text(), Data: append([]byte(nil), r.Bytes()...), External: r.Text(),
	}
	for range r.Count() {
		l.Schema.Refs = append(l.Schema.Refs, fsm.SchemaRef{Path: r.Text(), To: r.Text()})
	}
	return l
}

// writeKeyed adds the fields of State version 10 to writeWhole. A key always belongs to the task's execution.
func writeKeyed(w *wire.Writer, l *fsm.Leased) {
	writeWhole(w, l)
	w.Uint(uint64(l.Key.First.Serial))
	w.Uint(l.Key.Suffix)
	w.Bool(l.Replay)
	w.Bool(l.Step)
}

func readKeyed(r *wire.Reader) fsm.Leased {
	l := readWhole(r)
	if serial := uint32(r.Uint()); serial != 0 {
		l.Key.First = fsm.TaskID{Exec: l.Task.Exec, Serial: serial}
	}
	l.Key.Suffix, l.Replay, l.Step = r.Uint(), r.Byte() != 0, r.Byte() != 0
	return l
}

// writeTraced adds the trace context to writeKeyed.
func writeTraced(w *wire.Writer, l *fsm.Leased) {
	writeKeyed(w, l)
	writeSpanContext(w, &l.Context)
}

func writeSpanContext(w *wire.Writer, c *fsm.SpanContext) {
	if w.Bool(c.IsValid()); c.IsValid() {
		w.Buf = append(append(w.Buf, c.Trace[:]...), c.Span[:]...)
		w.Bool(c.Sampled)
		w.Text(c.State)
	}
}

func readTraced(r *wire.Reader) fsm.Leased {
	l := readKeyed(r)
	l.Context = readSpanContext(r)
	return l
}

func readSpanContext(r *wire.Reader) (c fsm.SpanContext) {
	if r.Byte() != 0 {
		copy(c.Trace[:], r.Take(len(c.Trace)))
		copy(c.Span[:], r.Take(len(c.Span)))
		c.Sampled, c.State = r.Byte() != 0, r.Text()
	}
	return c
}

// writeIdentified adds the fields of State version 13 to writeTraced.
func writeIdentified(w *wire.Writer, l *fsm.Leased) {
	writeTraced(w, l)
	for _, id := range []fsm.WorkID{l.Key.Work, l.ValueSeed} {
		w.Uint(id.Hi)
		w.Uint(id.Lo)
	}
	w.Text(l.CompensatedKey)
}

func readIdentified(r *wire.Reader) fsm.Leased {
	l := readTraced(r)
	l.Key.Work = fsm.WorkID{Hi: r.Uint(), Lo: r.Uint()}
	l.ValueSeed = fsm.WorkID{Hi: r.Uint(), Lo: r.Uint()}
	l.CompensatedKey = r.Text()
	return l
}

// writeResumable adds the fields of State version 15 to writeIdentified.
func writeResumable(w *wire.Writer, l *fsm.Leased) {
	writeIdentified(w, l)
	w.Bytes(l.Checkpoint)
	w.Text(string(l.RequestContext))
}

func readResumable(r *wire.Reader) fsm.Leased {
	l := readIdentified(r)
	l.Checkpoint, l.RequestContext = append([]byte(nil), r.Bytes()...), fsm.RequestContext(r.Text())
	return l
}

// writeWithEntity adds the field of State version 16 to writeResumable.
func writeWithEntity(w *wire.Writer, l *fsm.Leased) {
	writeResumable(w, l)
	w.Bytes(l.EntityState)
}

func readWithEntity(r *wire.Reader) fsm.Leased {
	l := readResumable(r)
	l.EntityState = append([]byte(nil), r.Bytes()...)
	return l
}

// writeWithInline adds the field of State version 17 to writeWithEntity.
func writeWithInline(w *wire.Writer, l *fsm.Leased) {
	writeWithEntity(w, l)
	w.Bool(l.Inline)
}

func readWithInline(r *wire.Reader) fsm.Leased {
	l := readWithEntity(r)
	l.Inline = r.Byte() != 0
	return l
}

// writeWithRules adds the fields of State version 19 to writeWithInline.
func writeWithRules(w *wire.Writer, l *fsm.Leased) {
	writeWithInline(w, l)
	w.Byte(byte(l.Rules))
	w.Text(l.FieldOrigins)
}

func readWithRules(r *wire.Reader) fsm.Leased {
	l := readWithInline(r)
	l.Rules = fsm.FunctionRules(r.Byte())
	l.FieldOrigins = r.Text()
	return l
}
