package view

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/internal/archive"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// KeyEvidence returns the evidence that, as of the View, holder is the newest archived execution with a
// key. A zero holder means that no archived execution has the key.
func (v View) KeyEvidence(key state.StartKey, holder types.ExecID) command.Outside {
	o := command.Outside{At: v.Index(), Holder: holder}
	if StateOf(v).Since(command.HistoryManifest) {
		o.Key = key.Term()
	}
	return o
}

// CopyEvidence returns the evidence that the archive has a copy of an execution as of the View.
func (v View) CopyEvidence(k *types.Kept) (command.Outside, error) {
	if !StateOf(v).Since(command.HistoryManifest) {
		return command.Outside{Left: k.Left}, nil
	}
	index, err := archive.IndexOfKept(k)
	if err != nil {
		return command.Outside{}, err
	}
	o := command.Outside{At: v.Index(), Left: k.Left, LeftAt: k.LeftAt, Definition: k.PlainDefinition(), Status: k.Status}
	if index.Key != "" {
		o.Key = state.KeyTerm(k.PlainDefinition(), index.Key)
	}
	return o, nil
}

// LookupResult returns the result of a job of RecallQueue. For a key, evidence is that of KeyEvidence. For an id, it
// has the Holder if the execution exists and was loaded. Evidence without At means that the archive could not be read,
// so the step repeats the lookup. Versions before 8 ignore the result.
//
// A step needs such a job if it refers to an archived execution: the execution that it reads, or the holder of the
// idempotency key that it starts an execution with. The task waits until a built-in worker has loaded that execution or
// found that it does not exist. Then the step runs again.
func LookupResult(evidence command.Outside) []byte {
	b := command.AppendInt([]byte(`{"at":`), int64(evidence.At))
	b = command.AppendInt(append(b, `,"key":`...), int64(evidence.Key>>32))
	b = command.AppendInt(append(b, `,"keyLow":`...), int64(uint32(evidence.Key)))
	return append(expr.AppendString(append(b, `,"holder":`...), evidence.Holder.String()), '}')
}
