package main

import (
	"errors"
	"net"
	"os"
	"testing"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
)

func TestCommonMistakesGetASuggestion(t *testing.T) {
	d := newDesk(t)
	d.want(cli.ExitUsage, "exection", `pawl: unknown command "exection". Did you mean "pawl execution"? See "pawl --help".`)
	d.want(cli.ExitUsage, "start order", `Did you mean "pawl execution start"?`)
	d.want(cli.ExitNotFound, "execution start ordr", `no definition named "ordr" is registered; did you mean "order"?`)
	d.want(cli.ExitNotFound, "execution start order --version 9", "has no version 9")
	d.want(cli.ExitNotFound, "definition get charge", "pass --task-type")
	d.want(0, "execution list --definition ordr", `did you mean "order"?`)
	d.want(cli.ExitRefused, "execution start order --input order.json", "write @order.json")

	busy, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer busy.Close()
	d.want(cli.ExitFailed, "dev --nodes 1 --listen "+busy.Addr().String(), "another address with --listen")
}

func TestApplyTakesADirectoryAndFlowStyleYAML(t *testing.T) {
	d := newDesk(t)
	err := errors.Join(os.MkdirAll("flows/empty", 0o700), os.WriteFile("flows/notes.txt", []byte("no document"), 0o600),
		os.WriteFile("flows/sms.yaml", []byte("{name: sms, retryCount: 1}"), 0o600), os.WriteFile("flows/mail.json", []byte(`{"name":"mail","retryCount":1}`), 0o600))
	if err != nil {
		t.Fatal(err)
	}
	d.want(0, "definition apply flows", "TASK_TYPE  mail  -\n", "TASK_TYPE  sms   -\n")
	d.want(cli.ExitUsage, "definition apply flows/empty", "contains no .json")
}
