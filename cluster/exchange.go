package cluster

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/pawlhq/pawl/cluster/peer"
	"github.com/pawlhq/pawl/cluster/wire"
	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/internal/syncx"
)

// links is what this package asks of the network between the nodes. *peer.Net has it.
type links interface {
	Call(ctx context.Context, to fsm.NodeID, k peer.Kind, req []byte) ([]byte, error)
	Cast(to fsm.NodeID, k peer.Kind, payload []byte) error
	Handle(k peer.Kind, f peer.Handler)
	HandleInline(k peer.Kind, f peer.Handler)
	OnUp(f func(fsm.NodeID))
	OnDown(f func(fsm.NodeID))
	Connected(id fsm.NodeID) bool
	Remote(id fsm.NodeID) (peer.Hello, bool)
}

const (
	// frameBytes is the size at which a message of many commands or outcomes is sent:
	// below what a link takes at once, far above its overhead.
	frameBytes = 256 << 10
	// maxOutbox bounds what waits to be sent to one node. Links refuse at once what
	// does not fit, so only a burst ever waits.
	maxOutbox = 8_192
)

// First bytes of a message of kind peer.Propose.
const (
	msgCommands = 1
	msgOutcomes = 2
)

// Codes of an outcome between nodes.
const (
	codeDone = iota
	codeNotLeader
	codeNoLeader
	codeOverloaded
	codeUnknown
)

// exchange carries commands to the leader and outcomes back, many to a message. While
// one message is sent the next gathers; nothing waits on purpose.
type exchange struct {
	self     fsm.NodeID
	boot     uint32
	links    links
	log      *slog.Logger
	proposer *Proposer

	wake chan struct{}

	mu       sync.Mutex
	commands map[fsm.NodeID][]sent
	outcomes map[target]*wire.Writer
}

// sent is an attempt that is on its way to the leader.
type sent struct {
	c         *call
	seq, term uint64
}

// target is a start of a node: outcomes for an earlier one are for nobody.
type target struct {
	node fsm.NodeID
	boot uint32
}

func newExchange(self fsm.NodeID, boot uint32, l links, p *Proposer, log *slog.Logger) *exchange {
	return &exchange{
		self: self, boot: boot, links: l, proposer: p, log: log, wake: make(chan struct{}, 1),
		commands: map[fsm.NodeID][]sent{}, outcomes: map[target]*wire.Writer{},
	}
}

// forward puts an attempt on its way. Whether it could be sent is told to the Proposer.
func (x *exchange) forward(to fsm.NodeID, c *call, seq, term uint64) {
	x.mu.Lock()
	full := len(x.commands[to]) >= maxOutbox
	if !full {
		x.commands[to] = append(x.commands[to], sent{c, seq, term})
	}
	x.mu.Unlock()
	if full {
		x.proposer.refuse(seq, &fsm.OverloadedError{Reason: "the connection to the leader is busy", RetryAfter: 50})
		return
	}
	syncx.Notify(x.wake)
}

// run sends what was forwarded until ctx ends.
func (x *exchange) run(ctx context.Context) {
	for {
		select {
		case <-x.wake:
			x.sendAll()
		case <-ctx.Done():
			x.mu.Lock()
			left := x.commands
			x.commands = map[fsm.NodeID][]sent{}
			x.mu.Unlock()
			for _, list := range left {
				x.refuse(list, errClosing)
			}
			return
		}
	}
}

func (x *exchange) sendAll() {
	x.mu.Lock()
	all := x.commands
	x.commands = make(map[fsm.NodeID][]sent, len(all))
	x.mu.Unlock()
	now := time.Now()
	for to, list := range all {
		for len(list) > 0 {
			w := wire.Writer{Buf: make([]byte, 0, 1024)}
			w.Byte(msgCommands)
			w.Uint(uint64(x.boot))
			n := 0
			for n < len(list) && len(w.Buf) < frameBytes {
				s := list[n]
				w.Uint(s.seq)
				w.Uint(s.term)
				w.Uint(uint64(max(0, s.c.deadline.Sub(now).Milliseconds())))
				w.Bytes(s.c.enc)
				n++
			}
			if err := x.links.Cast(to, peer.Propose, w.Buf); err != nil {
				x.refuse(list[:n], err)
			}
			list = list[n:]
		}
	}
}

