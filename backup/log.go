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

	"github.com/pawlhq/pawl/backup/store"
	"github.com/pawlhq/pawl/cluster"
	"github.com/pawlhq/pawl/fsm"
)

// A log part is a gzip stream of one line of JSON (logInfo) and the command entries. Each entry is its
// index, term, length and data. An index of 0 ends the list.
const (
	logFormat = 1
	// logPartBytes is the size after which a part ends. It bounds the memory of an upload.
	logPartBytes = 4 << 20
)

type logInfo struct {
	Format  int    `json:"pawl_log"`
	Cluster string `json:"cluster"`
	From    uint64 `json:"from"`
	To      uint64 `json:"to"`
	// Digest is that of State after the last entry, if the writer knew it.
	Digest string `json:"digest,omitempty"`
}

// encodedLog is a log part that is ready for upload.
type encodedLog struct {
	data     []byte
	rawBytes int // before compression
	to       uint64
	time     fsm.Millis // of the last entry
}

// encodeLog encodes as much of a range of the node's log as fits into one part. The range must not go
// beyond v. The error is cluster.ErrCompacted if the log no longer holds the range.
func encodeLog(node *cluster.Parts, r store.Range, v fsm.View) (p encodedLog, err error) {
	var body []byte
	for p.to = r.From; p.to < r.To && len(body) < logPartBytes; p.to++ {
		l, err := node.ReadLog(p.to + 1)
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
	info := logInfo{Format: logFormat, Cluster: node.Cluster, From: r.From + 1, To: p.to}
	if p.to == v.Index() {
		info.Digest = v.Digest().String()
	}
	var compressed bytes.Buffer
	z := newCompressor(&compressed)
	infoErr := json.NewEncoder(z).Encode(info)
	_, bodyErr := z.Write(body)
	err = errors.Join(infoErr, bodyErr, z.Close())
	p.data, p.rawBytes, p.time = compressed.Bytes(), len(body), cmp.Or(p.time, v.Time())
	return p, err
}

// newCompressor uses the fastest level, because it competes with the leader for the CPU.
func newCompressor(w io.Writer) *gzip.Writer {
	z, err := gzip.NewWriterLevel(w, gzip.BestSpeed)
	if err != nil {
		panic(err) // the level is valid
	}
	return z
}

// decodeLog reads a log part. An error means that the part is damaged, or that its format is too new.
func decodeLog(r io.Reader) (info logInfo, entries []cluster.LogEntry, err error) {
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
		return info, nil, cmp.Or(err, errors.New("it is not a log part"))
	}
	if info.Format > logFormat {
		return info, nil, fmt.Errorf("it has format %d, and this binary supports up to %d: use a newer version", info.Format, logFormat)
	}
	entries, err = decodeEntries(body)
	return info, entries, err
}

func decodeEntries(body []byte) (entries []cluster.LogEntry, err error) {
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
