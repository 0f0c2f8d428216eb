package main

import (
	"errors"
	"net"
	"os"
	"slices"
	"strings"
	"testing"
)

func TestCommonMistakesGetASuggestion(t *testing.T) {
	d := newDesk(t)
	d.want(exitUsage, "exection", `pawl: unknown command "exection". Did you mean "pawl execution"? See "pawl --help".`)
	d.want(exitUsage, "start order", `Did you mean "pawl execution start"?`)
	d.want(exitNotFound, "execution start ordr", `no definition named "ordr" is registered; did you mean "order"?`)
	d.want(exitNotFound, "execution start order --version 9", "has no version 9")
	d.want(exitNotFound, "definition get charge", "pass --task-type")
	d.want(0, "execution list --definition ordr", `did you mean "order"?`)
	d.want(exitRefused, "execution start order --input order.json", "write @order.json")

	busy, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer busy.Close()
	d.want(exitFailed, "dev --nodes 1 --listen "+busy.Addr().String(), "another address with --listen")
}

func TestApplyTakesADirectoryAndFlowStyleYAML(t *testing.T) {
	d := newDesk(t)
	err := errors.Join(os.MkdirAll("flows/empty", 0o700), os.WriteFile("flows/notes.txt", []byte("no document"), 0o600),
		os.WriteFile("flows/sms.yaml", []byte("{name: sms, retryCount: 1}"), 0o600), os.WriteFile("flows/mail.json", []byte(`{"name":"mail","retryCount":1}`), 0o600))
	if err != nil {
		t.Fatal(err)
	}
	d.want(0, "definition apply flows", "TASK_TYPE  mail  -\n", "TASK_TYPE  sms   -\n")
	d.want(exitUsage, "definition apply flows/empty", "contains no .json")
}

func TestTablesFitTheTerminal(t *testing.T) {
	for width, want := range map[int]string{80: "ID STATUS CREATED KEY REASON", 55: "ID STATUS KEY REASON"} {
		rows := fitColumns([][]string{
			{"ID", "STATUS", "CREATED", "ENDED", "KEY", "CORRELATION", "REASON"},
			{"3f-05c2-a71", "FAILED", "2027-01-31T18:30:00Z", "2027-01-31T18:31:00Z", "B2", "", strings.Repeat("long ", 30)},
		}, width, []string{"ENDED", "CREATED", "CORRELATION", "KEY"})
		lines := tableLines(func(t *table) { t.wide(rows[1]...) }, slices.Clone(rows[0])...)
		if got := strings.Join(rows[0], " "); got != want || len([]rune(lines[1])) != width {
			t.Errorf("width %d: got %q, want the columns %s and a full line", width, lines, want)
		}
	}
}
