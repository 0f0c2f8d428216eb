package conductor

import (
	"bytes"
	"encoding/json"
	"sync"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
)

const (
	// maxSteps limits the cached steps, and maxStepBytes limits the size of each: a few MiB in total. A
	// full cache is cleared.
	maxSteps     = 1_024
	maxStepBytes = 4 << 10
)

// source is a step and its task type, as the user wrote them.
type source struct{ step, kind string }

// shownStep is a step and its task type in the form that clients receive.
type shownStep struct{ step, kind Payload }

// steps caches the client form of steps, which is the same for every task of a step. The zero value is ready to use.
type steps struct {
	mu   sync.RWMutex
	seen map[source]shownStep
}

// known is shared by the whole process. This is safe because each value depends only on its key.
var known steps

func (s *steps) show(step, kind []byte) shownStep {
	s.mu.RLock()
	shown, ok := s.seen[source{string(step), string(kind)}]
	s.mu.RUnlock()
	if ok {
		return shown
	}
	shown = showStep(step, kind)
	if len(step)+len(kind) > maxStepBytes {
		return shown
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.seen == nil || len(s.seen) >= maxSteps {
		s.seen = make(map[source]shownStep)
	}
	s.seen[source{string(step), string(kind)}] = shown
	return shown
}

func showStep(step, kind []byte) shownStep {
	shown := shownStep{step: oneLine(def.StrictStep(step)), kind: oneLine(def.StrictTaskType(kind))}
	if step != nil && kind != nil {
		shown.step = expr.SetKey(shown.step, "taskDefinition", shown.kind)
	}
	return shown
}

// oneLine removes the white space between JSON values.
func oneLine(raw []byte) []byte {
	if len(raw) == 0 {
		return nil
	}
	var b bytes.Buffer
	if json.Compact(&b, raw) != nil {
		return raw
	}
	return b.Bytes()
}
