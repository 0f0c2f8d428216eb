package fsm

import (
	"fmt"
	"strings"
	"testing"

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
		s := New(0)
		out := s.Apply(1, &Entry{Time: 1, Work: MaxWork, Commands: []*Command{{Body: &StartExecution{
			Definition: []byte(`{"name":"w","schemaVersion":2,"tasks":[` + tasks + `]}`), Input: fmt.Appendf(nil, `{"p":"%0*d"}`, size, 0),
		}}}})
		id, total := out.Results[0].Exec, 0
		for range copies {
			if total += out.Produced; out.Produced > maxEntryOutput+4*size {
				t.Errorf("%s: one entry produced %d bytes, want about %d", name, out.Produced, maxEntryOutput)
			}
			if err := s.Verify(Touched); err != nil {
				t.Fatal(err)
			}
			if !out.More {
				break
			}
			out = s.Apply(s.index+1, &Entry{Time: 1, Work: MaxWork})
		}
		if e, _ := s.View().Execution(id); e.Status != Completed || total/size != copies {
			t.Errorf("%s: got %v after %d copies, want COMPLETED after %d", name, e.Status, total/size, copies)
		}
	}
}
