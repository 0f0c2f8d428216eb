package mcp

import (
	"bufio"
	"bytes"
	"errors"
	"io"
)

// events reads a stream of server-sent events, of which the protocol uses the data.
type events struct{ lines *bufio.Reader }

func newEvents(r io.Reader) *events { return &events{bufio.NewReader(r)} }

// next gives the data of the next event that has some.
func (e *events) next() ([]byte, error) {
	var data [][]byte
	for {
		line, err := e.lines.ReadBytes('\n')
		if errors.Is(err, io.EOF) {
			return nil, errors.New("the stream ended before the response")
		}
		if err != nil {
			return nil, err
		}
		line = bytes.TrimRight(line, "\r\n")
		if len(line) == 0 && data != nil {
			return bytes.Join(data, []byte("\n")), nil
		}
		if value, ok := bytes.CutPrefix(line, []byte("data:")); ok {
			data = append(data, bytes.TrimPrefix(value, []byte(" ")))
		}
	}
}
