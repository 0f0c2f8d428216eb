package run

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"

	"github.com/pawlhq/pawl/builtin"
	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/cmd/pawl/shop"
	"github.com/pawlhq/pawl/cmd/pawl/supervisor"
	"github.com/pawlhq/pawl/internal/ports"
	"github.com/pawlhq/pawl/internal/server"
	"github.com/pawlhq/pawl/internal/testcluster"
)

type devFlags struct {
	publicURL                                     string
	listen, data, profile, logLevel, allow, hosts string
	nodes                                         int
	example, secure                               bool
	watch                                         []string

	keys      string                 // the key directory, with --secure
	namespace string                 // from --namespace or PAWL_NAMESPACE
	command   *supervisor.Supervisor // nil without a command
}

// NewDev returns the command "pawl dev".
func NewDev(g *cli.Globals) *cobra.Command {
	var f devFlags
	c := &cobra.Command{
		Use: "dev [-- COMMAND...]", Short: "Run a local development cluster in one process",
		Long: `Run a cluster in this process, on loopback only. Without --data, all data is
kept in memory and lost on exit. The first node listens on --listen, and the
others on the following ports. Each node serves the console at / and the manual
at /docs.

With a command, such as a worker, pawl dev runs it with PAWL_ADDR set. It
restarts the command after a crash, and when a Python, TypeScript, JavaScript or
Go file changes. The cluster and its executions keep running.

In a terminal, an example shop runs with its own worker. All of its names begin
with example_. The forward-only function example_purchase stalls until you start
example_end_outage. Some JSON orders fail until you retry them, large ones wait
for approval, and the classic function example_return waits for the signal
"received". With a command, or if the output is redirected or JSON, the shop runs
only with --example.

To try a circuit breaker, switch the shop's parcel carrier off in the console or
with "pawl env put example_carrier off". Orders wait until you switch it on.

To try a failover, kill the leader in the console or with POST /dev/kill-leader.
The node restarts with its data after 5 seconds, and the first address stays
available.

With --namespace or PAWL_NAMESPACE, pawl dev creates that namespace, and runs
the command and the example in it.

With --secure, the cluster uses TLS, requires a token and encrypts its data. The
command prints PAWL_ADDR, PAWL_TOKEN and PAWL_CA_FILE, which are all that a
client needs. With --data, the keys and the token are kept in that directory.`,
		Example: "  pawl dev\n  pawl dev -- python worker.py\n  pawl dev --example=false\n  pawl dev --data ./pawl-data --nodes 1\n  pawl dev --secure", Args: devArgs,
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			// A saved context describes another cluster, so its namespace does not apply.
			if f.namespace, _, err = cli.NamespaceOf(cmd, cli.Destination{}); err != nil {
				return err
			}
			if f.command, err = devSupervisor(cmd, g, args, f.watch); err != nil {
				return err
			}
			return dev(cmd, g, f)
		},
	}
	c.Flags().StringArrayVar(&f.watch, "watch", []string{"."}, "source directory, or file of any type, whose changes restart the command; repeatable")
	c.Flags().StringVar(&f.listen, "listen", cli.Env("PAWL_LISTEN", cli.DefaultAddress), "client address of the first node (PAWL_LISTEN)")
	c.Flags().StringVar(&f.data, "data", os.Getenv("PAWL_DATA"), "data directory; if empty, data is kept in memory (PAWL_DATA)")
	c.Flags().BoolVar(&f.example, "example", false, "run the example shop (default true in a terminal, unless there is a command or the output is JSON)")
	c.Flags().BoolVar(&f.secure, "secure", false, "enable TLS, access control and encryption at rest, and print an administrator's token")
	c.Flags().IntVar(&f.nodes, "nodes", 3, "number of nodes: 1, 3 or 5")
	c.Flags().StringVar(&f.profile, "profile", cli.Env("PAWL_PROFILE", "fast"), "Raft timing profile, which sets the leader election timeout: lan, fast or wan (PAWL_PROFILE)")
	c.Flags().StringVar(&f.logLevel, "log-level", cli.Env("PAWL_LOG_LEVEL", devLogLevel), "log level: debug, info, warn or error (PAWL_LOG_LEVEL)")
	c.Flags().StringVar(&f.allow, "allow-addresses", cli.Env("PAWL_ALLOW_ADDRESSES", server.Loopback), "address ranges that tasks may call in addition to the public internet (PAWL_ALLOW_ADDRESSES)")
	c.Flags().StringVar(&f.hosts, "allow-hosts", os.Getenv("PAWL_ALLOW_HOSTS"), "host names that clients may use in addition to localhost and IP addresses (PAWL_ALLOW_HOSTS)")
	c.Flags().StringVar(&f.publicURL, "public-url", os.Getenv("PAWL_PUBLIC_URL"), "base of callback URLs, such as that of a tunnel; the default is the node's own address (PAWL_PUBLIC_URL)")
	return c
}

