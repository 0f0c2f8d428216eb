package main

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pawlhq/pawl/cmd/pawl/internal/work"
	"github.com/pawlhq/pawl/internal/testwait"
	"github.com/pawlhq/pawl/jepsen/seed"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk/sdktest"
)

// past is a cluster with archived executions.
type past struct {
	*sdktest.Cluster
	t *testing.T
}

func newPast(t *testing.T, nodes int) *past {
	c := sdktest.Start(t, nodes, `{"name":"order","version":1,"schemaVersion":2,"tasks":[{"name":"n","taskReferenceName":"n","type":"NOOP"},
 {"name":"t","taskReferenceName":"t","type":"TERMINATE","inputParameters":{"terminationStatus":"${workflow.input.status}"}}]}`,
		`{"name":"refund","version":1,"schemaVersion":2,"tasks":[{"name":"n","taskReferenceName":"n","type":"NOOP"}]}`)
	var addresses []string
	for i := range nodes {
		addresses = append(addresses, c.Address(i))
	}
	t.Setenv("PAWL_ADDR", strings.Join(addresses, ","))
	return &past{c, t}
}

// end starts executions that finish immediately, and waits until they are archived.
func (p *past) end(n int, name, status string) (ids []string) {
	p.t.Helper()
	for range n {
		r, err := p.Client.Executions().Start(p.t.Context(), &apiv1.StartExecutionRequest{Name: name, Input: fmt.Sprintf(`{"status":%q}`, status)})
		if err != nil {
			p.t.Fatal(err)
		}
		ids = append(ids, r.ExecutionId)
	}
	want := p.kept() + uint64(n)
	for range 20 {
		if p.kept() == want {
			return ids
		}
		p.Advance(time.Minute)
	}
	p.t.Fatalf("%d executions have left memory, want %d", p.kept(), want)
	return nil
}

func (p *past) kept() uint64 {
	st, err := p.Client.Cluster().Status(p.t.Context(), &apiv1.ClusterStatusRequest{})
	if err != nil {
		p.t.Fatal(err)
	}
	return st.History.Executions
}

// shows checks that a search, a count and individual lookups all find exactly these executions.
func (p *past) shows(query string, ids ...string) {
	p.t.Helper()
	page, err := p.Client.Executions().List(p.t.Context(), &apiv1.ListExecutionsRequest{Query: query, Count: true})
	if err != nil || page.Total != int64(len(ids)) {
		p.t.Fatalf("%s: %d are counted, %v, want %d", query, page.GetTotal(), err, len(ids))
	}
	for _, e := range page.Executions {
		_, err := p.Client.Executions().Get(p.t.Context(), &apiv1.GetExecutionRequest{ExecutionId: e.Id})
		if err != nil || !slices.Contains(ids, e.Id) {
			p.t.Errorf("%s: %s, %v", query, e.Id, err)
		}
	}
}

func (p *past) run(line string) string {
	p.t.Helper()
	out, ok := runHere(p.t.Context(), strings.Fields(line))
	if !ok {
		p.t.Fatalf("pawl %s: %s", line, out)
	}
	return out
}

func TestRulesOfRetentionLetGoOfWhatTheySay(t *testing.T) {
	seed.SkipIfShort(t)
	p := newPast(t, 3)
	old := p.end(6, "order", "FAILED")
	good, refunds := p.end(4, "order", "COMPLETED"), p.end(3, "refund", "")
	all := slices.Concat(old, good, refunds)
	p.shows("", all...)

	if out := p.run("retention set --definition order --status FAILED --number 2 --dry-run"); !strings.HasPrefix(out, "the change expires 4 executions") {
		t.Error(out)
	}
	p.shows("", all...)
	if out := p.run("retention set --definition order --status failed --number 2"); !strings.Contains(out, "the change expires 4 executions") {
		t.Error(out)
	}
	p.shows("status = FAILED", old[4:]...) // takes effect immediately
	p.shows("", slices.Concat(old[4:], good, refunds)...)
	if _, err := p.Client.Executions().Get(t.Context(), &apiv1.GetExecutionRequest{ExecutionId: old[0]}); err == nil {
		t.Error("what has expired is still there by its id")
	}

	p.run("retention set --definition refund --age 12h")
	p.Advance(13 * time.Hour)
	p.shows("", slices.Concat(old[4:], good)...)
	p.run("retention remove --definition refund")
	p.run("retention remove --definition order --status FAILED")
	p.shows("", slices.Concat(old[4:], good)...) // expired executions do not return

	p.run("execution delete " + good[0])
	req, err := http.NewRequestWithContext(t.Context(), http.MethodDelete, "http://"+p.Address(0)+"/api/workflow/"+good[1]+"/remove", nil)
	if err != nil {
		t.Fatal(err)
	}
	res, err := http.DefaultClient.Do(req)
	if err != nil || res.StatusCode >= 300 {
		t.Fatalf("%v, %v", res, err)
	}
	res.Body.Close()
	p.shows("", slices.Concat(old[4:], good[2:])...)
	p.Kill(p.Leader())
	p.shows("", slices.Concat(old[4:], good[2:])...)
}

