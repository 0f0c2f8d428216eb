package callerror

import (
	"encoding/json"
	"testing"

	pawl "github.com/pawlhq/pawl/sdk"
)

// A function can pass a caught error to a step. Its open executions stall if the encoding of that argument changes.
func TestCallErrorKeepsItsEncoding(t *testing.T) {
	got, err := json.Marshal(&pawl.CallError{Ref: "charge", Name: "charge", Type: "Declined", Message: "no funds"})
	if want := `{"Ref":"charge","Name":"charge","Type":"Declined","Message":"no funds","Data":null}`; err != nil || string(got) != want {
		t.Errorf("got %s, %v; want %s", got, err, want)
	}
}
