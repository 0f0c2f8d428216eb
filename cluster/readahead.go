package cluster

import "io"

const (
	// readaheadChunks is the number of buffers, each of pieceSize bytes.
	readaheadChunks = 16
	pieceSize       = 256 << 10
)

// readahead reads a stream on its own goroutine, so that verifying a snapshot and decoding it can use two
// cores. A snapshot of 100,000 executions loads about 5% faster with it.
type readahead struct {
	full, free chan []byte
	halt       chan struct{}
	ended      chan struct{} // closed when the goroutine has exited
	err        error         // the read error; valid after full is closed
	chunk      []byte        // the current buffer; rest is its unread part
	rest       []byte
}

func readAhead(r io.Reader) *readahead {
	a := &readahead{
		full: make(chan []byte, readaheadChunks), free: make(chan []byte, readaheadChunks),
		halt: make(chan struct{}), ended: make(chan struct{}),
	}
	for range readaheadChunks {
		a.free <- make([]byte, pieceSize)
	}
	go a.run(r)
	return a
}

func (a *readahead) run(r io.Reader) {
	defer close(a.ended)
	defer close(a.full)
	for a.err == nil {
		select {
		case b := <-a.free:
			var n int
			n, a.err = r.Read(b[:pieceSize])
			a.full <- b[:n] // never blocks: the channel can hold every buffer
		case <-a.halt:
			return
		}
	}
}

// Read returns buffered data, and blocks if there is none yet.
func (a *readahead) Read(p []byte) (int, error) {
	for len(a.rest) == 0 {
		if a.chunk != nil {
			a.free <- a.chunk
			a.chunk = nil
		}
		b, more := <-a.full
		if !more {
			return 0, a.err
		}
		a.chunk, a.rest = b, b
	}
	n := copy(p, a.rest)
	a.rest = a.rest[n:]
	return n, nil
}

// stop returns once the stream is no longer read.
func (a *readahead) stop() {
	close(a.halt)
	<-a.ended
}
