package guide

import (
	"strings"
	"testing"
	"time"

	pawl "github.com/pawlhq/pawl/sdk"
	"github.com/pawlhq/pawl/sdk/sdktest"
)

var stoppable = pawl.NewDurable("stoppable", payUnlessStopped, pawl.MessageOrder("arrival"))

func payUnlessStopped(c *pawl.Context, _ struct{}) (string, error) {
	pawl.After(c, time.Hour).Must()

	stop := pawl.Receive[any](c, "stop")
	pawl.Select(c, stop, pawl.Receive[any](c, "go"))
	if pawl.Select(c, stop, pawl.After(c, 5*time.Second)) == 0 {
		return "stopped", nil
	}

	return "paid", nil
}

func TestStopWinsUntilTheTimerEnds(t *testing.T) {
	inCodeOrder := pawl.NewDurable("stoppable_in_code_order", payUnlessStopped, pawl.MessageOrder("code"))
	for order, approval := range map[string]*pawl.Function[struct{}, string]{"arrival": stoppable, "code": inCodeOrder} {
		cluster := serve(t, sdktest.Only(approval))
		for _, test := range []struct{ early, late, want string }{
			{"go stop", "", "stopped"}, {"stop go", "", "stopped"}, {"go", "stop", "stopped"}, {"go", "", "paid"},
		} {
			run := sdktest.Begin(cluster, approval, struct{}{})
			for _, names := range []string{test.early, test.late} {
				for name := range strings.FieldsSeq(names) {
					if err := pawl.NewSignal[any](name).Send(t.Context(), run, nil); err != nil {
						t.Fatal(err)
					}
				}
				cluster.Skip(time.Hour + 2*time.Second)
			}
			if got, err := sdktest.Wait(cluster, run); got != test.want || err != nil {
				t.Errorf("%s order, %+v: got %q and %v", order, test, got, err)
			}
		}
	}
}
