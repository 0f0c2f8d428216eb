package fsm

import (
	"iter"

	"github.com/pawlhq/pawl/fsm/table"
)

// openTaskIndex is a tree that is not stored, with the methods of a table.
type openTaskIndex struct{ tree *table.Tree[openKey, none] }

func (t *openTaskIndex) Len() int                                { return table.Len(t.tree) }
func (t *openTaskIndex) Get(k openKey) (none, bool)              { return table.Get(t.tree, k) }
func (t *openTaskIndex) Has(k openKey) bool                      { return table.Has(t.tree, k) }
func (t *openTaskIndex) Rank(k openKey) int                      { return table.Rank(t.tree, k) }
func (t *openTaskIndex) All() iter.Seq2[openKey, none]           { return table.All(t.tree) }
func (t *openTaskIndex) From(k openKey) iter.Seq2[openKey, none] { return table.From(t.tree, k) }
