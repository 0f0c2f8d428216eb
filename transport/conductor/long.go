package conductor

import (
	"bufio"
	"bytes"
	"net/http"

	"github.com/pawlhq/pawl/fsm"
)

// longFrom is the number of tasks from which a workflow is sent task by task: at about a
// kilobyte each, a hundred thousand are not to be held in memory for one answer.
const longFrom = 1000

// long is a workflow with many or large tasks.
type long struct {
	v fsm.View
	e fsm.ExecutionInfo
}

// send writes the workflow. Its tasks are the last member, so they follow what is written
// of it without them.
func (l long) send(w http.ResponseWriter, asked *http.Request) error {
	head, err := encode(showWorkflow(l.v, &l.e, false))
	if err != nil {
		return err
	}
	w.Header().Set("Content-Type", "application/json")
	to, end := packing(w, asked)
	out := bufio.NewWriterSize(to, 64<<10)
	separator := bytes.TrimSuffix(head, []byte("]}"))
	sent := 0 // since the deadline was set
	for t := range l.v.Tasks(l.e.ID, 1) {
		raw, err := encode(showTask(l.v, &l.e, &t))
		if err != nil {
			return err
		}
		if sent += len(raw); sent >= 1<<20 { // a client that goes on reading has time for all of it
			hurry(w)
			sent = 0
		}
		_, _ = out.Write(separator) // Flush tells of errors
		if _, err := out.Write(raw); err != nil {
			return err
		}
		separator = []byte{','}
	}
	_, _ = out.WriteString("]}")
	if err := out.Flush(); err != nil {
		return err
	}
	return end()
}
