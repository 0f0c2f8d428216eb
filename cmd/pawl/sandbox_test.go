package main

import (
	"bufio"
	"encoding/json"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/internal/testlog"
	"github.com/pawlhq/pawl/jepsen/fleet"
	"github.com/pawlhq/pawl/jepsen/seed"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk"
)

// askFaults calls the service of a sandbox and gives its status and JSON answer.
func askFaults(t *testing.T, method, url string, answer any) int {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), method, url, nil)
	if err != nil {
		t.Fatal(err)
	}
	res, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	if err := json.NewDecoder(res.Body).Decode(answer); err != nil {
		t.Fatalf("%s %s: %v", method, url, err)
	}
	return res.StatusCode
}

// lead makes the node with a client address the leader.
func lead(t *testing.T, addr string) {
	t.Helper()
	c, err := pawl.Dial(t.Context(), pawl.WithAddresses(addr))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	status, err := c.Cluster().Status(t.Context(), &apiv1.ClusterStatusRequest{})
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range status.Members {
		if m.ClientAddress != addr || m.Leader {
			continue
		}
		if _, err := c.Cluster().Transfer(t.Context(), &apiv1.TransferLeadershipRequest{To: m.NodeId}); err != nil {
			t.Fatal(err)
		}
	}
}

func TestSandboxKillsAndStartsNodesForItsCommand(t *testing.T) {
	seed.SkipIfShort(t)
	c := exec.CommandContext(t.Context(), program(t), "sandbox", "sh", "-c",
		`echo "$PAWL_FAULTS $CONDUCTOR_SERVER_URL $PAWL_ADDR"; read code; exit $code`)
	var errs strings.Builder
	c.Stderr = &errs
	in, err := c.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	out, err := c.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	line, err := bufio.NewReader(out).ReadString('\n')
	told := strings.Fields(line)
	if err != nil || len(told) != 3 || strings.Count(told[2], ",") != 2 {
		t.Fatalf("the command was told %q, %v\n%s", line, err, errs.String())
	}

	var before, after fleet.State
	askFaults(t, http.MethodGet, told[0], &before)
	var killed, started map[string][]string
	askFaults(t, http.MethodPost, told[0]+"/kill?node=leader", &killed)
	askFaults(t, http.MethodGet, told[0], &after)
	if before.Leader == "" || before.Leader == before.Entry || strings.Join(killed["killed"], ",") != before.Leader || after.Leader == before.Leader {
		t.Errorf("before %+v, killed %v, after %+v; want the leader gone, and the entry another node", before, killed, after)
	}
	for _, n := range after.Nodes {
		if n.Running != (n.Name != before.Leader) {
			t.Errorf("after the leader %s was killed: %+v", before.Leader, n)
		}
		if n.Name == after.Entry && told[1] != "http://"+n.Address+"/api" {
			t.Errorf("the REST API is at %s, want that of %+v", told[1], n)
		}
	}
	askFaults(t, http.MethodPost, told[0]+"/start?node=all", &started)
	lead(t, strings.TrimSuffix(strings.TrimPrefix(told[1], "http://"), "/api"))
	askFaults(t, http.MethodPost, told[0]+"/kill?node=leader", &killed)
	if strings.Join(killed["killed"], ",") == before.Entry {
		t.Errorf("the entry %s was killed as the leader: its clients know no other node", before.Entry)
	}
	askFaults(t, http.MethodPost, told[0]+"/kill?node=all", &killed)
	askFaults(t, http.MethodPost, told[0]+"/start?node=all", &started)
	if len(killed["killed"]) != 2 || len(started["started"]) != 3 {
		t.Errorf("killed %v, started %v; want the two that ran, and all", killed, started)
	}
	var refused struct{ Message string }
	if code := askFaults(t, http.MethodPost, told[0]+"/kill?node=n4", &refused); code != http.StatusBadRequest || !strings.Contains(refused.Message, `"n4" is not known`) {
		t.Errorf("an unknown node: %d %+v", code, refused)
	}

	if _, err := io.WriteString(in, "7\n"); err != nil {
		t.Fatal(err)
	}
	_ = c.Wait() // the code is looked at
	kept := regexp.MustCompile(`are in (.+)\)`).FindStringSubmatch(errs.String())
	if c.ProcessState.ExitCode() != 7 || kept == nil {
		t.Fatalf("exit code %d, want that of the command, 7, and to be told of the logs\n%s", c.ProcessState.ExitCode(), errs.String())
	}
	if _, err := os.Stat(kept[1] + "/n1.log"); err != nil {
		t.Errorf("the logs of a command that failed: %v", err)
	}
	if err := os.RemoveAll(kept[1]); err != nil {
		t.Error(err)
	}
	if _, err := http.Get("http://" + strings.Split(told[2], ",")[0]); err == nil {
		t.Error("a server still runs")
	}
}

func TestSandboxOfACommandThatSucceedsLeavesNothing(t *testing.T) {
	tmp := t.TempDir()
	r := runPawl(t, []string{"TMPDIR=" + tmp}, "", "sandbox", "--nodes", "1", "--", program(t), "cluster", "status", "-o", "json")
	left, err := os.ReadDir(tmp)
	if r.code != 0 || !strings.Contains(r.out, `"leader"`) || err != nil || len(left) != 0 {
		t.Errorf("exit code %d, left behind %v, %v\n%s%s", r.code, left, err, r.out, r.errs)
	}
	for _, args := range [][]string{{"sandbox"}, {"sandbox", "--nodes", "2", "--", "true"}, {"sandbox", "--profile", "slow", "--", "true"}, {"sandbox", "--", "no-such-command"}} {
		began := time.Now()
		if r := runPawl(t, nil, "", args...); r.code != cli.ExitUsage {
			t.Errorf("%v: exit code %d after %s, want %d\n%s", args, r.code, time.Since(began), cli.ExitUsage, r.errs)
		}
	}
}

func TestSandboxAppliesItsProfileAndKeepsItsLogs(t *testing.T) {
	seed.SkipIfShort(t) // needs curl
	for flags, want := range map[string]string{"": `"fast"`, "--profile wan": `"wan"`, "--profile wan --skip-time": `"wan"`} {
		dir := t.TempDir()
		args := append(strings.Fields("sandbox --nodes 1 "+flags), "sh", "-c", `curl -sS --noproxy '*' "http://$PAWL_ADDR/debug/settings"`)
		if r := runPawl(t, []string{testlog.Variable + "=" + dir}, "", args...); r.code != 0 || !strings.Contains(r.out, want) {
			t.Errorf("%q: got exit code %d, want 0 and the profile %s\n%s%s", flags, r.code, want, r.out, r.errs)
		}
		if logs, _ := filepath.Glob(filepath.Join(dir, "*sandbox*.log")); len(logs) != 1 {
			t.Errorf("%q: got the logs %q, want one", flags, logs)
		}
	}
}
