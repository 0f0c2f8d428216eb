package main

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/internal/testwait"
	"github.com/pawlhq/pawl/jepsen/seed"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk"
)

// labeledProgram returns a function whose result shows which code ran the function, its step and its host-pinned step.
func labeledProgram(label string, retries int) (*pawl.Function[struct{}, string], *pawl.Step[int, string]) {
	step := pawl.NewStep("label", func(context.Context, int) (string, error) { return label, nil }, pawl.Retries(retries))
	return pawl.NewFunction("labeled", func(c *pawl.Context, _ struct{}) (string, error) {
		if _, err := pawl.WaitFor[int](c, "go"); err != nil {
			return "", err
		}
		plain, err := step.Call(c, 1)
		if err != nil {
			return "", err
		}
		pinned, err := step.InDomain("host-1").Call(c, 2)
		return label + plain + pinned, err
	}), step
}

func (d *desk) buildWorker(build string, ds ...pawl.Declaration) *pawl.Worker {
	w := pawl.NewWorker(d.cluster.Client, pawl.WithBuild(build), pawl.WithStepDomain("host-1"))
	w.Add(ds...)
	return w
}

func (d *desk) awaitBuildWorkers(build string, n int) {
	testwait.Until(d.t, "the workers of "+build, func() bool {
		res, _ := d.cluster.Client.Builds().Get(d.t.Context(), &apiv1.GetBuildRequest{Name: build})
		return len(res.GetBuild().GetWorkers()) == n
	})
}

func TestBuilds(t *testing.T) {
	seed.SkipIfShort(t)
	d, ctx := newDesk(t), t.Context()
	oldOrder, oldStep := labeledProgram("a", 1)
	order, step := labeledProgram("b", 1)
	start := func(opts ...pawl.StartOption) *pawl.Execution[string] {
		e, err := order.Start(ctx, d.cluster.Client, struct{}{}, opts...)
		if err != nil {
			t.Fatal(err)
		}
		return e
	}
	finish := func(e *pawl.Execution[string], want string) {
		t.Helper()
		sent := e.Signal(ctx, "go", 1)
		if got, err := e.Wait(ctx); got != want {
			t.Fatalf("got %q and %v, want %q", got, errors.Join(sent, err), want)
		}
	}
	d.cluster.Work(d.buildWorker("shop/a", oldOrder, oldStep))
	d.cluster.Work(d.buildWorker("shop/b", order))
	d.cluster.Work(d.buildWorker("shop/b", step))
	d.awaitBuildWorkers("shop/a", 1)
	d.awaitBuildWorkers("shop/b", 2)
	d.want(cli.ExitRefused, "execution start labeled", "pawl build promote")
	d.dryRun("build promote shop/a")
	d.document("build promote shop/a")
	old := start()
	finish(start(pawl.OnBuild("shop/b")), "bbb")

	d.want(0, "build promote shop/b --percent 5")
	d.want(0, "build list shop", "CANARY", "95%")
	d.want(0, "build promote shop/b --percent 0", "pawl build wait shop/b")
	d.want(cli.ExitRefused, "build wait shop/a", "pawl build promote")
	d.want(0, "build promote shop/b", "pawl build wait shop/a")
	finish(start(), "bbb")
	d.want(0, "execution get "+old.ID, "build       shop/a")
	d.want(0, `execution list 'build = "shop/a"'`, old.ID)
	d.want(cli.ExitRefused, "build delete shop/a")
	d.document("build list")

	waited := make(chan ran)
	go func() { waited <- inProcess(ctx, "build", "wait", "shop/a", "-o", "json") }()
	finish(old, "aaa")
	if r := <-waited; r.code != 0 || !strings.Contains(r.out, `"DRAINED"`) {
		t.Errorf("got %+v, want a drained build", r)
	}
	_, changed := labeledProgram("a", 2)
	if err := d.buildWorker("shop/a", changed).Run(ctx); !errors.Is(err, pawl.ErrConflict) {
		t.Errorf("got %v for other declarations, want a conflict", err)
	}
}

