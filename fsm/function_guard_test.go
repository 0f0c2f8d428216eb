package fsm

import (
	"testing"

	"github.com/pawlhq/pawl/fsm/def"
)

func TestTrueGuardKeepsProtocol1WorkersAway(t *testing.T) {
	f := newFunctionRun(t)
	guard := func(name, value string) {
		f.advance(AdvanceFunction{Protocol: FunctionProtocol, Calls: []Call{{Kind: def.CallValue, Ref: name, Name: name, Input: []byte(`{"result":` + value + `}`)}}})
	}
	guard("since.fee", "false")
	f.call(localStep("quote"))
	guard("since.psp", "true")
	wantRejected(t, f.try(AdvanceFunction{Calls: []Call{localStep("pay")}}), Conflict, "change guard")
}
