package fsm

import (
	"encoding/binary"
	"iter"

	"github.com/pawlhq/pawl/fsm/store"
)

// A command works on an archived execution by first loading it into State. A loaded execution is a cache of its
// archived copy: commands find it by id, but it is in no index, and searches, counts, keys and retention still use
// the copy. If nothing changes the execution, State drops it again and the load has no visible effect. The first
// change unarchives it: the copy gets a tombstone, and State is the authority.

// loadsAreInvisible is the State version from which loading has no visible effect. In earlier versions, loading
// unarchived an execution.
const loadsAreInvisible = Version8

// RecallExecution loads an archived execution into State. A large execution is loaded in several parts, and becomes
// visible with the last part.
type RecallExecution struct {
	Exec   ExecID
	Left   uint64   // Kept.Left: the index of the entry that archived this copy
	Body   []byte   // a part of Kept.Body
	Shared [][]byte // Kept.Shared, in the first part only
	Part   uint32   // from 1
	Parts  uint32
}

// partBytes is the approximate size of a part. A single larger record still forms one part.
const partBytes = MaxCommandBytes / 2

// maxRecalled limits the payloads of a record that fits into an entry together with a part.
const maxRecalled = MaxCommandBytes - partBytes - 64<<10

func (*RecallExecution) maxBytes() int { return maxPieces * pieceBytes }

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

