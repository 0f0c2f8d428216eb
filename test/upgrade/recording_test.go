package upgrade

import (
	"context"
	"encoding/json"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// recordedScenario finishes before the upgrade. Its recording includes a random value, a timer and an inline step.
// It calls no entity, because the released Python program makes such a call as a client when it replays a recording.
var recordedScenario = scenario{
	script: `["do", ["uuid"], ["sleep",1], ["list", ["step",STEP,"a"], ["inline",MODEL,"prompt","b"], ["step",STEP,"c"]]]`,
	before: []string{"a", "b", "c"}, outcome: `COMPLETED {"result":["a","b","c"]}`,
}

// record runs recordedScenario, and downloads its recording from the released server with the released SDK.
func (o *openFunctions) record(t *testing.T, ctx context.Context, d *deployment) {
	d.recorded = o.startScenario(t, ctx, d, "recorded", recordedScenario)
	o.checkOutcome(t, ctx, d.recorded)
	o.evaluate(t, ctx, d, o.old, fmt.Sprintf(`["record",%q,%q]`, d.recorded.ID, o.recordingPath(d, "released")))
}

// checkReplays replays the released server's recording with the current SDK. It also downloads the same execution from
// the upgraded server, and replays that recording with the released SDK.
func (o *openFunctions) checkReplays(t *testing.T, ctx context.Context, d *deployment, now program) {
	check := func(p program, script string) {
		var got struct {
			Same        bool
			Result, New []string
		}
		text := o.evaluate(t, ctx, d, p, script)
		if err := json.Unmarshal([]byte(text), &got); err != nil || !got.Same || !slices.Equal(got.Result, []string{"a", "b", "c"}) || len(got.New) > 0 {
			t.Errorf("%s, %s: got %s and %v, want an unchanged replay", d.name, script, text, err)
		}
	}
	check(now, fmt.Sprintf(`["replay",%q,{}]`, o.recordingPath(d, "released")))
	check(o.old, fmt.Sprintf(`["do", ["record",%q,%q], ["replay",%[2]q,{}]]`, d.recorded.ID, o.recordingPath(d, "current")))
	o.checkOutcome(t, ctx, d.recorded) // a replay must not run a step
}

func (o *openFunctions) recordingPath(d *deployment, server string) string {
	return filepath.Join(o.fleet.Dir, d.name+"-"+server+".json")
}

// evaluate runs a script outside any function, with the declarations of a deployment. It returns the value as JSON.
func (o *openFunctions) evaluate(t *testing.T, ctx context.Context, d *deployment, p program, script string) string {
	t.Helper()
	cmd := exec.CommandContext(ctx, p.workers[d.language])
	cmd.Env = o.environment(d, script)
	out, err := cmd.CombinedOutput()
	for line := range strings.Lines(string(out)) {
		if value, ok := strings.CutPrefix(line, "result "); ok && err == nil {
			return value
		}
	}
	t.Fatalf("%s, %s: got %v and the output %s, want a result", d.name, script, err, out)
	return ""
}