// devLogLevel is the default: what heals is told, but not while all nodes start or end
// together, or one was killed on purpose.
const devLogLevel = "warn"

// calmHandler keeps warnings back while it is calm: nodes that all start, or all end, at
// once miss one another, and that is no news.
type calmHandler struct {
	slog.Handler
	calm func() bool
}

func (h calmHandler) Enabled(ctx context.Context, l slog.Level) bool {
	return h.Handler.Enabled(ctx, l) && (l >= slog.LevelError || !h.calm())
}

func (h calmHandler) WithAttrs(a []slog.Attr) slog.Handler {
	return calmHandler{h.Handler.WithAttrs(a), h.calm}
}

func (h calmHandler) WithGroup(name string) slog.Handler {
	return calmHandler{h.Handler.WithGroup(name), h.calm}
}

func dev(cmd *cobra.Command, g *cli.Globals, f devFlags) error {
	log, err := newLog(cmd, f.logLevel, "text")
	if err != nil {
		return &cli.UsageError{Err: err}
	}
	server.FindSuspectVariables(os.Environ()).Warn(log)
	var removeKeys func()
	f.keys, removeKeys, err = devKeyDirectory(f)
	defer removeKeys()
	if err != nil {
		return err
	}
	cfgs, err := devConfigs(f)
	if err != nil {
		return err
	}
	if !cmd.Flags().Changed("example") { // programs expect an empty cluster
		f.example = f.command == nil && !g.JSON() && cli.IsTerminal(cmd.OutOrStdout())
	}
	began := time.Now()
	// After its terminal has closed, a development cluster would only block its ports. A shell may send
	// SIGHUP twice, so the handler stays until the shutdown is complete.
	inTerminal, release := cli.UntilHangup(cmd.Context())
	defer release()
	ctx, cancel := context.WithCancel(inTerminal)
	defer cancel()
	var nodes *testcluster.Dev
	var ready atomic.Bool
	if f.logLevel == devLogLevel {
		log = slog.New(calmHandler{log.Handler(), func() bool { return !ready.Load() || ctx.Err() != nil || !nodes.Recovered() }})
	}
	if nodes, err = testcluster.ListenDev(cfgs, server.Options{Log: log, Version: g.Version, Quick: true, Site: mountSite, Development: true}); err != nil {
		return err
	}
	running, stop := context.WithCancel(context.WithoutCancel(ctx)) // The nodes stop last, so that the workers can release their tasks.
	ended := make(chan error, 1)
	go func() {
		defer cancel()
		ended <- nodes.Run(running)
	}()
	if nodes.Ready(ctx) {
		ready.Store(true)
		took := time.Since(began)
		err = useDev(ctx, f, nodes.Addresses(), func(admin cli.Credentials) { tellDev(cmd, g, f, nodes.Addresses(), admin, took) })
	}
	if ctx.Err() != nil {
		err = nil // it was cut short, which is no fault of the example
	}
	cancel()
	stop()
	return errors.Join(err, <-ended)
}

