package dispatch

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/render"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/stream"
)

// AppendChunks appends the chunks of a leased task to the stream of its execution. It skips chunks that the lease has
// already stored, and rejects a gap in their numbers.
func AppendChunks(s *state.State, c *command.AppendChunks) (command.Result, *command.Rejection) {
	if !s.Since(command.Streams) {
		return command.Result{}, command.FeatureStreams.Unavailable()
	}
	t, done, rej := WorkerFencedTask(s, c.Task, c.Lease)
	if done {
		rej = StaleLease(s.ExecOf(t), t, c.Lease)
	}
	if rej != nil {
		return command.Result{}, rej
	}
	stored, _ := s.ChunkCounts.Get(t.ID)
	if c.Number > stored+1 {
		return command.Result{}, command.Reject(command.Conflict, "task ", t.ID.String(), ": the next chunk of this lease must have the number ", command.Itoa(int64(stored+1)))
	}
	fresh := c.Chunks[min(stored+1-c.Number, uint64(len(c.Chunks))):]
	if len(fresh) == 0 {
		return command.Result{Exec: t.ID.Exec, Task: t.ID, Repeated: true}, nil
	}
	s.ChunkCounts.Put(t.ID, stored+uint64(len(fresh)))
	b := stream.ChunkBatch{Serial: t.ID.Serial, Ref: render.VisibleRef(s, t), Retry: t.Retry, At: s.Now, First: stored == 0, Chunks: fresh}
	stream.Trim(s, stream.AppendBatch(s, t.ID.Exec, b))
	s.Emit(command.Event{Kind: stream.ChunksAppended, Exec: t.ID.Exec, Serial: t.ID.Serial, Ref: b.Ref})
	return command.Result{Exec: t.ID.Exec, Task: t.ID}, nil
}
