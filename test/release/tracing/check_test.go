package tracing

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/pawlhq/pawl/internal/testwait"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// get returns an execution with its tasks.
func (c *cluster) get(id string) *apiv1.GetExecutionResponse {
	c.t.Helper()
	resp, err := c.client.Executions().Get(c.ctx, &apiv1.GetExecutionRequest{ExecutionId: id, Tasks: true})
	must(c.t, err)
	return resp
}

// list returns the ids of the executions that match a query.
func (c *cluster) list(query string) (ids []string) {
	c.t.Helper()
	req := &apiv1.ListExecutionsRequest{Query: query, Limit: 1000}
	for {
		page, err := c.client.Executions().List(c.ctx, req)
		must(c.t, err)
		for _, e := range page.Executions {
			ids = append(ids, e.Id)
		}
		if req.Cursor = page.Next; req.Cursor == "" {
			return ids
		}
	}
}

// traces indexes the received spans.
type traces struct {
	spans  map[spanKey]span
	copies int
	// bySubject has the spans of a kind for a task or an execution, under a key such as "task ID".
	bySubject map[string][]span
}

func index(received []span) (*traces, error) {
	x := &traces{spans: map[spanKey]span{}, bySubject: map[string][]span{}}
	for _, s := range received {
		if first, ok := x.spans[s.spanKey]; ok {
			if x.copies++; first.line != s.line {
				return nil, fmt.Errorf("two copies of a span differ:\n%s\n%s", first.line, s.line)
			}
			continue
		}
		x.spans[s.spanKey] = s
		subject := s.attribute(executionAttribute)
		switch s.kind() {
		case "task", "queue":
			subject = s.attribute(taskAttribute)
		case "user":
			subject = s.attribute("test.owner")
		}
		key := s.kind() + " " + subject
		x.bySubject[key] = append(x.bySubject[key], s)
	}
	return x, nil
}

// one returns the only span of a kind for a task or an execution.
func (x *traces) one(kind, id string) (span, error) {
	spans := x.bySubject[kind+" "+id]
	if len(spans) != 1 {
		return span{}, fmt.Errorf("got %d %s spans for %s, want 1", len(spans), kind, id)
	}
	return spans[0], nil
}

func (x *traces) named(name string) (spans []span) {
	for _, s := range x.spans {
		if s.Name == name {
			spans = append(spans, s)
		}
	}
	return spans
}

// awaitTraces waits until the receiver has the complete traces of all executions with a trace id. The cluster's
// records determine the expected spans. All executions must have ended, and all workers must have exported their spans.
func (c *cluster) awaitTraces() (x *traces, executions []*apiv1.GetExecutionResponse) {
	c.t.Helper()
	c.awaitExport()
	for _, id := range c.list("") {
		if e := c.get(id); e.Execution.TraceId != "" {
			executions = append(executions, e)
		}
	}
	testwait.NoError(c.t, "complete traces", func() (err error) {
		if x, err = index(c.receiver.received()); err != nil {
			return err
		}
		for _, e := range executions {
			if err := x.checkExecution(e); err != nil {
				return fmt.Errorf("execution %s of %s: %w", e.Execution.Id, e.Execution.Definition, err)
			}
		}
		return x.checkSpans()
	})
	return x, executions
}

func hasSpan(t *apiv1.Task) bool {
	return !slices.Contains([]string{"$function", "$value", "FORK", "FORK_JOIN", "JOIN"}, t.Kind)
}

