package types

// Kept is an archived execution. The archive reads the searchable fields, and returns Body and Shared unchanged.
type Kept struct {
	Exec ExecID
	// Left is the index of the entry that archived the execution. A restored execution is archived again later, and
	// the new copy replaces the old one.
	Left       uint64
	Definition string // scoped; see Scope
	Status     Status
	Created    Millis
	LeftAt     Micros // start of its age: its end time, or before State version 8 its archiving time
	Body       []byte
	// Shared holds data that many executions have in common: the sources of the definition versions that the
	// execution was upgraded from, and then the source of its current definition.
	Shared [][]byte
	// Terms are hashes of the words and values by which a search may select it.
	Terms []uint64
	// Key is the term that fsm.KeyTerm returns, or 0 without an idempotency key.
	Key uint64

	// The order of the fields is a wire format, so new fields go last.

	// Chunks is the number of chunks that hold the data of a large execution. Body is then only their index.
	Chunks int
	// ChunkSum identifies the contents of all chunks. The archive sets it.
	ChunkSum uint64
	// ReadChunk returns one chunk, numbered from 0. It may overwrite and return buffer, which may be nil. The caller
	// must not change the result. It is safe for concurrent use.
	ReadChunk func(buffer []byte, n int) ([]byte, error) `codec:"-"`
	// MatchesAll means that a chunked execution has too many terms to list, so every search must read it.
	MatchesAll bool `codec:"-"`
}

// ChunkBytes is the maximum size of a chunk. It is part of the stored format.
const ChunkBytes = 1 << 20

// PlainDefinition returns the name of the definition within its namespace.
func (k *Kept) PlainDefinition() string {
	_, name := Unscope(k.Definition)
	return name
}
