package main

import (
	"context"
	"os/exec"
	"testing"
)

func TestRetryAsksOnATerminalWhenTheFailureWorkflowHasRun(t *testing.T) {
	binary := program(t)
	d := newSagaDesk(t, "waits")
	for _, c := range []struct{ answer, line, status string }{
		{"\n", "execution retry $executionId", "FAILED"},
		{"n\n", "execution retry --query def=saga", "FAILED"},
		{"y\n", "execution retry $executionId", "RUNNING"},
		{"", "execution retry $executionId --yes", "RUNNING"},
	} {
		keys, screen := terminal(t)
		if _, err := keys.WriteString(c.answer); err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), runLimit)
		defer cancel()
		retry := exec.CommandContext(ctx, binary, d.words(c.line)...)
		retry.Stdin, retry.Stderr = screen, screen
		if err := retry.Run(); (err == nil) != (c.status == "RUNNING") {
			t.Fatalf("%s with the answer %q: got %v", c.line, c.answer, err)
		}
		d.want(0, "execution get $executionId", "status      "+c.status)
		if c.status == "RUNNING" {
			d.want(0, failPay)
		}
	}
}
