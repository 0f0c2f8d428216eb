package service

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/transport/internal/node"
)

type fixedWorkers struct {
	node.Overview
	all []node.Worker
}

func (f fixedWorkers) Workers(context.Context) ([]node.Worker, []string) { return f.all, nil }

func TestExplanationNamesASilentWorker(t *testing.T) {
	s := &node.Node{Deps: node.Deps{Overview: fixedWorkers{all: []node.Worker{
		{Name: "frozen", Queues: []fsm.Queue{"a", "b"}, Silent: 5 * time.Second},
		{Name: "busy", Queues: []fsm.Queue{"b"}},
		{Name: "stopped", Queues: []fsm.Queue{"a", "c"}, Polls: true, Silent: time.Minute},
	}}}}
	for queue, want := range map[string]string{"a": `Worker "frozen" serves "a", but has not responded for 5s`, "b": "unchanged", "c": "unchanged"} {
		r := []fsm.Reason{{Kind: fsm.WhyNoWorker, Queue: fsm.Queue(queue), Text: "unchanged"}}
		if explainWorkers(t.Context(), s, fsm.View{}, r); !strings.HasPrefix(r[0].Text, want) {
			t.Errorf("queue %s: got %q, want %q", queue, r[0].Text, want)
		}
	}
}
