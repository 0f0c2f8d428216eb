package main

import (
	"regexp"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/jepsen/seed"
)

// everything is a document of each kind, with those first that need others.
const everything = `
- {name: nightly, cronExpression: 0 0 2 * * *, startWorkflowRequest: {name: order}}
- {name: orders, event: 'shop:orders', active: true, actions: [{action: start_workflow, start_workflow: {name: order}}]}
- {name: order, tasks: [{name: call, taskReferenceName: c, type: HTTP}]}
- {name: call, inputTemplate: {uri: 'http://localhost'}}
- {name: hook, type: webhook, configuration: {url: 'https://example.com'}}
- {name: order_in, version: 3, type: JSON, data: {type: object}}
`

func TestApplyRegistersEachKindBeforeWhatNeedsIt(t *testing.T) {
	seed.SkipIfShort(t)
	t.Parallel()
	_, addrs := startDev(t, "--nodes", "1")
	s := shell{t, []string{"PAWL_ADDR=" + strings.Join(addrs, ",")}}
	out := s.want(0, "definition", "apply", write(t, "all.yaml", everything)).out
	var order []string
	for _, line := range strings.Split(strings.TrimSpace(out), "\n")[1:] {
		order = append(order, strings.Join(strings.Fields(line)[:3], " "))
	}
	want := "SCHEMA order_in 3, INTEGRATION hook -, TASK_TYPE call -, WORKFLOW order 1, EVENT_HANDLER orders -, SCHEDULE nightly -"
	if got := strings.Join(order, ", "); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	s.want(0, "schedule", "get", "nightly")
	s.want(0, "handler", "get", "orders")
	s.want(0, "schema", "get", "order_in", "--version", "3")
	late := write(t, "late.json", `{"name":"late","version":1,"enforceSchema":true,"inputSchema":{"name":"nobodys","version":1,"type":"JSON"},"tasks":[{"name":"s","taskReferenceName":"s","type":"NOOP"}]}`)
	if got := s.want(0, "definition", "apply", late).errs; !strings.Contains(got, "nobodys") || !strings.Contains(got, "is not registered") {
		t.Errorf("got %q, want a warning of the schema", got)
	}

	// What is wrong with one document keeps all from being registered.
	another := "- {name: weekly, cronExpression: '@weekly', startWorkflowRequest: {name: order}}\n"
	for name, x := range map[string]struct{ document, says string }{
		"a start request":   {"- {name: order, input: {}}", "start the execution with pawl execution start"},
		"a taken schema":    {"- {name: order_in, version: 3, type: JSON, data: {}}", "increase the version or use --overwrite"},
		"a name of 300":     {"- {name: " + strings.Repeat("x", 300) + ", event: e, actions: [{action: fail_task, fail_task: {taskId: t}}]}", "has 300 bytes; at most 255 are allowed"},
		"the same schedule": {another, "schedule weekly is also in"},
	} {
		if r := s.want(cli.ExitRefused, "definition", "apply", write(t, "bad.yaml", another+x.document)); !strings.Contains(r.errs, x.says) {
			t.Errorf("%s: got %s, want %q", name, r.errs, x.says)
		}
	}
	s.want(cli.ExitNotFound, "schedule", "get", "weekly")
	s.want(0, "definition", "apply", "--overwrite", write(t, "schema.yaml", "name: order_in\nversion: 3\ntype: JSON\ndata: {}\n"))

	// The name of an event may be too long for the machine, which only it knows: what is
	// before it stays.
	handler := func(name, event string) string {
		return "- {name: " + name + ", event: " + event + ", actions: [{action: fail_task, fail_task: {taskId: t}}]}\n"
	}
	r := s.want(cli.ExitFailed, "definition", "apply", write(t, "long.yaml", another+handler("a", "e")+handler("b", strings.Repeat("x", 300))))
	if !regexp.MustCompile(`EVENT_HANDLER +a +-`).MatchString(r.out) || strings.Contains(r.out, "weekly") ||
		!strings.Contains(r.errs, "event handler b: event: has 300") || !strings.Contains(r.errs, "; 1 of 3 documents were registered before it, and none after it") {
		t.Errorf("got %s%s, want to know what was registered", r.out, r.errs)
	}
}
