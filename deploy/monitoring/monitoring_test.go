package monitoring

import (
	"bytes"
	"flag"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/meter"
)

var rewrite = flag.Bool("rewrite", false, "write the generated files")

func TestGeneratedFilesAreFresh(t *testing.T) {
	files, err := Files()
	if err != nil {
		t.Fatal(err)
	}
	for name, want := range files {
		path := filepath.Join("..", "..", name)
		if got, err := os.ReadFile(path); err == nil && bytes.Equal(got, want) {
			continue
		}
		if !*rewrite {
			t.Errorf("%s is outdated; run go test ./deploy/monitoring -rewrite", name)
			continue
		}
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, want, 0o644); err != nil {
			t.Fatal(err)
		}
	}
}

func allAlerts() (all []alert) {
	for _, g := range alertGroups {
		all = append(all, g.alerts...)
	}
	return all
}

// labelsBySeries returns the labels of every series name that a node exports and that a query may use.
func labelsBySeries() map[string][]string {
	known := map[string][]string{"up": nil, "process_start_time_seconds": nil, "process_cpu_seconds_total": nil, "process_resident_memory_bytes": nil}
	for _, p := range meter.Parts() {
		for _, f := range p.Figures {
			if f.Kind != meter.Durations {
				known[f.Name] = f.Labels
				continue
			}
			known[f.Name+"_sum"], known[f.Name+"_count"], known[f.Name+"_bucket"] = f.Labels, f.Labels, append([]string{"le"}, f.Labels...)
		}
	}
	return known
}

var (
	matcherLabel = regexp.MustCompile(`(\w+)(?:=~|!=|!~|=)"`)
	grouping     = regexp.MustCompile(`\b(?:by|on) \(([^)]*)\)`)
	shownLabel   = regexp.MustCompile(`\{\{(?: \$labels\.)?(\w+) ?\}\}`)
)

// unknownNames returns the metrics in a query that no node exports, and the labels in the query and in its
// legend or summary that these metrics lack.
func unknownNames(expr, text string) (unknown []string) {
	known, available := labelsBySeries(), []string{"job", "instance", "exported_cluster", meter.NamespaceLabel}
	for _, m := range selector.FindAllStringSubmatch(expr, -1) {
		labels, ok := known[m[1]]
		if !ok && m[0] != meter.NamespaceLabel {
			unknown = append(unknown, m[1])
		}
		for _, label := range matcherLabel.FindAllStringSubmatch(m[2], -1) {
			if label[1] != "instance" && !slices.Contains(labels, label[1]) {
				unknown = append(unknown, label[1])
			}
		}
		available = append(available, labels...)
	}
	for _, m := range append(grouping.FindAllStringSubmatch(expr, -1), shownLabel.FindAllStringSubmatch(text, -1)...) {
		for label := range strings.SplitSeq(m[1], ", ") {
			if !slices.Contains(available, label) {
				unknown = append(unknown, label)
			}
		}
	}
	return unknown
}

func TestQueriesUseOnlyExistingMetricsAndLabels(t *testing.T) {
	got := unknownNames(`sum by (task) (pawl_tasks_waiting{name="a"}) + pawl_commit_seconds`, "{{ $labels.worker }} {{queue}}")
	if want := []string{"name", "pawl_commit_seconds", "task", "worker"}; !slices.Equal(got, want) {
		t.Fatalf("the check of a wrong query found %q, want %q", got, want)
	}
	check := func(where, expr, text string) {
		if unknown := unknownNames(expr, text); len(unknown) > 0 || !selector.MatchString(expr) {
			t.Errorf("%s: unknown metrics or labels %q in %s", where, unknown, expr)
		}
		for _, m := range grouping.FindAllStringSubmatch(expr, -1) {
			labels := strings.Split(m[1], ", ")
			if slices.ContainsFunc(labels, func(l string) bool { return slices.Contains(scopedLabels, l) }) && !slices.Contains(labels, meter.NamespaceLabel) {
				t.Errorf("%s: %s combines equal names of different namespaces", where, m[0])
			}
		}
		if shownLabel.MatchString(text) && strings.Contains(expr, meter.NamespaceLabel) && !strings.Contains(text, meter.NamespaceLabel) {
			t.Errorf("%s: %q does not name the namespace", where, text)
		}
	}
	for _, a := range allAlerts() {
		check(a.name, a.query, a.summary)
	}
	for _, d := range dashboards {
		for _, f := range d.filters {
			check(d.name, f.metric, "{{"+f.label+"}}")
		}
		for _, r := range d.rows {
			for _, p := range r.panels {
				for _, q := range p.queries {
					check(d.name+", "+p.title, q.expr, q.legend)
				}
			}
		}
	}
}

func TestRunbookEntriesAreComplete(t *testing.T) {
	commands, err := os.ReadFile("../../docs/commands.md")
	if err != nil {
		t.Fatal(err)
	}
	known, command := labelsBySeries(), regexp.MustCompile("`(pawl(?: [a-z][a-z-]*)+)")
	for _, a := range allAlerts() {
		if a.summary == "" || a.meaning == "" || a.check == "" || a.fix == "" || strings.Contains(a.meaning, "](") {
			t.Errorf("%s needs a summary, a meaning without links, a check and a fix", a.name)
		}
		text := a.meaning + a.check + a.fix
		for _, name := range regexp.MustCompile(`\bpawl_\w+`).FindAllString(text, -1) {
			if _, ok := known[name]; !ok && known[name+"_bucket"] == nil {
				t.Errorf("%s mentions the unknown metric %s", a.name, name)
			}
		}
		for _, m := range command.FindAllStringSubmatch(text, -1) {
			if !bytes.Contains(commands, []byte("# "+m[1]+"\n")) {
				t.Errorf("%s mentions the unknown command %q", a.name, m[1])
			}
		}
	}
}

func TestOnlyOutagesAndRisksToDataPage(t *testing.T) {
	var got []string
	for _, a := range allAlerts() {
		if a.pages {
			got = append(got, a.name)
		}
	}
	want := []string{"PawlNoLeader", "PawlNoSpareVoter", "PawlMultipleClusters", "PawlStartsRejected", "PawlHistoryLost", "PawlBackupStale"}
	if !slices.Equal(got, want) {
		t.Errorf("got the critical alerts %q, want %q", got, want)
	}
}

// The Helm chart replaces the text of the matcher, so YAML must neither escape it nor break it across lines.
func TestEverySelectorInTheRuleFileHasTheJob(t *testing.T) {
	file, err := ruleFile()
	if err != nil {
		t.Fatal(err)
	}
	want := 0
	for _, a := range allAlerts() {
		want += len(selector.FindAllString(a.query, -1)) - strings.Count(a.query, meter.NamespaceLabel)
	}
	if got := bytes.Count(file, []byte(`{job="pawl"`)); got != want {
		t.Errorf("got %d selectors with the job, want %d", got, want)
	}
}
