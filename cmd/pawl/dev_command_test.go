package main

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/cmd/pawl/internal/run"
	"github.com/pawlhq/pawl/internal/testwait"
	"github.com/pawlhq/pawl/jepsen/seed"
)

func TestDevCommandGetsCredentialsAndStopsWhenDevIsKilled(t *testing.T) {
	seed.SkipIfShort(t)
	t.Chdir(t.TempDir())
	t.Setenv("TMPDIR", t.TempDir()) // A killed cluster leaves its keys there.
	t.Setenv("PAWL_TOKEN_FILE", "token-of-another-cluster")
	dev, _ := startDev(t, "--nodes", "1", "--secure", "--", "sh", "-c", `trap "" TERM; sleep 300 & "$0" whoami >subject; wait`, program(t))
	testwait.Until(t, "the command has authenticated", func() bool {
		subject, _ := os.ReadFile("subject")
		return strings.Contains(string(subject), run.DevAccount)
	})
	if err := dev.cmd.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	stuck := time.AfterFunc(testwait.Timeout, func() { t.Error("the command outlived pawl dev") })
	defer stuck.Stop()
	_ = dev.cmd.Wait() // Wait returns after every descendant has closed its standard error.
}

func TestDevRejectsAWrongCommandBeforeItStartsTheCluster(t *testing.T) {
	for args, want := range map[string]string{
		"python worker.py":      "put -- before the command",
		"--watch .":             "needs a command",
		"-- no-such-command":    "not found",
		"--watch missing -- sh": "watch: stat missing",
	} {
		if r := inProcess(t.Context(), strings.Fields("dev --listen 127.0.0.1:0 "+args)...); r.code != cli.ExitUsage || !strings.Contains(r.errs, want) {
			t.Errorf("%s: got %+v, want %q", args, r, want)
		}
	}
}
