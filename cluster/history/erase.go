package history

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"go.etcd.io/bbolt"
)

// Erase rewrites every file that holds bytes of a deleted or expired execution, however few. Unlike Trim
// it does all the work in one call, at the same limited rate. A store with keys also rewrites the files that
// are not encrypted or that depend on a surplus key.
func (s *Store) Erase(ctx context.Context, keep Retention) error {
	s.upkeep.Lock()
	defer s.upkeep.Unlock()
	if err := s.seal(); err != nil {
		return err
	}
	c, complete := s.cullOf(keep)
	if !complete {
		return errors.New("erase history: a block is damaged; try again once it is repaired")
	}
	var dirty []*file
	for f, blocks := range s.blocksByFile() {
		if f.needsRewrite() || f.hasDamagedRows() || slices.ContainsFunc(blocks, c.touches) {
			dirty = append(dirty, f)
		}
	}
	for _, f := range dirty {
		if err := errors.Join(ctx.Err(), s.rewrite(f, keep)); err != nil {
			return fmt.Errorf("erase history: %w", err)
		}
	}
	return nil
}

// rewrite replaces a file, which may be the writer's, by one without all that is gone. The caller holds upkeep.
func (s *Store) rewrite(f *file, keep Retention) error {
	s.mu.Lock()
	if s.current == f {
		s.current = nil
	}
	s.mu.Unlock()
	if err := s.seal(); err != nil {
		return err
	}
	blocks, exists := s.blocksByFile()[f]
	if !exists {
		return nil // it was found damaged meanwhile
	}
	c, _ := s.cullOf(keep)
	_, err := s.compactFile(f, blocks, c)
	return err
}

// blocksByFile returns the blocks of every file.
func (s *Store) blocksByFile() map[*file][]*block {
	s.mu.Lock()
	blocks, files := s.blocks, s.files
	s.mu.Unlock()
	of := make(map[*file][]*block, len(files))
	for _, f := range files {
		of[f] = nil
	}
	for _, b := range blocks {
		if b.file != nil {
			of[b.file] = append(of[b.file], b)
		}
	}
	return of
}

func (f *file) hasDamagedRows() (has bool) {
	_ = f.view(func(tx *bbolt.Tx) error { // the next reader reports a file that cannot be read
		k, _ := tx.Bucket(damagedRows).Cursor().First()
		has = k != nil
		return nil
	})
	return has
}

// RemoveDamaged deletes the damaged files that were put aside. Call it once their history is repaired or
// given up: they may hold deleted executions.
func (s *Store) RemoveDamaged() (err error) {
	if s.dir == "" {
		return nil
	}
	entries, err := os.ReadDir(s.dir)
	for _, e := range entries {
		if aside, _ := filepath.Match("*"+suffix+".damaged-*", e.Name()); aside {
			err = errors.Join(err, os.Remove(filepath.Join(s.dir, e.Name())))
		}
	}
	return err
}
