package backup

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"github.com/pawlhq/pawl/cluster"
	"github.com/pawlhq/pawl/fsm"
)

// partInfo is the first line of a part of the log, as JSON. Its command entries follow: index, term
// and bytes of each, as the log has them; 0 ends them.
type partInfo struct {
	Format  int    `json:"pawl_log"`
	Cluster string `json:"cluster"`
	From    uint64 `json:"from"`
	To      uint64 `json:"to"`
	// Digest is that of State behind the last entry, if who wrote the part knew it.
	Digest string `json:"digest,omitempty"`
}

const (
	partFormat = 1
	// partBytes bounds the entries of one part, but for the last, and with it the memory that
	// copying takes. maxPartBytes is what a reader takes, against sizes that are damaged.
	partBytes    = 4 << 20
	maxPartBytes = 256 << 20
)

// logPart is a part of the log that is about to be saved.
type logPart struct {
	packed []byte
	bytes  int // of entries, before they were packed
	to     uint64
	time   fsm.Millis // of the last entry; 0 without one
}

// packLog makes a part of the log from an index on. It ends where a View does, or sooner when it gets
// large. The error is cluster.ErrCompacted if the log does not reach back that far.
func packLog(read func(uint64) (cluster.LogEntry, error), clusterID string, from uint64, v fsm.View) (p logPart, err error) {
	var body []byte
	for p.to = from - 1; p.to < v.Index() && len(body) < partBytes; p.to++ {
		l, err := read(p.to + 1)
		if err != nil {
			return p, err
		}
		if l.Data == nil {
			continue
		}
		e, err := l.Decode()
		if err != nil {
			return p, err
		}
		if e != nil {
			p.time = e.Time
		}
		for _, n := range []uint64{l.Index, l.Term, uint64(len(l.Data))} {
			body = binary.AppendUvarint(body, n)
		}
		body = append(body, l.Data...)
	}
	body = append(body, 0)
	info := partInfo{Format: partFormat, Cluster: clusterID, From: from, To: p.to}
	if p.to == v.Index() {
		info.Digest = v.Digest().String()
	}
	head, err := json.Marshal(info)
	if err != nil {
		return p, err
	}
	var packed bytes.Buffer
	z := newPacker(&packed)
	_, first := z.Write(append(head, '\n'))
	_, second := z.Write(body)
	err = errors.Join(first, second, z.Close())
	p.packed, p.bytes = packed.Bytes(), len(body)
	return p, err
}

// newPacker packs for little of the processor: it works beside the node that leads.
func newPacker(w io.Writer) *gzip.Writer {
	z, err := gzip.NewWriterLevel(w, gzip.BestSpeed)
	if err != nil {
		panic(err) // the level is one
	}
	return z
}

// readLog reads what packLog packed. An error means that the part is damaged, or newer than this
// program.
func readLog(r io.Reader) (info partInfo, entries []cluster.LogEntry, err error) {
	z, err := gzip.NewReader(r)
	if err != nil {
		return info, nil, err
	}
	b, err := io.ReadAll(io.LimitReader(z, maxPartBytes))
	if err != nil {
		return info, nil, err
	}
	head, body, _ := bytes.Cut(b, []byte("\n"))
	if err := json.Unmarshal(head, &info); err != nil || info.Format == 0 {
		return info, nil, cmp.Or(err, errors.New("it is no part of a log"))
	}
	if info.Format > partFormat {
		return info, nil, fmt.Errorf("it has format %d, and this program knows up to %d: use a newer one", info.Format, partFormat)
	}
	entries, err = parseEntries(body)
	return info, entries, err
}

func parseEntries(body []byte) (entries []cluster.LogEntry, err error) {
	for r := bytes.NewReader(body); ; {
		index, err := binary.ReadUvarint(r)
		if err == nil && index == 0 {
			return entries, nil
		}
		term, termErr := binary.ReadUvarint(r)
		size, sizeErr := binary.ReadUvarint(r)
		if err != nil || termErr != nil || sizeErr != nil || size > uint64(r.Len()) {
			return nil, errors.New("its entries are truncated")
		}
		// State retains slices of an entry, so each entry gets its own buffer.
		data := make([]byte, size)
		_, _ = r.Read(data) // the size was checked
		entries = append(entries, cluster.LogEntry{Index: index, Term: term, Data: data})
	}
}
