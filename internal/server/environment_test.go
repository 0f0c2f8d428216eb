package server

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

func TestSuspectVariablesHaveTheNearestKnownName(t *testing.T) {
	for pair, want := range map[string]SuspectVariable{
		"PAWL_BACKUPS=/b":             {"PAWL_BACKUPS", "PAWL_BACKUP"},
		"PAWL_BACKUPS=":               {"PAWL_BACKUPS", "PAWL_BACKUP"},
		"pawl_keys=/k":                {"pawl_keys", "PAWL_KEYS"},
		"PAWL_DATA_DIRECTORY=/d":      {"PAWL_DATA_DIRECTORY", "PAWL_DATA"},
		"PAWL_CONFIG_FILE=/c":         {"PAWL_CONFIG_FILE", "PAWL_CONFIG"},
		"PAWL_S3_INSTANCE_ROLES=true": {"PAWL_S3_INSTANCE_ROLES", "PAWL_S3_INSTANCE_ROLE"},
		"PAWL_CLUSTER_KEY: c2VjcmV0=": {"PAWL_CLUSTER_KEY...", "PAWL_CLUSTER_KEY"},
		"PAWL_BACKUP=":                {Name: "PAWL_BACKUP"},
		"PAWL_CONFIG=":                {Name: "PAWL_CONFIG"},
	} {
		if got := FindSuspectVariables([]string{pair}); !slices.Equal(got, SuspectVariables{want}) {
			t.Errorf("%s: got %v, want %v", pair, got, want)
		}
	}
	if got := FindSuspectVariables([]string{"PAWL_PORT=8080"}); len(got) != 1 {
		t.Errorf("got %v, want PAWL_PORT, which is not a service link without PAWL_SERVICE_HOST", got)
	}
}

func TestVariablesOfOtherProgramsAreNotSuspect(t *testing.T) {
	environ := strings.Fields(`HOME= PAWLING=1 PAWL_DATA=/d PAWL_ADDR= PAWL_TOKEN=t PAWL_SEED=1 PAWL_TRACE_URL=
		PAWL_SERVICE_HOST=h PAWL_SERVICE_PORT=1 PAWL_SERVICE_PORT_HTTP_API=1 PAWL_PORT=tcp://h:1 PAWL_PORT_8080_TCP=tcp://h:1
		PAWL_PORT_8080_TCP_PROTO=tcp PAWL_PORT_8080_TCP_PORT=1 PAWL_PORT_7401_UDP_ADDR=h PAWL_DATA_SERVICE_HOST=h PAWL_DATA_PORT=tcp://h:1`)
	if got := FindSuspectVariables(environ); len(got) != 0 {
		t.Errorf("got %v, want none", got)
	}
}

func TestEveryVariableInTheManualIsKnown(t *testing.T) {
	pages, err := filepath.Glob("../../docs/*.md")
	if err != nil || len(pages) == 0 {
		t.Fatalf("got %d pages and the error %v, want the manual", len(pages), err)
	}
	// Docker Compose reads the first three itself. The others are examples of mistakes.
	exempt := []string{"PAWL_IMAGE", "PAWL_MEMORY", "PAWL_OTLP_ENDPOINT", "PAWL_DAAT", "PAWL_DATA_DIR"}
	variable := regexp.MustCompile(`\bPAWL_\w*[A-Z]\b`)
	nested, _ := filepath.Glob("../../docs/*/*.md") // the pattern is valid
	for _, page := range append(pages, nested...) {
		text, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		for _, name := range variable.FindAllString(string(text), -1) {
			if !slices.Contains(exempt, name) && len(FindSuspectVariables([]string{name + "=x"})) > 0 {
				t.Errorf("%s documents %s; add it to otherVariables", filepath.Base(page), name)
			}
		}
	}
}

func TestOnlyMistakesInTheDataDirectoryStopANodeInMemory(t *testing.T) {
	for _, c := range []struct {
		pairs            string
		hasFile, refused bool
	}{
		{"PAWL_DATA= PAWL_DAT=x PAWL_DAAT=x PAWL_DATAS=x PAWL_DATE=x pawl_data=x PAWL__DATA=x PAWL_DATADIR=x PAWL_DATA_DIR= PAWL_DATA_PATH=x", true, true},
		{"PAWL_CONFIG= PAWL_CONFG=x PAWL_CONFIG_FILE=x", false, true},
		{"PAWL_CONF=x PAWL_CFG=x PAWL_CONFIGURATION_FILE=x PAWL_DIR=x PAWL_STORAGE_PATH=x", false, true},
		{"PAWL_CONFIG= PAWL_CONFG=x PAWL_CONFIG_FILE=x", true, false},
		{"PAWL_DATABASE=x PAWL_DATABASE_URL=x PAWL_DATADOG=x PAWL_DB=x PAWL_PATH=x PAWL_BETA=x PAWL_BACKUP= PAWL_BACKUPS=x PAWL_DATA_PORT=x", false, false},
	} {
		for _, pair := range strings.Fields(c.pairs) {
			if err := FindSuspectVariables([]string{pair}).CheckInMemory(c.hasFile); (err != nil) != c.refused {
				t.Errorf("%s, with a file: %v: got %v, want a refusal: %v", pair, c.hasFile, err, c.refused)
			}
		}
	}
}
