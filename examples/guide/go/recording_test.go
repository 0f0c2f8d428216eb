package guide

import (
	"slices"
	"testing"

	pawl "github.com/pawlhq/pawl/sdk"
	"github.com/pawlhq/pawl/sdk/sdktest"
)

func TestRecordedInterviewReplays(t *testing.T) {
	cluster := serve(t, sdktest.Only(interview, ask))
	run := must(interview.Start(t.Context(), cluster.Client, []string{"Why?", "How?"}))
	if got, want := must(sdktest.Wait(cluster, run)), []string{"Why?", "1 read", "How?", "3 read"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	path := sdktest.Record(cluster, run)

	sdktest.AssertSame(t, path)

	outcome, err := pawl.Replay(path, pawl.ReplayResult("ask", "No."))
	if err != nil || len(outcome.NewCalls) != 1 {
		t.Errorf("got %+v and %v, want one new call", outcome, err)
	}
}
