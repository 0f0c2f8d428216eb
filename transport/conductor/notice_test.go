package conductor

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm"
)

func TestListenersAreToldWhatWasSoThen(t *testing.T) {
	s := fsm.NewMachine(0)
	for i, b := range []fsm.Body{
		&fsm.PutListener{Source: []byte(`{"name":"l","sink":"kafka:a:b","tasks":true}`)},
		&fsm.PutDefinition{Source: []byte(`{"name":"w","version":1,"schemaVersion":2,"workflowStatusListenerEnabled":true,"tasks":[
 {"name":"n","taskReferenceName":"n","type":"NOOP","onStateChange":{"onSuccess":[{"type":"paid","payload":{"a":1}}]}}]}`)},
		&fsm.StartExecution{Name: "w", Input: []byte(`{"order":7}`)},
	} {
		if r := s.Apply(uint64(i+1), &fsm.Entry{Time: 1000, Commands: []*fsm.Command{{Body: b}}}).Results[0]; r.Rejection != nil {
			t.Fatal(r.Rejection)
		}
	}
	var told []string
	v := s.View()
	for n := range v.Notices("kafka:a:b") {
		text, err := json.Marshal(Tell(v, &n))
		if err != nil {
			t.Fatal(err)
		}
		told = append(told, string(text))
	}
	for i, want := range [][]string{
		{`"eventType":"STARTED"`, `"status":"RUNNING"`, `"input":"{order=7}"`, `"workflowName":"w"`},
		{`"eventType":"IN_PROGRESS"`, `"status":"IN_PROGRESS"`, `"taskReferenceName":"n"`},
		{`"eventType":"COMPLETED"`, `"status":"COMPLETED"`, `"taskType":"NOOP"`},
		{`"eventType":"paid"`, `"payload":{"a":1}`},
		{`"eventType":"COMPLETED"`, `"workflowType":"w"`, `"endTime":"1970-01-01T00:00:01.000Z"`},
	} {
		for _, part := range want {
			if i >= len(told) || !strings.Contains(told[i], part) {
				t.Errorf("message %d of %d lacks %s: %q", i, len(told), part, told)
			}
		}
	}
}