// useDev runs the example and the command, if requested, until ctx ends. It calls announce before it starts them.
func useDev(ctx context.Context, f devFlags, addrs []string, announce func(cli.Credentials)) error {
	admin, err := devCredentials(ctx, f, strings.Join(addrs, ","))
	if err != nil {
		return err
	}
	if err := createDevNamespace(ctx, f, admin, strings.Join(addrs, ",")); err != nil {
		return err
	}
	admin.Namespace = f.namespace
	var command sync.WaitGroup
	defer command.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	start := func() {
		announce(admin)
		if f.command != nil {
			f.command.Env = devEnvironment(addrs, admin)
			command.Go(func() { f.command.Run(ctx) })
		}
	}
	if !f.example {
		start()
		<-ctx.Done()
		return nil
	}
	opts, err := admin.Options(strings.Join(addrs, ","))
	if err != nil {
		return err
	}
	s, err := shop.Open(ctx, addrs[0], opts...)
	if err != nil {
		return fmt.Errorf("%w; pass --example=false to start without the example", err)
	}
	start()
	return s.Run(ctx)
}

const maxPort = 65535

// devConfigs plans the nodes: client ports from the first upwards, peer ports that are free.
func devConfigs(f devFlags) ([]server.Config, error) {
	if f.nodes != 1 && f.nodes != 3 && f.nodes != 5 {
		return nil, cli.Usagef("nodes: %d is not 1, 3 or 5", f.nodes)
	}
	host, port, err := net.SplitHostPort(f.listen)
	if err != nil {
		return nil, cli.Usagef("listen: %q is not HOST:PORT", f.listen)
	}
	first, err := strconv.Atoi(port)
	if err != nil || first < 0 || first+f.nodes-1 > maxPort {
		return nil, cli.Usagef("listen: the port of %q must be 0, or the first of %d ports below %d", f.listen, f.nodes, maxPort+1)
	}
	if ip := net.ParseIP(host); host != "localhost" && (ip == nil || !ip.IsLoopback()) {
		return nil, cli.Usagef("listen: %q is not a loopback address; pawl dev serves this machine only", host)
	}
	peers, err := devPeers(f)
	if err != nil {
		return nil, err
	}
	key, err := devKey(f)
	if err != nil {
		return nil, err
	}
	var out []server.Config
	for i := range f.nodes {
		c := server.Defaults()
		c.SecretKey, c.KeyDirectory = key, f.keys
		c.Listen, c.PeerListen = net.JoinHostPort(host, fmt.Sprint(first+i)), peers[i]
		if first == 0 {
			c.Listen = net.JoinHostPort(host, "0")
		}
		c.Expect, c.Join, c.Gossip = f.nodes, strings.Join(peers, ","), false
		c.MaxConnections = server.SharedMaxConnections(f.nodes)
		c.TracingEnvironment(os.LookupEnv)
		if err := c.Set("trace_url", os.Getenv("PAWL_TRACE_URL"), "environment PAWL_TRACE_URL"); err != nil {
			return nil, &cli.UsageError{Err: err}
		}
		if err := c.Set("profile", f.profile, "--profile or PAWL_PROFILE"); err != nil {
			return nil, &cli.UsageError{Err: err}
		}
		if err := c.Set("allow_addresses", f.allow, "--allow-addresses or PAWL_ALLOW_ADDRESSES"); err != nil {
			return nil, &cli.UsageError{Err: err}
		}
		if err := c.Set("allow_hosts", f.hosts, "--allow-hosts or PAWL_ALLOW_HOSTS"); err != nil {
			return nil, &cli.UsageError{Err: err}
		}
		if err := c.Set("public_url", f.publicURL, "--public-url or PAWL_PUBLIC_URL"); err != nil {
			return nil, &cli.UsageError{Err: err}
		}
		if f.data != "" {
			c.Data = filepath.Join(f.data, fmt.Sprintf("n%d", i+1))
		}
		if err := c.Check(); err != nil {
			return nil, &cli.UsageError{Err: err}
		}
		out = append(out, c)
	}
	return out, nil
}

