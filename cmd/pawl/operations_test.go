package main

import (
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/cluster/guard"
	"github.com/pawlhq/pawl/internal/server"
	"github.com/pawlhq/pawl/jepsen/seed"
)

// fileOf returns the only block of a page that has this name, and writes the block to a file.
func fileOf(t *testing.T, page, name string) (text, path string) {
	t.Helper()
	b, err := os.ReadFile("../../docs/" + page)
	if err != nil {
		t.Fatal(err)
	}
	for info, found := range blocks(string(b)) {
		if strings.HasSuffix(info, " "+name) && len(found) == 1 {
			return found[0], write(t, name, found[0])
		}
	}
	t.Fatalf("docs/%s has no %s", page, name)
	return "", ""
}

func TestUnitOfSystemdStartsAgainWhatMayBe(t *testing.T) {
	text, err := os.ReadFile("../../deploy/systemd/pawl.service")
	if err != nil {
		t.Fatal(err)
	}
	unit := string(text)
	const want = "\nRestartPreventExitStatus=64 65 66 74\n"
	for _, code := range []int{guard.ExitConfig, guard.ExitDamaged, guard.ExitIdentity, guard.ExitVersion} {
		if !slices.Contains([]int{64, 65, 66, 74}, code) {
			t.Errorf("%d needs a person, and is not in %s", code, want)
		}
	}
	if !strings.Contains(unit, want) {
		t.Errorf("the unit has no %s", want)
	}
	line := regexp.MustCompile(`(?m)^ExecStart=\S*/pawl (.*)$`).FindStringSubmatch(unit)
	if line == nil {
		t.Fatal("the unit starts nothing")
	}
	cmd, args, err := newRoot().Find(strings.Fields(line[1]))
	if err == nil {
		err = cmd.ParseFlags(args)
	}
	if err != nil || cmd.Name() != "server" {
		t.Errorf("pawl %s: %v", line[1], err)
	}
}

func TestSettingsOfThePageAreTaken(t *testing.T) {
	_, path := fileOf(t, "settings.md", "pawl.yaml")
	cfg := server.Defaults()
	if err := cfg.File(path); err != nil {
		t.Fatal(err)
	}
	if err := cfg.Check(); err != nil {
		t.Error(err)
	}
}

func TestPackagedSettingsAreValidAndSecure(t *testing.T) {
	text, err := os.ReadFile("../../deploy/systemd/pawl.yaml")
	if err != nil {
		t.Fatal(err)
	}
	withExamples := regexp.MustCompile(`(?m)^#(\w)`).ReplaceAllString(string(text), "$1")
	for _, settings := range []string{string(text), withExamples} {
		cfg := server.Defaults()
		if err := cfg.File(write(t, "pawl.yaml", settings)); err != nil {
			t.Fatal(err)
		}
		if cfg.KeyDirectory == "" || cfg.Data == "" || cfg.WithoutTLS {
			t.Errorf("got %s, want keys, a data directory and TLS", settings)
		}
	}
}

func TestSettingsOfTheProductionGuideAreValid(t *testing.T) {
	page, err := os.ReadFile("../../docs/production.md")
	if err != nil {
		t.Fatal(err)
	}
	_, settings, _ := strings.Cut(string(page), "/etc/pawl/pawl.yaml <<END\n")
	settings, _, _ = strings.Cut(settings, "END\n")
	cfg := server.Defaults()
	if err := cfg.File(write(t, "pawl.yaml", settings)); err != nil {
		t.Fatal(err)
	}
	if err := cfg.Check(); err != nil || !cfg.HasClusterKey() || cfg.Expect != 3 {
		t.Errorf("got %v for these settings, want a secure cluster of three nodes:\n%s", err, settings)
	}
}

// This test needs promtool.
func TestPrometheusAcceptsTheScrapeConfiguration(t *testing.T) {
	seed.SkipIfShort(t)
	page, path := fileOf(t, "metrics.md", "prometheus.yml")
	if out, err := exec.CommandContext(t.Context(), "promtool", "check", "config", path).CombinedOutput(); err != nil {
		t.Errorf("%s: %v\n%s", page, err, out)
	}
}
