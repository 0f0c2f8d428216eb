package run

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/cmd/pawl/internal/security"
	"github.com/pawlhq/pawl/internal/server"
	"github.com/pawlhq/pawl/internal/testcluster"
	"github.com/pawlhq/pawl/jepsen/fleet"
	"github.com/pawlhq/pawl/sdk"
)

const sandboxHelp = `Start server processes on loopback with data in a temporary directory, run
COMMAND, and exit with its exit code. The servers are then stopped and the
directory is deleted. If COMMAND fails or a server crashes, the directory and
its logs are kept.

COMMAND gets these environment variables:
  PAWL_ADDR             comma-separated client addresses of all nodes
  CONDUCTOR_SERVER_URL  REST API of a follower, for Conductor's SDKs
  PAWL_FAULTS           URL of an HTTP service that kills and starts nodes:
    GET  /                           {"leader":"n2","entry":"n1","nodes":[…]}
    POST /kill?node=NAME|leader|all  sends SIGKILL and waits for the exit
    POST /start?node=NAME|all        starts stopped nodes and waits until ready

If the node at CONDUCTOR_SERVER_URL is the leader, it transfers leadership
before the leader is killed.

With --secure, the cluster uses TLS, requires a token and encrypts its data.
CONDUCTOR_SERVER_URL is then an https:// URL, and COMMAND also gets:
  PAWL_TOKEN, CONDUCTOR_AUTH_KEY, CONDUCTOR_AUTH_SECRET
      the token of an account with the role admin
  PAWL_CA_FILE, SSL_CERT_FILE, REQUESTS_CA_BUNDLE, CURL_CA_BUNDLE,
  NODE_EXTRA_CA_CERTS
      the cluster's CA. Some tools then trust no other CA, so download
      dependencies before you start the sandbox.

With --rotate, the CA rotates once and the cluster key rotates continuously
while COMMAND runs. The CA file has both CAs when COMMAND starts. GET / of
PAWL_FAULTS reports the number of completed rotations as "rotations".

With --skip-time, the nodes run in this process with their data in memory, and
PAWL_FAULTS also accepts these requests:
    POST /skip?by=DURATION    skips time, while no task is ready or leased
    POST /skip?execution=ID   skips time until the execution has ended
    POST /skip?until=idle     skips time until no open execution has a timer
    POST /crashed?worker=NAME lets skips expire the leases of a dead worker
    POST /failover            kills the leader, and restarts it as a follower
COMMAND is then optional. Without it, the sandbox prints its addresses as one
line of JSON, and runs until its standard input closes.`

// NewSandbox returns the command "pawl sandbox".
func NewSandbox() *cobra.Command {
	nodes, profile, secure, rotate, skipTime := 3, "fast", false, false, false
	c := &cobra.Command{
		Use: "sandbox [--nodes N] [--secure [--rotate] | --skip-time] -- COMMAND [ARGUMENT…]", Short: "Run a command against a temporary cluster with fault injection",
		Long:    sandboxHelp,
		Example: "  pawl sandbox -- go test ./workers\n  pawl sandbox -- sh -c 'make load & sleep 5; curl -X POST \"$PAWL_FAULTS/kill?node=leader\"; wait'",
		Args:    cobra.ArbitraryArgs,
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 && !skipTime {
				return cli.Usagef("pass a command to run; see %s --help", cmd.CommandPath())
			}
			if nodes != 1 && nodes != 3 && nodes != 5 {
				return cli.Usagef("nodes: %d is not 1, 3 or 5", nodes)
			}
			if err := checkProfile(profile); err != nil {
				return err
			}
			if rotate && !secure {
				return cli.Usagef("rotate: needs --secure")
			}
			if skipTime && secure {
				return cli.Usagef("skip-time: cannot be combined with --secure")
			}
			if len(args) > 0 {
				if _, err := exec.LookPath(args[0]); err != nil {
					return &cli.UsageError{Err: err}
				}
			}
			if skipTime {
				return runSkippingSandbox(cmd, nodes, profile, args)
			}
			return runSandbox(cmd, nodes, profile, secure, rotate, args)
		},
	}
	c.Flags().SetInterspersed(false) // what follows the command is the command's
	c.Flags().IntVar(&nodes, "nodes", nodes, "number of nodes: 1, 3 or 5")
	c.Flags().StringVar(&profile, "profile", profile, "Raft timing profile of the nodes: "+server.Values("profile")+"; wan tolerates a busy machine")
	c.Flags().BoolVar(&secure, "secure", false, "enable TLS, access control and encryption at rest")
	c.Flags().BoolVar(&rotate, "rotate", false, "rotate the cluster key and the CA while the command runs")
	c.Flags().BoolVar(&skipTime, "skip-time", false, "run the nodes in memory, with a clock that tests can skip")
	return c
}

// sandboxStart bounds the time until all nodes of a sandbox serve.
const sandboxStart = time.Minute

func runSandbox(cmd *cobra.Command, nodes int, profile string, secure, rotate bool, args []string) error {
	dir, err := os.MkdirTemp("", "pawl-sandbox-")
	if err != nil {
		return err
	}
	f, err := fleet.New(dir, nodes, profile)
	if err == nil && secure {
		err = f.Secure()
	}
	if err != nil {
		return err
	}
	defer f.Stop()
	err = lend(cmd, f, rotate, args)
	for _, p := range f.Nodes {
		if p.Crashed() {
			err = errors.Join(err, fmt.Errorf("%s exited unexpectedly: %s", p.Name, p.LastLog()))
		}
	}
	if err != nil {
		return fmt.Errorf("%w (data and logs of the nodes are in %s)", err, dir)
	}
	f.Stop()
	_ = os.RemoveAll(dir) // a temporary folder that stays is no failure of the command
	return nil
}

