package history

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/pawlhq/pawl/fsm/types"
)

// A backup stores a part as frames, each with its length first: Data, and then each chunk in the order of the
// blocks. An object in a backup store has one part. Without chunks, the object is only Data.

const (
	// framedObject is the prefix of an object that consists of frames.
	framedObject = "pawl history frames 1\n"
	// maxPartBytes and maxChunkBytes bound a frame when it is read, against corrupt lengths.
	maxPartBytes  = 256 << 20
	maxChunkBytes = 2 * types.ChunkBytes
)

// WriteFrames writes a part with its chunks, one chunk at a time.
func (p Part) WriteFrames(w io.Writer) error {
	if err := writeFrame(w, p.Data); err != nil {
		return err
	}
	for id := range p.chunked.ids() {
		chunk, err := p.Chunks(id)
		if err == nil {
			err = writeFrame(w, chunk)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// WriteObject writes a part as an object of a backup store.
func (p Part) WriteObject(w io.Writer) error {
	if !p.HasChunks() {
		_, err := w.Write(p.Data)
		return err
	}
	if _, err := io.WriteString(w, framedObject); err != nil {
		return err
	}
	return p.WriteFrames(w)
}

// ReadFrames passes the part that WriteFrames wrote to use, which may read its chunks once and in order. It then
// verifies the remaining chunks. An error in the input takes precedence over the error of use.
func ReadFrames(r *bufio.Reader, use func(Part) error) error {
	data, err := readFrame(r, maxPartBytes)
	if err != nil {
		return err
	}
	p, err := ReadPart(data)
	if err != nil {
		return err
	}
	frames := &chunkFrames{r: r, rest: p.chunked}
	p.Chunks = frames.skipTo
	if err = use(p); err == nil {
		_, _ = frames.skipTo(ChunkID{N: -1}) // no chunk has this id
	}
	if frames.err != nil {
		return frames.err
	}
	return err
}

// ReadObject is ReadFrames for the output of WriteObject.
func ReadObject(object io.Reader, use func(Part) error) error {
	r := bufio.NewReader(object)
	prefix, err := r.Peek(len(framedObject))
	if err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	if string(prefix) == framedObject {
		_, _ = r.Discard(len(prefix)) // the bytes are buffered
		return ReadFrames(r, use)
	}
	data, err := io.ReadAll(io.LimitReader(r, maxPartBytes))
	if err != nil {
		return err
	}
	p, err := ReadPart(data)
	if err != nil {
		return err
	}
	return use(p)
}

// chunkFrames reads the chunks that follow a part.
type chunkFrames struct {
	r    *bufio.Reader
	rest chunkSets
	n    int // the next chunk of rest[0]
	err  error
}

func (c *chunkFrames) skipTo(wanted ChunkID) (chunk []byte, _ error) {
	for c.err == nil && len(c.rest) > 0 {
		id := c.rest[0].first
		id.N = c.n
		if c.n++; c.n == c.rest[0].number {
			c.rest, c.n = c.rest[1:], 0
		}
		if chunk, c.err = readFrame(c.r, maxChunkBytes); c.err == nil {
			c.err = id.verify(chunk)
		}
		if id == wanted {
			return chunk, c.err
		}
	}
	return nil, ErrNoChunk
}

func writeFrame(w io.Writer, b []byte) error {
	_, err := w.Write(binary.AppendUvarint(nil, uint64(len(b))))
	if err == nil {
		_, err = w.Write(b)
	}
	return err
}

func readFrame(r *bufio.Reader, limit uint64) ([]byte, error) {
	var b bytes.Buffer
	size, err := binary.ReadUvarint(r)
	if err == nil {
		b.Grow(int(min(size, maxChunkBytes)) + bytes.MinRead)
		_, err = io.CopyN(&b, r, int64(min(size, limit)))
	}
	if errors.Is(err, io.EOF) {
		err = fmt.Errorf("%w: it is truncated", ErrPart)
	}
	return b.Bytes(), err
}
