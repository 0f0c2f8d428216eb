package main

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/cmd/pawl/internal/run"
	"github.com/pawlhq/pawl/jepsen/chaos"
	"github.com/pawlhq/pawl/jepsen/seed"
)

// chaosLimit is the timeout of a run of a few seconds, including server startup and the final reads.
const chaosLimit = 3 * time.Minute

func TestChaosBreaksACutAndAKilledNodeAndReports(t *testing.T) {
	seed.SkipIfShort(t)
	dir := filepath.Join(t.TempDir(), "report")
	r := runWithin(t, chaosLimit, nil, "", "chaos", "run", "--duration", "1s", "--all-faults-within", "1m", "--nemesis", "kill,cut",
		"--workload", "orders,timers,keys", "--pace", "200ms", "--seed", "3", "--report", dir, "-o", "json")
	if r.code != 0 {
		t.Fatalf("exit code %d\n%s%s", r.code, r.out, r.errs)
	}
	var told chaos.Report
	if err := json.Unmarshal([]byte(r.out), &told); err != nil {
		t.Fatalf("%v: %s", err, r.out)
	}
	if told.Outcome != chaos.Valid || len(told.Faults) < 2 || told.Orders.Started <= 10 || told.Profile != "lan" || !strings.Contains(told.Command, "--seed 3") {
		t.Errorf("got %+v", told)
	}
	if page, err := os.ReadFile(filepath.Join(dir, "report.html")); err != nil || !strings.Contains(string(page), told.Line()) {
		t.Errorf("report.html does not tell the outcome: %v", err)
	}
	again := runPawl(t, nil, "", "chaos", "check", dir, "-o", "json")
	if again.code != 0 || again.out != r.out {
		t.Errorf("judged again: exit code %d, %s\nwant %s", again.code, again.out, r.out)
	}
	evidence := filepath.Join(dir, run.EvidenceFile)
	b, err := os.ReadFile(evidence)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(evidence, bytes.Replace(b, []byte(`"status":"COMPLETED"`), []byte(`"status":"RUNNING"`), 1), 0o600); err != nil {
		t.Fatal(err)
	}
	if doctored := runPawl(t, nil, "", "chaos", "check", dir); doctored.code != run.ExitViolated || !strings.Contains(doctored.errs, "has not finished") {
		t.Errorf("an execution that runs on was not found: exit code %d, %s", doctored.code, doctored.errs)
	}
}

func TestChaosReportsNameMissingFaults(t *testing.T) {
	dir := t.TempDir()
	evidence := `{"nodes":3,"replicas_equal":true,"nemesis":["kill","power"],"faults":[{"kind":"kill","confirmed":true}]}`
	if err := os.WriteFile(filepath.Join(dir, run.EvidenceFile), []byte(evidence), 0o600); err != nil {
		t.Fatal(err)
	}
	const sentence = "faults that did not occur: power"
	if r := runPawl(t, nil, "", "chaos", "check", dir); r.code != 0 || !strings.Contains(r.out, sentence) {
		t.Errorf("got exit code %d and %s%s, want 0 and %q", r.code, r.out, r.errs, sentence)
	}
	for name, want := range map[string]string{"report.html": sentence, "report.json": `"missing_faults":["power"]`} {
		if got, err := os.ReadFile(filepath.Join(dir, name)); !strings.Contains(string(got), want) {
			t.Errorf("%s: got %s and %v, want %q", name, got, err, want)
		}
	}
}

func TestChaosRunsAWorkflowOfOnesOwn(t *testing.T) {
	seed.SkipIfShort(t)
	dir := t.TempDir()
	flow := filepath.Join(dir, "flow.yaml")
	if err := os.WriteFile(flow, []byte("name: mine\nversion: 1\nownerEmail: me@example.com\nschemaVersion: 2\ntasks:\n- {name: step, taskReferenceName: step, type: SIMPLE}\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	// A worker that is frozen while it polls may never receive its task.
	step := filepath.Join(dir, "step.yaml")
	if err := os.WriteFile(step, []byte("name: step\nresponseTimeoutSeconds: 5\nretryDelaySeconds: 0\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	p := program(t)
	worker := `while t=$(` + p + ` task poll --type step -o json)
do id=$(echo "$t" | sed -n 's/.*"taskId":"\([^"]*\)".*/\1/p') lease=$(echo "$t" | sed -n 's/.*"lease":"\([^"]*\)".*/\1/p')
  test -z "$id" || ` + p + ` task complete "$id" --lease "$lease" --result '{"own":true}'
done`
	r := runWithin(t, chaosLimit, nil, "", "chaos", "run", "--duration", "5s", "--nemesis", "zombie", "--workload", "none",
		"--definition", flow+","+step, "--worker", worker, "--seed", "3", "--report", dir, "-o", "json")
	var told chaos.Report
	if err := json.Unmarshal([]byte(r.out), &told); err != nil || r.code != 0 {
		t.Fatalf("exit code %d, %v\n%s%s", r.code, err, r.out, r.errs)
	}
	evidence, err := os.ReadFile(filepath.Join(dir, run.EvidenceFile))
	if err != nil || told.Promises[0].Checked == 0 || !strings.Contains(string(evidence), `"ref":"step"`) {
		t.Errorf("%d executions of one's own, %v", told.Promises[0].Checked, err)
	}
}

func TestChaosNamesWhatItKnows(t *testing.T) {
	for _, args := range [][]string{{"--nodes", "2"}, {"--pace", "-1s"}, {"--profile", "moon"}, {"--all-faults-within", "5s"}, {"--nemesis", "kil"}, {"--nemesis", "disk-full"}, {"--nemesis", ""}, {"--duration", "1ms"}, {"--workload", "order"}, {"--workload", "none"}, {"--workload", "pressure,keys"}, {"--worker", "true"}, {"--definition", "chaos_test.go"}} {
		if r := runPawl(t, nil, "", append([]string{"chaos", "run"}, args...)...); r.code != cli.ExitUsage || !strings.Contains(r.errs, strings.TrimPrefix(args[0], "--")) {
			t.Errorf("%v: exit code %d, %s", args, r.code, r.errs)
		}
	}
}

func TestChaosRefusesToWaitForAFaultThatCannotOccur(t *testing.T) {
	r := runPawl(t, nil, "", "chaos", "run", "--all-faults-within", "5m", "--nemesis", "kill,pause-workers", "--workload", "keys", "--report", t.TempDir())
	if r.code == 0 || !strings.Contains(r.errs, "pause-workers needs the orders workload") {
		t.Errorf("got the exit code %d and %q, want an error that names the fault", r.code, r.errs)
	}
}

func TestFaultAliasesResolveToTheReportedNames(t *testing.T) {
	t.Parallel()
	faults, err := run.ResolveFaults(
		"log-loss", "remove-node", "partition", "partition-in", "partition-out", "partition-clients", "pause-workers", "overload", "cut", "kill",
	)
	if err != nil {
		t.Fatal(err)
	}
	if got, want := strings.Join(faults, " "), "gutted dismissed cut deaf mute away zombie storm cut kill"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
