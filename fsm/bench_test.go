package fsm

import (
	"crypto/sha256"
	"strings"
	"testing"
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
	s := New(1)
	payload := handedPayload(256)
	index, now, slot := uint64(1), Millis(1000), uint64(0)
	s.Apply(index, &Entry{Time: now, Commands: []*Command{{Body: &PutDefinition{Source: []byte(handedOn)}}}})
	const width = 64
	steps := 0
	var keeper Keeper
	var bytes []byte
	carry := func(e *Entry) []Leased {
		index, now = index+1, now+8
		e.Time = now
		bytes = e.AppendTo(bytes[:0])
		e, err := Decode(bytes)
		if err != nil {
			b.Fatal(err)
		}
		out := s.Apply(index, e)
		for _, l := range out.Left {
			keeper.Keep(l)
		}
		return out.Grants
	}
	b.ReportAllocs()
	for b.Loop() {
		e := &Entry{Work: 256}
		for range width {
			slot++
			id := sha256.Sum256(appendInt(nil, int64(slot)))
			e.Commands = append(e.Commands, &Command{RequestID: RequestID(id[:16]), Body: &StartExecution{Name: "w", Input: payload}})
			e.Offers = append(e.Offers, Offer{Slot: Slot{Node: testNode, N: slot}, Queue: "a", Worker: "w"})
		}
		grants := carry(e)
		for _, q := range []Queue{"b", "c", ""} {
			e := &Entry{Work: 256}
			for _, g := range grants {
				slot++
				e.Commands = append(e.Commands, &Command{Body: &CompleteTask{Task: g.Task, Lease: g.Lease, Output: payload}})
				if q != "" {
					e.Offers = append(e.Offers, Offer{Slot: Slot{Node: testNode, N: slot}, Queue: q, Worker: "w"})
				}
			}
			steps += len(grants)
			grants = carry(e)
		}
	}
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(steps), "ns/step")
}

func apply(s *State, index *uint64, now *Millis, e *Entry) []Leased {
	*index++
	*now += 2
	e.Time = *now
	return s.Apply(*index, e).Grants
}
