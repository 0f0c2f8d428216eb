package monitoring

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/common/model"

	"github.com/pawlhq/pawl/internal/testlog"
	"github.com/pawlhq/pawl/jepsen/fleet"
)

// startCluster starts three secure nodes with backups and tracing.
func startCluster(t *testing.T) *fleet.Fleet {
	receiver := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		w.Header().Set("Content-Type", "application/x-protobuf")
	}))
	t.Cleanup(receiver.Close)
	t.Setenv("OTEL_EXPORTER_OTLP_ENDPOINT", receiver.URL)
	f, err := fleet.New(testlog.Dir(t), 3, "lan")
	if err == nil {
		err = errors.Join(f.Secure(), f.EnableBackup())
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(f.Stop)
	for _, n := range f.Nodes {
		n.Program = *program
	}
	if err := f.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	return f
}

const clusterIsComplete = `sum(pawl_node_ready) == 3 and min(pawl_voters_spare) == 1`

func TestPrometheusMonitorsARealCluster(t *testing.T) {
	if *program == "" || *promtool == "" {
		t.Skip("needs -program and -promtool; run make ship-monitoring")
	}
	f := startCluster(t)
	monitor, err := f.NewAccount(t.Context(), "prometheus", "monitor")
	if err != nil {
		t.Fatal(err)
	}
	setQuota(t, f)
	startLoad(t, f)
	p := startPrometheus(t, f, monitor.Token)
	p.await(clusterIsComplete, true)
	p.await(`pawl_backup_healthy == 1`, true)
	p.await(`rate(pawl_definition_executions_ended_total{definition="order",status="FAILED"}[30s]) > 0`, true)
	p.await(`rate(pawl_refusals_total{reason="canceled"}[30s]) > 0`, true)
	p.await(`ALERTS{alertname="PawlNoLeader"}`, false) // it is pending before the first scrape

	checkExposition(t, f, monitor)
	checkDashboards(t, p)
	checkRollingRestart(t, f, p)
	checkOutage(t, f, p)
}

func checkExposition(t *testing.T, f *fleet.Fleet, monitor *fleet.Account) {
	for _, address := range f.Addresses() {
		res, err := monitor.HTTP.Get(f.URL(address) + "/metrics")
		if err != nil || res.StatusCode != http.StatusOK {
			t.Fatalf("%s: got %v, %v", address, res, err)
		}
		check := promtoolCommand(t, "check", "metrics")
		check.Stdin = res.Body
		mustSucceed(t, check)
		res.Body.Close()
	}
}

var labelValuesQuery = regexp.MustCompile(`^label_values\((.+), (\w+)\)$`)

// checkDashboards runs the query of each variable and each panel, with all values selected and with single values.
func checkDashboards(t *testing.T, p *prometheus) {
	all := strings.NewReplacer("$job", "pawl", "$instance", ".*", "$definition", ".*", "$queue", ".*", "$__rate_interval", "30s")
	single := strings.NewReplacer("$definition", "order", "$queue", "charge")
	queries := 0
	for _, name := range []string{"cluster", "work"} {
		d := shippedDashboard(t, name)
		for _, v := range d.Templating.List {
			if v.Type != "query" {
				continue
			}
			var values []string
			m := labelValuesQuery.FindStringSubmatch(all.Replace(v.Query))
			if err := p.call(t.Context(), "label/"+m[2]+"/values", url.Values{"match[]": {m[1]}}, &values); err != nil || len(values) == 0 {
				t.Errorf("%s: the variable %s has no values (%v)", name, v.Name, err)
			}
		}
		for _, panel := range d.Panels {
			for _, target := range panel.Targets {
				p.await(all.Replace(target.Expr), true)
				p.await(all.Replace(single.Replace(target.Expr)), true)
				queries++
			}
		}
	}
	t.Logf("%d dashboard queries returned data", queries)
}

var rangeSelector = regexp.MustCompile(`\[\w+\]`)

