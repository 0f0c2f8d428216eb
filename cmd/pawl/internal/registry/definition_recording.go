package registry

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/cmd/pawl/internal/work"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/internal/recording"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// maxRecordingBytes limits the file that a test reads. Its mocks must also fit in one request.
const maxRecordingBytes = 256 << 20

// evaluatedTypes are the task types that a test runs itself, because they are the logic of the definition.
var evaluatedTypes = []string{
	"SWITCH", "DECISION", "FORK_JOIN", "FORK_JOIN_DYNAMIC", "JOIN", "EXCLUSIVE_JOIN", "DO_WHILE", "SUB_WORKFLOW", "START_WORKFLOW",
	"SET_VARIABLE", "TERMINATE", "NOOP", "INLINE", "LAMBDA", "JSON_JQ_TRANSFORM", "TERMINATE_WORKFLOW", "UPDATE_TASK",
}

// mockedStatuses maps the status of a recorded attempt to that of its mock. Other attempts have no result.
var mockedStatuses = map[string]apiv1.Task_Status{
	"COMPLETED": apiv1.Task_COMPLETED, "SKIPPED": apiv1.Task_COMPLETED, "FAILED": apiv1.Task_FAILED, "TIMED_OUT": apiv1.Task_FAILED,
	"FAILED_WITH_TERMINAL_ERROR": apiv1.Task_FAILED_WITH_TERMINAL_ERROR, "COMPLETED_WITH_ERRORS": apiv1.Task_FAILED_WITH_TERMINAL_ERROR,
}

// recordedTest adds a recording to the request of a definition test.
type recordedTest struct {
	req      *apiv1.TestDefinitionRequest
	docs     []Document
	children map[string]*recording.File // by id; nil once a child has been added
	warnings []string
}

// useRecording adds the input, the results and the child definitions of a recording to req. The flags and the files take precedence.
func useRecording(cmd *cobra.Command, file string, docs []Document, req *apiv1.TestDefinitionRequest) (*recording.File, error) {
	text, err := cli.ReadText(cmd, file, maxRecordingBytes)
	if err != nil {
		return nil, cli.Usagef("recording: %w", err)
	}
	r, err := recording.Parse(text)
	if err == nil && r.Execution.Function {
		err = errors.New("is the recording of a function; replay it with the function's SDK")
	}
	if err != nil {
		return nil, cli.Usagef("recording: %w", &cli.ContentError{File: cli.FileTitle(file), Cause: err})
	}
	if !cmd.Flags().Changed("input") {
		req.Start.Input = string(r.Execution.Input)
	}
	t := recordedTest{req: req, docs: docs, children: map[string]*recording.File{}}
	for i := range r.Children {
		t.children[r.Children[i].Execution.ID] = &r.Children[i]
	}
	mocks := emptyMocks()
	t.add(mocks, r)
	overrideMocks(mocks, req.Mocks)
	req.Mocks = mocks
	for _, warning := range t.warnings {
		fmt.Fprintln(cmd.ErrOrStderr(), "warning:", warning)
	}
	return r, nil
}

func emptyMocks() *apiv1.TestMocks {
	return &apiv1.TestMocks{Tasks: map[string]*apiv1.TestAttempts{}, Children: map[string]*apiv1.TestMocks{}}
}

