package store

import (
	"iter"

	"github.com/pawlhq/pawl/fsm/table"
)

// Rows is a table of small values. A row is hashed into the digest as it changes.
//
// Rows has no methods, for the reason given at [table.Tree]. The functions of package table read it.
type Rows[K comparable, V any] struct {
	table.Tree[K, V]
	// Put sets the value of a key. It is nil in a view.
	Put func(k K, v V)
	// Drop deletes a row and reports whether there was one. It is nil in a view.
	Drop    func(k K) bool
	Shedder *Shedder[V] // nil keeps all payloads in memory
	owner   any         // the *rows that stands behind this table; nil in a view
}

// rows is what stands behind Rows.
type rows[K comparable, V any] struct {
	shown  Rows[K, V]
	tree   *table.Owned[K, V] // nil in a view
	id     TableID
	log    *Log
	fields func(f *Codec, k *K, v *V)
	row    row[K, V] // scratch: the one that is hashed
	old    undoStack[oldRow[K, V]]
	pass   shedPass[K]
	freeze func(Step) (more bool) // nil unless FreezeRows was called
	viewed *rows[K, V]            // serves all views until the next change
}

type row[K, V any] struct {
	key K
	val V
}

type oldRow[K comparable, V any] struct {
	row[K, V]
	had bool
}

// The helpers of rows are functions, because the compiler generates each method twice for every table.

func hashRow[K comparable, V any](t *rows[K, V], k K, v *V) Digest {
	t.row.key, t.row.val = k, *v
	t.fields(t.log.begin(t.id), &t.row.key, &t.row.val)
	return t.log.end()
}

func (t *rows[K, V]) put(k K, v V) {
	old, had := table.Set(t.tree, k, v)
	retireRow(t, k, &old, had)
	t.log.digest = t.log.digest.Add(hashRow(t, k, &v))
	t.pass.stale = true
}

func (t *rows[K, V]) drop(k K) bool {
	old, had := table.Delete(t.tree, k)
	if had {
		retireRow(t, k, &old, true)
	}
	return had
}

// retireRow saves the previous state of a row in the undo log, and removes it from the digest.
func retireRow[K comparable, V any](t *rows[K, V], k K, old *V, had bool) {
	t.old.values = append(t.old.values, oldRow[K, V]{row[K, V]{k, *old}, had})
	t.viewed = nil
	t.log.note(t.id)
	if had {
		t.log.digest = t.log.digest.Sub(hashRow(t, k, old))
	}
}

// undo leaves the digest alone: a savepoint restores it as a whole.
func (t *rows[K, V]) undo() {
	if o := pop(&t.old.values); o.had {
		table.Set(t.tree, o.key, o.val)
	} else {
		table.Delete(t.tree, o.key)
	}
}

func (t *rows[K, V]) commit() { commitStack(&t.old) }

func (t *rows[K, V]) settle() { clearStack(&t.old) }

func (t *rows[K, V]) encode(f *Codec, yield func([]byte) bool) {
	var r row[K, V]
	table.All(&t.shown.Tree)(func(k K, v V) bool {
		r.key, r.val, f.b = k, v, f.b[:1]
		t.fields(f, &r.key, &r.val)
		return yield(f.b)
	})
}

func (t *rows[K, V]) load(rows iter.Seq[[]byte], with Loading) error {
	var batch []row[K, V]
	tree := table.Loader[K, V]{Into: t.tree}
	err := with.run(t.log, rows, loader{
		begin:  func(n int) { batch = zeroed(batch, n) },
		reader: rowReader(t.id, func(i int, f *Codec) { t.fields(f, &batch[i].key, &batch[i].val) }),
		add: func(i int) error {
			x := &batch[i]
			if s := t.shown.Shedder; s != nil && with.Spill != nil {
				x.val = s.Shed(x.val, s.Small, with.Spill)
			}
			return table.Load(&tree, x.key, x.val)
		},
	})
	if err == nil {
		table.Finish(&tree)
		t.viewed, t.pass.stale = nil, with.Spill == nil
	}
	return err
}

// rowReader returns the loader.reader of a Rows table. The function fields visits row i of the batch.
//
//go:noinline
func rowReader(id TableID, fields func(i int, f *Codec)) func(*Log) func(int, []byte) (Digest, error) {
	return func(log *Log) func(int, []byte) (Digest, error) {
		var f Codec
		return func(i int, b []byte) (Digest, error) {
			if err := f.row(id, b, func(f *Codec) { fields(i, f) }); err != nil {
				return Digest{}, err
			}
			fields(i, log.begin(id))
			return log.end(), nil
		}
	}
}

func (t *rows[K, V]) Blank() (any, func(f *Codec)) {
	x := &row[K, V]{}
	return x, func(f *Codec) { t.fields(f, &x.key, &x.val) }
}
