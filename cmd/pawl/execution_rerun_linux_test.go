package main

import (
	"context"
	"io"
	"os/exec"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/sdk"
)

func TestRerunAsksBeforeItDiscardsAnApproval(t *testing.T) {
	binary, d := program(t), newDesk(t)
	model := pawl.NewInlineStep[int]("refunds.model")
	w := pawl.NewWorker(d.cluster.Client)
	w.Add(model, pawl.NewFunction("refunds", func(c *pawl.Context, _ struct{}) (map[string]bool, error) {
		if _, err := model.Call(c, nil, func(context.Context) (int, error) { return 1, nil }); err != nil {
			return nil, err
		}
		return pawl.WaitFor[map[string]bool](c, "approval")
	}))
	d.cluster.Work(w)
	d.until("definition list", "refunds")
	d.document("execution start refunds")
	d.want(0, `execution signal $executionId --ref approval --payload '{"ok":true}'`)

	for _, x := range []struct{ answer, says string }{{"n\n", "nothing was changed"}, {"y\n", "reran"}} {
		d.until("execution get $executionId", `output      {"ok":true}`)
		keys, screen := terminal(t)
		if _, err := keys.WriteString(x.answer); err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), runLimit)
		defer cancel()
		c := exec.CommandContext(ctx, binary, d.words("execution rerun $executionId --from refunds.model")...)
		c.Stdin, c.Stdout, c.Stderr = screen, screen, screen
		if err := c.Start(); err != nil {
			t.Fatal(err)
		}
		screen.Close()
		out, _ := io.ReadAll(keys) // A terminal reports its end as an error.
		if err := c.Wait(); (err == nil) != (x.answer == "y\n") || strings.Count(string(out), "discards 1 signal") != 1 || !strings.Contains(string(out), x.says) {
			t.Fatalf("answer %q: got %v and %s, want one warning and %q", x.answer, err, out, x.says)
		}
	}
	d.want(0, "execution trace $executionId", "discard")
	d.until("execution why $executionId", "approval")
}