// add appends the results of one execution to mocks.
func (t *recordedTest) add(mocks *apiv1.TestMocks, r *recording.File) {
	x := &r.Execution
	if len(r.Masked) > 0 {
		t.warn("the recording of %s has masked values, such as %s; the test uses them as they appear in the file",
			x.Name, strings.TrimSpace(r.Masked[0].Ref+" "+r.Masked[0].Path))
	}
	if x.Function { // a test has no code, so it mocks the function as a whole
		switch x.Status {
		case "COMPLETED":
			appendMock(mocks, def.FunctionRef, apiv1.Task_COMPLETED, x.Output, "")
		case "FAILED", "TIMED_OUT":
			appendMock(mocks, def.FunctionRef, apiv1.Task_FAILED_WITH_TERMINAL_ERROR, x.Output, x.Reason)
		}
		return
	}
	for _, i := range r.Interventions {
		if i.Verb != "signal" && i.Verb != "update" { // these are results of tasks
			t.warn("the test does not repeat the operation %s on %s", i.Verb, x.Name)
		}
	}
	for i := range r.Attempts {
		a := &r.Attempts[i]
		if status, ended := mockedStatuses[a.Status]; a.Child != "" {
			t.addChild(mocks, a)
		} else if ended && !slices.Contains(evaluatedTypes, a.Type) {
			if appendMock(mocks, a.Ref, status, a.Output, a.Reason); a.Status == "TIMED_OUT" {
				t.warn("the test treats the timeout of %s as a failure", a.Step)
			}
		}
	}
}

func (t *recordedTest) addChild(mocks *apiv1.TestMocks, a *recording.Attempt) {
	child, recorded := t.children[a.Child]
	if !recorded {
		t.warn("the recording lacks the child execution of %s; record it with --children", a.Step)
	}
	if child == nil {
		return
	}
	t.children[a.Child] = nil
	inFiles := slices.ContainsFunc(t.docs, func(d Document) bool { return d.Shape == def.ShapeWorkflow && d.Name == child.Execution.Name })
	if source := string(child.Definition); !inFiles && child.Execution.Name != t.req.Start.Name && !slices.Contains(t.req.Sources, source) {
		t.req.Sources = append(t.req.Sources, source)
	}
	if mocks.Children[a.Ref] == nil {
		mocks.Children[a.Ref] = emptyMocks()
	}
	t.add(mocks.Children[a.Ref], child)
}

func (t *recordedTest) warn(format string, args ...any) {
	if text := fmt.Sprintf(format, args...); !slices.Contains(t.warnings, text) {
		t.warnings = append(t.warnings, text)
	}
}

func appendMock(mocks *apiv1.TestMocks, ref string, status apiv1.Task_Status, output []byte, reason string) {
	attempts := append(mocks.Tasks[ref].GetAttempts(), &apiv1.TestAttempt{Status: status, Output: string(output), Reason: reason})
	mocks.Tasks[ref] = &apiv1.TestAttempts{Attempts: attempts}
}

// overrideMocks replaces recorded results with explicit ones. A name without a suffix applies to all iterations of its step.
func overrideMocks(recorded, explicit *apiv1.TestMocks) {
	covers := func(name, ref string) bool {
		iteration, found := strings.CutPrefix(ref, name+"__")
		return ref == name || found && strings.Trim(iteration, "_0123456789") == ""
	}
	for name := range explicit.GetTasks() {
		maps.DeleteFunc(recorded.Tasks, func(ref string, _ *apiv1.TestAttempts) bool { return covers(name, ref) })
	}
	maps.Copy(recorded.Tasks, explicit.GetTasks())
	for _, name := range slices.Sorted(maps.Keys(explicit.GetChildren())) {
		if recorded.Children[name] == nil {
			recorded.Children[name] = emptyMocks()
		}
		for ref, child := range recorded.Children {
			if covers(name, ref) {
				overrideMocks(child, explicit.Children[name])
			}
		}
	}
}

// compareWithRecording describes how the outcome of a test relates to the recorded outcome.
func compareWithRecording(recorded *recording.Execution, tested *apiv1.Execution) string {
	canonical := func(output string) string { return string(expr.AppendAlike(nil, []byte(cmp.Or(output, "{}")))) }
	switch {
	case recorded.Status != tested.Status.String():
		return "The status differs from the recording, which is " + recorded.Status + "."
	case canonical(string(recorded.Output)) != canonical(tested.Output):
		return "The output differs from the recording, which has " + cli.CutLine(string(recorded.Output), work.MaxCause)
	}
	return "The status and the output match the recording."
}
