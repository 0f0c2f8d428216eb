package archive

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/pawlhq/pawl/cluster/history"
	"github.com/pawlhq/pawl/fsm"
)

// cachedChunks bounds the cache to 8 MiB. Consecutive tasks have their payloads in the same chunk.
const cachedChunks = 8

// withChunks sets ReadChunk of an execution, and returns the execution.
func (r *reader) withChunks(k *fsm.Kept) *fsm.Kept {
	if k.Chunks > 0 {
		// A stream may read its View after the context of the lookup has ended. Calls to peers have their own timeouts.
		ctx := context.WithoutCancel(r.ctx)
		k.ReadChunk = func(_ []byte, n int) ([]byte, error) { return r.readChunk(ctx, history.ChunkOf(k, n)) }
	}
	return k
}

// readChunk returns a decoded chunk from the cache, the disk or a peer.
func (a *Archive) readChunk(ctx context.Context, id history.ChunkID) ([]byte, error) {
	if data := a.chunks.get(id); data != nil {
		return data, nil
	}
	data, err := a.store.Chunk(id)
	if isGap(err) {
		data, err = a.fetchChunk(ctx, id)
	}
	if err == nil {
		data, err = id.Decode(data)
	}
	if err != nil {
		return nil, err
	}
	a.chunks.put(id, data)
	return data, nil
}

// fetchChunk returns a compressed chunk from any peer that has it.
func (a *Archive) fetchChunk(ctx context.Context, id history.ChunkID) ([]byte, error) {
	got, err := a.askPeers(ctx, &question{Chunk: &id})
	if err != nil {
		return nil, err
	}
	return got.Part, nil
}

// isGap reports whether a local read failed because this node lacks data that a peer may have.
func isGap(err error) bool {
	holes, _ := holesOf(err)
	return len(holes) > 0 || errors.Is(err, errGap) || errors.Is(err, history.ErrNoChunk)
}

// chunkCache holds the most recently decoded chunks.
type chunkCache struct {
	mu   sync.Mutex
	ids  [cachedChunks]history.ChunkID
	data [cachedChunks][]byte
	next int
}

func (c *chunkCache) get(id history.ChunkID) []byte {
	c.mu.Lock()
	defer c.mu.Unlock()
	if i := slices.Index(c.ids[:], id); i >= 0 {
		return c.data[i]
	}
	return nil
}

func (c *chunkCache) put(id history.ChunkID, data []byte) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.ids[c.next], c.data[c.next] = id, data
	c.next = (c.next + 1) % cachedChunks
}
