package cluster

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"iter"
	"slices"
	"sync"

	"github.com/pawlhq/pawl/cluster/wire"
	"github.com/pawlhq/pawl/fsm"
)

// A snapshot's stream: magic, version of State, the index up to which entries are in it, time,
// incarnation and digest of State; then tables, each with its number plus one and its
// rows, a row with its length plus one; 0 ends the rows and the tables.
const (
	streamMagic = "PAWLSTAT"
	// streamBuffer joins small rows into pieces worth a checksum.
	streamBuffer = 256 << 10
	// maxRow bounds one row, against lengths that are damaged: a record holds a few
	// payloads, an upload its pieces.
	maxRow = 64 << 20
)

// versionOf is the version of the State in a stream, which its file is given too: a program that
// does not know it leaves the file alone.
func versionOf(begin []byte) uint16 {
	if len(begin) <= len(streamMagic) {
		return uint16(fsm.Version1)
	}
	return uint16(begin[len(streamMagic)])
}

// writeState writes a View that includes everything up to index.
func writeState(w io.Writer, v fsm.View, index uint64) error {
	b := bufio.NewWriterSize(w, streamBuffer)
	d := v.Digest()
	head := wire.Writer{Buf: []byte(streamMagic)}
	head.Byte(byte(v.Version()))
	head.Fixed(index)
	head.Fixed(uint64(v.Time()))
	head.Byte(v.Incarnation())
	head.Fixed(d.Hi)
	head.Fixed(d.Lo)
	if _, err := b.Write(head.Buf); err != nil {
		return err
	}
	num := make([]byte, 0, binary.MaxVarintLen64)
	for t := range v.Tables() {
		if _, err := b.Write(binary.AppendUvarint(num, uint64(t.ID)+1)); err != nil {
			return err
		}
		for row := range t.Rows {
			if _, err := b.Write(binary.AppendUvarint(num, uint64(len(row))+1)); err != nil {
				return err
			}
			if _, err := b.Write(row); err != nil {
				return err
			}
		}
		if err := b.WriteByte(0); err != nil {
			return err
		}
	}
	if err := b.WriteByte(0); err != nil {
		return err
	}
	return b.Flush()
}

// readSnapshot is readState of a stream that has nothing behind it.
func readSnapshot(r io.Reader, to fsm.Spill) (fsm.Machine, uint64, error) {
	a := readAhead(r)
	defer a.stop()
	return readState(a, to)
}

// readState reads what writeState wrote. The error wraps fsm.ErrVersion or
// fsm.ErrCorrupt when the stream itself is at fault.
func readState(r io.Reader, to fsm.Spill) (fsm.Machine, uint64, error) {
	b := bufio.NewReaderSize(r, streamBuffer)
	head := make([]byte, len(streamMagic)+1+8+8+1+16)
	if _, err := io.ReadFull(b, head); err != nil {
		return nil, 0, fmt.Errorf("read header: %w", err)
	}
	h := wire.Reader{Rest: head}
	if string(h.Take(len(streamMagic))) != streamMagic {
		return nil, 0, fmt.Errorf("header: %w", fsm.ErrCorrupt)
	}
	if v := h.Byte(); v > byte(fsm.Newest) {
		return nil, 0, fmt.Errorf("snapshot version %d: %w", v, fsm.ErrVersion)
	}
	index := h.Fixed()
	h.Take(9) // time and incarnation are in the rows; here they are for people
	digest := fsm.Digest{Hi: h.Fixed(), Lo: h.Fixed()}
	t := &tableReader{r: b}
	s, err := fsm.Load(t.tables(), digest, fsm.Loading{Spill: to, Each: together})
	if t.err != nil {
		return nil, 0, t.err
	}
	if err != nil {
		return nil, 0, fmt.Errorf("load state: %w", err)
	}
	return s, index, nil
}

func together(n int, do func(int)) {
	var all sync.WaitGroup
	for i := range n {
		all.Go(func() { do(i) })
	}
	all.Wait()
}

// tableReader yields tables and rows; what goes wrong stays in err and ends them.
type tableReader struct {
	r   *bufio.Reader
	row []byte
	err error
}

func (t *tableReader) num() uint64 {
	if t.err != nil {
		return 0
	}
	n, err := binary.ReadUvarint(t.r)
	if err != nil {
		t.fail(err)
		return 0
	}
	return n
}

func (t *tableReader) fail(err error) {
	if errors.Is(err, io.EOF) {
		err = io.ErrUnexpectedEOF
	}
	if t.err == nil {
		t.err = fmt.Errorf("read tables: %w", err)
	}
}

func (t *tableReader) tables() iter.Seq2[fsm.TableID, iter.Seq[[]byte]] {
	return func(yield func(fsm.TableID, iter.Seq[[]byte]) bool) {
		for {
			id := t.num()
			if id == 0 {
				return
			}
			if id > 256 {
				t.fail(fsm.ErrCorrupt)
				return
			}
			if !yield(fsm.TableID(id-1), t.rows) || t.err != nil {
				return
			}
		}
	}
}

// rows yields the rows of a table, all in one buffer.
func (t *tableReader) rows(yield func([]byte) bool) {
	for {
		n := t.num()
		if n == 0 {
			return
		}
		if n > maxRow {
			t.fail(fsm.ErrCorrupt)
			return
		}
		t.row = slices.Grow(t.row[:0], int(n-1))[:n-1] //nolint:gosec // at most maxRow
		if _, err := io.ReadFull(t.r, t.row); err != nil {
			t.fail(err)
			return
		}
		if !yield(t.row) {
			return
		}
	}
}