func (x *traces) checkExecution(resp *apiv1.GetExecutionResponse) error {
	e := resp.Execution
	start, startErr := x.one("start", e.Id)
	end, endErr := x.one("execution", e.Id)
	if err := errors.Join(startErr, endErr); err != nil {
		return err
	}
	if start.TraceID != e.TraceId || e.TraceUrl != traceURL+e.TraceId || end.parent() != start.spanKey {
		return fmt.Errorf("got the trace %s with the link %q, and the spans\n%s\n%s", e.TraceId, e.TraceUrl, start.line, end.line)
	}
	for _, t := range resp.Tasks {
		if !hasSpan(t) {
			if spans := x.bySubject["task "+t.Id]; len(spans) > 0 {
				return fmt.Errorf("a task of kind %s has a span", t.Kind)
			}
			continue
		}
		s, err := x.one("task", t.Id)
		if err != nil {
			return fmt.Errorf("%s task %s: %w", t.Kind, t.Ref, err)
		}
		if s.parent() != start.spanKey || (s.Status.Code == statusError) != (t.Status == apiv1.Task_FAILED || t.Status == apiv1.Task_TIMED_OUT) {
			return fmt.Errorf("task %s is %s, and has the wrong parent or status: %s", t.Ref, t.Status, s.line)
		}
		if child, err := x.one("start", t.ChildId); t.ChildId != "" && (err != nil || child.parent() != start.spanKey) {
			return errors.Join(err, fmt.Errorf("the child %s is not below the start span", t.ChildId))
		}
		if queued := x.bySubject["queue "+t.Id]; len(queued) > 1 || len(queued) == 1 && queued[0].parent() != start.spanKey {
			return fmt.Errorf("task %s has the queue spans %v, want at most one below the start span", t.Ref, queued)
		}
	}
	return nil
}

// checkSpans checks that each span has its parent and no private data, and that the span of a worker is below
// the span of its own task or execution.
func (x *traces) checkSpans() error {
	for _, s := range x.spans {
		parent, found := x.spans[s.parent()]
		owner := s.attribute("test.owner")
		switch {
		case strings.Contains(s.line, "private"):
			return fmt.Errorf("a span contains a payload or a reason: %s", s.line)
		case !found && s.ParentSpanID != "" && s.parent() != externalCaller:
			return fmt.Errorf("the parent of a span is missing: %s", s.line)
		case s.Name == "user step" && (parent.kind() != "task" || parent.attribute(taskAttribute) != owner),
			s.Name == "user body" && (parent.kind() != "start" || parent.attribute(executionAttribute) != owner):
			return fmt.Errorf("a worker's span has the wrong parent:\n%s\n%s", s.line, parent.line)
		}
	}
	return nil
}

// checkWorkerSpans checks that each attempt of the programs' steps has one span of the worker, and that each function has
// one span for each point of its body. It applies only if no attempt or lease was lost.
func (x *traces) checkWorkerSpans(executions []*apiv1.GetExecutionResponse) error {
	for _, resp := range executions {
		for _, t := range resp.Tasks {
			if strings.HasSuffix(t.Name, "_work") || strings.HasSuffix(t.Name, "_flaky") {
				if _, err := x.one("user", t.Id); err != nil {
					return fmt.Errorf("step %s: %w", t.Name, err)
				}
			}
		}
		if e := resp.Execution; e.Function {
			var points []string
			for _, s := range x.bySubject["user "+e.Id] {
				points = append(points, s.attribute("test.point"))
			}
			slices.Sort(points)
			want := "0123456"
			if strings.HasSuffix(e.Definition, "_child") {
				want = "01"
			}
			if got := strings.Join(points, ""); got != want {
				return fmt.Errorf("function %s exported the points %q, want %q", e.Definition, got, want)
			}
		}
	}
	return nil
}

// checkCallers checks that the starts and signals of the programs are connected to their executions.
func (x *traces) checkCallers() error {
	caused := map[spanKey]int{}
	for _, s := range x.spans {
		if s.kind() == "start" {
			caused[s.parent()]++
		}
		for _, link := range s.Links {
			caused[link]++
		}
	}
	for _, name := range []string{"user start", "user run", "user signal"} {
		callers := x.named(name)
		if len(callers) != len(prefixes) {
			return fmt.Errorf("got %d spans %q, want %d", len(callers), name, len(prefixes))
		}
		for _, s := range callers {
			if caused[s.spanKey] != 1 {
				return fmt.Errorf("got %d spans that refer to this span, want 1: %s", caused[s.spanKey], s.line)
			}
		}
	}
	return nil
}
