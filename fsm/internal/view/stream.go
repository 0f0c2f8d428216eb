package view

import (
	"iter"
	"math"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/render"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/stream"
	"github.com/pawlhq/pawl/fsm/types"
)

// Chunks returns the stored chunks of an execution whose cursor is above after, in order.
//
//go:noinline
func (v View) Chunks(id types.ExecID, after uint64) iter.Seq[stream.Chunk] {
	return func(yield func(stream.Chunk) bool) {
		s := StateOf(v)
		e, ok := s.Find(id)
		if !ok {
			return
		}
		from := after
		if p := stream.PageBefore(s, id, after); p != nil {
			from = p.Cursor
		}
		for p := range stream.PagesFrom(s, id, from) {
			if p.Cursor >= state.FirstArgumentPage {
				return
			}
			batches, err := stream.DecodePage(p)
			if err != nil {
				panic("fsm: a stream page cannot be decoded")
			}
			cursor := p.Cursor
			for _, b := range batches {
				c := stream.Chunk{Task: types.TaskID{Exec: id, Serial: b.Serial}, Ref: b.Ref, Retry: b.Retry, At: b.At}
				for i, value := range b.Chunks {
					if c.Cursor, cursor = cursor, cursor+1; c.Cursor <= after {
						continue
					}
					if c.First, c.Data = b.First && i == 0, render.Masked(StateOf(v), e, value); !yield(c) {
						return
					}
				}
			}
		}
	}
}

// LastCursor returns the cursor of the newest chunk of an execution, or 0 if there is none.
func (v View) LastCursor(id types.ExecID) uint64 {
	if _, ok := StateOf(v).Find(id); ok {
		if p := stream.PageBefore(StateOf(v), id, math.MaxUint64); p != nil {
			return p.Next() - 1
		}
	}
	return 0
}

// Logs gives the lines that are kept for a task, oldest first.
//
//go:noinline
func (v View) Logs(id types.TaskID) iter.Seq[command.LogLine] {
	return func(yield func(command.LogLine) bool) {
		if _, ok := StateOf(v).FindTask(id); !ok {
			return
		}
		for k, l := range StateOf(v).Logs.From(state.LogKey{Task: id}) {
			if k.Task != id || !yield(command.LogLine{At: l.At, Text: string(l.Text.Given()), N: k.N}) {
				return
			}
		}
	}
}
