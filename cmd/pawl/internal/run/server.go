package run

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/signal"
	"runtime/debug"
	"strings"
	"sync"
	"syscall"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/pawlhq/pawl/cluster/guard"
	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/docs"
	"github.com/pawlhq/pawl/docs/manual"
	"github.com/pawlhq/pawl/internal/server"
	"github.com/pawlhq/pawl/web"
)

// NewServer returns the command "pawl server". The node reports version as its own.
func NewServer(version string) *cobra.Command {
	var file string
	flags := server.Defaults()
	c := &cobra.Command{
		Use: "server", Short: "Run a cluster node",
		Long: `Run one node. Flags override PAWL_ environment variables, which override the
YAML file (--config), which overrides the defaults.

To bootstrap a cluster, start every node with the same --expect and with the
other nodes' addresses in --join. A node with data never bootstraps again. While
a node waits for its peers, /livez and /readyz respond and report the reason.

Under a supervisor such as Kubernetes, add --auto-join and give every node the
same --join. A node with an empty data directory then replaces its predecessor
without a token, and "pawl cluster resize" changes the number of nodes.

SIGTERM and SIGINT stop the node. It ignores SIGHUP.

Exit codes:
  0    requested shutdown
  64   invalid configuration
  65   damaged data
  66   wrong cluster or identity
  70   broken invariant
  71   storage or system error, such as a port in use
  72   a disk write hung; the node usually kills itself, which shows as 137
  73   no disk space
  74   data from a newer version
A supervisor may restart the node on 70 to 73 and on 137.`,
		Example: `  pawl server --data /var/lib/pawl --expect 1
  pawl server --config node1.yaml --expect 3 --join 10.0.0.2:7401,10.0.0.3:7401`,
		Args: cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			cfg, err := loadConfig(cmd.Flags(), file)
			if err != nil {
				return err
			}
			if err := checkConfig(cmd, cfg, file != ""); err != nil {
				return err
			}
			return serve(cmd.Context(), cmd, cfg, version)
		},
	}
	c.Flags().StringVar(&file, "config", os.Getenv("PAWL_CONFIG"), "YAML configuration file (PAWL_CONFIG)")
	serverFlags(c.Flags(), &flags)
	return c
}

// FlagName returns the flag of a setting, which is its name with dashes.
func FlagName(setting string) string { return strings.ReplaceAll(setting, "_", "-") }