// refuse returns attempts that certainly did not leave this node.
func (x *exchange) refuse(list []sent, why error) {
	err := fmt.Errorf("%w: %w", fsm.ErrNoLeader, why)
	for _, s := range list {
		x.proposer.refuse(s.seq, err)
	}
}

// receive takes a message on the goroutine of its link.
func (x *exchange) receive(_ context.Context, from fsm.NodeID, b []byte) ([]byte, error) {
	r := wire.Reader{Rest: b}
	switch r.Byte() {
	case msgCommands:
		x.takeCommands(from, &r)
	case msgOutcomes:
		x.takeOutcomes(&r)
	default:
		r.Fail()
	}
	return nil, r.Err
}

// takeCommands puts commands of another node into this one's queues. They are not
// handed on once more: a node that does not lead says so.
func (x *exchange) takeCommands(from fsm.NodeID, r *wire.Reader) {
	boot := uint32(r.Uint())
	now := time.Now()
	taken, refused := false, false
	for len(r.Rest) > 0 && r.Err == nil {
		seq, term, left, enc := r.Uint(), r.Uint(), r.Uint(), r.Bytes()
		if r.Err != nil {
			break
		}
		err := x.takeCommand(origin{from, boot, seq}, term, enc, now, time.Duration(min(left, uint64(maxPropose.Milliseconds())))*time.Millisecond)
		if err == nil {
			taken = true
			continue
		}
		refused = true
		x.answer(from, boot, seq, fsm.Outcome{}, err)
	}
	if taken {
		syncx.Notify(x.proposer.wake)
	}
	if refused {
		x.flush()
	}
}

func (x *exchange) takeCommand(o origin, term uint64, enc []byte, now time.Time, left time.Duration) error {
	e, err := fsm.Decode(enc)
	if err == nil && len(e.Commands) != 1 {
		err = fsm.ErrCorrupt
	}
	if err != nil { // a node of another version: it may not be proposed by this one
		return fmt.Errorf("%w: cannot decode command: %w", fsm.ErrNoLeader, err)
	}
	c := e.Commands[0]
	it := item{origin: o, cmd: c, enc: append([]byte(nil), enc...), since: now, until: now.Add(left)}
	return x.proposer.admit(it, c.Urgent(), term)
}

// answer queues an outcome for another node; flush sends what is queued.
func (x *exchange) answer(to fsm.NodeID, boot uint32, seq uint64, o fsm.Outcome, err error) {
	x.mu.Lock()
	defer x.mu.Unlock()
	t := target{to, boot}
	w := x.outcomes[t]
	if w == nil {
		w = &wire.Writer{Buf: make([]byte, 0, 512)}
		w.Byte(msgOutcomes)
		w.Uint(uint64(boot))
		x.outcomes[t] = w
	}
	w.Uint(seq)
	writeOutcome(w, o, err)
	if len(w.Buf) > frameBytes {
		delete(x.outcomes, t)
		x.cast(to, w.Buf)
	}
}

// flush sends the outcomes that are queued. One that cannot be sent is found by its
// node in the log.
func (x *exchange) flush() {
	x.mu.Lock()
	defer x.mu.Unlock()
	for t, w := range x.outcomes {
		x.cast(t.node, w.Buf)
		delete(x.outcomes, t)
	}
}

func (x *exchange) cast(to fsm.NodeID, b []byte) {
	if err := x.links.Cast(to, peer.Propose, b); err != nil {
		x.log.Debug("failed to send command outcomes", "peer", to, "err", err)
	}
}

func (x *exchange) takeOutcomes(r *wire.Reader) {
	if boot := uint32(r.Uint()); boot != x.boot {
		return
	}
	for len(r.Rest) > 0 && r.Err == nil {
		seq := r.Uint()
		o, err := readOutcome(r)
		switch {
		case r.Err != nil:
		case err == nil || errors.Is(err, fsm.ErrUnknown):
			x.proposer.calls.settle(seq, o, err)
		default:
			x.proposer.refuse(seq, err)
		}
	}
}

