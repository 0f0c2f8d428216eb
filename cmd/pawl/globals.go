package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	pawl "github.com/pawlhq/pawl/sdk"
)

// globals are the flags of every command that talks to a cluster. Each has a twin in
// the environment.
type globals struct {
	// version is the version of this binary, and fullVersion also names its commit.
	version, fullVersion string

	address   string
	output    string
	timeout   time.Duration
	discovery bool
	// credentials come from the flags, the environment and the context.
	credentials credentials
	// connectTimeout replaces connectLimit if it is not 0.
	connectTimeout time.Duration

	// destination is the source of the address.
	destination destination
	// unaddressed is why there is no address. It stops only commands that need one.
	unaddressed error
	// answer is what a command has shown to a person, for the hints behind it.
	answer any
}

func (g *globals) flags(root *cobra.Command) {
	f := root.PersistentFlags()
	f.StringVar(&g.address, "address", env("PAWL_ADDR", defaultAddress), "comma-separated client addresses of the cluster (PAWL_ADDR)")
	f.String("context", os.Getenv("PAWL_CONTEXT"), "name of the context to use; see pawl context (PAWL_CONTEXT)")
	f.StringVarP(&g.output, "output", "o", env("PAWL_OUTPUT", "table"), "output format: table or json (PAWL_OUTPUT)")
	g.timeout = defaultTimeout
	f.DurationVar(&g.timeout, "timeout", g.timeout, "request timeout (PAWL_TIMEOUT)")
	f.BoolVar(&g.discovery, "discovery", true, "also use the addresses that nodes advertise; set to false behind a proxy or tunnel (PAWL_DISCOVERY)")
	credentialFlags(f)
	root.PersistentPreRunE = func(cmd *cobra.Command, args []string) error {
		if v := os.Getenv("PAWL_DISCOVERY"); v != "" && !cmd.Flags().Changed("discovery") {
			if cmd.Root().PersistentFlags().Set("discovery", v) != nil {
				return usagef("PAWL_DISCOVERY: found %q, want true or false", v)
			}
		}
		if v, ok := os.LookupEnv("PAWL_TIMEOUT"); ok && !cmd.Flags().Changed("timeout") {
			d, err := time.ParseDuration(v)
			if err != nil {
				return usagef("PAWL_TIMEOUT: %q is not a duration such as 30s", v)
			}
			g.timeout = d
		}
		if g.output != "table" && g.output != "json" {
			return usagef("output: %q is not valid; use table or json", g.output)
		}
		if g.timeout <= 0 {
			return usagef("timeout: must be greater than 0")
		}
		if cmd.Name() == cobra.ShellCompRequestCmd { // its flags are still to be read
			return nil
		}
		if err := refuseEmptySelectors(cmd, args); err != nil {
			return err
		}
		d, err := destinationOf(cmd)
		var invalid error
		g.credentials, invalid = credentialsOf(cmd, d)
		g.destination, g.address, g.unaddressed = d, d.Address, cmp.Or(err, invalid)
		if s, ok := cmd.OutOrStdout().(*screen); ok {
			s.colour = !g.json() && wantsColour(s)
		}
		return nil
	}
}

func env(name, otherwise string) string {
	if v, ok := os.LookupEnv(name); ok {
		return v
	}
	return otherwise
}

func (g *globals) json() bool { return g.output == "json" }

const (
	// defaultTimeout is how long a call may take unless somebody says otherwise.
	defaultTimeout = 30 * time.Second
	// connectLimit bounds the search for a node that answers. It is longer than one
	// silent host takes, and does not wait for a leader.
	connectLimit = 5 * time.Second
)

const requestIDUsage = "id that makes the request safe to retry; a repeated id returns the first response"

// quiet keeps the client's own log away from commands that say by themselves how they fare.
var quiet = pawl.WithLogger(slog.New(slog.DiscardHandler))

// silence is how long a command looks for a node before it says so.
const silence = time.Second

// dial connects to the cluster; the context it gives ends with the call's time.
func (g *globals) dial(ctx context.Context) (*pawl.Client, context.Context, context.CancelFunc, error) {
	c, err := g.connect(ctx, quiet)
	if err != nil {
		return nil, nil, nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, g.timeout)
	return c, ctx, cancel, nil
}

// connect finds a node that answers. log is where the client tells of what goes wrong later.
func (g *globals) connect(ctx context.Context, log pawl.Option) (_ *pawl.Client, err error) {
	defer func() { err = g.destination.explain(err) }()
	if g.unaddressed != nil {
		return nil, g.unaddressed
	}
	opts, err := g.credentials.options(g.address)
	if err != nil {
		return nil, err
	}
	limit := min(g.timeout, cmp.Or(g.connectTimeout, connectLimit))
	ctx, cancel := context.WithTimeout(ctx, g.timeout)
	defer cancel()
	first, cancelFirst := context.WithTimeout(ctx, limit)
	defer cancelFirst()
	if !g.json() && limit > silence {
		told := time.AfterFunc(silence, func() {
			fmt.Fprintf(os.Stderr, "not connected to %s yet; retrying for %s\n", g.address, limit)
		})
		defer told.Stop()
	}
	opts = append(opts, pawl.WithDiscovery(g.discovery), log)
	c, err := pawl.Dial(first, opts...)
	var silent *pawl.Error
	// A node that waits for an identity provider has responded, so it gets the whole timeout.
	if errors.As(err, &silent) && silent.Code == "unavailable" && limit < g.timeout {
		limit = g.timeout
		c, err = pawl.Dial(ctx, opts...)
	}
	switch {
	case err == nil:
		return c, nil
	case !errors.As(err, &silent):
		return nil, &usageError{errors.Unwrap(err)}
	case errors.Is(err, pawl.ErrUnauthenticated), errors.Is(err, pawl.ErrPermissionDenied), errors.Is(err, pawl.ErrTLS):
		return nil, silent
	case silent.Code == "unavailable":
		return nil, &codedError{exitUnreachable, &lateError{err, fmt.Sprintf("no node at %s accepted the request within %s: %s", g.address, limit, silent.Message)}}
	}
	why := strings.ReplaceAll(": "+silent.Message, ": "+context.DeadlineExceeded.Error(), "")
	if isBackoffRequest(err) {
		return nil, &codedError{exitUnreachable, &lateError{err, fmt.Sprintf("the cluster at %s still refuses requests after %s%s", g.address, limit, why)}}
	}
	if g.address == defaultAddress {
		why += `; start a local cluster with "pawl dev", or pass --address`
	}
	return nil, &codedError{exitUnreachable, &lateError{err, fmt.Sprintf("no node responded at %s within %s%s", g.address, limit, why)}}
}

