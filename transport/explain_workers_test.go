package transport

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/pawlhq/pawl/fsm"
)

type fixedWorkers struct {
	Overview
	all []Worker
}

func (f fixedWorkers) Workers(context.Context) ([]Worker, []string) { return f.all, nil }

func TestExplanationNamesASilentWorker(t *testing.T) {
	s := &Node{deps: nodeDeps{Overview: fixedWorkers{all: []Worker{
		{Name: "frozen", Queues: []fsm.Queue{"a", "b"}, Silent: 5 * time.Second},
		{Name: "busy", Queues: []fsm.Queue{"b"}},
		{Name: "stopped", Queues: []fsm.Queue{"a", "c"}, Polls: true, Silent: time.Minute},
	}}}}
	for queue, want := range map[string]string{"a": `Worker "frozen" serves "a", but has not responded for 5s`, "b": "unchanged", "c": "unchanged"} {
		r := []fsm.Reason{{Kind: fsm.WhyNoWorker, Queue: fsm.Queue(queue), Text: "unchanged"}}
		if s.explainWorkers(t.Context(), r); !strings.HasPrefix(r[0].Text, want) {
			t.Errorf("queue %s: got %q, want %q", queue, r[0].Text, want)
		}
	}
}
