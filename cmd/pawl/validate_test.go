package main

import (
	"encoding/json"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/cmd/pawl/internal/registry"
	"github.com/pawlhq/pawl/jepsen/seed"
)

func TestValidateTellsFilesByTheirShapeAndCountsThem(t *testing.T) {
	t.Parallel()
	s := shell{t: t}
	noop := `{"name":"n","taskReferenceName":"n","type":"NOOP"}`
	good := []string{
		write(t, "w.json", `{"name":"w","tasks":[`+noop+`]}`),
		write(t, "w.yaml", "name: w\ntasks:\n  - name: n\n    taskReferenceName: n\n    type: NOOP\n"),
		write(t, "types.yaml", "- name: a\n- name: b\n  retryCount: 2\n"),
		write(t, "h.json", `{"name":"h","event":"conductor:e","actions":[{"action":"start_workflow","start_workflow":{"name":"w"}}]}`),
		write(t, "s.yaml", "name: s\ncronExpression: 0 0 9 * * MON-FRI\nstartWorkflowRequest: {name: w}\n"),
		write(t, "start.json", `{"name":"w","input":{},"workflowDef":{"name":"w","tasks":[`+noop+`]}}`),
	}
	bad := []string{
		write(t, "bad.json", `{"name":"w","tasks":[`+noop+`,`+noop+`]}`),
		write(t, "list.json", `[{"name":"a"},{"name":"b","retryCount":-1}]`),
		write(t, "bad.yaml", "name: w\nname: v\n"),
		write(t, "start.yaml", "name: w\nworkflowDef:\n  name: w\n  tasks: []\n"),
		write(t, "empty.json", "[]"),
		write(t, "odd.json", `{"hello":1}`),
	}
	r := s.want(cli.ExitFailed, append([]string{"definition", "validate", "-o", "json"}, append(good, bad...)...)...)
	var got struct {
		Accepted, Rejected int
		Files              []struct {
			File     string
			OK       bool
			Problems []struct{ Path, Message string }
		}
	}
	if err := json.Unmarshal([]byte(r.out), &got); err != nil {
		t.Fatalf("%v: %s", err, r.out)
	}
	if got.Accepted != len(good) || got.Rejected != len(bad) || len(got.Files) != len(good)+len(bad) {
		t.Fatalf("got %d accepted, %d rejected of %d files: %s", got.Accepted, got.Rejected, len(got.Files), r.out)
	}
	for i := range good {
		if f := got.Files[i]; !f.OK || len(f.Problems) != 0 || f.Problems == nil {
			t.Errorf("%s: got %+v, want it valid with an empty list of problems", filepath.Base(f.File), f)
		}
	}
	for i, want := range []string{
		"tasks[1].taskReferenceName \"n\" is already used by another step",
		"[1].retryCount is -1; it must be at least 0",
		` line 2: duplicate key "name"`,
		"workflowDef.tasks must contain at least one step",
		" the list is empty",
		" the document must be a workflow definition",
	} {
		f := got.Files[len(good)+i]
		if f.OK || len(f.Problems) == 0 || !strings.HasPrefix(f.Problems[0].Path+" "+f.Problems[0].Message, want) {
			t.Errorf("%s: got %+v, want %q", filepath.Base(f.File), f, want)
		}
	}
	lines := strings.Split(s.want(0, append([]string{"definition", "validate"}, good...)...).out, "\n")
	for i, kind := range []string{"workflow definition", "workflow definition", "list of task definitions", "event handler", "schedule", "start request"} {
		if !strings.Contains(lines[i+1], "  "+kind+"  ") {
			t.Errorf("got %q, want a %s", lines[i+1], kind)
		}
	}
}

