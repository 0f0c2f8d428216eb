package fsm

import (
	"bytes"
	"slices"
)

const (
	// MaxSignalKeys is the number of deduplication keys that an execution remembers.
	MaxSignalKeys = 1000
	// signalKeySize is the size of a key's hash.
	signalKeySize = 16
)

func (c *Signal) feature() *Feature { return featureInteraction.when(c.Key != "") }

// keyHash identifies the name and the key of a signal.
func (c *Signal) keyHash() []byte {
	return WorkID{}.derive(0, join(c.Ref, c.Key), uint64(len(c.Ref))).Bytes()
}

// isDuplicateSignal reports whether the addressed execution has accepted a signal with the same name and key.
func (s *State) isDuplicateSignal(c *Signal) bool {
	if c.Key == "" {
		return false
	}
	e, ok := s.find(c.Exec)
	if !ok {
		return false
	}
	hash := c.keyHash()
	for known := range slices.Chunk(e.options().signalKeys.given(), signalKeySize) {
		if bytes.Equal(known, hash) {
			return true
		}
	}
	return false
}

// acceptSignal calls routeSignal, and stores the key of a signal that was accepted.
func (s *State) acceptSignal(c *Signal, proven bool) (Result, *Rejection) {
	res, rej := s.routeSignal(c, proven)
	if rej != nil || c.Key == "" {
		return res, rej
	}
	e, _ := s.executions.Get(c.Exec)
	s.changeOptions(s.executions.Mut(e), func(o *startOptions) {
		known := o.signalKeys.given()
		o.signalKeys = raw(slices.Concat(known[max(0, len(known)-(MaxSignalKeys-1)*signalKeySize):], c.keyHash()))
	})
	return res, nil
}