// checkRollingRestart is shorter than most rules wait, so the absence of a firing alert would prove little. It also
// requires that the restart meets only the conditions that the simulated upgrades cover, and that every condition
// ends once the cluster is complete again.
func checkRollingRestart(t *testing.T, f *fleet.Fleet, p *prometheus) {
	begun := time.Now()
	leader, err := f.Leader(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	others := slices.DeleteFunc(slices.Clone(f.Nodes), func(n *fleet.Node) bool { return n == leader })
	for _, n := range append([]*fleet.Node{leader}, others...) { // the leader goes first, which is the worst order
		if code := n.Stop(); code != 0 {
			t.Fatalf("%s exited with %d: %s", n.Name, code, n.LastLog())
		}
		p.await(fmt.Sprintf(`ALERTS{alertname="PawlNodeDown",instance=%q} and on () ALERTS{alertname="PawlNoSpareVoter"}`, n.Front), true)
		if err := f.Start(t.Context(), n); err != nil {
			t.Fatal(err)
		}
		p.await(clusterIsComplete, true)
		p.await(`ALERTS{alertname="PawlNoSpareVoter"}`, false)
	}
	p.await(`sum(rate(pawl_executions_ended_total{status="COMPLETED"}[`+shortWindow+`])) > 1`, true)

	for _, r := range shippedRules(t) {
		p.await(rangeSelector.ReplaceAllString(r.Expr, "["+shortWindow+"]"), false)
		if firing, err := p.since(begun, fmt.Sprintf(`ALERTS{alertname=%q,alertstate="firing"}`, r.Alert)); err != nil || len(firing) > 0 {
			t.Errorf("%s fired: %v %v", r.Alert, firing, err)
		}
		pending, err := p.since(begun, fmt.Sprintf(`count(ALERTS{alertname=%q})`, r.Alert))
		if err != nil {
			t.Fatal(err)
		}
		if len(pending) == 0 {
			continue
		}
		total := time.Duration(len(pending[0].Values)) * time.Second
		t.Logf("%s was pending for %v in total, and fires after %s", r.Alert, total, r.For)
		if wait, err := model.ParseDuration(r.For); err != nil || total > time.Duration(wait)/2 || !slices.Contains(restartSymptoms, r.Alert) {
			t.Errorf("%s was pending for %v; want one of %q, for at most half of %q", r.Alert, total, restartSymptoms, r.For)
		}
	}
}

func checkOutage(t *testing.T, f *fleet.Fleet, p *prometheus) {
	const noLeader = `ALERTS{alertname="PawlNoLeader",alertstate="firing",severity="critical",job="pawl"}`
	f.Stop()
	p.await(noLeader+` and on () sum(up) == 0`, true)

	// One node has no quorum and cannot check the scraper's token. It shows only that it is running.
	if err := f.Nodes[0].Start(); err != nil {
		t.Fatal(err)
	}
	p.await(noLeader+` and on () sum(min_over_time(up[`+shortWindow+`])) == 1 and on () pawl_node_ready == 0`, true)
	if got, err := p.since(time.Now(), `count by (__name__) ({__name__=~"(pawl|go|process)_.*"})`); err != nil || len(got) != 2 {
		t.Errorf("got the metrics %v (%v), want only the version and the readiness", got, err)
	}

	if err := f.Start(t.Context(), f.Nodes[1]); err != nil {
		t.Fatal(err)
	}
	p.await(noLeader, false)

	var rules struct {
		Groups []struct {
			Rules []struct{ Name, Health, LastError string }
		}
	}
	if err := p.call(t.Context(), "rules", nil, &rules); err != nil || len(rules.Groups) == 0 {
		t.Fatalf("got no rules: %v", err)
	}
	for _, g := range rules.Groups {
		for _, r := range g.Rules {
			if r.Health != "ok" {
				t.Errorf("%s: got the health %q (%s), want ok", r.Name, r.Health, r.LastError)
			}
		}
	}
}