func writeOutcome(w *wire.Writer, o fsm.Outcome, err error) {
	var other *fsm.NotLeaderError
	var full *fsm.OverloadedError
	switch {
	case err == nil:
		w.Byte(codeDone)
		writeResult(w, o)
	case errors.As(err, &other):
		w.Byte(codeNotLeader)
		w.Node(other.Leader)
		w.Text(other.Addr)
	case errors.As(err, &full):
		w.Byte(codeOverloaded)
		w.Text(full.Reason)
		w.Uint(uint64(full.RetryAfter))
	case errors.Is(err, fsm.ErrNoLeader):
		w.Byte(codeNoLeader)
	default:
		w.Byte(codeUnknown)
	}
}

func readOutcome(r *wire.Reader) (fsm.Outcome, error) {
	switch r.Byte() {
	case codeDone:
		return readResult(r), nil
	case codeNotLeader:
		return fsm.Outcome{}, &fsm.NotLeaderError{Leader: r.Node(), Addr: r.Text()}
	case codeOverloaded:
		return fsm.Outcome{}, &fsm.OverloadedError{Reason: r.Text(), RetryAfter: fsm.Millis(r.Uint())}
	case codeNoLeader:
		return fsm.Outcome{}, fsm.ErrNoLeader
	case codeUnknown:
		return fsm.Outcome{}, fsm.ErrUnknown
	}
	r.Fail()
	return fsm.Outcome{}, nil
}

// Bits of a result.
const (
	bitRepeated = 1 << iota
	bitIgnored
	bitRejected
	bitItems
	bitAdvance // only in response to a command that older nodes do not send
	bitTraced  // each receipt has a trace context, which exists only once all nodes support tracing
	bitNotices // lease notices exist only once all nodes can read them
	bitPlans   // the same holds for the plans of repairs
)

// mismatchShift places Result.Mismatch above the 16 bits of the group, because no flag bit is left. Older nodes ignore it.
const mismatchShift = 16

func writeResult(w *wire.Writer, o fsm.Outcome) {
	res := &o.Result
	var bits byte
	if res.Repeated {
		bits |= bitRepeated
	}
	if res.Ignored {
		bits |= bitIgnored
	}
	if res.Rejection != nil {
		bits |= bitRejected
	}
	if len(res.Items) > 0 {
		bits |= bitItems
	}
	if res.Advance != nil {
		bits |= bitAdvance
		if slices.ContainsFunc(res.Advance.Receipts, func(x fsm.CallReceipt) bool { return x.Context.IsValid() }) {
			bits |= bitTraced
		}
	}
	if len(res.Notices) > 0 {
		bits |= bitNotices
	}
	if res.Plan != nil || slices.ContainsFunc(res.Items, func(i fsm.BulkItem) bool { return i.Plan != nil }) {
		bits |= bitPlans
	}
	w.Byte(bits)
	w.Byte(o.Position.Incarnation)
	w.Uint(uint64(o.Position.Group) | uint64(res.Mismatch)<<mismatchShift)
	w.Uint(o.Position.Index)
	w.Exec(res.Exec)
	w.Task(res.Task)
	w.Int(int64(res.Version))
	w.Uint(res.Index)
	if res.Rejection != nil {
		writeOptional(w, res.Rejection)
	}
	if len(res.Items) > 0 {
		w.Uint(uint64(len(res.Items)))
		for _, item := range res.Items {
			w.Exec(item.Exec)
			writeOptional(w, item.Rejection)
		}
	}
	if res.Advance != nil {
		writeAdvance(w, res.Advance, bits&bitTraced != 0)
	}
	if len(res.Notices) > 0 {
		w.Uint(uint64(len(res.Notices)))
		for _, n := range res.Notices {
			w.Bool(n.CancelRequested)
			w.Bool(n.Dropped)
		}
	}
	if bits&bitPlans != 0 {
		writeOptional(w, res.Plan)
		for _, item := range res.Items {
			writeOptional(w, item.Plan)
		}
	}
}

