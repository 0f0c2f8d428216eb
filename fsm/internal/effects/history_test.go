package effects

import (
	"iter"
	"slices"
	"testing"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/types"
)

// limit is the row limit of all tests.
const limit = 4

// row is a call with its newest attempt. Its id is its position, from 1.
type row struct {
	Call
	attempt Attempt
	child   *memory
}

// memory is a History in a slice.
type memory struct {
	execution Execution
	rows      []row
	method    bool
	neighbour bool // iterators read a row of another execution
}

func failedFunction(rows ...row) *memory {
	for i := range rows {
		rows[i].ID, rows[i].attempt.ID = uint32(i+1), uint32(i+1)
	}
	return &memory{execution: Execution{Status: types.Failed, Function: true, Protocol2: true, FailedByCall: true}, rows: rows}
}

// call returns a completed call that follows a journal entry. Its result is the next entry.
func call(kind def.CallKind, after uint32, changes ...func(*row)) row {
	r := row{Call: Call{Kind: kind, After: after}, attempt: Attempt{Status: types.TaskStatusCompleted, Leased: kind == def.CallStep}}
	if !kind.Immediate() {
		r.attempt.Entry = after + 1
	}
	for _, change := range changes {
		change(&r)
	}
	return r
}

func step(after uint32, changes ...func(*row)) row { return call(def.CallStep, after, changes...) }

func failed(r *row)       { r.attempt.Status = types.TaskStatusFailed }
func running(r *row)      { r.attempt.Status, r.attempt.Entry = types.TaskStatusInProgress, 0 }
func unstarted(r *row)    { r.Unstarted, r.attempt.Leased = true, false }
func declares(r *row)     { r.Declares, r.Recorded = true, true }
func compensation(r *row) { r.Compensation = true }
func targeted(r *row)     { r.Compensation, r.Targeted = true, true }
func model(r *row)        { r.UsesModel = true }
func received(r *row)     { r.Received = true }

func failedChild(m *memory) row { return call(def.CallChild, 0, failed, func(r *row) { r.child = m }) }

// padded returns a function whose rows are followed by enough values to reach the limit.
func padded(rows ...row) *memory {
	return failedFunction(append(rows, slices.Repeat([]row{call(def.CallValue, uint32(len(rows)))}, limit)...)...)
}

func (m *memory) with(change func(*memory)) *memory {
	change(m)
	return m
}

func (m *memory) Execution() Execution      { return m.execution }
func (m *memory) InMethod() bool            { return m.method }
func (m *memory) Descend() iter.Seq[Call]   { return m.calls(slices.Backward(m.rows)) }
func (m *memory) Attempt(id uint32) Attempt { return m.rows[id-1].attempt }

func (m *memory) Ascend(from uint32) iter.Seq[Call] {
	return m.calls(slices.All(m.rows[max(from, 1)-1:]))
}

func (m *memory) Dispatch(id uint32) Dispatch {
	return Dispatch{Started: !m.rows[id-1].Unstarted, HasChild: m.rows[id-1].Kind == def.CallChild}
}

func (m *memory) Child(id uint32) (History, bool) {
	return m.rows[id-1].child, m.rows[id-1].child != nil
}

func (m *memory) calls(rows iter.Seq2[int, row]) iter.Seq[Call] {
	var list []Call
	for _, r := range rows {
		list = append(list, r.Call)
	}
	if m.neighbour {
		list = append(list, Call{})
	}
	return slices.Values(list)
}

// cases maps the name of a case to its history and the expected result.
type cases map[string]struct {
	history *memory
	answer  Answer
	call    uint32
	rows    int
}

func (all cases) run(t *testing.T, analyse func(*memory) Result) {
	t.Helper()
	names := [...]string{Unknown: "unknown", No: "no", Yes: "yes"}
	for name, c := range all {
		if r := analyse(c.history); r.Answer != c.answer || r.Call.ID != c.call || r.Rows != c.rows {
			t.Errorf("%s: got %s by call %d after %d rows, want %s by call %d after %d rows", name, names[r.Answer], r.Call.ID, r.Rows, names[c.answer], c.call, c.rows)
		}
	}
}
