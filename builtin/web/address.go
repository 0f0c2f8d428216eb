package web

import (
	"errors"
	"fmt"
	"net/url"
	"strings"
)

// Address writes an address as RFC 3986 wants it: what may not stand in a path or a query
// becomes %XX, and what is written so already stays. Segments of a path that are empty or
// lead up are taken out of it, as browsers and Conductor do. Who is called stays as it is.
func Address(written string) string {
	scheme, rest, ok := strings.Cut(written, "://")
	if !ok {
		return escaped(written, inQuery)
	}
	written, fragment, marked := strings.Cut(rest, "#")
	written, query, asks := strings.Cut(written, "?")
	host, path := written, ""
	if i := strings.IndexByte(written, '/'); i >= 0 {
		host, path = written[:i], clean(escaped(written[i:], inPath))
	}
	out := scheme + "://" + escaped(host, inPath+"[]") + path
	if asks {
		out += "?" + escaped(query, inQuery)
	}
	if marked {
		out += "#" + escaped(fragment, inQuery)
	}
	return out
}

// Below gives the address of what lies below another one: a path, and perhaps a query. It
// refuses a path that leads out, in whatever way it is written.
func Below(base *url.URL, rest string) (*url.URL, error) {
	if rest == "" {
		return base, nil
	}
	if leadsUp(rest) {
		return nil, fmt.Errorf("path %q leads outside the integration's URL", rest)
	}
	path, query, _ := strings.Cut(rest, "?")
	u := *base
	u.Fragment, u.RawFragment = "", ""
	whole := clean(escaped(base.EscapedPath()+"/"+path, inPath))
	var err error
	if u.Path, err = url.PathUnescape(whole); err != nil {
		return nil, errors.New("path: " + err.Error())
	}
	u.RawPath = whole
	if query != "" {
		u.RawQuery = strings.Trim(base.RawQuery+"&"+escaped(query, inQuery), "&")
	}
	return &u, nil
}

// What may stand in a path and in a query besides letters and digits.
const (
	inPath  = "-._~!$&'()*+,;=:@/"
	inQuery = inPath + "?"
)

// escaped writes all but letters, digits and what is allowed as %XX, and leaves what is
// written so.
func escaped(text, allowed string) string {
	var b strings.Builder
	for i := range len(text) {
		c := text[i]
		written := c == '%' && i+2 < len(text) && isHex(text[i+1]) && isHex(text[i+2])
		if written || c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' || c >= '0' && c <= '9' || strings.IndexByte(allowed, c) >= 0 {
			b.WriteByte(c)
		} else {
			fmt.Fprintf(&b, "%%%02X", c)
		}
	}
	return b.String()
}

func isHex(c byte) bool { return strings.IndexByte("0123456789abcdefABCDEF", c) >= 0 }

// clean takes segments out of a path that begins with a slash: those that are empty, "."
// and, with the one before, "..". One at the end leaves its slash.
func clean(path string) string {
	var kept []string
	segments := strings.Split(path, "/")[1:]
	for i, s := range segments {
		last := i == len(segments)-1
		switch strings.ReplaceAll(strings.ReplaceAll(s, "%2e", "."), "%2E", ".") {
		case "..":
			kept = kept[:max(0, len(kept)-1)]
		case "", ".":
		default:
			kept = append(kept, s)
			continue
		}
		if last {
			kept = append(kept, "")
		}
	}
	return "/" + strings.Join(kept, "/")
}

// encodings is how often a path may be encoded over again before it is refused: each
// server on the way may decode it once.
const encodings = 4

// leadsUp says whether any server on the way may take a path for one that goes up.
func leadsUp(path string) bool {
	for range encodings {
		for s := range strings.FieldsFuncSeq(path, func(r rune) bool { return r == '/' || r == '\\' || r == '?' || r == '#' }) {
			s, _, _ = strings.Cut(s, ";") // some servers take parameters from a segment first
			if strings.Trim(s, " \t\r\n\x00") == ".." {
				return true
			}
		}
		decoded := unescaped(path)
		if decoded == path {
			return false
		}
		path = decoded
	}
	return true
}

// unescaped replaces what is written as %XX, and leaves what is not.
func unescaped(text string) string {
	var b strings.Builder
	for i := 0; i < len(text); i++ {
		if text[i] == '%' && i+2 < len(text) && isHex(text[i+1]) && isHex(text[i+2]) {
			var c byte
			_, _ = fmt.Sscanf(text[i+1:i+3], "%02x", &c) // two digits, as was seen
			b.WriteByte(c)
			i += 2
		} else {
			b.WriteByte(text[i])
		}
	}
	return b.String()
}
