package function

import (
	"bytes"
	"encoding/binary"
	"slices"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/state"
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

// signalKeyHash identifies the name and the key of a signal.
func signalKeyHash(c *command.Signal) []byte {
	return dispatch.DeriveWorkID(command.WorkID{}, 0, command.Join(c.Ref, c.Key), uint64(len(c.Ref))).Bytes()
}

// signalHash returns the stored hash of a signal. From flow.RepeatsCompareBodies on, its last bytes identify the body.
func signalHash(s *state.State, c *command.Signal) []byte {
	hash := signalKeyHash(c)
	if s.Since(flow.RepeatsCompareBodies) {
		s.Spend(len(c.Output) / state.PayloadUnit)
		copy(hash[signalKeyPrefix:], dispatch.DeriveWorkID(command.WorkID{}, 0, "", state.ComparableInput(state.RawData(c.Output)), uint64(c.EffectiveStatus())).Bytes())
	}
	return hash
}

// IsDuplicateSignal reports whether the addressed execution has accepted a signal with the same name and key.
func IsDuplicateSignal(s *state.State, c *command.Signal) bool { return storedSignalHash(s, c) != nil }

func storedSignalHash(s *state.State, c *command.Signal) []byte {
	if e, ok := s.Find(c.Exec); ok && c.Key != "" {
		prefix := signalKeyHash(c)[:signalKeyPrefix]
		for known := range slices.Chunk(e.Options().SignalKeys.Given(), signalKeySize) {
			if bytes.HasPrefix(known, prefix) {
				return known[:signalHashSize]
			}
		}
	}
	return nil
}

// repeatSignal returns the result for a duplicate signal. If the first one had another body, the execution lists the repeat.
func repeatSignal(s *state.State, c *command.Signal) (res command.Result, duplicate bool) {
	known := storedSignalHash(s, c)
	if known == nil {
		return command.Result{}, false
	}
	res = command.Result{Exec: c.Exec, Ignored: true}
	if !bytes.Equal(known, signalKeyHash(c)) && !bytes.Equal(known, signalHash(s, c)) { // earlier versions stored only the signalKeyHash
		e, _ := s.Find(c.Exec)
		res.Mismatch = flow.NoteMismatch(s, e, state.UncertainCall{Name: c.Ref, Key: c.Key}, flow.HasStrictReceiver(s, e))
	}
	return res, true
}

// acceptSignal calls routeSignal, and stores the key of a signal that was accepted.
func acceptSignal(s *state.State, c *command.Signal, proven bool) (command.Result, *command.Rejection) {
	e, ok := s.Find(c.Exec)
	if !ok || c.Key == "" {
		return routeSignal(s, c, proven)
	}
	number := e.Received + 1
	res, rej := routeSignal(s, c, proven)
	if rej != nil {
		return res, rej
	}
	if e, _ = s.Executions.Get(c.Exec); e.Received < number {
		number = 0
	}
	storeSignalKey(s, s.Executions.Mut(e), binary.BigEndian.AppendUint32(signalHash(s, c), number))
	return res, nil
}

// storeSignalKey adds a key, unless it is empty. The caller must be allowed to change e.
func storeSignalKey(s *state.State, e *state.Execution, key []byte) {
	if len(key) == 0 {
		return
	}
	flow.ChangeOptions(s, e, func(o *state.StartOptions) {
		known := o.SignalKeys.Given()
		o.SignalKeys = state.RawData(slices.Concat(known[max(0, len(known)-(MaxSignalKeys-1)*signalKeySize):], key))
	})
}

func numberOfKey(key []byte) uint32 { return binary.BigEndian.Uint32(key[signalHashSize:]) }

// ReleaseSignalKeys deletes the keys of the selected signals, so that they can be sent again. The caller must be allowed to change e.
func ReleaseSignalKeys(s *state.State, e *state.Execution, selected func(number uint32) bool) {
	if e.Options().SignalKeys.Size() == 0 {
		return
	}
	var remaining []byte
	for key := range slices.Chunk(e.Options().SignalKeys.Given(), signalKeySize) {
		if !selected(numberOfKey(key)) {
			remaining = append(remaining, key...)
		}
	}
	flow.ChangeOptions(s, e, func(o *state.StartOptions) { o.SignalKeys = state.RawData(remaining) })
}