// Recall returns all commands of RecallFrom at once.
func (v View) Recall(k *Kept) (list []*Command, err error) {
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
func (v View) RecallFrom(k *Kept, skip int) iter.Seq2[*Command, error] {
	var evidence Outside
	if stateOf(v).since(loadsAreInvisible) {
		evidence = Outside{At: v.Index(), Left: k.Left, LeftAt: k.LeftAt, Status: k.Status}
	}
	return func(yield func(*Command, error) bool) {
		r, err := decodeKept(k)
		if err != nil {
			yield(nil, err)
			return
		}
		parts := r.split(inPart)
		if stateOf(v).since(progressIsSized) {
			if parts, err = splitOversized(parts, k.Shared); err != nil {
				yield(nil, err)
				return
			}
		}
		for i := min(skip, len(parts)-1); i < len(parts) && err == nil; i++ {
			c := &RecallExecution{Exec: k.Exec, Left: k.Left, Part: uint32(i + 1), Parts: uint32(len(parts))}
			if c.Body, err = parts[i].encode(); i == 0 {
				c.Shared = k.Shared
			}
			if !yield(&Command{RequestID: recallID(k.Exec, k.Left+evidence.At, c.Part), Body: c, Outside: evidence}, err) {
				return
			}
		}
	}
}

// encode fails if a payload cannot be read.
func (r *remains) encode() (_ []byte, err error) {
	defer CatchLost(&err)
	f := store.Write(nil)
	r.fields(&f)
	return f.Written(), nil
}

// Recalled returns the number of parts that State has of a partly loaded execution, or 0 if no part is missing. The
// next caller that needs the execution loads the remaining parts.
func (v View) Recalled(id ExecID) int {
	if e, ok := stateOf(v).executions.Get(id); ok {
		return int(e.parts)
	}
	return 0
}

// split divides the records of an execution into parts that fit the limits of a command and an entry.
func (r *remains) split(counted payloadUse) []*remains {
	part := &remains{exec: r.exec, queues: r.queues}
	all, size, count := []*remains{part}, 0, 0
	eachRow(r, anyPart, func(table *archiving, row archivedRow) {
		_, bytes := row.overhead()
		bytes += row.payloads(forReading).size(counted)
		if size += bytes; size > partBytes && count > 0 || count == quantum {
			part = &remains{queues: r.queues}
			all, size, count = append(all, part), bytes, 0
		}
		count++
		table.rows(part).add(row)
	})
	eachRow(r, lastPart, func(table *archiving, row archivedRow) { table.rows(part).add(row) })
	return all
}

// splitOversized divides each part that exceeds the size limit of a command because of its checkpoints or stall errors.
// All other parts keep their boundaries, because a load that began before progressIsSized resumes by part number.
func splitOversized(parts []*remains, shared [][]byte) (result []*remains, err error) {
	defer CatchLost(&err)
	for i, part := range parts {
		limit, progress := mostOf(new(RecallExecution)), 0
		if i == 0 {
			limit -= store.Measure(bodyFields(&RecallExecution{Shared: shared}))
		}
		for _, t := range part.tasks {
			progress += t.payloads(forReading).size(inProgressSize)
		}
		if progress > partBytes && store.Measure(part.fields) > limit {
			result = append(result, part.split(inPart|inProgressSize)...)
		} else {
			result = append(result, part)
		}
	}
	return result, nil
}

// eachRow visits the rows of the tables that have a placement.
func eachRow(r *remains, placement partPlacement, visit func(*archiving, archivedRow)) {
	for _, table := range archivedTables {
		if table.placement != placement {
			continue
		}
		rows := table.rows(r)
		for i := range rows.len() {
			visit(table, rows.at(i))
		}
	}
}

// loadWork returns the units of work that loading a part costs.
func (r *remains) loadWork() (units int) {
	eachRow(r, anyPart, func(*archiving, archivedRow) { units++ })
	return units
}

func (s *State) doRecallExecution(c *RecallExecution) (Result, *Rejection) {
	e, here := s.executions.Get(c.Exec)
	switch {
	case !s.since(finishedAreArchived):
		return Result{}, featureArchive.Unavailable()
	case here && !e.gone:
		return Result{Exec: c.Exec, Repeated: true}, nil
	case here && e.sweep == sweepPurging:
		return Result{}, busy(e)
	case here && (e.parts+1 != c.Part || e.loaded() && e.copyIndex != c.Left) || !here && c.Part != 1:
		return Result{}, reject(Busy, "execution ", c.Exec.String(), " is being loaded from the archive; try again shortly")
	}
	var from archivedCopy
	if s.since(loadsAreInvisible) && !(here && e.loaded()) {
		var rej *Rejection
		if from, rej = s.provenCopy(c.Exec); rej != nil {
			return Result{}, rej
		}
	}
	k := &Kept{Exec: c.Exec, Body: c.Body, Shared: c.Shared}
	r, err := decodeKept(k)
	if err != nil {
		return Result{}, badField("body", err.Error())
	}
	if !here {
		if e, err = s.beginLoad(k, r); err != nil {
			return Result{}, badField("shared", err.Error())
		}
	}
	s.spend(r.loadWork())
	e = s.executions.Mut(e)
	e.parts++
	if !e.loaded() {
		e.copyIndex, e.retainFrom = from.index, from.at
	}
	s.putRecords(e, r)
	if c.Part < c.Parts {
		return Result{Exec: c.Exec}, nil
	}
	for _, x := range r.fragments {
		if err := s.deriveFragment(s.fragmentOf(x)); err != nil {
			return Result{}, badField("body", err.Error())
		}
	}
	s.finishLoad(e)
	return Result{Exec: c.Exec}, nil
}

// beginLoad inserts the execution record, which stays hidden until all parts are loaded.
func (s *State) beginLoad(k *Kept, r *remains) (*execution, error) {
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

// finishLoad makes an execution visible to readers and operations again.
func (s *State) finishLoad(e *execution) {
	e.gone, e.sweep, e.parts = false, sweepNone, 0
	s.restartStay(e)
	if e.loaded() {
		return
	}
	s.indexExecution(e)
	if key := s.keyOf(e); e.idempotencyKey != "" && !s.keys.Has(key) {
		s.keys.Put(key, e.id)
	}
	s.out.Back = append(s.out.Back, e.id)
	s.lastLeft = s.index
}

// loaded reports whether an execution in State is only a cache of its archived copy.
func (e *execution) loaded() bool { return e.copyIndex != 0 }

// hidden reports whether no reader or command may find an execution that State still has.
func (s *State) hidden(e *execution) bool { return e.gone || e.loaded() && s.copyIsGone(e) }

// copyIsGone reports whether the copy of a loaded execution has expired or is lost.
func (s *State) copyIsGone(e *execution) bool {
	return !s.inManifest(e.copyIndex) || e.retainFrom <= s.goneUntil(s.planOf(e).Name, e.status)
}

// changing must be called before a finished execution is changed. It returns the record to use.
func (s *State) changing(e *execution) *execution {
	if e.loaded() {
		e = s.executions.Mut(e)
		s.callbacks.unarchive(s, e)
	}
	return e
}

// unarchive makes State the authority on a loaded execution, and ignores other executions. The execution keeps its
// age. The caller must be allowed to change e.
func (s *State) unarchive(e *execution) {
	if !e.loaded() {
		return
	}
	s.removeCopy(s.copyOf(e, e.copyIndex))
	e.copyIndex, e.keyShared = 0, e.idempotencyKey != ""
	s.indexExecution(e)
	s.indexKey(e)
}

// unload drops a fully or partly loaded execution from State. A child that its parent may continue stays with the
// parent.
func (s *State) unload(e *execution) {
	if !s.hidden(e) && s.parentHolds(e) {
		if parent, _ := s.find(e.parent.Exec); !parent.loaded() {
			s.unarchive(e)
		}
		return
	}
	e.gone, e.parts = true, 0
	s.beginPurge(e)
}

// recallID returns the request id of a part. The id prevents a stale body from undoing changes that were made to
// the execution after it was restored.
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
