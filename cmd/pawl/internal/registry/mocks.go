package registry

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/fsm/def"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// mocked is what one attempt of a task comes to. It is written as Conductor does, or shorter:
// an object without any of its names is the output.
type mocked struct {
	Status        string          `json:"status"`
	Output        json.RawMessage `json:"output"`
	OutputData    json.RawMessage `json:"outputData"`
	Reason        string          `json:"reason"`
	FullReason    string          `json:"reasonForIncompletion"`
	QueueWaitTime int64           `json:"queueWaitTime"`
	ExecutionTime int64           `json:"executionTime"`
}

// mockedNames are the members of a mocked result.
var mockedNames = []string{"status", "output", "outputData", "reason", "reasonForIncompletion", "queueWaitTime", "executionTime"}

// readMocks reads the file of mocks. Whatever is wrong is told with the file and the task.
func readMocks(cmd *cobra.Command, file string) (*apiv1.TestMocks, error) {
	raw, err := cli.ReadDocument(cmd, file)
	if err != nil {
		return nil, cli.Usagef("mocks: %w", err)
	}
	mocks, err := mocksOf("", json.RawMessage(raw))
	if err != nil {
		return nil, cli.Usagef("mocks: %w", &cli.ContentError{File: cli.FileTitle(file), Cause: err})
	}
	return mocks, nil
}

// mocksOf reads mocks by reference name, or those with the mocks of children beside them.
func mocksOf(at string, raw json.RawMessage) (*apiv1.TestMocks, error) {
	var tasks, children map[string]json.RawMessage
	if err := json.Unmarshal(raw, &tasks); err != nil || tasks == nil {
		return nil, fmt.Errorf("%swant an object that maps reference names to task outputs, found %s", at, kindOfJSON(raw))
	}
	ofTasks, hasTasks := tasks["taskRefToMockOutput"]
	ofChildren, hasChildren := tasks["subWorkflowTestRequest"]
	if hasTasks || hasChildren {
		for _, part := range []struct {
			name string
			raw  json.RawMessage
			into *map[string]json.RawMessage
		}{{"taskRefToMockOutput", ofTasks, &tasks}, {"subWorkflowTestRequest", ofChildren, &children}} {
			*part.into = nil
			if part.raw != nil && json.Unmarshal(part.raw, part.into) != nil {
				return nil, fmt.Errorf("%s%s: want an object by reference name, found %s", at, part.name, kindOfJSON(part.raw))
			}
		}
	}
	out := &apiv1.TestMocks{Tasks: map[string]*apiv1.TestAttempts{}, Children: map[string]*apiv1.TestMocks{}}
	for _, ref := range slices.Sorted(maps.Keys(tasks)) {
		attempts, err := attemptsOf(tasks[ref])
		if err != nil {
			return nil, fmt.Errorf("%s%s%w", at, ref, err)
		}
		out.Tasks[ref] = attempts
	}
	for _, ref := range slices.Sorted(maps.Keys(children)) {
		child, err := mocksOf(at+ref+": ", children[ref])
		if err != nil {
			return nil, err
		}
		out.Children[ref] = child
	}
	return out, nil
}

// attemptsOf reads a list of results, or one. Its errors begin behind the name of the task.
func attemptsOf(raw json.RawMessage) (*apiv1.TestAttempts, error) {
	var list []json.RawMessage
	isList := json.Unmarshal(raw, &list) == nil && list != nil
	if !isList {
		list = []json.RawMessage{raw}
	}
	out := &apiv1.TestAttempts{}
	for i, one := range list {
		attempt, err := attemptOf(one)
		if err != nil && isList {
			return nil, fmt.Errorf("[%d]: %w", i, err)
		}
		if err != nil {
			return nil, fmt.Errorf(": %w", err)
		}
		out.Attempts = append(out.Attempts, attempt)
	}
	return out, nil
}

func attemptOf(raw json.RawMessage) (*apiv1.TestAttempt, error) {
	var members map[string]json.RawMessage
	if err := json.Unmarshal(raw, &members); err != nil || members == nil {
		return nil, fmt.Errorf("want an object with the task's output, found %s", kindOfJSON(raw))
	}
	var other []string
	for name := range members {
		if !slices.Contains(mockedNames, name) {
			other = append(other, name)
		}
	}
	if len(other) == len(members) { // none of them: it is the output
		return &apiv1.TestAttempt{Output: string(raw)}, nil
	}
	slices.Sort(other)
	var m mocked
	err := json.Unmarshal(raw, &m)
	status, known := apiv1.Task_Status_value[m.Status]
	if len(other) > 0 || err != nil || m.Status != "" && !known {
		what := "it has " + strings.Join(other, " and ") + " in addition to the fields of a result"
		switch {
		case err != nil:
			what = strings.TrimPrefix(err.Error(), "json: ")
		case len(other) == 0:
			what = fmt.Sprintf("status: %q is not valid; use COMPLETED, FAILED or FAILED_WITH_TERMINAL_ERROR", m.Status)
		}
		return nil, fmt.Errorf(`%s; if the whole object is the output, write {"output": %s}`, what, excerpt(raw))
	}
	if m.Output == nil {
		m.Output = m.OutputData
	}
	if kind := kindOfJSON(m.Output); m.Output != nil && kind != "an object" && kind != "null" {
		return nil, fmt.Errorf("output: want an object, found %s", kind)
	}
	return &apiv1.TestAttempt{Status: apiv1.Task_Status(status), Output: string(m.Output), Reason: m.Reason + m.FullReason,
		QueueMillis: m.QueueWaitTime, WorkMillis: m.ExecutionTime}, nil
}

// excerpt is the beginning of a value, for messages.
func excerpt(raw []byte) string {
	var short bytes.Buffer
	if json.Compact(&short, raw) != nil || short.Len() > 60 {
		return "{…}"
	}
	return short.String()
}

// kindOfJSON names a value in messages.
func kindOfJSON(raw []byte) string {
	switch raw = bytes.TrimSpace(raw); {
	case len(raw) == 0:
		return "nothing"
	case raw[0] == '{':
		return "an object"
	case raw[0] == '[':
		return "a list"
	case raw[0] == '"':
		return "a string"
	case raw[0] == 'n':
		return "null"
	case raw[0] == 't', raw[0] == 'f':
		return string(raw)
	}
	return "a number"
}

// strayMocks tells of mocks that no task has taken and none of the definition could: their
// names are misspelt. Dynamic forks make names of their own.
func strayMocks(req *apiv1.TestDefinitionRequest, res *apiv1.TestDefinitionResponse) []string {
	known := map[string]bool{}
	for _, source := range req.Sources {
		if plan, _ := def.Compile([]byte(source)); plan != nil && plan.Name == req.Start.Name {
			for ref, number := range plan.ByRef {
				known[ref] = true
				if plan.Nodes[number].Compensation != nil {
					known[ref+"_compensation"] = true
				}
			}
		}
	}
	if len(known) == 0 {
		return nil // a registered definition
	}
	for _, t := range res.Tasks {
		ref, _, _ := strings.Cut(t.Ref, "__") // of an iteration
		known[t.Ref], known[ref] = true, true
	}
	names := slices.Sorted(maps.Keys(known))
	var out []string
	for _, ref := range slices.Sorted(maps.Keys(req.Mocks.GetTasks())) {
		base, _, _ := strings.Cut(ref, "__")
		if known[ref] || known[base] {
			continue
		}
		out = append(out, fmt.Sprintf("mocks: no task has the reference name %s; the reference names are %s", ref, strings.Join(names[:min(len(names), 10)], ", ")))
	}
	return out
}
