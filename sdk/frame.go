package pawl

import (
	"encoding/binary"
	"io"
	"net/http"
	"strings"
)

// prefixBytes is the size of each stream message's prefix: one byte of flags and four bytes of length.
const prefixBytes = 5

// wholeMessages wraps the body of a stream so that a read returns a message together with its prefix.
// Package connect writes the two separately, and HTTP/2 sends each read immediately, so the node would
// otherwise wake twice for each message. With one execution in flight, that costs the nodes 4 to 14% more CPU.
type wholeMessages struct {
	io.ReadCloser
	left int // unread bytes of the current message
}

// sendWhole wraps the body of a streaming request in wholeMessages.
func sendWhole(req *http.Request) {
	if req.GetBody == nil && req.Body != nil && strings.HasPrefix(req.Header.Get("Content-Type"), "application/connect+") {
		req.Body = &wholeMessages{ReadCloser: req.Body}
	}
}

// Read returns bytes of one message. HTTP/2 calls it with a buffer that can hold a frame.
func (b *wholeMessages) Read(p []byte) (n int, err error) {
	if b.left == 0 {
		if len(p) < prefixBytes {
			return 0, io.ErrShortBuffer
		}
		if n, err = io.ReadFull(b.ReadCloser, p[:prefixBytes]); err != nil {
			return n, err
		}
		b.left = int(binary.BigEndian.Uint32(p[1:]))
	}
	rest := p[n:min(len(p), n+b.left)]
	if len(rest) == 0 {
		return n, nil
	}
	more, err := b.ReadCloser.Read(rest)
	b.left -= more
	return n + more, err
}