// isBackoffRequest reports whether a working cluster asked the client to retry later. It is false
// for a node that is starting, is shutting down or has no leader.
func isBackoffRequest(err error) bool {
	e, ok := errors.AsType[*pawl.Error](err)
	return ok && e.RetryAfter > 0 && (e.Code == "unavailable" || !errors.Is(e, pawl.ErrUnavailable))
}

// call runs f with a connected client.
func (g *globals) call(cmd *cobra.Command, f func(ctx context.Context, c *pawl.Client) error) error {
	c, ctx, cancel, err := g.dial(cmd.Context())
	if err != nil {
		return err
	}
	defer cancel()
	defer c.Close()
	return g.late(explainMissingDefinition(ctx, cmd, c, f(ctx, c)))
}

// late puts into words that the time of a call is over.
func (g *globals) late(err error) error {
	var remote *pawl.Error
	if !errors.As(err, &remote) || !errors.Is(err, context.DeadlineExceeded) || errors.As(err, new(*codedError)) {
		return err
	}
	if isBackoffRequest(err) { // The cluster did respond, and its message has the reason.
		if !remote.Definite {
			return &lateError{err, remote.Message + "; the last attempt may have been applied"}
		}
		return &lateError{err, remote.Message}
	}
	if errors.Is(err, pawl.ErrUnknownOutcome) {
		return &lateError{err, fmt.Sprintf("no response within %s; the change may have been applied, or may still be applied", g.timeout)}
	}
	return &lateError{err, fmt.Sprintf("no response within %s; the cluster may have no leader, or a large read may need a longer --timeout", g.timeout)}
}

// lateError says in its own words what the error beneath it means.
type lateError struct {
	cause error
	text  string
}

func (e *lateError) Error() string { return e.text }
func (e *lateError) Unwrap() error { return e.cause }

// synonyms are what other tools call our verbs. They go before verbs that are only spelt alike: who
// types "stop" does not mean "skip".
var synonyms = map[string][]string{
	"get":       {"describe", "show", "status", "inspect", "info"},
	"terminate": {"cancel", "stop", "kill", "abort"},
	"delete":    {"rm", "remove"},
	"start":     {"create", "run", "execute"},
	"apply":     {"create", "put", "register", "add"},
	"put":       {"create", "apply", "set", "add"},
	"set":       {"create", "put", "add"},
}

// unknownCommand refuses what is no command, and names those that are like it.
func unknownCommand(cmd *cobra.Command, args []string) error {
	if len(args) == 0 {
		return nil
	}
	suggestion := ""
	if paths := similarCommands(cmd, args[0]); len(paths) > 0 {
		suggestion = ` Did you mean "` + strings.Join(paths, `" or "`) + `"?`
	}
	return usagef(`unknown command %q.%s See "%s --help".`, args[0], suggestion, cmd.CommandPath())
}

func noArgs(cmd *cobra.Command, args []string) error { return wantArgs(0, 0)(cmd, args) }

// wantArgs checks the number of arguments; a mistake is one of usage.
func wantArgs(least, most int) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if len(args) < least || len(args) > most {
			return usagef("%s takes %s; see %s --help", cmd.CommandPath(), argCount(least, most), cmd.CommandPath())
		}
		return nil
	}
}

func argCount(least, most int) string {
	switch {
	case most == 0:
		return "no arguments"
	case least == most && least == 1:
		return "one argument"
	case least == most:
		return fmt.Sprintf("%d arguments", least)
	}
	return fmt.Sprintf("%d to %d arguments", least, most)
}

// group makes a command that only holds others.
func group(use, short, example string, aliases []string, children ...*cobra.Command) *cobra.Command {
	c := &cobra.Command{Use: use, Short: short, Example: example, Aliases: aliases, Args: unknownCommand, RunE: showCommands}
	c.AddCommand(children...)
	return c
}

// showCommands is what a group does by itself: it gives help, or for programs a list of its commands.
func showCommands(cmd *cobra.Command, _ []string) error {
	if flagText(cmd, "output") != "json" {
		return cmd.Help()
	}
	var all []map[string]any
	for _, c := range cmd.Commands() {
		if !c.IsAvailableCommand() {
			continue
		}
		flags := map[string]string{}
		c.LocalFlags().VisitAll(func(f *pflag.Flag) { flags["--"+f.Name] = f.Usage })
		all = append(all, map[string]any{"usage": cmd.CommandPath() + " " + c.Use, "summary": c.Short, "flags": flags})
	}
	return printJSON(cmd, map[string]any{"commands": all})
}
