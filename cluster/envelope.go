package cluster

import (
	"fmt"

	"github.com/pawlhq/pawl/cluster/wire"
	"github.com/pawlhq/pawl/fsm"
)

// envelopeVersion is the first byte of every entry. A reader refuses any other.
const envelopeVersion = 1

// Nonce makes an entry unlike any other: who proposed it, in which start of that node,
// as which of its entries.
type Nonce struct {
	Node fsm.NodeID
	Boot uint32
	Seq  uint64
}

// origin says who waits for a command: the node that a client spoke to, its start, and
// its number for the attempt.
type origin struct {
	node fsm.NodeID
	boot uint32
	seq  uint64
}

// envelope is a log entry: the machine's Entry and what the nodes need to find their
// own commands in it.
type envelope struct {
	nonce Nonce
	// term is that of the leadership that proposed it. In another term it means
	// nothing: whoever waits for it was told that it will not come.
	term    uint64
	origins []origin // one for each command
	entry   []byte
}

// appendHead writes all of an envelope but the entry, which is what follows it.
func appendHead(b []byte, n Nonce, term uint64, origins []origin) []byte {
	w := wire.Writer{Buf: b}
	w.Byte(envelopeVersion)
	w.Node(n.Node)
	w.Uint(uint64(n.Boot))
	w.Uint(n.Seq)
	w.Uint(term)
	type start struct {
		node fsm.NodeID
		boot uint32
	}
	var starts []start // few: one for each node
	find := func(o origin) int {
		for i, s := range starts {
			if s.node == o.node && s.boot == o.boot {
				return i
			}
		}
		return -1
	}
	for _, o := range origins {
		if find(o) < 0 {
			starts = append(starts, start{o.node, o.boot})
		}
	}
	w.Uint(uint64(len(starts)))
	for _, s := range starts {
		w.Node(s.node)
		w.Uint(uint64(s.boot))
	}
	w.Uint(uint64(len(origins)))
	for _, o := range origins {
		w.Uint(uint64(find(o)))
		w.Uint(o.seq)
	}
	return w.Buf
}

// readNonce reads only who proposed an entry; false for bytes that are no envelope.
func readNonce(b []byte) (Nonce, bool) {
	r := wire.Reader{Rest: b}
	if r.Byte() != envelopeVersion {
		return Nonce{}, false
	}
	n := Nonce{Node: r.Node(), Boot: uint32(r.Uint()), Seq: r.Uint()}
	return n, r.Err == nil
}

// readEnvelope takes an entry apart. The error wraps fsm.ErrVersion for an entry of
// another version, and fsm.ErrCorrupt for anything else.
func readEnvelope(b []byte) (envelope, error) {
	r := wire.Reader{Rest: b}
	if v := r.Byte(); r.Err == nil && v != envelopeVersion {
		return envelope{}, fmt.Errorf("envelope version %d: %w", v, fsm.ErrVersion)
	}
	e := envelope{nonce: Nonce{Node: r.Node(), Boot: uint32(r.Uint()), Seq: r.Uint()}, term: r.Uint()}
	starts := make([]origin, 0, r.Count())
	for range cap(starts) {
		starts = append(starts, origin{node: r.Node(), boot: uint32(r.Uint())})
	}
	n := r.Count()
	e.origins = make([]origin, 0, min(n, fsm.MaxCommands))
	for range n {
		i := r.Uint()
		if i >= uint64(len(starts)) {
			r.Fail()
			break
		}
		o := starts[i]
		o.seq = r.Uint()
		e.origins = append(e.origins, o)
	}
	if r.Err != nil {
		return envelope{}, fmt.Errorf("envelope: %w", fsm.ErrCorrupt)
	}
	e.entry = r.Rest
	return e, nil
}

// openEnvelope takes a command entry of the log apart. It gives no Entry when its leadership was over
// when it was stored: its callers may have been told that it would never be, and tried again, so that
// it is nothing, wherever it is applied.
func openEnvelope(index, term uint64, data []byte) (envelope, *fsm.Entry, error) {
	env, err := readEnvelope(data)
	if err != nil {
		return envelope{}, nil, fmt.Errorf("entry %d: %w", index, err)
	}
	if env.term != term {
		return env, nil, nil
	}
	e, err := fsm.Decode(env.entry)
	if err != nil {
		return envelope{}, nil, fmt.Errorf("entry %d: %w", index, err)
	}
	return env, e, nil
}