func TestWhatIsWrongWithARuleIsSaid(t *testing.T) {
	p := newPast(t, 1)
	for _, c := range []struct{ line, want string }{
		{"set", "pass at least one of --age, --number and --bytes"},
		{"set --age 5weeks", `age: "5weeks" is not a duration; use a value such as 90m`},
		{"set --age -1d", `age: "-1d" is not a duration`},
		{"set --bytes many", `bytes: "many" is not a size; use a value such as 500MB`},
		{"set --age 1d --status RUNNING", `status: "RUNNING" is not a final status; use COMPLETED`},
		{"remove", "retention rule not found"},
		{"memory 2d", `memory: "2d" is not allowed; use 1s to 24h, or 0 for the default of 5m`},
		{"memory 100ms", "use 1s to 24h"},
	} {
		if out, ok := runHere(t.Context(), append([]string{"retention"}, strings.Fields(c.line)...)); ok || !strings.Contains(out, c.want) {
			t.Errorf("pawl retention %s: %s\nwant %s", c.line, out, c.want)
		}
	}
	p.run("retention set --age 1y --bytes 1.5GiB --number 7")
	p.run("retention memory 90s")
	if out := p.run("retention list"); !strings.Contains(out, "(all)       (all)   365d  7       1.5 GiB") || !strings.Contains(out, "in memory for 1m30s") {
		t.Error(out)
	}
}

// exported returns the ids in the finished files of a directory, in order. Any other file fails the test.
func exported(t *testing.T, dir string) (ids []string) {
	t.Helper()
	files, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range files {
		if f.Name() == work.ExportMark {
			continue
		}
		if !strings.HasSuffix(f.Name(), ".jsonl") {
			t.Errorf("%s is there", f.Name())
			continue
		}
		r, err := os.Open(filepath.Join(dir, f.Name()))
		if err != nil {
			t.Fatal(err)
		}
		defer r.Close()
		for lines := bufio.NewScanner(r); lines.Scan(); {
			var w struct {
				ID     string `json:"workflowId"`
				Status string
				Tasks  []struct{ ReferenceTaskName string }
			}
			if err := json.Unmarshal(lines.Bytes(), &w); err != nil || w.Status == "" || len(w.Tasks) == 0 {
				t.Fatalf("%s: %v: %s", f.Name(), err, lines.Bytes())
			}
			ids = append(ids, w.ID)
		}
	}
	return ids
}

func TestExportGoesOnWithoutLossOrDoubles(t *testing.T) {
	seed.SkipIfShort(t)
	p, dir := newPast(t, 3), filepath.Join(t.TempDir(), "out")
	all := p.end(5, "order", "COMPLETED")
	want := func() {
		t.Helper()
		if got := exported(t, dir); !slices.Equal(got, all) {
			t.Fatalf("exported are\n%v\nwant\n%v", got, all)
		}
	}
	p.run("execution export " + dir)
	want()
	if out := p.run("execution export " + dir); out != "" {
		t.Errorf("with nothing new: %s", out)
	}
	p.Advance(2 * time.Hour)
	all = append(all, p.end(3, "order", "FAILED")...)
	p.Kill(p.Leader())
	p.run("execution export " + dir)
	want()

	// Simulate a stop between the two steps that finish a file, and a stop during a write.
	files, _ := filepath.Glob(filepath.Join(dir, "*.jsonl"))
	slices.Sort(files)
	last := files[len(files)-1]
	if err := os.Rename(last, last+work.ExportPart); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, "2027-01-01T00-1.jsonl"+work.ExportPart), []byte(`{"half":`), 0o600); err != nil {
		t.Fatal(err)
	}
	all = append(all, p.end(2, "refund", "")...)
	p.run("execution export " + dir)
	want()

	other := sdktest.Start(t, 1)
	if out, ok := runHere(t.Context(), []string{"execution", "export", dir, "--address", other.Address(0)}); ok || !strings.Contains(out, "choose another directory") {
		t.Errorf("another cluster: %s", out)
	}

	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan string)
	go func() {
		out, ok := runHere(ctx, []string{"execution", "export", dir, "--follow"})
		ended <- fmt.Sprint(out, ok)
	}()
	all = append(all, p.end(2, "refund", "")...)
	testwait.Until(t, "two exported executions", func() bool {
		parts, _ := filepath.Glob(filepath.Join(dir, "*"+work.ExportPart))
		if len(parts) == 0 {
			return false
		}
		b, _ := os.ReadFile(parts[0])
		return strings.Count(string(b), "\n") == 2
	})
	stop()
	if out := <-ended; !strings.HasSuffix(out, "true") {
		t.Error(out)
	}
	want()
}
