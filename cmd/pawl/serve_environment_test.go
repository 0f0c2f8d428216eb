package main

import (
	"strings"
	"testing"

	"github.com/pawlhq/pawl/jepsen/seed"
)

var singleNode = []string{"server", "--expect", "1", "--gossip=false", "--listen", "127.0.0.1:0", "--peer-listen", "127.0.0.1:0"}

func TestServerRefusesAVariableThatSelectsMemoryByMistake(t *testing.T) {
	seed.SkipIfShort(t)
	file := write(t, "pawl.yaml", "data: "+t.TempDir())
	for name, env := range map[string][]string{
		"PAWL_DATA":     {"PAWL_DATA=", "PAWL_CONFIG=" + file},
		"PAWL_DATA_DIR": {"PAWL_DATA_DIR=/hidden-value"},
		"PAWL_CONFG":    {"PAWL_CONFG=/hidden-value"},
	} {
		r := runWithin(t, runLimit/3, env, "", singleNode...)
		if r.code != 64 || !strings.Contains(r.errs, "environment "+name+")") || strings.Contains(r.errs, "hidden-value") {
			t.Errorf("%s: got exit code %d and\n%s\nwant 64, with the variable's name and without its value", name, r.code, r.errs)
		}
	}
}

func TestServerStartsAndWarnsAboutUnknownAndEmptyVariables(t *testing.T) {
	seed.SkipIfShort(t)
	for name, value := range map[string]string{
		"PAWL_BACKUPS": "/hidden-value", "PAWL_PUBLIC_URL": "", "PAWL_DATA": "", "PAWL_ADDR": "127.0.0.1:1", "PAWL_SERVICE_HOST": "10.0.0.1",
	} {
		t.Setenv(name, value)
	}
	for _, data := range []string{"--data=" + t.TempDir(), "--data="} {
		log, stop := runUntilLine(t, "msg=serving", append([]string{singleNode[0], data}, singleNode[1:]...)...)
		stop()
		for _, want := range []string{"variable=PAWL_BACKUPS nearest=PAWL_BACKUP\n", "variable=PAWL_PUBLIC_URL\n", "variable=PAWL_DATA\n"} {
			if !strings.Contains(log, want) {
				t.Errorf("%s: got\n%s\nwant %q", data, log, want)
			}
		}
		if strings.Count(log, " variable=") != 3 || strings.Contains(log, "hidden-value") {
			t.Errorf("%s: got\n%s\nwant three variables, and no value", data, log)
		}
	}
}

func TestServerNamesAMisspelledVariableBeforeTheErrorThatItCauses(t *testing.T) {
	r := runPawl(t, []string{"PAWL_EXPCT=1"}, "", "server", "--log-format", "json")
	if r.code != 64 {
		t.Errorf("got exit code %d, want 64", r.code)
	}
	wantJSONLog(t, r.errs, `"variable":"PAWL_EXPCT","nearest":"PAWL_EXPECT"`, "needs either expect")
}

func TestDevWarnsAboutAMisspelledVariable(t *testing.T) {
	seed.SkipIfShort(t)
	t.Setenv("PAWL_DAAT", t.TempDir())
	r, _ := startDev(t, "--nodes", "1")
	r.end(t)
	if got, want := r.errs.String(), "variable=PAWL_DAAT nearest=PAWL_DATA\n"; !strings.Contains(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
