package main

import (
	"context"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/internal/testlog"
	"github.com/pawlhq/pawl/jepsen/fleet"
	"github.com/pawlhq/pawl/jepsen/seed"
	"github.com/pawlhq/pawl/meter"
	"github.com/pawlhq/pawl/sdk/sdktest"
)

// smsDocuments lists a policy before the documents that it depends on.
const smsDocuments = `
- policy: customers
  taskTypes: [sms]
  key: ${workflow.input.to}
  concurrency: 2
  circuitBreaker: {failures: 1, openSeconds: 3600}
- {name: sms, retryCount: 5, retryDelaySeconds: 0}
- {name: send, version: 1, tasks: [{name: sms, taskReferenceName: sms}]}
`

// applySMS registers smsDocuments from the file $file, and starts one execution for each recipient.
func (d *desk) applySMS(recipients ...string) {
	d.t.Helper()
	d.vars["file"] = write(d.t, "sms.yaml", smsDocuments)
	for _, flags := range []string{"--dry-run", "--reason first"} {
		if r := d.want(0, "definition apply $file "+flags, "customers"); r.errs != "" {
			d.t.Errorf("apply %s: got %q, want no warning", flags, r.errs)
		}
	}
	for _, to := range recipients {
		d.document(`execution start send --input '{"to":"` + to + `"}'`)
	}
}

// lacks checks that the output of a successful line does not contain a text.
func (d *desk) lacks(line, text string) {
	d.t.Helper()
	if out := d.want(0, line).out; strings.Contains(out, text) {
		d.t.Errorf("pawl %s: got\n%swant no %q in it", line, out, text)
	}
}

func (d *desk) metrics(node int) meter.Reading {
	d.t.Helper()
	res, err := http.Get("http://" + d.cluster.Address(node) + "/metrics")
	if err != nil {
		d.t.Fatal(err)
	}
	defer res.Body.Close()
	reading, err := meter.Read(res.Body)
	if err != nil {
		d.t.Fatal(err)
	}
	return reading
}

func TestPolicySetChangesOnlyItsFields(t *testing.T) {
	d := newDesk(t)
	d.applySMS("ann", "ann", "ann")
	d.want(0, "policy set customers --key ann --concurrency 3 --dry-run", "+ overrides.ann.concurrency: 3", "of 3 open tasks, 1 would be released", "ann (")
	d.want(0, "policy set customers --key ann --concurrency 3 --rate 10/m --reason launch", "policy customers is now at revision 2")
	d.want(0, "policy set customers --key ann --concurrency 3", "policy customers is unchanged, at revision 2")
	d.want(0, "policy keys customers", "3 at a time, 10 per 60s")
	d.want(0, `policy set customers --key '""' --concurrency 0`)
	d.want(0, "policy set customers --key ann --unset concurrency,rate")
	d.want(0, "policy set customers --unset concurrency --rate 5/30")
	d.want(0, "policy get customers", `"openSeconds":3600},"overrides":{"":{"concurrency":0}},"rate":{"limit":5,"seconds":30}}`)
	d.want(0, "policy history customers", "revision 2: changed", "(launch)\n  + overrides.ann.concurrency: 3", "  - concurrency: 2", "revision 1: created")
	d.vars["exported"] = write(t, "exported.json", d.want(0, "policy get customers").out)
	d.want(0, "policy rollback customers --to 1 --dry-run", "would restore revision 1 of policy customers", "+ concurrency: 2")
	d.want(0, "policy delete customers")
	d.want(0, "definition apply $exported -o json", `"kind":"POLICY"`, `"revision":7`)
	d.want(0, "policy rollback customers --to 5", "is unchanged, at revision 7")

	d.want(cli.ExitRefused, "policy set customers --concurrency=-1", "the policy is not valid", "concurrency: found", "allowed are 0 to")
	d.want(cli.ExitRefused, "policy set customers --key ann --weight 2", "overrides.ann.weight: has no effect unless fair is true")
	d.want(cli.ExitNotFound, "policy rollback customers --to 9", "its revisions are 1 to 7")
	for _, line := range []string{"policy set customers", "policy set customers --weight 2", "policy set customers --rate 5", "policy set customers --rate 5/10ms",
		"policy set customers --rate 5/", "policy set customers --unset fair", "policy set customers --unset rate --rate 1/s", "policy rollback customers",
		"policy open customers --for soon", "policy open customers --for 0", "policy open customers --for 2y", "policy open customers --key ''", "definition history sms", "definition apply $file --if-revision 1"} {
		d.want(cli.ExitUsage, line)
	}
	d.want(0, "__completeNoDesc --timeout 1h policy keys ''", "customers\n")
	d.want(0, "__completeNoDesc --timeout 1h policy open customers --key ''", "ann\n")
	d.want(0, "__completeNoDesc --timeout 1h policy rollback customers --to ''", "7\n6\n")
}