// devPeers gives the peer addresses. Nodes that find each other by what they stored
// need the same ones at each start, so with a data folder they are kept there.
func devPeers(f devFlags) ([]string, error) {
	if f.data == "" {
		return ports.Free(f.nodes)
	}
	name := filepath.Join(f.data, "peers")
	if b, err := os.ReadFile(name); err == nil {
		if peers := strings.Fields(string(b)); len(peers) == f.nodes {
			return peers, nil
		}
		return nil, cli.Usagef("nodes: the data directory %s was created for %d nodes", f.data, len(strings.Fields(string(b))))
	}
	peers, err := ports.Free(f.nodes)
	if err != nil {
		return nil, err
	}
	if err := os.MkdirAll(f.data, 0o700); err != nil {
		return nil, err
	}
	return peers, os.WriteFile(name, []byte(strings.Join(peers, "\n")+"\n"), 0o600)
}

// devKey gives the key for secrets, which is kept with the data that it seals. One that
// the environment has comes first.
func devKey(f devFlags) (string, error) {
	if key := os.Getenv("PAWL_SECRET_KEY"); key != "" {
		return key, nil
	}
	key := builtin.RandomKey()
	if f.secure { // The cluster key encrypts new secrets. An existing file still decrypts the older ones.
		key = ""
	}
	if f.data == "" {
		return key, nil
	}
	name := filepath.Join(f.data, "secret.key")
	if b, err := os.ReadFile(name); err == nil {
		return string(b), nil
	}
	if f.secure {
		return "", nil
	}
	return key, os.WriteFile(name, []byte(key+"\n"), 0o600)
}

// What to type next, with the example and without.
const (
	nextInShop = `An example shop is running (--example=false disables it). Its courier is down,
so paid purchases stall within 15 seconds. Find out why and end the outage, in
the console or in another terminal:
  pawl execution list --stalled
  pawl execution why ID
  pawl execution start example_end_outage
  pawl top
`
	secureDevAdvice = `Export the three variables for each client. To use the console, accept the
browser's certificate warning and paste the token.

`
	nextAlone = `Next, in another terminal:
  pawl definition apply FILE
  pawl execution start NAME
  pawl top
`
)

func tellDev(cmd *cobra.Command, g *cli.Globals, f devFlags, addrs []string, admin cli.Credentials, took time.Duration) {
	console := "http://" + addrs[0] + "/"
	if f.secure {
		for i := range addrs {
			addrs[i] = "https://" + addrs[i]
		}
		console = addrs[0] + "/"
	}
	manual := console + "docs"
	if cli.IsOtherNamespace(f.namespace) {
		console += "ns/" + f.namespace + "/"
	}
	if g.JSON() {
		report := map[string]any{"addresses": addrs, "ready_ms": took.Milliseconds(), "console": console, "manual": manual, "example": f.example}
		if f.secure {
			report["token"], report["ca_file"], report["keys"] = admin.Token, admin.CAFile, f.keys
		}
		if f.namespace != "" {
			report["namespace"] = f.namespace
		}
		_ = cli.PrintJSON(cmd, report) // a closed pipe ends nothing
		return
	}
	where, end, next := "memory", "Ctrl-C stops the cluster and discards its data. Use --data DIR to keep it.", nextAlone
	if f.data != "" {
		where, end = f.data, "Ctrl-C stops the cluster."
	}
	if f.example {
		next = nextInShop
	} else if f.command != nil {
		next = "The command restarts when its source files change.\n"
	} else if !cmd.Flags().Changed("example") {
		next += "Pass --example to run an example shop with sample executions.\n"
	}
	variables := "PAWL_ADDR=" + strings.Join(addrs, ",")
	if f.namespace != "" {
		variables += "\n  " + cli.NamespaceVariable + "=" + f.namespace
		next = strings.ReplaceAll(next, "  pawl ", "  pawl -n "+f.namespace+" ")
	}
	if f.secure {
		variables += "\n  PAWL_TOKEN=" + admin.Token + "\n  PAWL_CA_FILE=" + cli.ShellWord(admin.CAFile)
		if next = secureDevAdvice + next; f.namespace != "" {
			next = strings.Replace(next, "three", "four", 1)
		}
	} else if !strings.HasPrefix(g.Address+",", addrs[0]+",") { // by themselves commands would look elsewhere
		next = strings.ReplaceAll(next, "  pawl ", "  pawl --address "+addrs[0]+" ")
	}
	fmt.Fprintf(cmd.OutOrStdout(), "%s ready in %s, data in %s\n  %s\n  console  %s\n  manual   %s\n\n%s\n%s\n",
		cli.Count(len(addrs), "node"), took.Round(time.Millisecond), where, variables, console, manual, devContextWarning(cmd, addrs[0])+next, end)
}

