package pawl

import (
	"encoding/binary"
	"io"
	"net/http"
	"strings"
)

// prefixBytes is what stands before each message of a stream: a byte of flags and four of length.
const prefixBytes = 5

// wholeMessages is the body of a stream, read so that a message comes together with its prefix.
// Package connect writes the two apart, and HTTP/2 sends at once whatever it reads: the node would
// wake twice for each message.
type wholeMessages struct {
	io.ReadCloser
	left int // of the message at hand
}

// sendWhole gives a request such a body, if it is that of a stream.
func sendWhole(req *http.Request) {
	if req.GetBody == nil && req.Body != nil && strings.HasPrefix(req.Header.Get("Content-Type"), "application/connect+") {
		req.Body = &wholeMessages{ReadCloser: req.Body}
	}
}

// Read gives bytes of one message. HTTP/2 calls it with room for a frame.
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