func serverFlags(f *pflag.FlagSet, d *server.Config) {
	f.StringVar(&d.Data, "data", d.Data, "data directory; without it, all data is kept in memory and lost on exit (PAWL_DATA)")
	f.StringVar(&d.Listen, "listen", d.Listen, "listen address for clients and workers (PAWL_LISTEN)")
	f.StringVar(&d.Advertise, "advertise", d.Advertise, "client address to advertise; the default is --listen (PAWL_ADVERTISE)")
	f.StringVar(&d.PeerListen, "peer-listen", d.PeerListen, "listen address for other nodes (PAWL_PEER_LISTEN)")
	f.StringVar(&d.PeerAdvertise, "peer-advertise", d.PeerAdvertise, "peer address to advertise to other nodes (PAWL_PEER_ADVERTISE)")
	f.BoolVar(&d.Gossip, "gossip", d.Gossip, "discover peers by gossip (PAWL_GOSSIP)")
	f.StringVar(&d.Join, "join", d.Join, "comma-separated peer addresses to join (PAWL_JOIN)")
	f.IntVar(&d.Expect, "expect", d.Expect, "number of nodes that bootstrap the cluster: 1, 3 or 5 (PAWL_EXPECT)")
	f.BoolVar(&d.AutoJoin, "auto-join", d.AutoJoin, "join with the cluster key instead of a token, and replace the member that had this peer address; needs --keys (PAWL_AUTO_JOIN)")
	f.StringVar(&d.JoinToken, "join-token", d.JoinToken, "join token for a new node, from \"pawl cluster token\" (PAWL_JOIN_TOKEN)")
	f.StringVar(&d.Token, "token", d.Token, "older name of --join-token; a client token in the variable is ignored (PAWL_TOKEN)")
	f.StringVar(&d.Replaces, "replaces", d.Replaces, "id or address of the node that this new node replaces (PAWL_REPLACES)")
	f.BoolVar(&d.Standby, "standby", d.Standby, "join as a non-voting standby (PAWL_STANDBY)")
	f.StringVar(&d.TakeOver, "take-over", d.TakeOver, "time after which a standby replaces an unreachable voter, such as 10m; empty means never (PAWL_TAKE_OVER)")
	f.StringVar(&d.Profile, "profile", d.Profile, "Raft timing profile, which sets the leader election timeout: lan, fast or wan (PAWL_PROFILE)")
	f.StringVar(&d.KeyDirectory, "keys", d.KeyDirectory, "key directory from \"pawl init\", identical on all nodes; it enables TLS, access control and encryption at rest (PAWL_KEYS)")
	f.StringVar(&d.ClusterKeyCommand, "cluster-key-command", d.ClusterKeyCommand, "shell command that prints the cluster keys, in place of the file cluster.key; it runs at the start and every 30 seconds (PAWL_CLUSTER_KEY_COMMAND)")
	f.StringVar(&d.SecretKeyFile, "secret-key-file", d.SecretKeyFile, "legacy file with the encryption keys for secrets, identical on all nodes; prefer --keys (PAWL_SECRET_KEY_FILE, or the keys in PAWL_SECRET_KEY)")
	f.StringVar(&d.DebugListen, "debug-listen", d.DebugListen, "loopback address for pprof profiles; empty disables them (PAWL_DEBUG_LISTEN)")
	f.StringVar(&d.MetricsListen, "metrics-listen", d.MetricsListen, "additional address that serves only /metrics, without TLS or credentials; empty disables it (PAWL_METRICS_LISTEN)")
	f.IntVar(&d.RequestRateLimit, "request-rate-limit", d.RequestRateLimit, "maximum requests per second for each caller on this node, excluding task reports; 0 means no limit (PAWL_REQUEST_RATE_LIMIT)")
	f.IntVar(&d.StartRateLimit, "start-rate-limit", d.StartRateLimit, "maximum execution starts per second for each caller on this node; 0 means no limit (PAWL_START_RATE_LIMIT)")
	f.IntVar(&d.AuthFailureLimit, "auth-failure-limit", d.AuthFailureLimit, "maximum number of different invalid credentials per minute from one address; 0 means no limit (PAWL_AUTH_FAILURE_LIMIT)")
	f.IntVar(&d.MaxConnections, "max-connections", d.MaxConnections, "maximum number of connections to the client port, at least 16; 0 derives it from the file descriptor limit (PAWL_MAX_CONNECTIONS)")
	f.StringVar(&d.LogLevel, "log-level", d.LogLevel, "log level: debug, info, warn or error (PAWL_LOG_LEVEL)")
	f.StringVar(&d.LogFormat, "log-format", d.LogFormat, "log format: text or json (PAWL_LOG_FORMAT)")
	f.StringVar(&d.Drain, "drain", d.Drain, "time to keep serving after SIGTERM while /readyz fails, up to 10m; a second signal ends it (PAWL_DRAIN)")
	f.StringVar(&d.TLSCertFile, "tls-cert-file", d.TLSCertFile, "PEM certificate chain for the client port, preferred to the built-in CA; reloaded on change (PAWL_TLS_CERT_FILE)")
	f.StringVar(&d.TLSKeyFile, "tls-key-file", d.TLSKeyFile, "PEM private key of --tls-cert-file (PAWL_TLS_KEY_FILE)")
	f.StringVar(&d.TLSClientCAFile, "tls-client-ca-file", d.TLSClientCAFile, "PEM file with the CAs whose client certificates are accepted; reloaded on change (PAWL_TLS_CLIENT_CA_FILE)")
	f.StringVar(&d.TLSMinVersion, "tls-min-version", d.TLSMinVersion, "lowest TLS version that the client port accepts: 1.2 or 1.3 (PAWL_TLS_MIN_VERSION)")
	f.BoolVar(&d.WithoutTLS, "listen-without-tls", d.WithoutTLS, "serve plain text on non-loopback addresses, and allow such addresses without --keys (PAWL_LISTEN_WITHOUT_TLS)")
	f.StringVar(&d.AllowAddresses, "allow-addresses", d.AllowAddresses, "comma-separated address ranges that tasks may call in addition to the public internet, such as 10.0.0.0/8 (PAWL_ALLOW_ADDRESSES)")
	f.StringVar(&d.AllowHosts, "allow-hosts", d.AllowHosts, "comma-separated host names that clients may use in addition to localhost and IP addresses (PAWL_ALLOW_HOSTS)")
	f.StringVar(&d.PublicURL, "public-url", d.PublicURL, "base of callback URLs, such as https://pawl.example.org (PAWL_PUBLIC_URL)")
	f.StringVar(&d.Backup, "backup", d.Backup, "backup store for continuous backups: a directory or s3://BUCKET/PREFIX (PAWL_BACKUP)")
	f.IntVar(&d.BackupKeepDays, "backup-keep-days", d.BackupKeepDays, "number of days for which point-in-time restore is possible (PAWL_BACKUP_KEEP_DAYS)")
	f.StringVar(&d.BackupRecipient, "backup-recipient", d.BackupRecipient, "comma-separated age public keys that can decrypt backups in addition to the cluster key (PAWL_BACKUP_RECIPIENT)")
	f.StringVar(&d.TraceURL, "trace-url", d.TraceURL, "URL of a trace in your tracing backend, with {trace_id} for its id; the console and the CLI link to it (PAWL_TRACE_URL)")
}

