package store

import (
	"cmp"
	"iter"

	"github.com/pawlhq/pawl/fsm/table"
)

// Rows is a table of small values. A row is hashed into the digest as it changes.
//
// What changes a table stands behind an interface, here and in Records: every package that meets
// the machine's State would compile it again for each table.
type Rows[K comparable, V any] struct {
	*table.Tree[K, V]
	RowChanges[K, V]             // nil in a view
	Shedder          *Shedder[V] // nil keeps all payloads in memory
}

// RowChanges is what changes Rows.
type RowChanges[K comparable, V any] interface {
	// Put sets the value of a key.
	Put(k K, v V)
	// Drop deletes a row and reports whether there was one.
	Drop(k K) bool
}

// rows is what stands behind Rows.
type rows[K comparable, V any] struct {
	shown   Rows[K, V]
	tree    *table.Owned[K, V] // nil in a view
	id      TableID
	log     *Log
	compare func(a, b K) int
	fields  func(f *Codec, k *K, v *V)
	row     row[K, V] // scratch: the one that is hashed
	old     []oldRow[K, V]
	pass    shedPass[K]
	viewed  *rows[K, V] // serves all views until the next change
}

type row[K, V any] struct {
	key K
	val V
}

type oldRow[K comparable, V any] struct {
	row[K, V]
	had bool
}

func (t *rows[K, V]) view() *rows[K, V] {
	if t.viewed == nil {
		t.viewed = &rows[K, V]{id: t.id, fields: t.fields, shown: Rows[K, V]{Tree: t.tree.View()}}
	}
	return t.viewed
}

func (t *rows[K, V]) hash(k K, v V) Digest {
	t.row.key, t.row.val = k, v
	t.fields(t.log.begin(t.id), &t.row.key, &t.row.val)
	return t.log.end()
}

func (t *rows[K, V]) Put(k K, v V) {
	old, had := t.tree.Set(k, v)
	if had {
		t.log.digest = t.log.digest.Sub(t.hash(k, old))
	}
	t.log.digest = t.log.digest.Add(t.hash(k, v))
	t.pass.stale = true
	t.saved(k, old, had)
}

func (t *rows[K, V]) Drop(k K) bool {
	old, had := t.tree.Delete(k)
	if !had {
		return false
	}
	t.log.digest = t.log.digest.Sub(t.hash(k, old))
	t.saved(k, old, true)
	return true
}

func (t *rows[K, V]) saved(k K, old V, had bool) {
	t.old = append(t.old, oldRow[K, V]{row[K, V]{k, old}, had})
	t.viewed = nil
	t.log.note(t.id, t)
}

// undo leaves the digest alone: a savepoint restores it as a whole.
func (t *rows[K, V]) undo() {
	if o := pop(&t.old); o.had {
		t.tree.Set(o.key, o.val)
	} else {
		t.tree.Delete(o.key)
	}
}

func (t *rows[K, V]) commit() {
	clear(t.old)
	t.old = shrink(t.old)
}

func (t *rows[K, V]) settle() {}

func (t *rows[K, V]) encoded(form Form) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		f := Codec{form: form}
		var r row[K, V]
		for r.key, r.val = range t.shown.All() {
			f.b = append(f.b[:0], byte(t.id))
			t.fields(&f, &r.key, &r.val)
			if !yield(f.b) {
				return
			}
		}
	}
}

func (t *rows[K, V]) load(rows iter.Seq[[]byte], with Loading) (err error) {
	var batch []row[K, V]
	to := loader{begin: func(n int) { batch = append(batch[:0], make([]row[K, V], n)...) }}
	to.reader = func(log *Log) func(int, []byte) (Digest, error) {
		var f Codec
		return func(i int, b []byte) (Digest, error) {
			x := &batch[i]
			if err := f.row(t.id, b, func(f *Codec) { t.fields(f, &x.key, &x.val) }); err != nil {
				return Digest{}, err
			}
			t.fields(log.begin(t.id), &x.key, &x.val)
			return log.end(), nil
		}
	}
	tree, unsorted := table.Load(t.compare, func(yield func(K, V) bool) {
		to.end = func() (more bool) {
			for i := range batch {
				if s := t.shown.Shedder; s != nil && with.Spill != nil {
					batch[i].val = s.Shed(batch[i].val, s.Small, with.Spill)
				}
				if !yield(batch[i].key, batch[i].val) {
					return false
				}
			}
			return true
		}
		err = with.run(t.log, rows, to)
	})
	if err = cmp.Or(err, unsorted); err == nil {
		*t.tree, t.viewed, t.pass.stale = *tree, nil, with.Spill == nil
	}
	return err
}

func (t *rows[K, V]) Blank() (any, func(f *Codec)) {
	x := &row[K, V]{}
	return x, func(f *Codec) { t.fields(f, &x.key, &x.val) }
}
