package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"github.com/pawlhq/pawl/internal/testcluster"
	"github.com/pawlhq/pawl/jepsen/fleet"
	pawl "github.com/pawlhq/pawl/sdk"
)

// runSkippingSandbox runs "pawl sandbox --skip-time".
func runSkippingSandbox(cmd *cobra.Command, nodes int, profile string, args []string) (err error) {
	ctx, fail := context.WithCancelCause(cmd.Context())
	defer fail(nil)
	failed := errors.New("a node stopped unexpectedly")
	c, err := testcluster.Start(testcluster.Config{
		Nodes: nodes, Version: "sandbox",
		Configure: func(_ int, n *testcluster.Node) { n.Config.Profile = profile },
		Failed:    func(node int, reason string) { fail(fmt.Errorf("%w: n%d %s", failed, node+1, reason)) },
	})
	if err != nil {
		return err
	}
	defer func() {
		if cause := context.Cause(ctx); errors.Is(cause, failed) {
			err = cause
		}
		err = errors.Join(err, c.Stop())
	}()
	at, stop, err := serveControl(ctx, c)
	if err != nil {
		return err
	}
	defer stop()
	if len(args) > 0 {
		cmd.SetContext(ctx)
		return runInSandbox(cmd, args, new(fleet.Fleet).Environment(), at)
	}
	if err := json.NewEncoder(bare(cmd.OutOrStdout())).Encode(at); err != nil {
		return err
	}
	go func() { // The read cannot be interrupted, so it ends with the process.
		_, _ = io.Copy(io.Discard, cmd.InOrStdin()) // An error also means that the parent is gone.
		fail(nil)
	}()
	<-ctx.Done()
	return nil
}

// serveControl serves the control API on a free loopback port until stop is called.
func serveControl(ctx context.Context, c *testcluster.Cluster) (at sandboxAddresses, stop func(), err error) {
	ctx, cancel := context.WithTimeout(ctx, sandboxStart)
	defer cancel()
	client, err := pawl.Dial(ctx, pawl.WithAddresses(c.Addresses()...), pawl.WithLogger(slog.New(slog.DiscardHandler)),
		pawl.WithToken(""), pawl.WithCAFile(""), pawl.WithClientCertificate("", ""))
	if err != nil {
		return at, nil, err
	}
	control, err := testcluster.NewControl(c, client)
	var l net.Listener
	if err == nil {
		l, err = net.Listen("tcp", "127.0.0.1:0")
	}
	if err != nil {
		client.Close()
		return at, nil, err
	}
	server := &http.Server{Handler: http.NewCrossOriginProtection().Handler(control), ReadHeaderTimeout: sandboxStart}
	go func() { _ = server.Serve(l) }() // It ends when the server is closed.
	at = sandboxAddresses{
		Addr: strings.Join(c.Addresses(), ","), Conductor: "http://" + c.Addresses()[control.Entry] + "/api", Control: "http://" + l.Addr().String(),
	}
	return at, func() {
		_ = server.Close() // A listener has no pending writes.
		client.Close()
	}, nil
}
