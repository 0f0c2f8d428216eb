package conductor

import (
	"bytes"
	"encoding/json"
	"errors"
	"net/http"
	"os"
	"strconv"
	"strings"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/internal/charset"
	"github.com/pawlhq/pawl/transport/document"
)

// maxBody bounds a request as it is after unpacking. The machine bounds each command by itself.
const maxBody = fsm.MaxLargeBytes

// Payload is a JSON value of a user. Its bytes are handed on as they are, with every
// digit and every key.
type Payload = json.RawMessage

// Object is a body that is a payload: a JSON object, nil when none was sent.
type Object []byte

// Line is a body that is a text. Some clients send it bare under a JSON content type, some
// as a JSON string.
type Line string

// OneOrMany is a body that some clients send as a list and some as its only element.
type OneOrMany []json.RawMessage

// body reads what the client sent.
func (c *call) body() ([]byte, error) {
	if err := c.unpacked(); err != nil {
		return nil, err
	}
	most := c.limits.MaxBytes
	if c.r.ContentLength > int64(most) {
		return nil, readFailure(&document.TooLargeError{Size: c.r.ContentLength, Most: most})
	}
	raw, err := document.Read(c.r.Body, most)
	if err != nil {
		return nil, readFailure(err)
	}
	return c.textOf(raw)
}

// unpacked refuses a body in a packing that the server has not undone.
func (c *call) unpacked() error {
	if encoding := strings.ToLower(c.r.Header.Get("Content-Encoding")); encoding != "" && encoding != "identity" {
		return &refusal{status: http.StatusUnsupportedMediaType, message: "Content-Encoding: found " + strconv.Quote(encoding) + ", want gzip or none"}
	}
	return nil
}

// textOf gives a body in UTF-8.
func (c *call) textOf(raw []byte) ([]byte, error) {
	text, err := charset.Sent(raw, c.r.Header.Get("Content-Type"))
	if err != nil {
		return nil, badRequest("The body cannot be read: " + err.Error())
	}
	return text, nil
}

func readFailure(err error) error {
	var large *document.TooLargeError
	var refused *fsm.Rejection
	var full *fsm.OverloadedError
	switch {
	case errors.As(err, &large):
		return &refusal{status: http.StatusRequestEntityTooLarge, message: "The request " + large.Error()}
	case errors.As(err, &refused), errors.As(err, &full):
		return err
	case errors.Is(err, os.ErrDeadlineExceeded):
		return &refusal{status: http.StatusRequestTimeout, message: "Timed out reading the request body"}
	}
	return badRequest("cannot read the body: " + err.Error())
}

// read reads the body into one of the kinds above, or into a struct of JSON fields.
func (c *call) read(into any) error {
	if result, ok := into.(*TaskResult); ok {
		return c.readResult(result)
	}
	raw, err := c.body()
	if err != nil {
		return err
	}
	switch into := into.(type) {
	case *Line:
		*into = Line(raw)
		if s, ok := expr.Unquote(raw); ok && json.Valid(raw) {
			*into = Line(s)
		}
		return nil
	case *Object:
		*into, err = object(raw)
		return err
	case *OneOrMany:
		return into.read(raw)
	}
	if len(bytes.TrimSpace(raw)) == 0 {
		return nil // as if it were empty: what is required is missed by its name
	}
	return decodeBody(raw, into)
}

// object takes a payload that is an object, or nothing.
func object(raw []byte) (Object, error) {
	raw = bytes.TrimSpace(raw)
	if len(raw) == 0 || string(raw) == "null" {
		return nil, nil
	}
	if !json.Valid(raw) {
		var any json.RawMessage
		return nil, bodyFault(json.Unmarshal(raw, &any))
	}
	if raw[0] != '{' {
		return nil, badRequest("body: want a JSON object")
	}
	return raw, nil
}

func (m *OneOrMany) read(raw []byte) error {
	if raw = bytes.TrimSpace(raw); len(raw) > 0 && raw[0] != '[' {
		raw = append(append([]byte{'['}, raw...), ']')
	}
	return bodyFault(json.Unmarshal(raw, (*[]json.RawMessage)(m)))
}

// bodyFault says of a body what is wrong where.
func bodyFault(err error) error {
	var own *refusal
	var kind *json.UnmarshalTypeError
	var syntax *json.SyntaxError
	switch {
	case err == nil:
		return nil
	case errors.As(err, &own):
		return own
	case errors.As(err, &kind):
		field := kind.Field
		if field == "" {
			field = "body"
		}
		return badRequest(field + ": found " + kind.Value + ", want " + jsonName(kind.Type))
	case errors.As(err, &syntax):
		return badRequest("The body is not JSON: at byte " + strconv.FormatInt(syntax.Offset, 10) + ": " + syntax.Error())
	}
	return badRequest("The body is not JSON: " + err.Error())
}
