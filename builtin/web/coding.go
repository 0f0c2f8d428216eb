package web

import (
	"bufio"
	"compress/flate"
	"compress/gzip"
	"compress/zlib"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
)

// EncodingError says that a body is packed in a way that is not read.
type EncodingError struct{ Coding string }

// Error tells how the sender can be asked for another one.
func (e *EncodingError) Error() string {
	return fmt.Sprintf("the response body has the unsupported encoding %q: omit the Accept-Encoding header, "+
		"or ask for gzip, deflate or identity", e.Coding)
}

// unread are the codings that senders use and that are not read here.
var unread = []string{"br", "zstd", "compress", "x-compress", "dcb", "dcz", "exi", "pack200-gzip"}

// acceptable leaves out of an Accept-Encoding what is not read, so that nobody sends it.
// Requests that are copied from a browser ask for it.
func acceptable(h http.Header) {
	asked := h.Values("Accept-Encoding")
	if len(asked) == 0 {
		return // the transport asks for gzip, and unpacks it
	}
	kept := slices.DeleteFunc(strings.Split(strings.Join(asked, ","), ","), func(item string) bool {
		name, _, _ := strings.Cut(item, ";")
		return slices.Contains(unread, strings.ToLower(strings.TrimSpace(name))) || strings.TrimSpace(name) == ""
	})
	for i := range kept {
		if kept[i] = strings.TrimSpace(kept[i]); strings.HasPrefix(kept[i], "*") {
			kept[i] = "gzip"
		}
	}
	if len(kept) == 0 {
		kept = []string{"identity"}
	}
	h.Set("Accept-Encoding", strings.Join(kept, ", "))
}

// unpacked gives a body without the codings that the header names, which go from it. A
// body that is not packed, whatever its header says, stays as it is.
func unpacked(h http.Header, body io.Reader) (io.Reader, error) {
	codings := strings.Split(strings.Join(h.Values("Content-Encoding"), ","), ",")
	slices.Reverse(codings) // the last was put on last
	changed := false
	for _, coding := range codings {
		coding = strings.ToLower(strings.TrimSpace(coding))
		packed := bufio.NewReader(body)
		begin, err := packed.Peek(2)
		if errors.Is(err, io.EOF) && len(begin) == 0 {
			return packed, nil // nothing is not packed either
		}
		body = packed
		switch {
		case slices.Contains(unread, coding):
			return nil, &EncodingError{Coding: coding}
		case coding == "gzip" || coding == "x-gzip":
			changed = true
			if len(begin) == 2 && begin[0] == 0x1f && begin[1] == 0x8b {
				if body, err = gzip.NewReader(packed); err != nil {
					return nil, err
				}
			}
		case coding == "deflate":
			changed = true
			if len(begin) < 2 || begin[0]&0x0f != 8 || (int(begin[0])<<8|int(begin[1]))%31 != 0 {
				body = flate.NewReader(packed) // without its wrapping, as some send it
			} else if body, err = zlib.NewReader(packed); err != nil {
				return nil, err
			}
		}
	}
	if changed {
		h.Del("Content-Encoding")
		h.Del("Content-Length")
	}
	return body, nil
}
