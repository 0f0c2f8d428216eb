package fsm

import "github.com/pawlhq/pawl/fsm/expr"

// The output of a loop or a join is not stored. A reader assembles it from the outputs of the tasks inside, so it can
// be larger than the node's memory.
const (
	// MaxAssembledOutput is the size above which readers get omittedOutput instead.
	MaxAssembledOutput = 64 << 20
	omittedOutput      = `{"_omitted":"too large: more than 64 MiB; read the outputs of the individual tasks"}`
	// memberOverhead is the punctuation of a member, which may be an empty object.
	memberOverhead = len(`"":{},`)
)

// render returns a payload as JSON for a reader.
func (s *State) render(e *execution, d Data) []byte {
	if d.kind <= dataRaw {
		return d.bytes()
	}
	size := s.assembledSize(e, d, MaxAssembledOutput, 0)
	if size > MaxAssembledOutput {
		return []byte(omittedOutput)
	}
	return s.dataValue(e, nil, d).AppendJSON(make([]byte, 0, size+size/8))
}

// assembledSize estimates the size of an output without reading a payload. It stops counting above limit.
func (s *State) assembledSize(e *execution, d Data, limit, depth int) (size int) {
	add := func(member *task, ok bool) bool {
		if ok && depth < expr.MaxDepth {
			size += len(member.ref) + memberOverhead + s.assembledSize(e, member.output, limit-size, depth+1)
		}
		return size <= limit
	}
	switch d.kind {
	case dataTask:
		add(s.tasks.Get(TaskID{Exec: e.id, Serial: d.of}))
	case dataJoin:
		(&joinOutput{s: s, e: e, t: s.taskAt(e, d.of)}).eachMember(func(member *task, ok bool) bool {
			return add(member, ok && member.status.Terminal())
		})
	case dataLoop:
		l := &loopOutput{s: s, e: e, t: s.taskAt(e, d.of)}
		for iteration, last := l.t.loops.kept+1, l.over(); iteration <= last && !l.bare(); iteration++ {
			for member := range l.records(iteration) {
				if !add(member, true) {
					return size
				}
			}
		}
	default:
		return d.fullSize()
	}
	return size
}

// OutputError returns an error if the output of an execution was too large to assemble. A caller that waits for a
// result must get this error, because it could mistake the marker for the result.
func (i *ExecutionInfo) OutputError() error {
	if string(i.Output) != omittedOutput || i.Status != Completed {
		return nil
	}
	return &Rejection{Code: TooLarge, Message: join("execution ", i.ID.String(), " has completed, but its output is larger than 64 MiB; ",
		"read the outputs of its tasks, and give its definition outputParameters")}
}