func TestApplyKeepsEditsWhenAskedTo(t *testing.T) {
	d := newDesk(t)
	d.applySMS("ann")
	d.vars["next"] = write(t, "next.yaml", strings.NewReplacer("concurrency: 2", "concurrency: 0", "retryCount: 5", "retryCount: 6", "taskReferenceName: sms", "taskReferenceName: text").Replace(smsDocuments))
	d.want(0, "definition apply $next --if-absent --dry-run", "would skip policy customers", "would skip definition send version 1")
	d.want(0, "definition apply $next --if-absent", "skipped task type sms, because it is already registered", "skipped definition send")
	d.want(0, "definition apply $next --default --overwrite", "skipped policy customers, because its current revision is a manual edit")
	d.want(0, "definition apply $next --overwrite --dry-run", "~ retryCount: 5 -> 6", "~ concurrency: 2 -> 0\n  of 1 open task, 1 would be held")
	d.want(0, "definition apply $next --overwrite --dry-run -o json", `"would":["replace task type sms, which differs in retryCount"`, `"held":1`)
	d.want(0, "definition apply $next --overwrite --reason outage")
	d.want(0, "definition rollback sms --task-type --to 1 --reason over", "task type sms is now at revision 3")
	d.want(0, "definition delete sms --task-type --dry-run", "would delete task type sms", "- retryCount: 5")
	d.want(0, "definition history sms --task-type", "(rollback to revision 1: over)\n  ~ retryCount: 6 -> 5", "(outage)")
	d.want(0, "definition validate $file", "list of documents  yes")
	d.want(cli.ExitFailed, "definition validate "+write(t, "bad.yaml", smsDocuments+"- {policy: p, taskTypes: [sms], rate: {limit: 1}}"), "[3].rate.seconds: is required")
	d.want(0, "definition apply "+write(t, "typo.yaml", "{policy: typo, taskTypes: [smss], concurrency: 1}"), "warning: policy typo: taskTypes[0]: ")
}

func TestHeldQueueIsNotReportedAsLackingWorkers(t *testing.T) {
	d := newDesk(t)
	d.applySMS("ann")
	d.want(0, "policy open customers --dry-run", "would put all keys of policy customers on hold until it is closed (0 running, 1 waiting)")
	d.want(0, "policy open customers --reason maintenance")
	d.want(0, "policy list", "on hold")
	d.want(0, "policy keys customers", "on hold: maintenance")
	d.want(0, "execution why $executionId", "sms: hold", "customers", "maintenance")
	d.want(0, "queue list", "policies hold all ready tasks of sms")
	d.want(0, "top", "by a policy")
	d.lacks("top", "no worker")
	if r := inProcess(t.Context(), "doctor"); !strings.Contains(r.out, "policy customers is on hold with 1 task waiting") || strings.Contains(r.out, "no worker") {
		t.Errorf("got %+v, want the hold and no missing worker", r)
	}
	d.want(0, "policy close customers", "released all keys of policy customers")
	d.want(0, "top", "no worker")
}

