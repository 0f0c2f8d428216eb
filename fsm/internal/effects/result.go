package effects

// Answer is the outcome of an analysis. The zero value is Unknown.
type Answer uint8

// The answers of an analysis.
const (
	Unknown Answer = iota // the rows that were read do not decide the question
	No
	Yes
)

// Possible reports whether the answer is Yes or Unknown.
func (a Answer) Possible() bool { return a != No }

func answerOf(yes bool) Answer {
	if yes {
		return Yes
	}
	return No
}

// RowsPerUnit is the number of rows that one unit of the state machine's work budget reads.
const RowsPerUnit = 16

// Result is an answer with its evidence.
type Result struct {
	Answer
	// Call is the call that decided the answer, or the zero value if no single call did.
	Call Call
	// Rows is the number of rows that the analysis read from iterators, including those of children.
	Rows int
}

// Limit bounds an analysis that can continue when the newest calls do not decide its question.
type Limit struct {
	Rows  int // the analysis may always read this many rows
	Extra int // it reads up to this many more, until the recorded facts rule out the remaining calls
}

// scan counts the rows of one analysis and enforces its limit.
type scan struct {
	limit, rows int
	truncated   bool // the execution has rows beyond the limit
}

// next counts a row, and reports whether the analysis may examine it.
func (s *scan) next(id uint32) bool {
	s.rows++
	s.truncated = id != 0 && s.rows > s.limit
	return id != 0 && !s.truncated
}

// nextWithin is next for a Limit. needed means that this row or a later one can still affect the answer.
func (s *scan) nextWithin(l Limit, id uint32, needed bool) bool {
	if s.limit = l.Rows + l.Extra; s.rows >= l.Rows && !needed {
		s.rows++
		return false
	}
	return s.next(id)
}

func (s *scan) decided(a Answer, by Call) Result { return Result{Answer: a, Call: by, Rows: s.rows} }

// finished returns a if the scan was complete, and otherwise Unknown.
func (s *scan) finished(a Answer) Result {
	if s.truncated {
		a = Unknown
	}
	return Result{Answer: a, Rows: s.rows}
}
