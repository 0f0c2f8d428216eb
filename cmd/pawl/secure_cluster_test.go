package main

import (
	"context"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/internal/keyring"
	"github.com/pawlhq/pawl/internal/testlog"
	"github.com/pawlhq/pawl/jepsen/fleet"
	"github.com/pawlhq/pawl/jepsen/seed"
)

// TestSecureClusterLeaksNoPayloadSecretOrToken follows docs/security.md on three real servers that log at
// debug level. It then searches their files, logs, metrics, backup and audit log for marked values, and
// restores the backup.
func TestSecureClusterLeaksNoPayloadSecretOrToken(t *testing.T) {
	seed.SkipIfShort(t)
	ctx, cancel := context.WithTimeout(t.Context(), testLimit)
	defer cancel()
	t.Setenv("PAWL_CONTEXT_FILE", filepath.Join(t.TempDir(), "contexts.yaml"))
	f, err := fleet.New(testlog.Dir(t), 3, "lan")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(f.Stop)
	r := &markedRun{desk: &desk{reader{t: t, vars: map[string]string{}}}, ctx: ctx, fleet: f, marks: map[string]string{}}
	r.want(0, "init "+filepath.Join(f.Dir, "keys"))
	f.Set("--log-level", "debug")
	if f.Secure() != nil || f.EnableBackup() != nil || f.Start(ctx) != nil {
		t.Fatalf("the cluster did not start: %s", f.Nodes[0].LastLog())
	}
	r.want(0, "login "+f.URL(f.Nodes[0].Client)+" --keys "+f.Keys, "account:admin")
	r.issue("account create greeter --role worker --only greet")
	r.marks["token"] = r.vars["token"][len(r.vars["token"])-40:]

	r.want(0, "secret put API_KEY "+r.mark("secret"))
	r.want(0, "definition apply "+write(t, "greeting.yaml", `---
{name: greeting, tasks: [{name: greet, taskReferenceName: greet, inputParameters: {name: "${workflow.input.name}", key: "${workflow.secrets.API_KEY}"}}]}`))
	worker := f.Command("worker", "run", "--type", "greet", "--exec", "cat")
	worker.Env = append(f.Environment(), "PAWL_TOKEN="+r.vars["token"])
	if err := worker.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = worker.Process.Kill() }) // an error means that it has exited
	name := r.mark("payload")
	r.want(0, `execution start greeting --wait --input {"name":"`+name+`"}`, name)
	r.want(cli.ExitPermissionDenied, "execution list --token $token", "account:greeter", "execution.read")
	r.want(cli.ExitPermissionDenied, "worker run --type charge --exec cat --token $token", `task.work for "charge"`)
	sendRefusedRequests(r)

	outputs := t.TempDir()
	r.want(0, "backup create "+filepath.Join(outputs, "before.pawl"))
	r.want(0, "token revoke $id")
	if err := worker.Wait(); worker.ProcessState.ExitCode() != cli.ExitUnauthenticated {
		t.Errorf("the worker ended with %v after the revocation, want exit code %d", err, cli.ExitUnauthenticated)
	}
	r.want(0, "backup create "+f.BackupDir())
	saveDiagnostics(r, outputs)
	f.Stop()
	ring, err := keyring.ReadDirectory(f.Keys)
	if err != nil {
		t.Fatal(err)
	}
	r.marks["cluster key"] = ring.Primary().Encode()
	paths := []string{outputs, f.BackupDir()}
	for _, n := range f.Nodes {
		paths = append(paths, n.Dir, n.Dir+".log")
	}
	for _, path := range paths {
		if got := r.find(path); len(got) > 0 {
			t.Errorf("%s contains %q", path, got)
		}
	}
	restore := "backup restore " + filepath.Join(outputs, "before.pawl") + " --keys " + f.Keys + " --data "
	r.want(0, restore+filepath.Join(outputs, "a"), "2 account tokens", "--revoke-tokens")
	if got := r.want(0, restore+filepath.Join(outputs, "b")+" --revoke-tokens"); strings.Contains(got.errs, "warning") {
		t.Errorf("got %q, want no warning", got.errs)
	}
}

// sendRefusedRequests sends marks in requests that the cluster refuses, and which it may therefore log.
func sendRefusedRequests(r *markedRun) {
	wrongSecret := strings.Repeat("5ec7e7ab", 8)
	r.marks["wrong token"] = wrongSecret[:40]
	for _, c := range []struct{ path, token, body string }{
		{"/api/workflow/greeting", "pawl_" + r.vars["id"] + "_" + wrongSecret, `{"name":"` + r.mark("refused payload") + `"}`},
		{"/api/workflow/greeting", "pawl_" + r.mark("malformed token"), "{}"},
		{"/api/workflow/greeting", "a." + r.mark("JWT") + ".c", "{}"},
		{"/api/workflow/greeting?correlationId=" + r.mark("query"), r.vars["token"], "{}"},
		{"/api/tasks", r.vars["token"], `{"outputData":` + r.mark("malformed payload")},
		{"/api/token", "", `{"keyId":"` + r.vars["id"] + `","keySecret":"` + wrongSecret + `"}`},
		{"/auth/session", "", `{"token":"pawl_` + r.vars["id"] + "_" + wrongSecret + `"}`},
	} {
		req, err := http.NewRequestWithContext(r.ctx, http.MethodPost, "http://"+r.fleet.Nodes[0].Client+c.path, strings.NewReader(c.body))
		if err != nil {
			r.t.Fatal(err)
		}
		req.Header.Set("Content-Type", "application/json")
		req.Header.Set("X-Authorization", c.token)
		res, err := http.DefaultClient.Do(req)
		if err != nil {
			r.t.Fatal(err)
		}
		if res.Body.Close(); res.StatusCode/100 != 4 {
			r.t.Errorf("POST %s: got %s, want a refusal", c.path, res.Status)
		}
	}
}

// saveDiagnostics writes the metrics of every node, and the output of the commands for operators, into a directory.
func saveDiagnostics(r *markedRun, dir string) {
	var all strings.Builder
	for _, n := range r.fleet.Nodes {
		res, err := r.fleet.HTTPClient().Get(r.fleet.URL(n.Client) + "/metrics")
		if err != nil || res.StatusCode != http.StatusOK {
			r.t.Fatalf("get the metrics of %s: %v, %v", n.Name, res, err)
		}
		_, _ = io.Copy(&all, res.Body) // the check below fails for an empty response
		res.Body.Close()
	}
	for _, line := range []string{"audit list", "token list", "access report", "cluster status", "secret list"} {
		all.WriteString(r.want(0, line+" -o json").out)
	}
	if text := all.String(); !strings.Contains(text, "pawl_state_version") || !strings.Contains(text, "token.revoke") {
		r.t.Errorf("the diagnostics lack the metrics or the audit log:\n%s", text)
	}
	if err := os.WriteFile(filepath.Join(dir, "diagnostics"), []byte(all.String()), 0o600); err != nil {
		r.t.Fatal(err)
	}
}
