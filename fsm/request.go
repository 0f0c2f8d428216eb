package fsm

import "slices"

// Requests are remembered so that a call whose answer was lost can be made again.
const (
	// keepRequests is how long an answer is remembered.
	keepRequests Millis = 600_000
	// maxRequests bounds the answers remembered; the oldest go first.
	maxRequests = 1_000_000
	// expireSpare is how many old answers an entry forgets beyond those it adds.
	expireSpare = 16
)

// answer is what a request was told. Rejections are not remembered: they left no
// trace, and the request is judged anew.
type answer struct {
	content uint32 // hash of the command, to tell another request with the same id
	serial  uint32 // of the task, if that is one of exec
	index   uint64
	exec    ExecID
	rest    *answerRest // nil for starts and reports, of which there are a million
}

type answerRest struct {
	task     TaskID
	version  int32
	ignored  bool
	mismatch BodyMismatch
	refused  []byte // Bulk: the executions that were refused, and why; a repair: its repairReceipt
}

func (a *answer) more() (x answerRest) {
	if a.rest != nil {
		x = *a.rest
	}
	if a.serial != 0 {
		x.task = TaskID{Exec: a.exec, Serial: a.serial}
	}
	return x
}

func (a *answer) setMore(x answerRest) {
	if x.task.Exec == a.exec && x.task.Serial != 0 {
		a.serial, x.task = x.task.Serial, TaskID{}
	}
	if !x.task.IsZero() || x.version != 0 || x.ignored || x.mismatch != 0 || len(x.refused) > 0 {
		own := x
		a.rest = &own
	}
}

// answerTo finds what a request was told.
func (s *State) answerTo(id RequestID) (answer, bool) {
	if low, ok := s.requestIDs.byHash[hashOfID(id)]; ok {
		if a, ok := s.answerAt(low, id); ok {
			return a, true
		}
	}
	if low, ok := s.requestIDs.others[id]; ok {
		return s.answerAt(low, id)
	}
	return s.requests.Get(id)
}

// answerAt gives the answer whose number has a low half, if that is to a request.
func (s *State) answerAt(low uint32, id RequestID) (answer, bool) {
	behind := int(uint32(s.nextRequest) - low)
	if behind < s.scratch.answers.len() {
		return s.scratch.answers.find(behind, id)
	}
	n := s.nextRequest - uint64(behind)
	for last, list := range s.answers.From(n) {
		return list.find(int(last-n), id)
	}
	return answer{}, false
}

// contentOf is the same for two spellings of one request.
func (s *State) contentOf(c *Command) uint32 {
	if !s.since(Version2) { // version 1 went by the bytes
		return s.hashOf(c.Body)
	}
	return s.hashOf(withPayloads(withoutConfirmation(c.Body), alike))
}

func (s *State) hashOf(b Body) uint32 {
	return uint32(s.log.Hash(byte(kindOf(b)), bodyFields(b)).Lo)
}

// repeated gives the first answer of a request that was done before.
func (s *State) repeated(c *Command) (Result, *Rejection, bool) {
	if c.RequestID.IsZero() {
		return Result{}, nil, false
	}
	a, ok := s.answerTo(c.RequestID)
	if !ok {
		return Result{}, nil, false
	}
	plan := s.repeatedRepair(c.Body, a)
	if plan == nil && a.content != s.contentOf(c) && a.content != s.hashOf(c.Body) { // the second of before version 2
		return Result{}, reject(Duplicate, "request id: was already used for a different request"), true
	}
	x := a.more()
	return Result{Exec: a.exec, Task: x.task, Version: x.version, Ignored: x.ignored, Index: a.index, Repeated: true,
		Items: itemsOf(c.Body, x.refused), Plan: plan, Mismatch: x.mismatch}, nil, true
}

func (s *State) remember(c *Command, res Result) {
	if c.RequestID.IsZero() {
		return
	}
	if _, known := s.answerTo(c.RequestID); known {
		return
	}
	index := res.Index
	if index == 0 {
		index = s.index
	}
	a := answer{content: s.contentOf(c), index: index, exec: res.Exec}
	a.setMore(answerRest{task: res.Task, version: res.Version, ignored: res.Ignored, mismatch: res.Mismatch, refused: s.answerDetails(c.Body, res)})
	s.nextRequest++
	if !s.since(Version6) {
		s.requests.Put(c.RequestID, a)
		s.requestAges.Put(requestAge{n: s.nextRequest, at: s.now}, c.RequestID)
		return
	}
	s.scratch.answers.add(c.RequestID, a)
	s.requestIDs.add(c.RequestID, s.nextRequest)
}

// keepAnswers makes a row of those that the entry has given.
func (s *State) keepAnswers() {
	if list := s.scratch.answers; list.len() > 0 {
		list.ids, list.rest = slices.Clone(list.ids), slices.Clone(list.rest)
		s.answers.Put(s.nextRequest, list)
	}
	s.scratch.answers.cut(0, 0)
}

// requestAge orders the requests of before Version6 by when they were answered.
type requestAge struct {
	n  uint64
	at Millis
}

// expireRequests forgets answers that are old or too many. It runs behind no savepoint: requestIDs
// could not be put back.
func (s *State) expireRequests(commands int) {
	for left := 2*commands + expireSpare; left > 0 && s.answerExpires(); {
		if k, id, ok := s.requestAges.Min(); ok {
			s.requestAges.Drop(k)
			s.requests.Drop(id)
			left--
			continue
		}
		last, list, _ := s.answers.Min()
		s.answers.Drop(last)
		for n, id := range list.numbered(last) {
			s.requestIDs.remove(id, n)
		}
		if left -= list.len(); s.answers.Len() == 0 {
			s.requestIDs = requestIndex{} // a map never shrinks
		}
	}
}

// remembered is the number of answers, between two entries.
func (s *State) remembered() int {
	n := s.requests.Len()
	if last, list, ok := s.answers.Min(); ok {
		n += list.len() + int(s.nextRequest-last)
	}
	return n
}

// answerExpires says whether the oldest answer is to be forgotten.
func (s *State) answerExpires() bool {
	if s.remembered() > maxRequests {
		return true
	}
	if k, _, ok := s.requestAges.Min(); ok {
		return k.at <= s.now-keepRequests
	}
	_, a, ok := s.answers.Min()
	return ok && a.at <= s.now-keepRequests
}
