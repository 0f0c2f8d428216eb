package conductor_test

import (
	"net/http"
	"strings"
	"testing"
)

func TestRepairsRefuseAPlaceholderWithoutAStoredValue(t *testing.T) {
	_, c := serve(t, 1, `{"name":"pay","version":1,"maskedFields":["card"],"tasks":[{"name":"a","taskReferenceName":"a"},{"name":"b","taskReferenceName":"b"}]}`)
	path := "/api/workflow/" + c.must("POST", "/api/workflow/pay", `{"card":"4242","n":1}`)
	wantRefused := func(method, operation, body string) {
		t.Helper()
		status, answer := c.send(method, path+operation, strings.NewReader(body))
		if status != http.StatusBadRequest || !strings.Contains(answer, "card") || !strings.Contains(answer, "placeholder") {
			t.Errorf("%s: got %d %s, want 400 with the name of the masked field", operation, status, answer)
		}
	}
	wantRefused("PUT", "/skiptask/b", `{"taskOutput":{"card":"***"}}`)
	wantRefused("POST", "/jump/b", `{"card":"***"}`)
	wantRefused("POST", "/upgrade", `{"name":"pay","workflowInput":{"moved":{"card":"***"}}}`)
	wantRefused("POST", "/variables", `{"card":"***"}`)
	c.must("DELETE", path, "")
	wantRefused("POST", "/rerun", `{"workflowInput":{"moved":{"card":"***"}}}`)
	c.must("POST", path+"/rerun", `{"workflowInput":{"card":"***","n":2}}`)
}

func TestOnlyTheWorkerSeesTheMaskedParametersOfAForkMember(t *testing.T) {
	_, c := serve(t, 1, `{"name":"pay","version":1,"maskedFields":["card"],"tasks":[{"name":"f","taskReferenceName":"f","type":"FORK_JOIN_DYNAMIC",
		"inputParameters":{"forkTaskName":"a","forkTaskInputs":"${workflow.input.items}"}},{"name":"j","taskReferenceName":"j","type":"JOIN"}]}`)
	id := c.must("POST", "/api/workflow/pay", `{"items":[{"card":"secret"}]}`)
	if task := c.must("GET", "/api/tasks/poll/batch/a?timeout=5000", ""); strings.Count(task, `"card":"secret"`) != 2 {
		t.Errorf("the worker got %s, want the card in inputData and in workflowTask", task)
	}
	if shown := c.must("GET", "/api/workflow/"+id, ""); strings.Contains(shown, `"secret"`) {
		t.Errorf("a reader got %s, want no card", shown)
	}
}
