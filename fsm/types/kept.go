package types

// Kept is an execution as it is kept outside State, some time after its end. Whoever keeps it
// reads what it may be found by, and hands Body and Shared back as they are.
type Kept struct {
	Exec ExecID
	// Left is the index of the entry with which it left State. An execution that comes back
	// leaves anew, and is then kept as it is at its second leaving.
	Left       uint64
	Definition string
	Status     Status
	Created    Millis
	LeftAt     Micros // the time from which its age counts: its end, or before State version 8 when it left
	Body       []byte
	// Shared are parts of it that many executions have: the source of its definition, and before
	// that those of the versions that it has gone over from.
	Shared [][]byte
	// Terms are hashes of the words and values by which a search may select it.
	Terms []uint64
	// Key is the one of them that fsm.KeyTerm gives, 0 without an idempotency key.
	Key uint64
}
