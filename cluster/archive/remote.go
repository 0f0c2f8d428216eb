package archive

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/go-msgpack/v2/codec"
	"github.com/zeebo/xxh3"

	"github.com/pawlhq/pawl/cluster/history"
	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/internal/syncx"
)

const (
	// maxServing bounds the requests of peers that are answered at once.
	maxServing = 4
	// pageExecutions and pageBytes bound one answer to a search.
	pageExecutions = 200
	pageBytes      = 1 << 20
	// chunkBytes is the part of an answer that goes into one message, and maxAnswer bounds all of it: an
	// execution may be larger than a message.
	chunkBytes = 2 << 20
	maxAnswer  = 256 << 20
	// chunkTimeout bounds the wait for one message.
	chunkTimeout = 20 * time.Second
	// peerWait is how long a read waits for a peer that can answer, and peerRetry the pause between two
	// tries: after a start the links come up one by one.
	peerWait  = 2 * time.Second
	peerRetry = 100 * time.Millisecond
)

// question asks a peer for one execution, for a page of a search, or for a range of its history. The order
// of the fields of question, answer and chunk is the wire format: new ones go last.
type question struct {
	Exec  fsm.ExecID
	At    uint64
	Scan  *history.Scan
	Part  *history.Range
	Begin uint64 // offset in the encoded answer
	Need  *need  // of Scan; release 0.2.0 sends none
	// ReadsChunks is false for an older binary, which must not receive a chunked execution.
	ReadsChunks bool
	Chunk       *history.ChunkID // the response has it in Part
}

type answer struct {
	Lacks bool // the answer depends on a gap of the peer
	Found []*fsm.Kept
	More  bool // the search may find more after these
	Part  []byte
}

// chunk is a part of an encoded answer, with the length and checksum of the whole.
type chunk struct {
	Length, Hash uint64
	Piece        []byte
}

var errChunks = errors.New("the chunks of the response are inconsistent")

// askPeers returns the response of the first peer that has no gap in the relevant range.
func (a *Archive) askPeers(ctx context.Context, q *question) (*answer, error) {
	for deadline := time.Now().Add(peerWait); ; {
		unanswered := false
		for _, m := range a.peers() {
			if !m.Alive {
				unanswered = true
				continue
			}
			got, err := a.ask(ctx, m.ID, q)
			if err == nil && !got.Lacks && (q.Chunk == nil || len(got.Part) > 0) { // an older binary ignores Chunk
				return got, nil
			}
			unanswered = unanswered || err != nil
		}
		if ctx.Err() == nil && (!unanswered || time.Now().After(deadline)) {
			return nil, a.incomplete()
		}
		if !syncx.Sleep(ctx, peerRetry) {
			return nil, ctx.Err()
		}
	}
}

func (a *Archive) peers() (others []Member) {
	for _, m := range a.node.Members() {
		if !m.Self {
			others = append(others, m)
		}
	}
	return others
}

// ask sends one request to one peer.
func (a *Archive) ask(ctx context.Context, id fsm.NodeID, q *question) (*answer, error) {
	one := *q
	one.ReadsChunks = true
	var whole []byte
	for {
		one.Begin = uint64(len(whole))
		b, err := marshal(one)
		if err != nil {
			return nil, err
		}
		call, cancel := context.WithTimeout(ctx, chunkTimeout)
		b, err = a.node.Call(call, id, b)
		cancel()
		var c chunk
		if err == nil {
			err = unmarshal(b, &c)
		}
		if err != nil {
			return nil, fmt.Errorf("ask %s for history: %w", id, err)
		}
		whole = append(whole, c.Piece...)
		complete := uint64(len(whole)) == c.Length
		switch {
		case c.Length > maxAnswer || len(c.Piece) == 0 || uint64(len(whole)) > c.Length || complete && xxh3.Hash(whole) != c.Hash:
			return nil, fmt.Errorf("ask %s for history: %w", id, errChunks)
		case complete:
			got := &answer{}
			return got, unmarshal(whole, got)
		}
	}
}

// Serve answers a request that a peer made with Node.Call.
func (a *Archive) Serve(ctx context.Context, _ fsm.NodeID, request []byte) ([]byte, error) {
	var q question
	if err := unmarshal(request, &q); err != nil {
		return nil, err
	}
	if q.Scan != nil {
		q.At = q.Scan.At
	}
	v, err := a.node.At(ctx, q.At)
	if err != nil {
		return nil, err
	}
	select {
	case a.serving <- struct{}{}:
		defer func() { <-a.serving }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	got, err := a.reader(ctx, v).answer(&q)
	if isGap(err) || err == nil && !q.ReadsChunks && slices.ContainsFunc(got.Found, func(k *fsm.Kept) bool { return k.Chunks > 0 }) {
		got, err = &answer{Lacks: true}, nil
	}
	if err != nil {
		return nil, err
	}
	whole, err := marshal(got)
	if err != nil {
		return nil, err
	}
	rest := whole[min(q.Begin, uint64(len(whole))):]
	return marshal(chunk{Length: uint64(len(whole)), Hash: xxh3.Hash(whole), Piece: rest[:min(chunkBytes, len(rest))]})
}

func (r *reader) answer(q *question) (*answer, error) {
	if q.Part != nil {
		return r.part(*q.Part, q.ReadsChunks)
	}
	if q.Chunk != nil {
		data, err := r.store.Chunk(*q.Chunk)
		return &answer{Part: data}, err
	}
	if r.index = q.At; q.At < r.erased.Load() { // the peer would still see copies that are erased here
		return nil, errGap
	}
	if q.Scan != nil {
		return r.page(q)
	}
	k, err := r.local(q.Exec)
	if k == nil {
		return &answer{}, err
	}
	return &answer{Found: []*fsm.Kept{k}}, nil
}

// part exports the first subrange that this node has and has verified.
func (r *reader) part(wanted history.Range, readsChunks bool) (*answer, error) {
	wanted.To = min(wanted.To, r.index)
	for _, sound := range wanted.Without(r.current().ranges(true)) {
		if p, err := r.store.Export(sound, partBytes); p.HasChunks() && !readsChunks {
			break
		} else if err != nil || !p.Range.Empty() {
			return &answer{Part: p.Data}, err
		}
	}
	return nil, errGap
}

func (r *reader) page(q *question) (*answer, error) {
	got, size := &answer{}, 0
	if q.Need == nil {
		q.Need = &need{}
	}
	err := r.scanLocal(*q.Scan, q.Need, func(k *fsm.Kept) bool {
		if got.More = len(got.Found) >= pageExecutions || size >= pageBytes; got.More {
			return false
		}
		size += len(k.Body)
		for _, part := range k.Shared {
			size += len(part)
		}
		got.Found = append(got.Found, k)
		return true
	})
	return got, err
}

var msgpack = func() *codec.MsgpackHandle {
	h := &codec.MsgpackHandle{WriteExt: true}
	h.StructToArray = true
	return h
}()

func marshal(v any) (b []byte, err error) {
	err = codec.NewEncoderBytes(&b, msgpack).Encode(v)
	return b, err
}

func unmarshal(b []byte, v any) error { return codec.NewDecoderBytes(b, msgpack).Decode(v) }
