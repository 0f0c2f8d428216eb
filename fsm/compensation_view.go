package fsm

// The limits of View.RemainingCompensations.
const (
	// MaxListedCompensations also limits CompensateExecution.Undo.
	MaxListedCompensations = 1000
	maxListedInputBytes    = 4 << 10
)

// RemainingCompensation is a compensation of a function that has failed or did not run.
type RemainingCompensation struct {
	// Number identifies it in CompensateExecution.Undo.
	Number uint32
	Name   string
	// Input is nil if it is too large for a list.
	Input        MaskedJSON
	EarlierRound bool
}

// RemainingCompensations returns the first MaxListedCompensations that CompensateExecution would run for a function.
func (v View) RemainingCompensations(id ExecID) (list []RemainingCompensation) {
	s := stateOf(v)
	e, ok := s.find(id)
	if !ok {
		return nil
	}
	rows := s.remainingRows(e)
	for _, c := range rows[:min(len(rows), MaxListedCompensations)] {
		item := RemainingCompensation{Number: c.key.Serial, Name: c.call.name, EarlierRound: s.ofEarlierRound(e, c)}
		if c.input.size() <= maxListedInputBytes {
			item.Input = stateOf(v).masked(e, c.input.bytes())
		}
		list = append(list, item)
	}
	return list
}
