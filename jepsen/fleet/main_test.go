package fleet_test

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"testing"

	"github.com/pawlhq/pawl/builtin"
	"github.com/pawlhq/pawl/internal/server"
)

// TestMain makes this test binary run as a server too, so that a fleet has something to start.
func TestMain(m *testing.M) {
	switch {
	case builtin.IsChild():
		os.Exit(builtin.ServeChild(os.Stdin, os.Stdout))
	case len(os.Args) > 1 && os.Args[1] == "server":
		if err := serve(os.Args[2:]); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		os.Exit(0)
	}
	os.Exit(m.Run())
}

// serve runs a node with the flags that a fleet gives: --name value, or --name=value.
func serve(args []string) error {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	c := server.Defaults()
	for len(args) > 0 {
		name, value, whole := strings.Cut(args[0], "=")
		if args = args[1:]; !whole {
			value, args = args[0], args[1:]
		}
		if err := c.Set(strings.ReplaceAll(strings.TrimPrefix(name, "--"), "-", "_"), value, "flags"); err != nil {
			return err
		}
	}
	if err := c.Check(); err != nil {
		return err
	}
	log := slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelWarn}))
	n, err := server.Open(ctx, c, server.Options{Log: log})
	if err != nil {
		return err
	}
	return n.Run(ctx)
}
