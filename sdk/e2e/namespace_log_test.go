package e2e

import (
	"bufio"
	"context"
	"io"
	"log/slog"
	"strings"
	"testing"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
	"github.com/pawlhq/pawl/sdk/sdktest"
)

// firstLogLine runs a worker until it has logged one line, and returns that line.
func firstLogLine(t *testing.T, cluster *sdktest.Cluster, opts ...pawl.Option) string {
	t.Helper()
	r, w := io.Pipe()
	c, err := cluster.Dial(append(opts, pawl.WithLogger(slog.New(slog.NewTextHandler(w, nil))))...)
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	go func() { w.CloseWithError(runWorker(ctx, c)) }()
	line, err := bufio.NewReader(r).ReadString('\n')
	stop()
	_, _ = io.Copy(io.Discard, r) // It returns when the worker has stopped.
	if err != nil {
		t.Fatal(err)
	}
	return line
}

func TestFirstLogLineOfAWorkerNamesItsNamespace(t *testing.T) {
	cluster := sdktest.StartSecure(t, 1)
	root := pawl.WithToken(cluster.RootToken())
	admin, err := cluster.Dial(root, pawl.WithNamespace("billing"))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := admin.Namespaces().Create(t.Context(), &apiv1.CreateNamespaceRequest{Name: "billing"}); err != nil {
		t.Fatal(err)
	}
	if _, err := admin.Access().PutAccount(t.Context(), &apiv1.PutAccountRequest{Name: "mailer", Roles: []string{"worker"}}); err != nil {
		t.Fatal(err)
	}
	token, err := admin.Access().IssueToken(t.Context(), &apiv1.IssueTokenRequest{Account: "mailer", NoExpiry: true})
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		name, want string
		opts       []pawl.Option
	}{
		{"an option", "billing", []pawl.Option{root, pawl.WithNamespace("billing")}},
		{"the account", "billing", []pawl.Option{pawl.WithToken(token.Secret)}},
		{"nothing", "default", []pawl.Option{root}},
	} {
		if got := firstLogLine(t, cluster, c.opts...); !strings.HasSuffix(got, " namespace="+c.want+"\n") {
			t.Errorf("selected by %s: got %q, want namespace=%s", c.name, got, c.want)
		}
	}
}
