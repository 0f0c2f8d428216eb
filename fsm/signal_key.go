package fsm

import (
	"bytes"
	"encoding/binary"
	"slices"
)

const (
	// MaxSignalKeys is the number of deduplication keys that an execution remembers.
	MaxSignalKeys = 1000
	// signalKeySize is the size of a stored key: its hash, and then the signal's number in the inbox, or 0.
	signalKeySize  = signalHashSize + 4
	signalHashSize = 16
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
		if bytes.HasPrefix(known, hash) {
			return true
		}
	}
	return false
}

// acceptSignal calls routeSignal, and stores the key of a signal that was accepted.
func (s *State) acceptSignal(c *Signal, proven bool) (Result, *Rejection) {
	e, ok := s.find(c.Exec)
	if !ok || c.Key == "" {
		return s.routeSignal(c, proven)
	}
	number := e.received + 1
	res, rej := s.routeSignal(c, proven)
	if rej != nil {
		return res, rej
	}
	if e, _ = s.executions.Get(c.Exec); e.received < number {
		number = 0
	}
	s.changeOptions(s.executions.Mut(e), func(o *startOptions) {
		known := o.signalKeys.given()
		o.signalKeys = raw(slices.Concat(known[max(0, len(known)-(MaxSignalKeys-1)*signalKeySize):], binary.BigEndian.AppendUint32(c.keyHash(), number)))
	})
	return res, nil
}

// releaseSignalKeys deletes the keys of the selected signals, so that they can be sent again. The caller must be allowed to change e.
func (s *State) releaseSignalKeys(e *execution, selected func(number uint32) bool) {
	if e.options().signalKeys.size() == 0 {
		return
	}
	var remaining []byte
	for key := range slices.Chunk(e.options().signalKeys.given(), signalKeySize) {
		if !selected(binary.BigEndian.Uint32(key[signalHashSize:])) {
			remaining = append(remaining, key...)
		}
	}
	s.changeOptions(e, func(o *startOptions) { o.signalKeys = raw(remaining) })
}
