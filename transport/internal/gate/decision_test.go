package gate

import (
	"testing"

	"github.com/pawlhq/pawl/fsm/access"
	"github.com/pawlhq/pawl/internal/apistub"
)

func TestDeniedProceduresFollowTheMode(t *testing.T) {
	g, viewer := &Gate{}, &access.Caller{Subject: "account:a"}
	for _, enforced := range []bool{false, true} {
		p := access.NewRules(access.Contents{Settings: access.Settings{Enforced: enforced}, Bindings: []access.Binding{{Subject: "account:a", Role: access.RoleViewer}}})
		denied := g.DeniedProcedures(p, viewer)
		if denied[apistub.AccessServicePutRoleProcedure] != "cluster.admin" || denied[apistub.ExecutionServiceGetProcedure] != "" ||
			(denied[apistub.ExecutionServiceTerminateProcedure] == "execution.operate") != enforced {
			t.Errorf("enforced %t: got %v", enforced, denied)
		}
	}
}
