package conductor

import (
	"bufio"
	"bytes"
	"encoding/json"
	"testing"
)

// FuzzOversizedTaskResult checks that dropping the long values of a JSON object leaves valid JSON.
func FuzzOversizedTaskResult(f *testing.F) {
	for _, seed := range []string{`{"taskId":"t","outputData":{"x":"0123456789\"}"}}`, ` { "a" : [[],[]] , "d:,": 1234567890123}`, `{"a":"1234567890`, `}:1234567890,`, `[":",1234567890]`} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		object, long, err := skim(bufio.NewReader(bytes.NewReader(body)), 8)
		if err == nil && json.Valid(body) && (!json.Valid(object) || len(long) == 0 && !bytes.Equal(object, body)) {
			t.Errorf("got %q with the long values %v", object, long)
		}
	})
}