// Bits of an advance.
const (
	bitReleased = 1 << iota
	bitWarnings // each receipt has a warning, which exists only once all nodes can read it
)

func writeAdvance(w *wire.Writer, a *fsm.Advanced, traced bool) {
	var bits byte
	if a.Released {
		bits |= bitReleased
	}
	if slices.ContainsFunc(a.Receipts, func(x fsm.CallReceipt) bool { return x.Warning != "" }) {
		bits |= bitWarnings
	}
	w.Uint(uint64(a.Entries))
	w.Byte(bits)
	w.Uint(uint64(len(a.Receipts)))
	for _, x := range a.Receipts {
		w.Uint(uint64(x.ID))
		w.Uint(uint64(x.Lease))
		w.Int(int64(x.ResponseMillis))
		w.Text(x.Key)
		if traced {
			writeSpanContext(w, &x.Context)
		}
		if bits&bitWarnings != 0 {
			w.Text(x.Warning)
		}
	}
}

func readAdvance(r *wire.Reader, traced bool) *fsm.Advanced {
	entries, bits := uint32(r.Uint()), r.Byte()
	a := &fsm.Advanced{Entries: entries, Released: bits&bitReleased != 0}
	for range r.Count() {
		x := fsm.CallReceipt{ID: uint32(r.Uint()), Lease: fsm.Lease(r.Uint()), ResponseMillis: fsm.Millis(r.Int()), Key: r.Text()}
		if traced {
			x.Context = readSpanContext(r)
		}
		if bits&bitWarnings != 0 {
			x.Warning = r.Text()
		}
		a.Receipts = append(a.Receipts, x)
	}
	return a
}

// writeOptional writes nil as an empty text.
func writeOptional[T any](w *wire.Writer, v *T) {
	var b []byte
	if v != nil {
		b, _ = wire.Marshal(v) // a struct of plain fields encodes without error
	}
	w.Bytes(b)
}

func readResult(r *wire.Reader) fsm.Outcome {
	bits, incarnation, group := r.Byte(), r.Byte(), r.Uint()
	o := fsm.Outcome{
		Position: fsm.Position{Incarnation: incarnation, Group: uint16(group), Index: r.Uint()},
		Result:   fsm.Result{Exec: r.Exec(), Task: r.Task(), Version: int32(r.Int()), Index: r.Uint()},
	}
	o.Result.Mismatch = fsm.BodyMismatch(group >> mismatchShift)
	o.Result.Repeated, o.Result.Ignored = bits&bitRepeated != 0, bits&bitIgnored != 0
	if bits&bitRejected != 0 {
		o.Result.Rejection = readOptional[fsm.Rejection](r)
	}
	if bits&bitItems != 0 {
		n := r.Uint()
		if n > max(fsm.MaxBulk, fsm.MaxExtensions) {
			r.Fail()
			return o
		}
		for range n {
			o.Result.Items = append(o.Result.Items, fsm.BulkItem{Exec: r.Exec(), Rejection: readOptional[fsm.Rejection](r)})
		}
	}
	if bits&bitAdvance != 0 {
		o.Result.Advance = readAdvance(r, bits&bitTraced != 0)
	}
	if bits&bitNotices != 0 {
		for range r.Count() {
			o.Result.Notices = append(o.Result.Notices, fsm.LeaseNotice{CancelRequested: r.Byte() != 0, Dropped: r.Byte() != 0})
		}
	}
	if bits&bitPlans != 0 {
		o.Result.Plan = readOptional[fsm.RepairPlan](r)
		for i := range o.Result.Items {
			o.Result.Items[i].Plan = readOptional[fsm.RepairPlan](r)
		}
	}
	return o
}

func readOptional[T any](r *wire.Reader) *T {
	b := r.Bytes()
	if len(b) == 0 {
		return nil
	}
	v := new(T)
	if r.Err == nil && wire.Unmarshal(b, v) != nil {
		r.Fail()
	}
	return v
}
