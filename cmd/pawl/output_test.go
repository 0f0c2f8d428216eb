package main

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/pawlhq/pawl/cmd/pawl/internal/operate"
	"github.com/pawlhq/pawl/cmd/pawl/internal/work"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// wantNarrow checks that text fits into 80 columns and contains some words.
func wantNarrow(t *testing.T, text string, words ...string) {
	t.Helper()
	for line := range strings.Lines(text) {
		if width := len(line) - 1; width > 80 {
			t.Errorf("got a line of %d columns: %s", width, line)
		}
	}
	for _, word := range words {
		if !strings.Contains(text, word) {
			t.Errorf("got\n%swant it to contain %q", text, word)
		}
	}
}

func TestQueueListFitsInto80Columns(t *testing.T) {
	now := time.Unix(1_800_000_000, 0)
	var out strings.Builder
	err := work.PrintQueues(&out, []*apiv1.Queue{
		{Name: "europe:send_order_confirmation", Ready: 1_000_000, Oldest: timestamppb.New(now.Add(-26 * time.Hour)), Concurrency: 50, Rate: 1000, RateSeconds: 3600},
		{Name: "charge_card", Paused: true, Permits: -1},
	}, now)
	if err != nil {
		t.Fatal(err)
	}
	wantNarrow(t, out.String(), "26h0m0s", "1000 per 3600s", "charge_card", "yes")
}

func TestClusterStatusFitsInto80Columns(t *testing.T) {
	members := []*apiv1.Member{
		{Name: "31d101f0", NodeId: "31d101f03f47ebe2ef7c234954332387", Leader: true, KeyIds: []string{"945aed7d", "0badcafe"}},
		{
			Name: "61d2e528", NodeId: "61d2e52855352248e31aee159b309d8e", ClientAddress: "192.168.100.200:8080", PeerAddress: "192.168.100.200:7401",
			Applied: 4_000_000_000, DiskFree: 200 << 30, DiskTotal: 252 << 30, KeyIds: []string{"945aed7d"},
		},
	}
	var out strings.Builder
	cmd := &cobra.Command{}
	cmd.SetOut(&out)
	if err := errors.Join(operate.PrintMembers(cmd, members), operate.PrintKeysOfMembers(cmd, members)); err != nil {
		t.Fatal(err)
	}
	wantNarrow(t, out.String(), "61d2e528", "192.168.100.200:8080", "79% of 252.0 GiB", "945aed7d,0badcafe")
}
