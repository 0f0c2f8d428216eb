package conductor

import (
	"bytes"
	"encoding/json"
	"strconv"

	"github.com/pawlhq/pawl/fsm"
)

// Conductor's clients page by adding size to start, so a page must contain all of its rows. A large page
// therefore omits payloads instead of rows.
const (
	// pageBytes is the size up to which a page includes every payload.
	pageBytes = 16 << 20
	// smallPayload is the size up to which a payload is never omitted.
	smallPayload = 1 << 10
	// maxPageBytes bounds a page whose large payloads have been omitted.
	maxPageBytes = 64 << 20
)

// rows encodes a list row by row, so that a read holds the payloads of only one row at a time.
type rows struct {
	a     *API
	c     *call
	past  fsm.Past // nil when no row is archived
	out   []byte
	begun bool // a row has been added
}

// newList begins a JSON array.
func (a *API) newList(c *call) *rows { return &rows{a: a, c: c, out: []byte("[")} }

// newPage begins a SearchResult.
func (a *API) newPage(c *call, totalHits int) *rows {
	return &rows{a: a, c: c, out: []byte(`{"totalHits":` + strconv.Itoa(totalHits) + `,"results":[`)}
}

// end returns the answer with its closing brackets.
func (r *rows) end(brackets string) json.RawMessage { return append(r.out, brackets...) }

// reserve reserves memory for the page so far and for the next row.
func (r *rows) reserve(rowBytes int) error {
	if err := r.c.r.Context().Err(); err != nil {
		return err
	}
	return r.a.deps.Views.Reserve(r.c.ctx, len(r.out)+rowBytes)
}

// add appends a row.
func (r *rows) add(row any) error {
	raw, err := encode(row)
	if err != nil {
		return err
	}
	if r.begun && len(r.out)+len(raw) > maxPageBytes {
		return badRequest("The response would exceed " + strconv.Itoa(maxPageBytes>>20) + " MiB: request fewer results, or leave out tasks")
	}
	if err := r.reserve(len(raw)); err != nil {
		return err
	}
	r.separate()
	r.out, r.begun = append(r.out, raw...), true
	return nil
}

// separate appends a comma unless the list or object is empty.
func (r *rows) separate() {
	if last := r.out[len(r.out)-1]; last != '[' && last != '{' {
		r.out = append(r.out, ',')
	}
}

// fit replaces the large payloads of a row by a marker, unless they fit into the page. The first row is
// always complete. It reports whether the row fits.
func (r *rows) fit(otherBytes int, payloads ...*[]byte) bool {
	n := len(r.out) + otherBytes
	for _, p := range payloads {
		n += len(*p)
	}
	if n <= pageBytes || !r.begun {
		return true
	}
	for _, p := range payloads {
		*p = omitted(*p)
	}
	return false
}

// omitted returns the marker that replaces a large payload, or a small payload itself.
func omitted(payload []byte) []byte {
	if len(payload) <= smallPayload {
		return payload
	}
	return []byte(`{"_omittedBytes":` + strconv.Itoa(len(payload)) + `}`)
}

// ifSmall returns a definition for a row that does not fit: nil if it is large.
func ifSmall(definition Payload) Payload {
	if len(definition) > smallPayload {
		return nil
	}
	return definition
}

// workflowShape is the form of an execution in a list.
type workflowShape uint8

const (
	asSummary workflowShape = iota
	asWorkflow
	asWorkflowWithTasks
)

// addWorkflows appends the executions of a page that was searched without payloads.
func (r *rows) addWorkflows(page *fsm.Page, shape workflowShape) error {
	for i := range page.Items {
		id := page.Items[i].ID
		v, err := page.View.With(id, r.past)
		if err == nil {
			err = r.reserve(v.ExecutionSize(id, false))
		}
		if err != nil {
			return err
		}
		if e, ok := v.Execution(id); ok { // unless it has expired since
			if err := r.addWorkflow(v, &e, shape); err != nil {
				return err
			}
		}
	}
	return nil
}

func (r *rows) addWorkflow(v fsm.View, e *fsm.ExecutionInfo, shape workflowShape) error {
	if shape == asSummary {
		in, out := len(e.Input), len(e.Output)
		r.fit(0, &e.Input, &e.Output)
		s := Summarize(e)
		if in != len(e.Input) {
			s.InputSize = in
		}
		if out != len(e.Output) {
			s.OutputSize = out
		}
		return r.add(s)
	}
	fits := r.fit(len(e.Source), &e.Input, &e.Output, &e.Variables)
	w := showWorkflow(v, e, false)
	if !fits {
		w.WorkflowDefinition = ifSmall(w.WorkflowDefinition)
	}
	if err := r.add(w); err != nil || shape != asWorkflowWithTasks {
		return err
	}
	r.out = bytes.TrimSuffix(r.out, []byte("]}")) // tasks are the last member
	if err := r.reserve(min(v.ExecutionSize(e.ID, true), maxTaskBytes)); err != nil {
		return err
	}
	for t := range v.Tasks(e.ID, 1) {
		if err := r.addTask(v, e, &t); err != nil {
			return err
		}
	}
	r.out = append(r.out, "]}"...)
	return nil
}

// maxTaskBytes is the size of the largest task: an input and an output.
const maxTaskBytes = 2 * fsm.MaxPayload

// taskShape appends a task to a list in one of its forms.
type taskShape func(*rows, fsm.View, *fsm.ExecutionInfo, *fsm.TaskInfo) error

// addTasks appends the tasks of a page that was searched without payloads.
func (r *rows) addTasks(page *fsm.TaskPage, add taskShape) (err error) {
	var v fsm.View
	var e fsm.ExecutionInfo
	for i := range page.Items {
		hit := &page.Items[i]
		if e.ID != hit.ID.Exec { // the tasks of one execution are usually adjacent
			if v, err = page.View.With(hit.ID.Exec, r.past); err != nil {
				return err
			}
			e = fsm.ExecutionInfo{ID: hit.ID.Exec, Definition: hit.Definition, Correlation: hit.Correlation, Priority: hit.Priority}
		}
		if err := r.reserve(v.TaskSize(hit.ID)); err != nil {
			return err
		}
		if t, ok := v.Task(hit.ID); ok {
			if err := add(r, v, &e, &t); err != nil {
				return err
			}
		}
	}
	return nil
}

func (r *rows) addTask(v fsm.View, e *fsm.ExecutionInfo, t *fsm.TaskInfo) error {
	shown := showTask(v, e, t)
	if !r.fit(len(shown.WorkflowTask)+len(shown.TaskDefinition), (*[]byte)(&shown.InputData), (*[]byte)(&shown.OutputData)) {
		shown.WorkflowTask, shown.TaskDefinition = ifSmall(shown.WorkflowTask), ifSmall(shown.TaskDefinition)
	}
	return r.add(shown)
}

func (r *rows) addTaskSummary(_ fsm.View, e *fsm.ExecutionInfo, t *fsm.TaskInfo) error {
	r.fit(0, &t.Input, &t.Output)
	return r.add(SummarizeTask(e, t))
}
