package main

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/internal/testwait"
	"github.com/pawlhq/pawl/jepsen/seed"
)

// TestUpgradeOfOneNodeRunsAsItsPageSays runs the commands of the page. It replaces the system commands
// systemctl and apt. The fake systemctl asks this test to stop and start a node.
func TestUpgradeOfOneNodeRunsAsItsPageSays(t *testing.T) {
	seed.SkipIfShort(t)
	if _, err := exec.LookPath("curl"); err != nil {
		t.Fatalf("the fake systemctl needs curl: %v", err)
	}
	page, err := os.ReadFile("../../docs/upgrades.md")
	if err != nil {
		t.Fatal(err)
	}
	scripts := blocks(string(page))["sh"]
	if len(scripts) != 1 {
		t.Fatalf("the page has %d blocks of commands, want 1", len(scripts))
	}
	f, ctx := startFleet(t, 3)
	node := f.Nodes[0]
	var asked []string
	machine := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		asked = append(asked, r.URL.Path[1:])
		switch r.URL.Path {
		case "/stop":
			if code := node.Stop(); code != 0 {
				http.Error(w, fmt.Sprint("exit code ", code), http.StatusInternalServerError)
			}
		case "/start":
			if err := node.Start(); err != nil {
				http.Error(w, err.Error(), http.StatusInternalServerError)
			}
		}
	}))
	defer machine.Close()
	dir := t.TempDir()
	for name, text := range map[string]string{"systemctl": `[ "$*" = "restart pawl" ] && curl -fsS ` + machine.URL + `/stop ` + machine.URL + `/start --fail-early`, "apt": `[ "$1" = install ]`} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte("#!/bin/sh\n"+text+"\n"), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Symlink(program(t), filepath.Join(dir, "pawl")); err != nil {
		t.Fatal(err)
	}
	sh := exec.CommandContext(ctx, "sh", "-ec", scripts[0])
	sh.Dir = dir
	sh.Env = append(os.Environ(), "PATH="+dir+":"+os.Getenv("PATH"), "PAWL_ADDR="+strings.Join(f.Addresses(), ","))
	out, err := sh.CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	if strings.Join(asked, " ") != "stop start" || !strings.Contains(string(out), "APPLIED") {
		t.Errorf("the machine was asked to %s, want stop and start, and then the status:\n%s", asked, out)
	}
	testwait.Until(t, "three live nodes", func() bool { // health reports arrive once a second
		return strings.Count(runPawl(t, []string{"PAWL_ADDR=" + node.Client}, "", "cluster", "status").out, " yes ") == 3
	})
}