func loadConfig(flags *pflag.FlagSet, file string) (server.Config, error) {
	cfg := server.Defaults()
	if file != "" {
		if err := cfg.File(file); err != nil {
			return cfg, err
		}
	}
	if err := cfg.Environment(os.LookupEnv); err != nil {
		return cfg, err
	}
	cfg.TracingEnvironment(os.LookupEnv)
	for _, name := range server.Names() {
		if f := flags.Lookup(FlagName(name)); f != nil && f.Changed {
			if err := cfg.Set(name, f.Value.String(), "flag --"+f.Name); err != nil {
				return cfg, err
			}
		}
	}
	return cfg, nil
}

// checkConfig validates the settings. It first warns about suspect variables, because one may explain the error.
func checkConfig(cmd *cobra.Command, cfg server.Config, hasFile bool) error {
	log, err := newLog(cmd, cfg.LogLevel, cfg.LogFormat)
	if err != nil {
		return err
	}
	suspects := server.FindSuspectVariables(os.Environ())
	suspects.Warn(log)
	if cfg.Data == "" && !cmd.Flags().Changed("data") {
		if err := suspects.CheckInMemory(hasFile); err != nil {
			return err
		}
	}
	return cfg.Check()
}

const noKeysWarning = "no --keys: anyone who can reach this node has full access, and its data is not encrypted; " +
	"run `pawl init DIR` and restart each node with `--keys DIR`"

// serve runs a node until it is asked to end, and turns its errors into exit codes.
func serve(ctx context.Context, cmd *cobra.Command, cfg server.Config, version string) error {
	log, err := newLog(cmd, cfg.LogLevel, cfg.LogFormat)
	if err != nil {
		return err
	}
	defer cli.SurviveHangup(log)()
	if cfg.Data == "" {
		log.Warn("no --data: this node keeps all data in memory and loses it on exit; set a data directory to persist it")
	}
	if !cfg.HasClusterKey() {
		log.Warn(noKeysWarning)
	}
	loaded := cli.TuneMemory(ctx, log)
	opts := server.Options{Log: log, Version: version, Site: mountSite, ChildMemory: cli.ChildMemory(os.DirFS("/"), debug.SetMemoryLimit(-1))}
	if err := breakable(cfg, &opts); err != nil {
		return err
	}
	if cfg.LogFormat == "json" {
		routeToLog(log, &opts)
	}
	var stop func()
	opts.SkipDrain, stop = secondSignal()
	defer stop()
	loaded = sync.OnceFunc(loaded)
	for {
		if err := runNode(ctx, cfg, opts, loaded); !errors.Is(err, server.ErrRemoved) {
			return nodeError(err)
		}
	}
}

// runNode opens a node, calls loaded, and runs the node until it stops.
func runNode(ctx context.Context, cfg server.Config, opts server.Options, loaded func()) error {
	n, err := server.Open(ctx, cfg, opts)
	if err != nil {
		if ctx.Err() != nil {
			return nil // asked to end before it belonged to a cluster
		}
		return err
	}
	loaded()
	opts.Log.Info("serving", "node", n.ID(), "clients", n.Addr())
	return n.Run(ctx)
}

// secondSignal returns a channel that is closed at the second SIGINT or SIGTERM, and a function that ends the wait.
func secondSignal() (second <-chan struct{}, stop func()) {
	signals, received := make(chan os.Signal, 2), make(chan struct{})
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
	go func() {
		defer close(received)
		<-signals
		<-signals
	}()
	return received, func() {
		signal.Stop(signals)
		close(signals)
	}
}

// mountSite registers a node's handlers for browsers: the console and the manual.
func mountSite(handle func(pattern string, h http.Handler)) {
	web.Mount(func(pattern string, h http.Handler) { handle(pattern, server.ConsoleFile(h)) })
	handle("GET /docs/", manual.New(docs.Files))
}

// nodeError gives an error that ended a node, or kept it from starting, the code from
// which a supervisor decides whether to start it again.
func nodeError(err error) error {
	var damaged *guard.Damaged
	switch {
	case err == nil:
		return nil
	case errors.As(err, &damaged):
		err = fmt.Errorf("%w. %s", err, guard.WayBack)
	}
	return &cli.CodedError{Code: guard.StartCode(err), Err: err}
}
