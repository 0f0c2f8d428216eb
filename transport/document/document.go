// Package document reads the documents that people bring, JSON or YAML in whatever encoding
// they were saved, and gives them as JSON. It keeps the order of keys and the digits of
// numbers, and refuses what could be read in two ways. All functions may be called
// concurrently.
package document

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"unicode/utf8"

	"go.yaml.in/yaml/v3"

	"github.com/pawlhq/pawl/internal/charset"
)

const (
	// MaxBytes bounds the JSON that a document may become: what aliases repeat counts
	// each time.
	MaxBytes = 1 << 20
	// maxDepth bounds how deep lists and mappings nest.
	maxDepth = 128
	// maxMerges bounds the members that are looked at for merges: lists of aliases of
	// lists of aliases would multiply.
	maxMerges = 1 << 16
)

// JSON returns a document as JSON. What is JSON is returned as it is. Several YAML documents
// in one text become a list. Errors name the line.
func JSON(src []byte) ([]byte, error) {
	src, err := charset.Text(src)
	if err != nil {
		return nil, err
	}
	if bytes.HasPrefix(bytes.TrimSpace(src), []byte("```")) {
		return nil, errors.New("line 1: ``` starts a Markdown code block: remove the first and the last line")
	}
	if looksLikeJSON(src) {
		return src, Check(src)
	}
	dec := yaml.NewDecoder(bytes.NewReader(src))
	var docs [][]byte
	total := 0
	for {
		var node yaml.Node
		err := dec.Decode(&node)
		if errors.Is(err, errEnd) {
			break
		}
		if err != nil {
			return nil, fmt.Errorf("not YAML: %s", strings.TrimPrefix(ExplainWhitespace(src, err).Error(), "yaml: "))
		}
		w := writer{left: MaxBytes - total, merges: maxMerges}
		if err := w.node(&node, 0); err != nil {
			return nil, err
		}
		docs = append(docs, w.out)
		total += len(w.out)
	}
	switch len(docs) {
	case 0:
		return nil, errors.New("the document is empty")
	case 1:
		return docs[0], nil
	}
	return append(append([]byte{'['}, bytes.Join(docs, []byte{','})...), ']'), nil
}

// flowStyle matches the start of flow-style YAML, up to an unquoted first key. A text with a quoted first key is
// treated as JSON, because a YAML parser would accept many mistakes in JSON and give them another meaning.
var flowStyle = regexp.MustCompile(`^([\s\[{]|#.*\n)*[A-Za-z_][\w.-]*:\s`)

// looksLikeJSON reports whether src starts with a bracket and is not flow-style YAML, or starts with a JavaScript comment.
func looksLikeJSON(src []byte) bool {
	src = bytes.TrimLeft(src, " \t\r\n")
	return len(src) > 0 && (src[0] == '{' || src[0] == '[') && !flowStyle.Match(src) || comments(src)
}

func comments(src []byte) bool {
	return bytes.HasPrefix(src, []byte("//")) || bytes.HasPrefix(src, []byte("/*"))
}

// Check says where a text is no JSON, and why.
func Check(src []byte) error {
	var raw json.RawMessage
	err := json.Unmarshal(src, &raw)
	var syntax *json.SyntaxError
	if !errors.As(err, &syntax) {
		return err
	}
	at := characterStart(src, min(max(int(syntax.Offset)-1, 0), len(src)))
	rest := src[at:]
	if syntax.Error() == "unexpected end of JSON input" || len(rest) == 0 {
		return fmt.Errorf("not JSON: line %d: unexpected end of input", line(bytes.TrimRight(src, " \t\r\n")))
	}
	before, found := src[:at], string([]rune(string(rest[:min(len(rest), utf8.UTFMax)]))[:1])
	what := fmt.Sprintf("unexpected character %q", found)
	switch {
	case comments(rest), found == "#":
		what = "JSON has no comments"
	case strings.ContainsAny(found, "\u201C\u201D\u201E\u2018\u2019'"):
		what = fmt.Sprintf("the quotation mark %s is not the \" of JSON", found)
	}
	column := 1 + utf8.RuneCount(before[bytes.LastIndexByte(before, '\n')+1:])
	return fmt.Errorf("not JSON: line %d, column %d: %s", line(before), column, what)
}

// characterStart returns the offset of the character that contains the byte at offset at. Go 1.26 reports the
// first byte of an unexpected character, and Go 1.27 reports the last.
func characterStart(src []byte, at int) int {
	for start := max(at-utf8.UTFMax+1, 0); start < at; start++ {
		if _, size := utf8.DecodeRune(src[start:]); start+size > at {
			return start
		}
	}
	return at
}

func line(before []byte) int { return 1 + bytes.Count(before, []byte{'\n'}) }
