package conductor

import (
	"fmt"
	"testing"
)

// "make next-go-test" also runs this test with the next Go version.
func TestBodyErrorsNameTheField(t *testing.T) {
	for _, c := range []struct {
		into       any
		body, want string
	}{
		{new(StartWorkflowRequest), `{"name":"flow","correlationId":{}}`, "correlationId: found object, want string"},
		{new(StartWorkflowRequest), ` { "other" : [{"priority":"x"}] , "input":{"priority":"x"}, "PRIORITY" : "x" }`, `priority: found "x", want integer`},
		{new(StartWorkflowRequest), `{"taskToDomain":{"a.b":"x","c":[]}}`, "taskToDomain: found array, want string"},
		{new(StartWorkflowRequest), `{"taskToDomain":[]}`, "taskToDomain: found array, want object"},
		{new(StartWorkflowRequest), `{"Name":7}`, "name: found number, want string"},
		{new(StartWorkflowRequest), `[]`, "body: found array, want object"},
		{new(TaskResult), `{"logs":[null,{"createdTime":1},{"createdTime":true}]}`, "logs.createdTime: found true, want integer"},
		{new(TaskResult), `{"logs":[7]}`, "logs: found number, want object"},
		{new([]Text), `["a",{}]`, "body: found object, want string"},
		{new(WorkflowTestRequest), `{"subWorkflowTestRequest":{"name":{"createdBy":[]}}}`,
			"subWorkflowTestRequest.StartWorkflowRequest.createdBy: found array, want string"},
	} {
		if got := fmt.Sprint(decodeBody([]byte(c.body), c.into)); got != c.want {
			t.Errorf("%s: got %s, want %s", c.body, got, c.want)
		}
	}
}
