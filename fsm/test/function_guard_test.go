package fsm_test

import (
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
)

func TestTrueGuardKeepsProtocol1WorkersAway(t *testing.T) {
	f := newFunctionRun(t)
	guard := func(name, value string) {
		f.advance(command.AdvanceFunction{Protocol: command.FunctionProtocol, Calls: []command.Call{{Kind: def.CallValue, Ref: name, Name: name, Input: []byte(`{"result":` + value + `}`)}}})
	}
	guard("since.fee", "false")
	f.call(localStep("quote"))
	guard("since.psp", "true")
	wantRejected(t, f.try(command.AdvanceFunction{Calls: []command.Call{localStep("pay")}}), command.Conflict, "change guard")
}
