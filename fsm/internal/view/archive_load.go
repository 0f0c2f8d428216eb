package view

import (
	"iter"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/archive"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// Recall returns all commands of RecallFrom at once.
func (v View) Recall(k *types.Kept) (list []*command.Command, err error) {
	for c, err := range v.RecallFrom(k, 0) {
		if err != nil {
			return nil, err
		}
		list = append(list, c)
	}
	return list, nil
}

// RecallFrom yields the commands, in order, that load an execution which is archived as of the View. It encodes one
// command at a time. It omits the first skip commands, but never the last one. An error ends the sequence.
func (v View) RecallFrom(k *types.Kept, skip int) iter.Seq2[*command.Command, error] {
	var evidence command.Outside
	if StateOf(v).Since(state.LoadsAreInvisible) {
		evidence = command.Outside{At: v.Index(), Left: k.Left, LeftAt: k.LeftAt, Status: k.Status}
	}
	return func(yield func(*command.Command, error) bool) {
		r, err := archive.DecodeKept(k)
		if err != nil {
			yield(nil, err)
			return
		}
		parts := archive.SplitIntoParts(r, state.InPart)
		if StateOf(v).Since(state.ProgressIsSized) {
			if parts, err = archive.SplitOversized(parts, k.Shared); err != nil {
				yield(nil, err)
				return
			}
		}
		for i := min(skip, len(parts)-1); i < len(parts) && err == nil; i++ {
			c := &command.RecallExecution{Exec: k.Exec, Left: k.Left, Part: uint32(i + 1), Parts: uint32(len(parts))}
			if c.Body, err = archive.EncodeRemains(parts[i]); i == 0 {
				c.Shared = k.Shared
			}
			if !yield(&command.Command{RequestID: archive.RecallID(k.Exec, k.Left+evidence.At, c.Part), Stamp: command.AccessStamp{Namespace: k.Exec.Namespace()}, Body: c, Outside: evidence}, err) {
				return
			}
		}
	}
}

// Recalled returns the number of parts that State has of a partly loaded execution, or 0 if no part is missing. The
// next caller that needs the execution loads the remaining parts.
func (v View) Recalled(id types.ExecID) int {
	if e, ok := StateOf(v).Executions.Get(id); ok {
		return int(e.Parts)
	}
	return 0
}
