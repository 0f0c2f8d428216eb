package main

import (
	"archive/zip"
	"bytes"
	"compress/gzip"
	"encoding/json"
	"io"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/cmd/pawl/doctor"
	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/cmd/pawl/internal/operate"
	"github.com/pawlhq/pawl/sdk/sdktest"
)

// readBundle returns the decompressed files of a bundle by their base names. The files of all nodes are concatenated.
func readBundle(t *testing.T, name string) map[string]string {
	t.Helper()
	archive, err := zip.OpenReader(name)
	if err != nil {
		t.Fatal(err)
	}
	defer archive.Close()
	files := map[string]string{}
	for _, f := range archive.File {
		var r io.Reader
		if r, err = f.Open(); err == nil && path.Ext(f.Name) == ".pprof" {
			r, err = gzip.NewReader(r)
		}
		var content bytes.Buffer
		if err == nil {
			_, err = content.ReadFrom(r)
		}
		if err != nil {
			t.Fatalf("%s: %v", f.Name, err)
		}
		files[path.Base(f.Name)] += content.String()
	}
	return files
}

func TestBundleHasDiagnosticsButNoPayloadsOrSecrets(t *testing.T) {
	d := newAnonymousDesk(t)
	t.Setenv("PAWL_CA_FILE", d.vars["ca"])
	t.Setenv("PAWL_TOKEN", d.vars["admin"])
	d.want(0, `execution start order --input '{"card":"hunter2"}' --key hunter2`)
	d.want(0, "doctor bundle all.zip --cpu-profile 1s", "wrote all.zip: 9 files from 1 node")
	key, err := os.ReadFile(filepath.Join(d.vars["keys"], "cluster.key"))
	if err != nil {
		t.Fatal(err)
	}
	clusterKey := slices.MaxFunc(strings.Fields(string(key)), func(a, b string) int { return len(a) - len(b) })
	files := readBundle(t, "all.zip")
	for name, want := range map[string]string{
		"README.txt": "no payloads", "doctor.json": "in memory only", "readyz.txt": "[+]", "status.json": "leaderId", "settings.json": `"peer_listen"`,
		"metrics.txt": "pawl_raft_term", "goroutine.pprof": "net/http", "heap.pprof": "inuse_space", "cpu.pprof": "nanoseconds",
	} {
		if !strings.Contains(files[name], want) {
			t.Errorf("%s does not contain %q", name, want)
		}
		for _, secret := range []string{"hunter2", d.vars["admin"][30:], clusterKey} {
			if strings.Contains(files[name], secret) {
				t.Errorf("%s contains %q", name, secret)
			}
		}
	}

	t.Setenv("PAWL_TOKEN", d.cluster.Token("monitor", "monitor"))
	d.want(0, "doctor bundle monitor.zip --cpu-profile 0", "not collected", "cluster.admin")
	if files := readBundle(t, "monitor.zip"); files["metrics.txt"] == "" || files["settings.json"] != "" || !strings.Contains(files["README.txt"], "heap.pprof") {
		t.Errorf("got the README %s, want metrics but no settings or profiles", files["README.txt"])
	}
	d.want(cli.ExitUsage, "doctor bundle --cpu-profile 2m", "0s to 1m0s")
}

func TestBundleOnStandardOutputAndItsSummaryAsJSON(t *testing.T) {
	t.Chdir(t.TempDir())
	d := &desk{reader{t: t, cluster: sdktest.Start(t, 1)}}
	t.Setenv("PAWL_ADDR", d.cluster.Address(0))
	if err := os.WriteFile("piped.zip", []byte(d.want(0, "doctor bundle - --cpu-profile 0").out), 0o600); err != nil {
		t.Fatal(err)
	}
	piped := readBundle(t, "piped.zip")
	var summary struct {
		File         string
		Files, Nodes int
	}
	out := d.want(0, "doctor bundle named.zip --cpu-profile 0 -o json").out
	if err := json.Unmarshal([]byte(out), &summary); err != nil || summary.File != "named.zip" || summary.Nodes != 1 || summary.Files != len(piped) {
		t.Errorf("got %s and the error %v, want named.zip with %d files from 1 node", out, err, len(piped))
	}
}

func TestDoctorSkipsTheChecksThatARoleDoesNotAllow(t *testing.T) {
	d := newAnonymousDesk(t)
	t.Setenv("PAWL_CA_FILE", d.vars["ca"])
	for role, skipped := range map[string]int{"monitor": 7, "admin": 0} {
		t.Setenv("PAWL_TOKEN", d.cluster.Token("doctor-"+role, role))
		var report doctor.Report
		out := d.want(operate.ExitWarnings, "doctor -o json").out
		if err := json.Unmarshal([]byte(out), &report); err != nil || len(report.Advice) != skipped {
			t.Errorf("%s: got %s and the error %v, want advice for %d skipped checks", role, out, err, skipped)
		}
		for _, f := range report.Findings {
			if strings.Contains(f.What, "could not") {
				t.Errorf("%s: got the warning %q, want advice", role, f.What)
			}
		}
	}
}

func TestBundleOfAClusterWithoutQuorum(t *testing.T) {
	c := sdktest.Start(t, 3)
	d := &desk{reader{t: t, cluster: c, node: c.Address(0), vars: map[string]string{"down": c.Address(1)}}}
	t.Chdir(t.TempDir())
	t.Setenv("PAWL_ADDR", d.node)
	d.want(0, "doctor bundle all.zip --cpu-profile 0", "from 3 nodes")
	c.Kill(1)
	c.Kill(2)
	d.want(0, "doctor bundle one.zip --cpu-profile 0", "from 1 node", "not collected: "+c.Address(1))
	if files := readBundle(t, "one.zip"); files["goroutine.pprof"] == "" || files["status.json"] == "" {
		t.Errorf("got the README %s, want all files of the remaining node", files["README.txt"])
	}
	d.want(cli.ExitUnreachable, "doctor bundle none.zip --address $down", "no node responded")
	if _, err := os.Stat("none.zip"); err == nil {
		t.Error("a failed command left its file")
	}
}

func TestBundleReportsARejectedCredential(t *testing.T) {
	d := newAnonymousDesk(t)
	t.Chdir(t.TempDir())
	t.Setenv("PAWL_CA_FILE", d.vars["ca"])
	d.want(cli.ExitUnauthenticated, "doctor bundle --cpu-profile 0", "authentication failed")
	t.Setenv("PAWL_TOKEN", d.cluster.Token("bundle-worker", "worker"))
	d.want(cli.ExitPermissionDenied, "doctor bundle --cpu-profile 0", "cluster.read")
}
