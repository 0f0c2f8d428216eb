package command

import (
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

const (
	// MaxAppendBytes limits the total size of the chunks in one AppendChunks, and so the size of a chunk.
	MaxAppendBytes = 256 << 10
	// MaxAppendChunks limits the number of chunks in one AppendChunks.
	MaxAppendChunks = 4096
)

// AppendChunks adds chunks to the stream of a leased task's execution. It skips the chunks that the same lease has
// already appended.
type AppendChunks struct {
	Task   types.TaskID
	Lease  Lease
	Number uint64   // of the first chunk; each lease numbers its chunks from 1
	Chunks [][]byte // JSON values
}

func (c *AppendChunks) tasks() taskRefs     { return taskRefs{ID: c.Task} }
func (c *AppendChunks) masks() MaskedFields { return MaskedFields{Lease: c.Lease, Chunks: c.Chunks} }

func (c *AppendChunks) fields(f *store.Codec) {
	TaskIDField(f, 1, &c.Task)
	store.Num(f, 2, &c.Lease)
	store.Num(f, 3, &c.Number)
	store.Each(f, 4, &c.Chunks, (*store.Codec).Bytes)
}

func (c *AppendChunks) validate() *Rejection {
	if c.Number == 0 {
		return BadField("number", "must be at least 1")
	}
	if len(c.Chunks) == 0 || len(c.Chunks) > MaxAppendChunks {
		return BadField("chunks", "needs 1 to ", Itoa(MaxAppendChunks), " entries")
	}
	size := 0
	for i, chunk := range c.Chunks {
		if size += len(chunk); size > MaxAppendBytes {
			return BadField("chunks", "must not exceed ", Itoa(MaxAppendBytes), " bytes in total")
		}
		if err := expr.Check(chunk); err != nil {
			return BadField("chunks", "entry ", Itoa(int64(i)), " is not valid JSON: ", err.Error())
		}
	}
	return FirstRejection(checkTask("task", c.Task), checkLease(c.Lease))
}
