package conductor

import (
	"bytes"
	"io"
	"net/http"
	"strconv"
	"strings"
	"sync"

	"github.com/klauspost/compress/gzip"
)

// packFrom is the size from which answers are packed for clients that take it; below, it
// costs more than it saves.
const packFrom = 16 << 10

// takesGzip reports whether a client unpacks gzip.
func takesGzip(r *http.Request) bool {
	for part := range strings.SplitSeq(strings.Join(r.Header.Values("Accept-Encoding"), ","), ",") {
		name, weight, weighed := strings.Cut(part, ";")
		if !strings.EqualFold(strings.TrimSpace(name), "gzip") {
			continue
		}
		q, err := strconv.ParseFloat(strings.TrimPrefix(strings.TrimSpace(weight), "q="), 64)
		return !weighed || err == nil && q > 0
	}
	return false
}

// packing gives where to write a long answer, and what to call at its end. It sets the
// headers that say how the answer travels.
func packing(w http.ResponseWriter, r *http.Request) (to io.Writer, end func() error) {
	w.Header().Add("Vary", "Accept-Encoding")
	if !takesGzip(r) {
		return w, func() error { return nil }
	}
	w.Header().Set("Content-Encoding", "gzip")
	packer, _ := gzip.NewWriterLevel(w, gzip.BestSpeed) // the level is one that there is
	return packer, packer.Close
}

// packed gives a body as it travels, and sets the headers that say how.
func packed(w http.ResponseWriter, r *http.Request, body []byte) []byte {
	if len(body) < packFrom {
		return body
	}
	w.Header().Add("Vary", "Accept-Encoding")
	if !takesGzip(r) {
		return body
	}
	w.Header().Set("Content-Encoding", "gzip")
	var b bytes.Buffer
	packer := packers.Get().(*gzip.Writer)
	defer packers.Put(packer)
	packer.Reset(&b)
	_, _ = packer.Write(body) // memory takes it
	_ = packer.Close()
	return b.Bytes()
}

// packers are used again: each has a megabyte of tables, which takes longer to make than most
// answers to pack.
var packers = sync.Pool{New: func() any {
	packer, _ := gzip.NewWriterLevel(nil, gzip.BestSpeed) // the level is one that there is
	return packer
}}
