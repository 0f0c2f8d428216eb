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
	// signalKeyPrefix is the part of that hash that depends only on the name and the key.
	signalKeyPrefix = 10
)

func (c *Signal) feature() *Feature { return featureInteraction.when(c.Key != "") }

// keyHash identifies the name and the key of a signal.
func (c *Signal) keyHash() []byte {
	return WorkID{}.derive(0, join(c.Ref, c.Key), uint64(len(c.Ref))).Bytes()
}

// signalHash returns the stored hash of a signal. From repeatsCompareBodies on, its last bytes identify the body.
func (s *State) signalHash(c *Signal) []byte {
	hash := c.keyHash()
	if s.since(repeatsCompareBodies) {
		s.spend(len(c.Output) / payloadUnit)
		copy(hash[signalKeyPrefix:], WorkID{}.derive(0, "", comparableInput(raw(c.Output)), uint64(c.ends())).Bytes())
	}
	return hash
}

// isDuplicateSignal reports whether the addressed execution has accepted a signal with the same name and key.
func (s *State) isDuplicateSignal(c *Signal) bool { return s.storedSignalHash(c) != nil }

func (s *State) storedSignalHash(c *Signal) []byte {
	if e, ok := s.find(c.Exec); ok && c.Key != "" {
		prefix := c.keyHash()[:signalKeyPrefix]
		for known := range slices.Chunk(e.options().signalKeys.given(), signalKeySize) {
			if bytes.HasPrefix(known, prefix) {
				return known[:signalHashSize]
			}
		}
	}
	return nil
}

// repeatSignal returns the result for a duplicate signal. If the first one had another body, the execution lists the repeat.
func (s *State) repeatSignal(c *Signal) (res Result, duplicate bool) {
	known := s.storedSignalHash(c)
	if known == nil {
		return Result{}, false
	}
	res = Result{Exec: c.Exec, Ignored: true}
	if !bytes.Equal(known, c.keyHash()) && !bytes.Equal(known, s.signalHash(c)) { // earlier versions stored only the keyHash
		e, _ := s.find(c.Exec)
		res.Mismatch = s.noteMismatch(e, UncertainCall{Name: c.Ref, Key: c.Key}, s.hasStrictReceiver(e))
	}
	return res, true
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
		o.signalKeys = raw(slices.Concat(known[max(0, len(known)-(MaxSignalKeys-1)*signalKeySize):], binary.BigEndian.AppendUint32(s.signalHash(c), number)))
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
