package fsm_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/apply"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/verify"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/types"
	"github.com/pawlhq/pawl/jepsen/seed"
)

func TestCopiesOfALargePayloadAreSpreadOverEntries(t *testing.T) {
	seed.SkipIfShort(t)
	const copies, size = 100, 900_000
	var steps, refs []string
	for i := range copies {
		refs = append(refs, fmt.Sprintf(`"s%d"`, i))
		steps = append(steps, `{"name":"s","taskReferenceName":`+refs[i]+`,"type":"NOOP","inputParameters":{"p":"${workflow.input.p}"}}`)
	}
	for name, tasks := range map[string]string{
		"sequence": strings.Join(steps, ","),
		"fork": `{"name":"f","taskReferenceName":"f","type":"FORK_JOIN","forkTasks":[[` + strings.Join(steps, "],[") + `]]},
			{"name":"j","taskReferenceName":"j","type":"JOIN","joinOn":[` + strings.Join(refs, ",") + `]}`,
	} {
		s := apply.NewState(0)
		out := apply.Entry(s, 1, &command.Entry{Time: 1, Work: command.MaxWork, Commands: []*command.Command{{Body: &command.StartExecution{
			Definition: []byte(`{"name":"w","schemaVersion":2,"tasks":[` + tasks + `]}`), Input: fmt.Appendf(nil, `{"p":"%0*d"}`, size, 0),
		}}}})
		id, total := out.Results[0].Exec, 0
		for range copies {
			if total += out.Produced; out.Produced > state.MaxEntryOutput+4*size {
				t.Errorf("%s: one entry produced %d bytes, want about %d", name, out.Produced, state.MaxEntryOutput)
			}
			if err := verify.State(s, verify.Touched); err != nil {
				t.Fatal(err)
			}
			if !out.More {
				break
			}
			out = apply.Entry(s, s.Index+1, &command.Entry{Time: 1, Work: command.MaxWork})
		}
		if e, _ := view.Snapshot(s).Execution(id); e.Status != types.Completed || total/size != copies {
			t.Errorf("%s: got %v after %d copies, want COMPLETED after %d", name, e.Status, total/size, copies)
		}
	}
}
