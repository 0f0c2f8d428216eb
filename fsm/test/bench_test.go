package fsm_test

import (
	"crypto/sha256"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/apply"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/types"
)

// handedOn has three steps, each of which hands its payload to the next.
const handedOn = `{"name":"w","version":1,"schemaVersion":2,"tasks":[
 {"name":"a","taskReferenceName":"t1","type":"SIMPLE","inputParameters":{"p":"${workflow.input.p}"}},
 {"name":"b","taskReferenceName":"t2","type":"SIMPLE","inputParameters":{"p":"${t1.output.p}"}},
 {"name":"c","taskReferenceName":"t3","type":"SIMPLE","inputParameters":{"p":"${t2.output.p}"}}]}`

// handedPayload is one of a size for handedOn.
func handedPayload(size int) []byte {
	return []byte(`{"p":"` + strings.Repeat("x", size-len(`{"p":""}`)) + `"}`)
}

// BenchmarkThreeSteps carries executions of three steps in sequence from start to end,
// 64 commands an entry, and reports the time of one step: with decoding, and with keeping what leaves.
func BenchmarkThreeSteps(b *testing.B) {
	s := apply.NewState(1)
	payload := handedPayload(256)
	index, now, slot := uint64(1), types.Millis(1000), uint64(0)
	apply.Entry(s, index, &command.Entry{Time: now, Commands: []*command.Command{{Body: &command.PutDefinition{Source: []byte(handedOn)}}}})
	const width = 64
	steps := 0
	var keeper view.Keeper
	var bytes []byte
	carry := func(e *command.Entry) []command.Leased {
		index, now = index+1, now+8
		e.Time = now
		bytes = e.AppendTo(bytes[:0])
		e, err := command.Decode(bytes)
		if err != nil {
			b.Fatal(err)
		}
		out := apply.Entry(s, index, e)
		for _, l := range out.Left {
			keeper.Keep(l)
		}
		return out.Grants
	}
	b.ReportAllocs()
	for b.Loop() {
		e := &command.Entry{Work: 256}
		for range width {
			slot++
			id := sha256.Sum256(command.AppendInt(nil, int64(slot)))
			e.Commands = append(e.Commands, &command.Command{RequestID: command.RequestID(id[:16]), Body: &command.StartExecution{Name: "w", Input: payload}})
			e.Offers = append(e.Offers, command.Offer{Slot: command.Slot{Node: testNode, N: slot}, Queue: "a", Worker: "w"})
		}
		grants := carry(e)
		for _, q := range []command.Queue{"b", "c", ""} {
			e := &command.Entry{Work: 256}
			for _, g := range grants {
				slot++
				e.Commands = append(e.Commands, &command.Command{Body: &command.CompleteTask{Task: g.Task, Lease: g.Lease, Output: payload}})
				if q != "" {
					e.Offers = append(e.Offers, command.Offer{Slot: command.Slot{Node: testNode, N: slot}, Queue: q, Worker: "w"})
				}
			}
			steps += len(grants)
			grants = carry(e)
		}
	}
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(steps), "ns/step")
}

func applyNext(s *state.State, index *uint64, now *types.Millis, e *command.Entry) []command.Leased {
	*index++
	*now += 2
	e.Time = *now
	return apply.Entry(s, *index, e).Grants
}
