package def

import (
	"encoding/json"
	"os"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestConsoleShowsTheDefaultsOfTheEngine(t *testing.T) {
	const path = "../../web/src/policy/defaults.json"
	source, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	var got map[string]map[string]any
	if err := json.Unmarshal(source, &got); err != nil {
		t.Fatal(err)
	}
	empty, _ := ParseTaskType([]byte(`{"name":"t"}`))
	want := map[string]map[string]any{}
	for _, kind := range []string{"SIMPLE", StepType, FunctionType} {
		tt := empty.For(&Node{Type: kind})
		want[kind] = map[string]any{
			"retryCount":             float64(tt.RetryCount),
			"retryDelaySeconds":      float64(tt.RetryDelay),
			"retryLogic":             map[RetryLogic]string{Fixed: "FIXED", Exponential: "EXPONENTIAL_BACKOFF"}[tt.RetryLogic],
			"maxRetryDelaySeconds":   float64(tt.MaxRetryDelay),
			"responseTimeoutSeconds": float64(tt.ResponseTimeout),
			"timeoutPolicy":          map[TimeoutPolicy]string{Retry: "RETRY", TimeOutWorkflow: "TIME_OUT_WF"}[tt.TimeoutPolicy],
		}
	}
	if diff := cmp.Diff(got, want); diff != "" {
		t.Errorf("update %s (-got +want):\n%s", path, diff)
	}
}
