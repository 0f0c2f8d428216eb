// Package shard splits the work of a test command into disjoint parts, which together cover all of it.
package shard

import (
	"errors"
	"fmt"
)

// Shard is one of several parts. It implements flag.Value, and its zero value selects everything.
type Shard struct{ index, count int }

// Set parses a text such as "1/3".
func (s *Shard) Set(text string) error {
	var number, count int
	if _, err := fmt.Sscanf(text+"\n", "%d/%d\n", &number, &count); err != nil || number < 1 || number > count {
		return errors.New("want NUMBER/COUNT with a number from 1 to the count, such as 1/3")
	}
	*s = Shard{number - 1, count}
	return nil
}

// String returns the text that Set accepts.
func (s *Shard) String() string { return fmt.Sprintf("%d/%d", s.index+1, max(s.count, 1)) }

// Select returns the items of a shard. It assigns the items round-robin, so place items of similar cost next to each other.
func Select[T any](s Shard, items []T) (selected []T) {
	for i := s.index; i < len(items); i += max(s.count, 1) {
		selected = append(selected, items[i])
	}
	return selected
}
