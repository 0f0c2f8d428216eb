package cluster

import "io"

const (
	// aheadPieces are read before they are asked for, each of pieceSize.
	aheadPieces = 16
	pieceSize   = 256 << 10
)

// ahead reads a stream on a goroutine of its own, before it is asked to: to check a snapshot and to
// make State of it can then take a processor each.
type ahead struct {
	full, free chan []byte
	halt       chan struct{}
	ended      chan struct{} // closed once nobody reads the stream any more
	err        error         // why it ended; to be read once full is closed
	piece      []byte        // the one at hand, and what is left of it
	rest       []byte
}

func readAhead(r io.Reader) *ahead {
	a := &ahead{
		full: make(chan []byte, aheadPieces), free: make(chan []byte, aheadPieces),
		halt: make(chan struct{}), ended: make(chan struct{}),
	}
	for range aheadPieces {
		a.free <- make([]byte, pieceSize)
	}
	go a.run(r)
	return a
}

func (a *ahead) run(r io.Reader) {
	defer close(a.ended)
	defer close(a.full)
	for a.err == nil {
		select {
		case b := <-a.free:
			var n int
			n, a.err = r.Read(b[:pieceSize])
			a.full <- b[:n] // there is room for all
		case <-a.halt:
			return
		}
	}
}

// Read hands out what was read.
func (a *ahead) Read(p []byte) (int, error) {
	for len(a.rest) == 0 {
		if a.piece != nil {
			a.free <- a.piece
			a.piece = nil
		}
		b, more := <-a.full
		if !more {
			return 0, a.err
		}
		a.piece, a.rest = b, b
	}
	n := copy(p, a.rest)
	a.rest = a.rest[n:]
	return n, nil
}

// stop returns once the stream is no longer read.
func (a *ahead) stop() {
	close(a.halt)
	<-a.ended
}