func TestValidatePrintsOneObject(t *testing.T) {
	t.Parallel()
	s := shell{t: t}
	good, bad := write(t, "good.json", `{"name":"a"}`), write(t, "bad.json", `{"name":"b","retryCount":-1}`)
	want := `{"accepted":1,"rejected":1,"files":[{"file":"` + good + `","ok":true,"problems":[]},` +
		`{"file":"` + bad + `","ok":false,"problems":[{"path":"retryCount","message":"is -1; it must be at least 0"}]}]}` + "\n"
	if got := s.want(cli.ExitFailed, "definition", "validate", "-o", "json", good, bad).out; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestValidateParsesScriptsWithTheirEngines(t *testing.T) {
	t.Parallel()
	s := shell{t: t}
	step := func(ref, typ, more string) string {
		return `{"name":"` + ref + `","taskReferenceName":"` + ref + `","type":"` + typ + `",` + more + `}`
	}
	flow := `{"name":"w","tasks":[` +
		step("s", "SWITCH", `"evaluatorType":"javascript","expression":"x => ","decisionCases":{"a":[]}`) + "," +
		step("i", "INLINE", `"retryCount":-1,"inputParameters":{"expression":"(function(){ return [1,2].map(x => x) })()"}`) + "," +
		step("l", "LAMBDA", `"inputParameters":{"scriptExpression":"var a b"}`) + "," +
		step("q", "JSON_JQ_TRANSFORM", `"inputParameters":{"queryExpression":".a |"}`) + `]}`
	bad := write(t, "bad.json", flow)
	listed := write(t, "list.yaml", "- name: a\n- name: h\n  event: e\n  condition: 'x =>'\n  actions: [{action: start_workflow, start_workflow: {name: w}}]\n")
	good := write(t, "good.json", `{"name":"w","tasks":[`+step("l", "LAMBDA", `"inputParameters":{"scriptExpression":"return [1].map(x => x)"}`)+`]}`)
	r := s.want(cli.ExitFailed, "definition", "validate", "-o", "json", bad, listed, good)
	var got registry.ValidationResult
	if err := json.Unmarshal([]byte(r.out), &got); err != nil || got.Accepted != 1 || got.Rejected != 2 || !got.Files[2].OK {
		t.Fatalf("%v: %s", err, r.out)
	}
	for i, want := range [][]string{
		{"tasks[1].retryCount must be", "tasks[0].expression invalid expression: SyntaxError", "tasks[2].inputParameters.scriptExpression invalid expression: SyntaxError",
			"tasks[3].inputParameters.queryExpression invalid expression: "},
		{"[1].condition invalid expression: SyntaxError"},
	} {
		if found := got.Files[i].Problems; len(found) != len(want) {
			t.Errorf("%s: got %+v, want %q", got.Files[i].File, found, want)
		} else {
			for j, w := range want {
				if line := found[j].Path + " " + found[j].Message; !strings.HasPrefix(line, w) {
					t.Errorf("%s: got %q, want %q", got.Files[i].File, line, w)
				}
			}
		}
	}
	if r := s.want(cli.ExitRefused, "definition", "apply", bad); !strings.Contains(r.errs, "nothing was registered") {
		t.Errorf("got %s", r.errs) // without a server: nothing was sent
	}
}

func TestApplyTakesYAML(t *testing.T) {
	t.Parallel()
	_, addrs := startDev(t, "--nodes", "1")
	s := shell{t, []string{"PAWL_ADDR=" + strings.Join(addrs, ","), "PAWL_OUTPUT=json"}}
	s.want(0, "definition", "apply", write(t, "w.yaml", "name: w\ntasks:\n  - {name: n, taskReferenceName: n, type: NOOP}\n---\nname: a\nretryCount: 0\n"))
	r := s.want(0, "execution", "start", "w", "--wait")
	if !strings.Contains(r.out, "COMPLETED") {
		t.Errorf("got %s", r.out)
	}
	// A task type of the same file may bring what a step leaves to it.
	s.want(0, "definition", "apply", write(t, "h.yaml", "- {name: h, tasks: [{name: call, taskReferenceName: c, type: HTTP}]}\n"+
		"- {name: call, inputTemplate: {uri: 'http://localhost'}}\n"))
}

func TestValidateSaysWhatWasMeant(t *testing.T) {
	seed.SkipIfShort(t)
	t.Parallel()
	s := shell{t: t}
	for typ, want := range map[string]string{
		"wait": "WAIT", "SWTCH": "SWITCH", "SIMPLE.": "SIMPLE", "Fork-Join": "FORK_JOIN", "subWorkflow": "SUB_WORKFLOW", "HTTPS": "HTTP",
		"LLM_CHAT_COMPLET": "LLM_CHAT_COMPLETE",
	} {
		file := write(t, "w.json", `{"name":"w","tasks":[{"name":"n","taskReferenceName":"n","type":"`+typ+`"}]}`)
		if out := s.want(cli.ExitFailed, "definition", "validate", file).out; !strings.Contains(out, "tasks[0].type: found "+strconv.Quote(typ)) || !strings.Contains(out, "did you mean "+want+"?") {
			t.Errorf("%s: %s", typ, out)
		}
		s.want(0, "definition", "validate", file, write(t, "n.json", `{"name":"n"}`))
	}
	own := write(t, "own.json", `{"name":"w","tasks":[{"name":"n","taskReferenceName":"n","type":"CHARGE_CARD"}]}`)
	s.want(0, "definition", "validate", own)
	long := write(t, "long.json", `{"name":"w","tasks":[{"name":"`+strings.Repeat("n", 600)+`","taskReferenceName":"n"}]}`)
	if out := s.want(cli.ExitFailed, "definition", "validate", long).out; !strings.Contains(out, "tasks[0].name: has 600 bytes; workers can only poll for names of at most 511") {
		t.Errorf("a name that is too long: %s", out)
	}
	idle := write(t, "idle.json", `{"name":"w","tasks":[{"name":"mail","taskReferenceName":"n","retryCount":3,"retryDelaySeconds":5,"timeoutSeconds":9}]}`)
	if got := s.want(0, "definition", "validate", idle).errs; !strings.Contains(got, "tasks[0].retryDelaySeconds: has no effect in a step") || !strings.Contains(got, "timeoutSeconds") || strings.Contains(got, "retryCount") {
		t.Errorf("settings of a task type in a step: %s", got)
	}
}
