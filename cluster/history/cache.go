package history

import (
	"slices"
	"sync"
)

// cacheBytes bounds the cache of decoded blocks. It is enough for two pages of results.
const cacheBytes = 8 << 20

// cache holds the most recently read blocks, newest last.
type cache struct {
	mu    sync.Mutex
	have  []cached
	bytes int
}

type cached struct {
	of *block
	d  *decoded
}

func (c *cache) get(b *block) *decoded {
	c.mu.Lock()
	defer c.mu.Unlock()
	at := slices.IndexFunc(c.have, func(h cached) bool { return h.of == b })
	if at < 0 {
		return nil
	}
	h := c.have[at]
	c.have = append(slices.Delete(c.have, at, at+1), h)
	return h.d
}

func (c *cache) put(b *block, d *decoded) {
	if d.bytes > cacheBytes/4 {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if slices.ContainsFunc(c.have, func(h cached) bool { return h.of == b }) {
		return
	}
	c.have = append(c.have, cached{b, d})
	c.bytes += d.bytes
	n := 0
	for ; c.bytes > cacheBytes; n++ {
		c.bytes -= c.have[n].d.bytes
	}
	c.have = slices.Delete(c.have, 0, n)
}
