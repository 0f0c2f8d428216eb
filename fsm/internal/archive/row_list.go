package archive

import "github.com/pawlhq/pawl/fsm/internal/state"

// archivedRow is a row of an owned table in its archived form.
type archivedRow interface {
	Payloads(state.PayloadAccess) state.PayloadList
	// Overhead returns the row's size without its payloads, for Remains.Bytes and for a part of RecallExecution. All
	// nodes must compute the same sizes, so a different formula needs a State version.
	Overhead() (estimate, part int)
}

// rowList is one of the lists in state.Remains. It hides the type of the rows, so that archiving needs no generic code.
type rowList interface {
	Len() int
	at(i int) archivedRow
	add(archivedRow)
	// unshare replaces each row that State shares with a shallow copy.
	unshare()
}

type rowPointer[R any] interface {
	*R
	archivedRow
}

// recordList is the rowList of a store.Records table.
type recordList[R any, P rowPointer[R]] []*R

func listOfRecords[R any, P rowPointer[R]](list *[]*R) rowList { return (*recordList[R, P])(list) }

func (l *recordList[R, P]) Len() int             { return len(*l) }
func (l *recordList[R, P]) at(i int) archivedRow { return P((*l)[i]) }
func (l *recordList[R, P]) add(row archivedRow)  { *l = append(*l, row.(P)) }
func (l *recordList[R, P]) unshare() {
	for i := range *l {
		state.Unshare(&(*l)[i])
	}
}

// valueList is the rowList of a store.Rows table.
type valueList[R any, P rowPointer[R]] []R

func listOfValues[R any, P rowPointer[R]](list *[]R) rowList { return (*valueList[R, P])(list) }

func (l *valueList[R, P]) Len() int             { return len(*l) }
func (l *valueList[R, P]) at(i int) archivedRow { return P(&(*l)[i]) }
func (l *valueList[R, P]) add(row archivedRow)  { *l = append(*l, *row.(P)) }
func (l *valueList[R, P]) unshare()             {}

// collectRecord appends a record to a list of r and counts its size. It returns false instead if r exceeds limit.
func collectRecord[P archivedRow](r *state.Remains, list *[]P, record P, limit int) bool {
	if r.Bytes > limit {
		return false
	}
	*list = append(*list, record)
	countRow(r, record)
	return true
}

// collectValue is collectRecord for a row that is stored by value.
func collectValue[R any, P rowPointer[R]](r *state.Remains, list *[]R, row R, limit int) bool {
	if r.Bytes > limit {
		return false
	}
	*list = append(*list, row)
	countRow(r, P(&(*list)[len(*list)-1]))
	return true
}

func countRow(r *state.Remains, row archivedRow) {
	overhead, _ := row.Overhead()
	uses := state.InEstimate
	if r.CountsProgress {
		uses |= state.InProgressSize
	}
	r.Bytes += overhead + row.Payloads(state.ForReading).Size(uses)
}
