package tracing

import (
	"bufio"
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/pawlhq/pawl/internal/ports"
)

// Attributes of the server's spans.
const (
	executionAttribute = "pawl.execution.id"
	taskAttribute      = "pawl.task.id"
)

// spanKey identifies a span. Copies have the same key.
type spanKey struct{ TraceID, SpanID string }

// span is a span as the Collector has decoded it.
type span struct {
	spanKey
	ParentSpanID, TraceState, Name string
	Status                         struct{ Code int }
	Links                          []spanKey
	Attributes                     []struct {
		Key   string
		Value struct{ StringValue, IntValue string }
	}
	line string // the complete OTLP JSON, with the resource
}

const statusError = 2

func (s span) parent() spanKey { return spanKey{s.TraceID, s.ParentSpanID} }

// kind returns the first word of the name: start, queue, task, execution or user.
func (s span) kind() string {
	kind, _, _ := strings.Cut(s.Name, " ")
	return kind
}

func (s span) attribute(key string) string {
	for _, a := range s.Attributes {
		if a.Key == key {
			return cmp.Or(a.Value.StringValue, a.Value.IntValue)
		}
	}
	return ""
}

// receiver is a process of tools/otlpreceiver, and the spans that it has printed.
type receiver struct {
	http, grpc string

	mu    sync.Mutex
	spans []span
}

func startReceiver(t *testing.T) *receiver {
	addrs, err := ports.Free(2)
	must(t, err)
	r := &receiver{http: addrs[0], grpc: addrs[1]}
	cmd := exec.Command(filepath.Join(*bin, "otlpreceiver"), "-http", r.http, "-grpc", r.grpc)
	cmd.Stderr = os.Stderr
	stdin, err := cmd.StdinPipe()
	must(t, err)
	stdout, err := cmd.StdoutPipe()
	must(t, err)
	must(t, cmd.Start())
	var reading sync.WaitGroup
	t.Cleanup(func() {
		stdin.Close()
		reading.Wait()
		must(t, cmd.Wait())
	})
	lines := bufio.NewScanner(stdout)
	if !lines.Scan() || lines.Text() != "ready" {
		t.Fatalf("the receiver printed %q, want ready", lines.Text())
	}
	reading.Go(func() {
		for lines.Scan() {
			if err := r.add(lines.Text()); err != nil {
				t.Error(err)
			}
		}
	})
	return r
}

func (r *receiver) add(line string) error {
	var request struct {
		ResourceSpans [1]struct{ ScopeSpans [1]struct{ Spans [1]span } }
	}
	if err := json.Unmarshal([]byte(line), &request); err != nil {
		return fmt.Errorf("decode %s: %w", line, err)
	}
	s := request.ResourceSpans[0].ScopeSpans[0].Spans[0]
	s.line = line
	r.mu.Lock()
	defer r.mu.Unlock()
	r.spans = append(r.spans, s)
	return nil
}

// received returns all spans so far, including copies.
func (r *receiver) received() []span {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.spans)
}
