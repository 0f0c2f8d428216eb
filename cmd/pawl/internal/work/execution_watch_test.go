package work

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/sdk"
)

func TestWatchExplainsAnExpiredLeaseExceptInJSON(t *testing.T) {
	change := pawl.Change{Reason: "responseTimeout: 10 exceeded for the taskId: 1 with Task Definition: a"}
	for output, want := range map[string]string{"table": "the worker did not respond for 10s", "json": change.Reason} {
		var got strings.Builder
		cmd := &cobra.Command{}
		cmd.SetOut(&got)
		if err := printChange(&cli.Globals{Output: output}, cmd, change); err != nil || !strings.Contains(got.String(), want) {
			t.Errorf("got %q, %v; want %q", got.String(), err, want)
		}
	}
}
