package guide

import (
	"testing"

	pawl "github.com/pawlhq/pawl/sdk"
)

var signUp = pawl.NewFunction("sign_up", enrollUser, pawl.StrictFunction())

func TestOptionMakesAClassicFunctionStrict(t *testing.T) {
	wantPrinted(t, signUp.IsStrict(), "true")
}
