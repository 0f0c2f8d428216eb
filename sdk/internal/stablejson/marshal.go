// Package stablejson encodes invalid UTF-8 in the same way with every Go version. The SDK recognizes the arguments
// of a call by the hash of their JSON, so other bytes would stall open executions after a worker is rebuilt.
package stablejson

import "encoding/json"

// Marshal is json.Marshal, except that it always writes an invalid byte of a string as the escape sequence \ufffd,
// as Go 1.26 does. Later versions write the unescaped replacement character.
func Marshal(v any) ([]byte, error) {
	text, err := json.Marshal(v)
	if err != nil {
		return nil, err
	}
	return escapeInvalidBytes(v, text), nil
}
