package wire

import (
	"encoding/binary"
	"io"
	"strconv"
	"sync/atomic"

	"github.com/pawlhq/pawl/fsm"
)

// ProgressBytes is how much of a stream's message must be transferred within each time limit. With a limit for the
// whole message, a large result or input would never cross a slow link.
const ProgressBytes = 256 << 10

// framedBody is a body of messages, in the framing of gRPC: a byte of flags and four of
// length before each. A client may take its time between messages, and not within one.
type framedBody struct {
	from   *timedBody
	stream bool // of many messages, with any time between them
	most   int  // bytes of a message

	prefix      [5]byte
	head        []byte // of prefix, not handed on yet
	left        int    // of the message
	timed       bool   // its rest is bounded in time
	size        int    // of the message
	leftAtStart int    // the value of left when the current time limit started

	activity StreamActivity
}

func (b *framedBody) Close() error { return b.from.Close() }

func (b *framedBody) Read(p []byte) (int, error) {
	b.activity.Reading.Store(true)
	defer b.activity.Reading.Store(false)
	n, err := b.read(p)
	if n > 0 {
		b.activity.Received.Store(true)
		if b.size >= uploadBytes {
			b.activity.Uploaded.Store(true)
		}
	}
	return n, err
}

func (b *framedBody) read(p []byte) (int, error) {
	if len(b.head) == 0 && b.left == 0 {
		if err := b.next(); err != nil {
			return 0, err
		}
	}
	if len(b.head) > 0 {
		n := copy(p, b.head)
		b.head = b.head[n:]
		return n, nil
	}
	n, err := b.from.Read(p[:min(len(p), b.left)])
	b.left -= n
	switch {
	case !b.stream || err != nil:
	case b.left > 0 && (!b.timed || b.leftAtStart-b.left >= ProgressBytes): // most messages come at once, and need no clock
		b.timed, b.leftAtStart = true, b.left
		b.from.start()
	case b.left == 0 && b.timed:
		b.timed = false
		b.from.rest()
	case b.left == 0:
		b.from.share.whole()
	}
	return n, wired(err)
}

// next reads what stands before a message.
func (b *framedBody) next() error {
	if b.stream {
		b.from.share.renew()
	}
	if _, err := io.ReadFull(b.from.ReadCloser, b.prefix[:]); err != nil {
		if err == io.EOF { //nolint:errorlint // io.ReadFull promises it bare
			b.from.rest()
		}
		return err
	}
	size := int64(binary.BigEndian.Uint32(b.prefix[1:]))
	if size > int64(b.most) {
		b.from.start()
		_, _ = io.Copy(io.Discard, io.LimitReader(b.from.ReadCloser, min(size, maxUnread))) // what cannot be read is not there
		return ChangeError(&fsm.Rejection{Code: fsm.TooLarge, Message: "the message has " + strconv.FormatInt(size, 10) +
			" bytes; at most " + strconv.Itoa(b.most) + " are allowed"})
	}
	b.head, b.left, b.size = b.prefix[:], int(size), int(size)
	return nil
}

// wired gives the errors of a body to package connect as they are to be shown.
func wired(err error) error {
	if err == nil || err == io.EOF { //nolint:errorlint // io.Reader promises it bare
		return err
	}
	return ChangeError(BodyError(err))
}

// uploadBytes is the size from which a message counts as an upload that may delay renewals.
const uploadBytes = 8 << 10

// StreamActivity records the reads of a request stream. A framedBody writes it, and a liveness reads it.
type StreamActivity struct {
	Received atomic.Bool // bytes have arrived since the last check
	Uploaded atomic.Bool // some of them belong to a message of at least uploadBytes
	Reading  atomic.Bool // the node is waiting for bytes
}

// StreamActivityKey is the context key of a request stream's *StreamActivity.
type StreamActivityKey struct{}