func TestPolicyMetricsEndWithThePolicy(t *testing.T) {
	d := newDesk(t)
	d.applySMS("ann")
	d.document("task poll --type sms")
	d.want(0, "task fail $taskId --lease $lease")
	d.want(0, "policy keys customers", "breaker open for ", "1 of 1 failed")
	d.document("execution start send")
	d.document("task poll --type sms")
	d.want(0, "definition apply "+write(t, "latest.yaml", "{policy: latest, workflows: [waits], key: '${workflow.input.page}', debounce: {seconds: 3600}}"))
	d.vars["first"] = strings.TrimSpace(d.want(0, `execution start waits --input '{"page":"home"}'`).out)
	d.document(`execution start waits --input '{"page":"home"}'`)
	d.want(0, "execution get $first", "TERMINATED", "policy      latest, key home", "replaced by $executionId")
	d.want(0, "policy delete latest --dry-run", "of 1 open execution, 1 would be released")
	d.cluster.Advance(time.Minute)

	got := d.metrics(0)
	for f, want := range map[*meter.Figure]float64{
		meter.PolicyRunning: 1, meter.PolicyWaiting: 1, meter.PolicyKeys: 2, meter.PolicyOpenBreakers: 1, meter.PolicyTrips: 1, meter.PolicyMissingKeys: 1,
	} {
		if got.Value(f, "customers") != want {
			t.Errorf("%s: got %v, want %v", f.Name, got.Value(f, "customers"), want)
		}
	}
	if oldest, superseded := got.Value(meter.PolicyOldest, "customers"), got.Value(meter.PolicySuperseded, "latest"); oldest < 60 || superseded != 1 {
		t.Errorf("got an age of %v s and %v superseded executions, want at least 60 s and 1", oldest, superseded)
	}
	d.want(0, "policy delete customers")
	for series := range d.metrics(0) {
		if strings.Contains(series, "customers") || strings.Contains(series, "home") {
			t.Errorf("got the series %s, want none of a deleted policy or of a key", series)
		}
	}
}

func TestPolicyPermissionsAndAuditRecords(t *testing.T) {
	d := newSecureDesk(t)
	d.applySMS("ann")
	d.want(0, "role put author definition.read definition.write")
	tokens := map[string]string{"root": d.cluster.RootToken(), "worker": d.cluster.Token("worker", "worker", "sms")}
	for _, role := range []string{"viewer", "operator", "developer", "author"} {
		tokens[role] = d.cluster.Token(role, role)
	}
	for _, c := range []struct{ line, allowed string }{
		{"policy list", "viewer operator developer author"},
		{"policy history customers", "viewer operator developer author"},
		{"policy keys customers", "viewer operator developer"},
		{"policy open customers --key ann --reason unpaid", "operator developer"},
		{"policy close customers --key bob", "operator developer"},
		{"policy set customers --concurrency 7 --dry-run", "developer author"},
		{"policy set customers --concurrency 7", "developer author"},
		{"policy rollback customers --to 1", "developer author"},
		{"policy delete customers --dry-run", "developer author"},
		{"definition apply $file --dry-run", "viewer operator developer author"},
	} {
		for _, caller := range []string{"worker", "viewer", "operator", "developer", "author"} {
			t.Setenv("PAWL_TOKEN", tokens[caller])
			if strings.Contains(c.allowed, caller) {
				d.want(0, c.line)
			} else {
				d.want(cli.ExitPermissionDenied, c.line)
			}
		}
	}
	// A dry run must not reveal keys, which are parts of payloads, to a caller without execution.read.
	d.lacks("policy set customers --concurrency 0 --dry-run", "ann")

	t.Setenv("PAWL_TOKEN", tokens["root"])
	// Patterns cannot narrow the permissions for policies, so a token that has patterns never has those permissions.
	d.want(cli.ExitRefused, "grant author worker --only sms", "patterns apply only to")
	d.want(cli.ExitRefused, "grant operator worker --only sms", "patterns apply only to")
	req, _ := http.NewRequestWithContext(t.Context(), http.MethodPut, d.cluster.URL(0)+"/api/metadata/taskdefs", strings.NewReader(`{"name":"sms","retryCount":9}`))
	req.Header.Set("Content-Type", "application/json")
	if res, err := d.cluster.HTTPClient(tokens["author"]).Do(req); err != nil || res.Body.Close() != nil || res.StatusCode != http.StatusOK {
		t.Fatalf("got %v, %v; want Conductor's route to accept the task type", res, err)
	}
	d.want(0, "definition history sms --task-type", "by account:author\n  ~ retryCount: 5 -> 9")
	d.want(0, "policy history customers", "by account:developer (rollback to revision 1)")
	d.want(0, "policy keys customers", "on hold: unpaid (account:developer)")
	d.want(0, "policy delete customers")
	d.want(0, "audit list --chain work -o json", `"action":"policy.put","target":"customers"`, `"action":"policy.delete","target":"customers"`,
		`"action":"policy.open","target":"customers key hashed:49915e0d7d4b402e3017d010bc1c0e83"`, `"action":"policy.close"`, `"action":"task_type.put","target":"sms"`)
}

