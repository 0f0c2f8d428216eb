package fsm

import (
	"encoding/binary"

	"github.com/pawlhq/pawl/fsm/store"
)

// RecallExecution brings an execution back that has left State, so that verbs find it. One that is
// large comes in several parts, and is seen with the last.
type RecallExecution struct {
	Exec   ExecID
	Left   uint64   // Kept.Left: when what is brought back has left
	Body   []byte   // a part of Kept.Body
	Shared [][]byte // that of Kept, with the first part
	Part   uint32   // from 1
	Parts  uint32
}

// partBytes is about how large a part is. One record alone may take more, and comes nevertheless.
const partBytes = MaxCommandBytes / 2

// maxRecalled bounds the payloads of a record for which an entry has room beside a part.
const maxRecalled = MaxCommandBytes - partBytes - 64<<10

func (c *RecallExecution) fields(f *store.Codec) {
	execID(f, 1, &c.Exec)
	store.Num(f, 2, &c.Left)
	f.Bytes(3, &c.Body)
	store.Each(f, 4, &c.Shared, (*store.Codec).Bytes)
	store.Num(f, 5, &c.Part)
	store.Num(f, 6, &c.Parts)
}

func (c *RecallExecution) validate() *Rejection {
	if c.Part == 0 || c.Part > c.Parts {
		return badField("part", "must be from 1 to the number of parts")
	}
	return checkExec("execution", c.Exec)
}

// Recall gives the commands that bring an execution back, in their order. Each does so once for
// every time that the execution has left, whoever proposes it again.
func Recall(k *Kept) ([]*Command, error) {
	r, err := decodeKept(k)
	if err != nil {
		return nil, err
	}
	parts := r.split()
	list := make([]*Command, len(parts))
	for i, part := range parts {
		f := store.Write(nil)
		part.fields(&f)
		c := &RecallExecution{Exec: k.Exec, Left: k.Left, Body: f.Written(), Part: uint32(i + 1), Parts: uint32(len(parts))}
		if i == 0 {
			c.Shared = k.Shared
		}
		list[i] = &Command{RequestID: recallID(k.Exec, k.Left, c.Part), Body: c}
	}
	return list, nil
}

// Recalled is how many parts State has of an execution that comes back, 0 unless some are missing.
// Whoever needs the execution next brings the rest.
func (v View) Recalled(id ExecID) int {
	if e, ok := v.s().executions.Get(id); ok {
		return int(e.parts)
	}
	return 0
}

// split cuts what is there of an execution into parts that a command and an entry can bear.
func (r *remains) split() []*remains {
	part := &remains{exec: r.exec, queues: r.queues}
	all, size, rows := []*remains{part}, 0, 0
	takes := func(bytes int) *remains {
		if size += bytes; size > partBytes && rows > 0 || rows == quantum {
			part = &remains{queues: r.queues}
			all, size, rows = append(all, part), bytes, 0
		}
		rows++
		return part
	}
	for _, t := range r.tasks {
		p := takes(256 + t.input.size() + t.output.size() + len(t.reason))
		p.tasks = append(p.tasks, t)
	}
	for _, l := range r.logs {
		p := takes(32 + len(l.text))
		p.logs = append(p.logs, l)
	}
	part.fragments, part.latest = r.fragments, r.latest
	return all
}

func (c *RecallExecution) do(s *State) (Result, *Rejection) {
	e, here := s.executions.Get(c.Exec)
	switch {
	case !s.since(Version3):
		return Result{}, reject(Conflict, "no execution has left State yet")
	case here && !e.gone:
		return Result{Exec: c.Exec, Repeated: true}, nil
	case here && e.sweep == sweepPurging:
		return Result{}, busy(e)
	case here && e.parts+1 != c.Part || !here && c.Part != 1:
		return Result{}, reject(Busy, "execution ", c.Exec.String(), " comes back: ask again shortly")
	}
	k := &Kept{Exec: c.Exec, Body: c.Body, Shared: c.Shared}
	r, err := decodeKept(k)
	if err != nil {
		return Result{}, badField("body", err.Error())
	}
	if !here {
		if e, err = s.comes(k, r); err != nil {
			return Result{}, badField("shared", err.Error())
		}
	}
	s.spend(len(r.tasks) + len(r.logs))
	e = s.executions.Mut(e)
	e.parts++
	s.putRecords(e, r)
	if c.Part < c.Parts {
		return Result{Exec: c.Exec}, nil
	}
	for _, x := range r.fragments {
		if err := s.deriveFragment(s.fragmentOf(x)); err != nil {
			return Result{}, badField("body", err.Error())
		}
	}
	s.isBack(e)
	return Result{Exec: c.Exec}, nil
}

// comes makes the execution itself, which nobody sees until all parts are there.
func (s *State) comes(k *Kept, r *remains) (*execution, error) {
	if r.exec == nil || r.exec.id != k.Exec {
		return nil, ErrCorrupt
	}
	plan, err := s.planOfKept(k.Shared)
	if err != nil {
		return nil, err
	}
	e := s.putExecution(r.exec, plan)
	e.gone, e.sweep = true, sweepComing
	s.rests(e, s.now+keepRequests)
	return e, nil
}

// isBack shows an execution to readers and verbs again.
func (s *State) isBack(e *execution) {
	e.gone, e.sweep, e.parts = false, sweepNone, 0
	s.lingers(e)
	s.indexExecution(e)
	if key := (startKey{name: s.planOf(e).Name, key: e.idempotencyKey}); e.idempotencyKey != "" && !s.keys.Has(key) {
		s.keys.Put(key, e.id)
	}
	s.out.Back = append(s.out.Back, e.id)
	s.lastLeft = s.index
}

// recallID is the request id of a part: a body that was read long ago cannot undo what happened
// to the execution since it came back.
func recallID(id ExecID, left uint64, part uint32) RequestID {
	b := binary.BigEndian.AppendUint64(nil, id.Hi)
	b = binary.BigEndian.AppendUint64(b, id.Lo)
	b = binary.BigEndian.AppendUint64(b, left)
	d := store.HashRow(binary.BigEndian.AppendUint32(b, part))
	var out RequestID
	binary.BigEndian.PutUint64(out[:8], d.Hi)
	binary.BigEndian.PutUint64(out[8:], d.Lo)
	return out
}