func TestBuildMistakesNameTheNextCommand(t *testing.T) {
	seed.SkipIfShort(t)
	d := newDesk(t)
	for _, name := range []string{"shop/a", "shop/b"} {
		req := &apiv1.RegisterBuildRequest{Name: name, Functions: []*apiv1.RegisterFunctionRequest{{Name: "f", Version: 1, Protocol: 2}}}
		if _, err := d.cluster.Client.Builds().Register(t.Context(), req); err != nil {
			t.Fatal(err)
		}
	}
	for _, command := range []string{"build promote", "build wait", "build delete", "execution start f --build", "execution start f --dry-run --build"} {
		d.want(cli.ExitNotFound, command+" shop/typo", "pawl build list")
	}
	d.want(cli.ExitRefused, "build promote shop/a", "PAWL_BUILD=shop/a", "pawl build promote shop/a --skip-worker-check")
	d.want(cli.ExitRefused, "build promote a", "APPLICATION/ID", "pawl build list")
	d.want(cli.ExitRefused, "build wait a", "APPLICATION/ID")
	d.want(cli.ExitNotFound, "build wait typo/none", "has no builds")
	d.want(0, "build promote shop/a --force")
	d.want(cli.ExitRefused, "build promote shop/b --percent 5", "pawl build promote shop/b --percent 5 --skip-worker-check")
	d.document("execution start f")
	d.want(0, "execution why $executionId", "PAWL_BUILD=shop/a")
	if r := inProcess(t.Context(), "doctor", "-o", "json"); !strings.Contains(r.out, "build shop/a has 1 open execution") {
		t.Errorf("got %s, want a finding for the build", r.out)
	}
	d.dryRun("build delete shop/b")
	d.document("build delete shop/b")

	_, step := labeledProgram("plain", 1)
	w := pawl.NewWorker(d.cluster.Client, pawl.WithBuild("shop/c"), pawl.WithDomain("laptop"))
	w.Add(step)
	if err := w.Run(t.Context()); err == nil || !strings.Contains(err.Error(), "both the build") {
		t.Errorf("got %v, want a refusal of the domain", err)
	}
	t.Setenv("PAWL_BUILD", "shop/c") // A test cluster ignores it.
	w = pawl.NewWorker(d.cluster.Client)
	w.Add(step)
	d.cluster.Work(w)
	d.want(0, `execution start label --job --wait -i '{"result":1}'`, "plain")
}

func TestBuildRunsWithARestrictedToken(t *testing.T) {
	seed.SkipIfShort(t)
	d := newSecureDesk(t)
	token := d.cluster.Token("shop", "worker", "labeled.v*", "label", "host-*:label", "shop/*:*")
	client, err := d.cluster.Dial(pawl.WithToken(token))
	if err != nil {
		t.Fatal(err)
	}
	w := pawl.NewWorker(client, pawl.WithBuild("shop/a"), pawl.WithStepDomain("host-1"))
	w.Add(labeledProgram("a", 1))
	d.cluster.Work(w)
	d.awaitBuildWorkers("shop/a", 1)
	d.want(0, "build promote shop/a")
	d.document("execution start labeled --key k")
	d.want(0, `execution signal $executionId --ref go --payload '{"result":1}'`)
	d.want(0, "execution start labeled --key k --on-conflict RETURN_EXISTING --wait", `"aaa"`)

	// Only a separate process reads PAWL_BUILD, because a test cluster ignores it.
	r := runPawl(t, []string{"PAWL_BUILD=hr/a", "PAWL_TOKEN=" + token}, "", "worker", "run", "--address", d.cluster.URL(0), "--type", "label", "--exec", "cat")
	if r.code != cli.ExitPermissionDenied || !strings.Contains(r.errs, "hr/*:*") {
		t.Errorf("got %+v, want a refusal of the other application", r)
	}
	_, advice, _ := strings.Cut(r.errs, "`pawl grant ")
	arguments, _, _ := strings.Cut(advice, "`")
	d.want(0, "grant "+arguments, "labeled.v*", "host-*:label", "shop/*:*", "hr/*:*")
}
