package builtin

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/pawlhq/pawl/fsm"
)

func TestAPollAsksItsConditionWhetherToGoOn(t *testing.T) {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, `{"state": "DONE"}`) }))
	defer s.Close()
	kind := HTTPPoll(loopback(t), newPool(t, time.Second), &desk{})
	for _, x := range []struct{ more, want string }{
		{`"terminationCondition": "(function(){ return $.output.response.body.state === 'DONE'; })();"`, "done"},
		{`"terminationCondition": "$.output.body.state == 'DONE' && $.output.statusCode == 200"`, "done"},
		{`"terminationCondition": "$.output.response.body.state === 'LATE'"`, "again in 60 s"},
		{`"terminationCondition": "false", "pollingInterval": "5", "pollingStrategy": "FIXED"`, "again in 5 s"},
		{`"terminationCondition": "", "pollingInterval": 5`, "terminationCondition: is required: a script that returns true when polling should stop"},
		{`"terminationCondition": "1", "pollingInterval": 0`, "pollingInterval: 0 is not a whole number from 1 to 86400"},
		{`"terminationCondition": "1", "pollingStrategy": "OFTEN"`, "pollingStrategy: OFTEN is not FIXED, LINEAR_BACKOFF or EXPONENTIAL_BACKOFF"},
		{`"terminationCondition": "$.none.at.all"`, "terminationCondition: TypeError"},
		{`"terminationCondition": "false", "maxPollCount": 1`, "the termination condition is still false after 1 calls"},
	} {
		request := `"uri": "` + s.URL + `", "method": "GET"`
		for _, input := range []string{
			fmt.Sprintf("{%s, %s}", request, x.more), fmt.Sprintf(`{"http_request": {%s, %s}}`, request, x.more),
			fmt.Sprintf(`{"http_request": {%s}, %s}`, request, x.more),
		} {
			answer, done := kind.Do(t.Context(), fsm.Leased{Task: fsm.TaskID{Exec: someExec, Serial: 1}, Lease: 1, Input: []byte(input)})
			var got, output string
			switch b := answer.(type) {
			case *fsm.CompleteTask:
				got, output = "done", string(b.Output)
			case *fsm.ProgressTask:
				got, output = fmt.Sprintf("again in %d s", b.CallbackSeconds), string(b.Output)
			case *fsm.FailTask:
				got = b.Reason
			}
			if !done || !strings.HasPrefix(got, x.want) {
				t.Errorf("%s: got %s, want %s", input, got, x.want)
			}
			if output != "" && (!strings.Contains(output, `"pollCount":1`) || !strings.Contains(output, `"state":"DONE"`)) {
				t.Errorf("%s: got output %s", input, output)
			}
		}
	}
}

func TestTheTimeBetweenPollsFollowsTheStrategy(t *testing.T) {
	for strategy, want := range map[string][3]int{
		"": {60, 60, 60}, "FIXED": {60, 60, 60}, "LINEAR_BACKOFF": {60, 120, 180}, "EXPONENTIAL_BACKOFF": {60, 120, 240},
	} {
		p := polling{interval: 60, strategy: strategy}
		if got := [3]int{p.pause(1), p.pause(2), p.pause(3)}; got != want {
			t.Errorf("%s: got %v, want %v", strategy, got, want)
		}
		if got := p.pause(1 << 30); got != 60 && got != maxPollInterval {
			t.Errorf("%s: got %d s after very many calls", strategy, got)
		}
	}
}
