package upgrade

import (
	"context"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/pawlhq/pawl/fsm"
)

// sdkLedger describes the fixture "sdks", which has the open executions of a release's Python and TypeScript SDKs.
type sdkLedger struct {
	Forward *ForwardWork `json:"forward"`
	Agents  *openAgents  `json:"agents"`
}

func TestRecordedFunctionsAndAgentsFinishWithCurrentSDKs(t *testing.T) {
	if *programDir == "" {
		t.Skip(`run "make upgrade-recorded"`)
	}
	for name := range releases {
		if programOf(t, name).hasForwardOnly() {
			t.Run(name, func(t *testing.T) { finishRecordedWork(t, name, programOf(t, "current")) })
		}
	}
}

func finishRecordedWork(t *testing.T, release string, now program) {
	ctx, cancel := context.WithTimeout(t.Context(), testLimit)
	defer cancel()
	f := newFleet(t, 1, now)
	fixture := filepath.Join("../../cmd/pawl/testdata", release, "sdks.tar.gz")
	if out, err := exec.CommandContext(ctx, "tar", "-xzf", fixture, "-C", f.Dir).CombinedOutput(); err != nil {
		t.Fatalf("unpack %s: %v: %s", fixture, err, out)
	}
	text, err := os.ReadFile(filepath.Join(f.Dir, "ledger.json"))
	must(t, err)
	var ledger sdkLedger
	must(t, json.Unmarshal(text, &ledger))
	must(t, f.Start(ctx))
	(&upgradeRun{Fleet: f}).version(t, ctx, fsm.Newest)

	ledger.Agents.connect(t, ctx, f)
	ledger.Agents.startWorkers(t, now)
	orders := &openOrders{ForwardWork: ledger.Forward, fleet: f}
	orders.connect(t, ctx, f)
	orders.finishWithCurrentSDKs(t, ctx, now)
	ledger.Agents.approve(t, ctx, currentSDK)
}