// devArgs accepts arguments only after "--", so that the flags of the command are never read as Pawl's.
func devArgs(cmd *cobra.Command, args []string) error {
	switch {
	case len(args) > 0 && cmd.ArgsLenAtDash() != 0:
		return cli.Usagef("put -- before the command, as in: pawl dev -- python worker.py")
	case len(args) == 0 && cmd.Flags().Changed("watch"):
		return cli.Usagef("watch: needs a command, as in: pawl dev --watch src -- python worker.py")
	}
	return nil
}

// devSupervisor returns the supervisor of the command, or nil if there is no command.
func devSupervisor(cmd *cobra.Command, g *cli.Globals, command, watch []string) (*supervisor.Supervisor, error) {
	if len(command) == 0 {
		return nil, nil
	}
	s, err := supervisor.New(command, watch)
	if err != nil {
		return nil, &cli.UsageError{Err: err}
	}
	s.Stdout, s.Stderr, s.Log = cli.Unfiltered(cmd.OutOrStdout()), cli.Unfiltered(cmd.ErrOrStderr()), cmd.ErrOrStderr()
	if g.JSON() { // Standard output holds only the JSON report.
		s.Stdout = s.Stderr
	}
	return s, nil
}

// devEnvironment returns the command's environment, without the connection settings of any other cluster.
func devEnvironment(addrs []string, admin cli.Credentials) []string {
	variables := slices.DeleteFunc(cli.EnvironmentWithoutCredentials(), func(variable string) bool {
		name, _, _ := strings.Cut(variable, "=")
		return name == "PAWL_TOKEN" || name == "PAWL_CA_FILE"
	})
	address, first := strings.Join(addrs, ","), "http://"+addrs[0]
	if admin.Token != "" {
		address, first = "https://"+strings.Join(addrs, ",https://"), "https://"+addrs[0]
		variables = append(variables, "PAWL_TOKEN="+admin.Token, "PAWL_CA_FILE="+admin.CAFile)
	}
	if admin.Namespace != "" {
		variables = append(variables, cli.NamespaceVariable+"="+admin.Namespace)
	}
	return append(variables, "PAWL_ADDR="+address, "CONDUCTOR_SERVER_URL="+first+cli.NamespacePath(admin.Namespace)+"/api")
}

// devContextWarning returns a warning if the saved context would send other commands to another cluster.
func devContextWarning(cmd *cobra.Command, address string) string {
	d, err := cli.DestinationOf(cmd)
	if err != nil || !d.IsSavedContext() || strings.HasPrefix(d.Address+",", address+",") && d.Saved.CAFile == "" {
		return ""
	}
	return "Other pawl commands use the context " + d.Context + " (" + d.Address + ").\nExport PAWL_ADDR to use this cluster instead.\n\n"
}
