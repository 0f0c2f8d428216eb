package transport

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"io"
	"mime"
	"mime/multipart"
	"net/url"
	"strings"

	"github.com/pawlhq/pawl/internal/charset"
)

// readable gives the body of a delivery so that handlers can name what is in it: a form
// becomes an object, and all else is text in UTF-8. What is JSON stays, whatever its type
// says: curl -d sends it as a form.
func readable(contentType string, body []byte) []byte {
	media, parameters, _ := mime.ParseMediaType(contentType) // one that is wrong says nothing
	text := charset.Guess(contentType, body)
	if json.Valid(text) {
		return text
	}
	f := form{}
	switch {
	case media == "application/x-www-form-urlencoded" && bytes.IndexByte(body, '=') > 0:
		f.readPairs(string(body), "text/plain; charset="+parameters["charset"])
	case media == "multipart/form-data" && f.readParts(multipart.NewReader(bytes.NewReader(body), parameters["boundary"])):
	default:
		return text
	}
	return f.document()
}

// form has what is sent under each name.
type form map[string][]any

// readPairs reads names and values as browsers write them. What is not encoded as it
// should be is taken as it is.
func (f form) readPairs(body, contentType string) {
	plain := func(text string) string {
		if decoded, err := url.QueryUnescape(text); err == nil {
			text = decoded
		}
		return string(charset.Guess(contentType, []byte(text)))
	}
	for pair := range strings.SplitSeq(strings.TrimSpace(body), "&") {
		if name, value, _ := strings.Cut(pair, "="); pair != "" {
			f[plain(name)] = append(f[plain(name)], plain(value))
		}
	}
}

// readParts reads a form in parts, of which some may be files. It reports whether it is
// one.
func (f form) readParts(parts *multipart.Reader) bool {
	for {
		p, err := parts.NextPart()
		if err != nil {
			return err == io.EOF && len(f) > 0 //nolint:errorlint // the end as such
		}
		content, err := io.ReadAll(p)
		if err != nil {
			return false
		}
		var value any = string(charset.Guess(p.Header.Get("Content-Type"), content))
		if p.FileName() != "" {
			value = map[string]string{"filename": p.FileName(), "contentType": p.Header.Get("Content-Type"),
				"content": base64.StdEncoding.EncodeToString(content)}
		}
		f[p.FormName()] = append(f[p.FormName()], value)
	}
}

// document gives a form as JSON: a list where a name has several values. One that has
// nothing but a payload is only a cover for it, as GitHub and Slack send it.
func (f form) document() []byte {
	if p := f["payload"]; len(f) == 1 && len(p) == 1 {
		if text, ok := p[0].(string); ok && json.Valid([]byte(text)) && strings.ContainsAny(text[:1], "{[ \t\r\n") {
			return []byte(text)
		}
	}
	members := map[string]any{}
	for name, values := range f {
		members[name] = values
		if len(values) == 1 {
			members[name] = values[0]
		}
	}
	raw, err := json.Marshal(members)
	if err != nil {
		panic("transport: a form of texts is no JSON: " + err.Error())
	}
	return raw
}