// lend starts the nodes and runs a command against them.
func lend(cmd *cobra.Command, f *fleet.Fleet, rotate bool, args []string) (err error) {
	ctx, cancel := context.WithTimeout(cmd.Context(), sandboxStart)
	defer cancel()
	if err := f.Start(ctx); err != nil {
		return err
	}
	faults, err := f.ServeFaults(ctx)
	if err != nil {
		return err
	}
	defer faults.Close()
	login, err := sandboxCredentials(ctx, f)
	if err != nil {
		return err
	}
	if rotate {
		if err := f.AddKeys(ctx); err != nil {
			return err
		}
		stop := rotateInBackground(cmd, faults)
		defer func() { err = errors.Join(err, stop()) }()
	}

	return runInSandbox(cmd, args, append(f.Environment(), login...), SandboxAddresses{
		Addr: strings.Join(f.Addresses(), ","), Conductor: f.URL(faults.Entry.Client) + "/api", Control: "http://" + faults.Addr})
}

// SandboxAddresses are the addresses that a sandbox passes to its command, or prints.
type SandboxAddresses struct {
	Addr      string `json:"addr"`
	Conductor string `json:"conductor"`
	Control   string `json:"control"`
}

func runInSandbox(cmd *cobra.Command, args, environment []string, at SandboxAddresses) error {
	c := exec.CommandContext(cmd.Context(), args[0], args[1:]...)
	c.Stdin, c.Stdout, c.Stderr = cmd.InOrStdin(), cli.Unfiltered(cmd.OutOrStdout()), cli.Unfiltered(cmd.ErrOrStderr())
	c.Env = append(environment, "PAWL_ADDR="+at.Addr, "CONDUCTOR_SERVER_URL="+at.Conductor, "PAWL_FAULTS="+at.Control)
	c.Cancel = func() error { return c.Process.Signal(syscall.SIGTERM) }
	c.WaitDelay = fleet.StopWithin
	return endOf(args[0], c.Run())
}

// rotateInBackground rotates the keys until stop is called. stop reports the number of rotations, and returns
// the error of a failed one.
func rotateInBackground(cmd *cobra.Command, faults *fleet.Faults) (stop func() error) {
	ctx, cancel := context.WithCancel(cmd.Context())
	result := make(chan error, 1)
	go func() { result <- faults.RotateKeys(ctx) }()
	return func() error {
		cancel()
		err := <-result
		fmt.Fprintf(cmd.ErrOrStderr(), "pawl: completed %s\n", cli.Count(faults.Rotations(), "key rotation"))
		return err
	}
}

// endOf gives the error of a command that failed the exit code that a shell would.
func endOf(name string, err error) error {
	var ended *exec.ExitError
	if !errors.As(err, &ended) {
		return err
	}
	code := ended.ExitCode()
	if how, ok := ended.Sys().(syscall.WaitStatus); ok && how.Signaled() {
		code = 128 + int(how.Signal())
	}
	return &cli.CodedError{Code: code, Err: fmt.Errorf("%s: %w", name, err)}
}

// SandboxAccount is the administrator's account of "pawl sandbox --secure".
const SandboxAccount = "sandbox-admin"

// caVariables name the CA file for Go and OpenSSL, Python's requests, curl, and Node.
var caVariables = []string{"SSL_CERT_FILE", "REQUESTS_CA_BUNDLE", "CURL_CA_BUNDLE", "NODE_EXTRA_CA_CERTS"}

// sandboxCredentials returns the environment variables with which a command logs in to a secure fleet.
// It returns none for an open fleet.
func sandboxCredentials(ctx context.Context, f *fleet.Fleet) ([]string, error) {
	if f.Keys == "" {
		return nil, nil
	}
	root, err := pawl.Dial(ctx, f.ClientOptions()...)
	if err != nil {
		return nil, err
	}
	defer root.Close()
	issued, err := security.Administrator{Name: SandboxAccount, Label: "pawl sandbox --secure"}.IssueToken(ctx, root)
	if err != nil {
		return nil, err
	}
	variables := []string{"PAWL_TOKEN=" + issued.Secret, "CONDUCTOR_AUTH_KEY=" + issued.Token.Id, "CONDUCTOR_AUTH_SECRET=" + issued.ConductorSecret}
	for _, name := range caVariables {
		variables = append(variables, name+"="+f.CAFile())
	}
	return variables, nil
}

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
	if err := json.NewEncoder(cli.Unfiltered(cmd.OutOrStdout())).Encode(at); err != nil {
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
func serveControl(ctx context.Context, c *testcluster.Cluster) (at SandboxAddresses, stop func(), err error) {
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
	at = SandboxAddresses{
		Addr: strings.Join(c.Addresses(), ","), Conductor: "http://" + c.Addresses()[control.Entry] + "/api", Control: "http://" + l.Addr().String(),
	}
	return at, func() {
		_ = server.Close() // A listener has no pending writes.
		client.Close()
	}, nil
}