// changeAndHold makes the changes that wantChangesAndHolds checks.
func (d *desk) changeAndHold() {
	d.applySMS("bob", "ann")
	d.want(0, "policy set customers --key bob --concurrency 9 --reason launch")
	d.want(0, "policy open customers --key ann --for 2h --reason unpaid", "put key ann of policy customers on hold for 2h")
}

func (d *desk) wantChangesAndHolds() {
	d.t.Helper()
	d.want(0, "policy history customers", "(launch)\n  + overrides.bob.concurrency: 9", "(first)")
	d.want(0, "definition history sms --task-type", "(first)")
	d.want(0, "policy list", "1 key on hold")
	d.want(0, "policy keys customers", "on hold for ", ": unpaid", "9 at a time")
	if out := d.want(0, "task poll --type sms --count 10 -o json").out; strings.Count(out, `"lease"`) != 1 || strings.Contains(out, d.vars["executionId"]) {
		d.t.Errorf("got %s, want only the task of the key that is not on hold", out)
	}
	d.want(0, "policy close customers --key ann")
	d.want(0, "task poll --type sms -o json", "$executionId")
	d.want(0, "policy rollback customers --to 1", "now at revision 3")
}

func TestPoliciesSurviveAFailover(t *testing.T) {
	c := sdktest.Start(t, 3)
	t.Setenv("PAWL_ADDR", c.Address(0)+","+c.Address(1)+","+c.Address(2))
	d := &desk{reader{t: t, cluster: c, vars: map[string]string{}}}
	d.changeAndHold()
	c.KillLeader()
	d.wantChangesAndHolds()
}

func TestPoliciesSurviveABackupAndRestore(t *testing.T) {
	seed.SkipIfShort(t)
	d := newDesk(t)
	d.changeAndHold()
	f, err := fleet.New(testlog.Dir(t), 1, "lan")
	if err != nil {
		t.Fatal(err)
	}
	defer f.Stop()
	d.want(0, "backup create b.pawl")
	d.want(0, "backup restore b.pawl --data "+f.Nodes[0].Dir)
	ctx, cancel := context.WithTimeout(t.Context(), runLimit)
	defer cancel()
	if err := f.Start(ctx); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PAWL_ADDR", f.Addresses()[0])
	d.wantChangesAndHolds()
}

func TestPolicyWithACostShowsUnits(t *testing.T) {
	d := newDesk(t)
	d.applySMS("ann", "ann", "ann")
	d.want(0, "definition apply "+write(t, "parts.yaml",
		"{policy: parts, taskTypes: [sms], key: '${workflow.input.to}', rate: {limit: 10, seconds: 60, cost: '${output.parts}', reserve: 4}}"))
	d.want(0, "policy set parts --rate 20/1h")
	d.want(0, "policy list", "20 units per 3600s")
	d.vars["last"] = d.vars["executionId"]
	for _, output := range []string{`{}`, `{"parts":15}`} {
		d.document("task poll --type sms")
		d.want(0, "task complete $taskId --lease $lease --result '"+output+"'")
	}
	d.want(0, "execution why $last", "19 of 20 units")
	d.want(0, "policy set parts --key ann --rate 30/1h --dry-run", "1 would be released")
	d.want(0, "policy keys parts", "19 of 20 units per 3600s")
	if got := d.metrics(0); got.Value(meter.PolicyCosts, "parts") != 15 || got.Value(meter.PolicyInvalidCosts, "parts") != 1 {
		t.Errorf("got %v units and %v invalid costs, want 15 and 1", got.Value(meter.PolicyCosts, "parts"), got.Value(meter.PolicyInvalidCosts, "parts"))
	}
}
