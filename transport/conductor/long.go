package conductor

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"iter"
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

// send writes the workflow as a response.
func (l long) send(w http.ResponseWriter, asked *http.Request) error {
	w.Header().Set("Content-Type", "application/json")
	to, end := packing(w, asked)
	if err := l.write(&deadlineWriter{to: to, response: w}); err != nil {
		return err
	}
	return end()
}

// write writes the workflow without its tasks, and then each task. The tasks are its last member.
func (l long) write(w io.Writer) (err error) {
	defer fsm.CatchLost(&err)
	head, err := encode(showWorkflow(l.v, &l.e, false))
	if err != nil {
		return err
	}
	out := bufio.NewWriterSize(w, min(64<<10, 1<<10*(1+l.e.Tasks))) // every later write repeats an error
	_, _ = out.Write(bytes.TrimSuffix(head, []byte("]}")))
	separator := ""
	for t, members := range l.v.StreamTasks(l.e.ID) {
		_, _ = out.WriteString(separator)
		if err := writeTask(out, showTask(l.v, &l.e, &t), members); err != nil {
			return err
		}
		separator = ","
	}
	_, _ = out.WriteString("]}")
	return out.Flush()
}

// writeTask writes a task. Unless members is nil, the task has an empty output, which members fills.
func writeTask(out *bufio.Writer, t Task, members iter.Seq[[]byte]) error {
	raw, err := encode(t)
	if err == nil && members != nil {
		// The input may contain the name of the output, so a second encoding finds its position.
		t.OutputData = Payload("[]")
		other, err := encode(t)
		if err != nil {
			return err
		}
		at := 0
		for raw[at] == other[at] {
			at++
		}
		_, _ = out.Write(raw[:at+1])
		if err := writeMembers(out, members); err != nil {
			return err
		}
		raw = raw[at+1:]
	}
	_, failed := out.Write(raw)
	return errors.Join(err, failed)
}

func writeMembers(out *bufio.Writer, members iter.Seq[[]byte]) error {
	separator := ""
	for object := range members {
		object, err := encode(Payload(object))
		if err != nil {
			return err
		}
		_, _ = out.WriteString(separator)
		if _, err := out.Write(object[1 : len(object)-1]); err != nil {
			return err
		}
		separator = ","
	}
	return nil
}

// deadlineWriter extends the deadline of a response after each MiB, so a client that keeps reading gets all of it.
type deadlineWriter struct {
	to       io.Writer
	response http.ResponseWriter
	sent     int // since the deadline was set
}

func (w *deadlineWriter) Write(b []byte) (int, error) {
	if w.sent += len(b); w.sent >= 1<<20 {
		hurry(w.response)
		w.sent = 0
	}
	return w.to.Write(b)
}
