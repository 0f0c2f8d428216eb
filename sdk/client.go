package pawl

import (
	"context"
	"crypto/tls"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"connectrpc.com/connect"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/proto/gen/pawl/api/v1/apiv1connect"
)

const (
	// defaultAddr is where a cluster on this machine listens.
	defaultAddr = "127.0.0.1:8080"
	// pingTime is long, because a ping can wait behind megabytes on a slow link. watchedConn detects a dead node.
	pingTime = 10 * time.Minute
	// idleTime closes connections that nobody uses, so that they are not kept alive.
	idleTime = time.Minute
	// Receive windows: a burst of tasks has to fit without a round trip.
	streamWindow     = 4 << 20
	connectionWindow = 16 << 20
	// maxMessage bounds one message of a node.
	maxMessage = 64 << 20
)

// Client is a connection to a cluster. Create one per process with Dial. It is safe for concurrent
// use.
type Client struct {
	nodes       *nodes
	credentials *credentials
	log         *slog.Logger
	outage      *outageLog
	router      *router
	caller      *caller
	features    atomic.Pointer[[]string] // that the cluster has confirmed

	definitions  apiv1connect.DefinitionServiceClient
	policies     apiv1connect.PolicyServiceClient
	executions   apiv1connect.ExecutionServiceClient
	builds       apiv1connect.BuildServiceClient
	entities     apiv1connect.EntityServiceClient
	functions    apiv1connect.FunctionServiceClient
	tasks        apiv1connect.TaskServiceClient
	workers      apiv1connect.WorkerServiceClient
	queues       apiv1connect.QueueServiceClient
	settings     apiv1connect.SettingServiceClient
	retention    apiv1connect.RetentionServiceClient
	events       apiv1connect.EventServiceClient
	listeners    apiv1connect.ListenerServiceClient
	schemas      apiv1connect.SchemaServiceClient
	schedules    apiv1connect.ScheduleServiceClient
	humans       apiv1connect.HumanServiceClient
	integrations apiv1connect.IntegrationServiceClient
	cluster      apiv1connect.ClusterServiceClient
	access       apiv1connect.AccessServiceClient
	providers    apiv1connect.ProviderServiceClient
	audit        apiv1connect.AuditServiceClient
}

// Option configures a Client.
type Option func(*options)

type options struct {
	addrs []string
	fixed bool
	tls   *tls.Config
	dial  dialer
	proxy func(*http.Request) (*url.URL, error)
	log   *slog.Logger

	keepaliveTimeout *time.Duration // nil if no option sets it

	token     func() (string, error) // nil without a token
	renewable bool                   // the token can change

	caFile, certFile, keyFile string
	caSet, certSet            bool // by an option, so that the environment does not apply
}

// dialer makes a connection.
type dialer func(ctx context.Context, network, addr string) (net.Conn, error)

// WithAddresses sets the addresses of nodes, as host:port, http://host:port or https://host:port.
// One reachable node is enough to find the leader. The default is the comma-separated list in
// PAWL_ADDR, or else 127.0.0.1:8080.
//
// An address without a scheme uses TLS if the client has a CA file or a client certificate, or if it
// would otherwise send a token in plain text to another machine.
func WithAddresses(addrs ...string) Option {
	return func(o *options) { o.addrs = addrs }
}

// WithDiscovery sets whether the client also uses the addresses that nodes advertise, which is the
// default unless PAWL_DISCOVERY is false. Turn it off behind a proxy or a tunnel: the client then
// connects only to the addresses that it was given.
func WithDiscovery(on bool) Option { return func(o *options) { o.fixed = !on } }

// WithDialer sets the function that opens connections. The client then ignores HTTPS_PROXY.
func WithDialer(dial func(ctx context.Context, network, addr string) (net.Conn, error)) Option {
	return func(o *options) { o.dial, o.proxy = dial, nil }
}

// WithLogger sets the logger for recoverable problems, such as a broken stream or an unavailable
// cluster, and for a Worker's failed tasks. The default is slog.Default. Use
// slog.New(slog.DiscardHandler) to disable logging.
func WithLogger(l *slog.Logger) Option { return func(o *options) { o.log = l } }

// Dial returns a client as soon as one node responds. It retries until ctx ends, and logs a
// warning after one second. ctx does not limit the lifetime of the client. Dial fails without a
// retry if the cluster refuses the credential (ErrUnauthenticated), or if the TLS settings of the
// client and the nodes do not match (ErrTLS).
//
// The client stays with the cluster that responded first. If its addresses later lead only to
// another cluster, calls fail with ErrWrongCluster. The only exception is a restart of "pawl dev".
func Dial(ctx context.Context, opts ...Option) (*Client, error) {
	c, err := newClient(opts)
	if err != nil {
		return nil, fmt.Errorf("dial: %w", err)
	}
	if err := c.locate(ctx); err != nil {
		c.Close()
		return nil, fmt.Errorf("dial: %w", err)
	}
	return c, nil
}

func newClient(opts []Option) (*Client, error) {
	o := options{dial: new(net.Dialer).DialContext, proxy: httpsProxy, log: slog.Default()}
	if text := os.Getenv("PAWL_DISCOVERY"); text != "" {
		on, err := strconv.ParseBool(text)
		if err != nil {
			return nil, fmt.Errorf("PAWL_DISCOVERY: found %q, want true or false", text)
		}
		o.fixed = !on
	}
	tokenFromEnvironment()(&o)
	for _, opt := range opts {
		opt(&o)
	}
	o.tlsFromEnvironment()
	if len(o.addrs) == 0 {
		o.addrs = strings.Split(os.Getenv("PAWL_ADDR"), ",")
		if o.addrs[0] == "" && len(o.addrs) == 1 {
			o.addrs = []string{defaultAddr}
		}
	}
	ns, err := newNodes(o.addrs, security{token: o.token != nil, tlsFiles: o.caFile != "" || o.certFile != ""})
	if err != nil {
		return nil, err
	}
	ns.fixed = o.fixed
	if ns.keepalive, err = newKeepalive(o.keepaliveTimeout); err != nil {
		return nil, err
	}
	c := &Client{nodes: ns, log: o.log, outage: &outageLog{log: o.log, nodes: ns}}
	if c.credentials, err = newCredentials(ns, &o); err != nil {
		return nil, err
	}
	c.connect()
	return c, nil
}

func newTransport(ns *nodes, o *options, config *tls.Config) *http.Transport {
	protocols := new(http.Protocols)
	protocols.SetHTTP2(true)
	protocols.SetUnencryptedHTTP2(true)
	return &http.Transport{
		Protocols:       protocols,
		TLSClientConfig: config.Clone(),
		Proxy:           o.proxy,
		IdleConnTimeout: idleTime,
		DialContext: func(ctx context.Context, network, addr string) (net.Conn, error) {
			return ns.dialNode(ctx, o.dial, network, addr)
		},
		HTTP2: &http.HTTP2Config{
			SendPingTimeout:               ns.keepalive.pingInterval(),
			PingTimeout:                   pingTime + ns.keepalive.timeout,
			MaxReceiveBufferPerStream:     streamWindow,
			MaxReceiveBufferPerConnection: connectionWindow,
		},
	}
}

func (c *Client) connect() {
	const base = "http://pawl" // the router puts the node's address in its place
	via := &router{credentials: c.credentials, nodes: c.nodes, log: c.log}
	look := apiv1connect.NewClusterServiceClient(via, base)
	c.router, c.caller = via, &caller{client: c, nodes: c.nodes, look: look, outage: c.outage}
	opts := connect.WithClientOptions(
		connect.WithInterceptors(c.caller),
		connect.WithReadMaxBytes(maxMessage),
	)
	c.definitions = apiv1connect.NewDefinitionServiceClient(via, base, opts)
	c.executions = apiv1connect.NewExecutionServiceClient(via, base, opts)
	c.functions = apiv1connect.NewFunctionServiceClient(via, base, opts)
	c.builds = apiv1connect.NewBuildServiceClient(via, base, opts)
	c.entities = apiv1connect.NewEntityServiceClient(via, base, opts)
	c.tasks = apiv1connect.NewTaskServiceClient(via, base, opts)
	c.workers = apiv1connect.NewWorkerServiceClient(via, base, opts)
	c.queues = apiv1connect.NewQueueServiceClient(via, base, opts)
	c.policies = apiv1connect.NewPolicyServiceClient(via, base, opts)
	c.settings = apiv1connect.NewSettingServiceClient(via, base, opts)
	c.retention = apiv1connect.NewRetentionServiceClient(via, base, opts)
	c.events = apiv1connect.NewEventServiceClient(via, base, opts)
	c.listeners = apiv1connect.NewListenerServiceClient(via, base, opts)
	c.schemas = apiv1connect.NewSchemaServiceClient(via, base, opts)
	c.schedules = apiv1connect.NewScheduleServiceClient(via, base, opts)
	c.humans = apiv1connect.NewHumanServiceClient(via, base, opts)
	c.integrations = apiv1connect.NewIntegrationServiceClient(via, base, opts)
	c.cluster = apiv1connect.NewClusterServiceClient(via, base, opts)
	c.access = apiv1connect.NewAccessServiceClient(via, base, opts)
	c.providers = apiv1connect.NewProviderServiceClient(via, base, opts)
	c.audit = apiv1connect.NewAuditServiceClient(via, base, opts)
}

// locate waits until a node answers; its answer names the leader if there is one.
func (c *Client) locate(ctx context.Context) error {
	_, err := c.cluster.Status(ctx, &apiv1.ClusterStatusRequest{})
	return err
}

// Close closes idle connections. Calls in flight continue.
func (c *Client) Close() { c.credentials.current.Load().transports.closeIdle() }

// Definitions returns the raw DefinitionService client. Like all calls of this package, the raw
// clients follow the leader, retry when that is safe, and fail with *Error. They set a missing
// request id for the duration of a call, so concurrent calls must not share a request message.
func (c *Client) Definitions() apiv1connect.DefinitionServiceClient { return c.definitions }

// Executions returns the raw ExecutionService client; see Definitions.
func (c *Client) Executions() apiv1connect.ExecutionServiceClient { return c.executions }

// Functions returns the raw FunctionService client; see Definitions.
func (c *Client) Functions() apiv1connect.FunctionServiceClient { return c.functions }

// Builds returns the raw BuildService client; see Definitions.
func (c *Client) Builds() apiv1connect.BuildServiceClient { return c.builds }

// Entities returns the raw EntityService client; see Definitions.
func (c *Client) Entities() apiv1connect.EntityServiceClient { return c.entities }

// Tasks returns the raw TaskService client; see Definitions.
func (c *Client) Tasks() apiv1connect.TaskServiceClient { return c.tasks }

// Workers returns the raw WorkerService client; see Definitions. Most programs use Worker instead.
func (c *Client) Workers() apiv1connect.WorkerServiceClient { return c.workers }

// Queues returns the raw QueueService client; see Definitions.
func (c *Client) Queues() apiv1connect.QueueServiceClient { return c.queues }

// Policies returns the raw PolicyService client; see Definitions.
func (c *Client) Policies() apiv1connect.PolicyServiceClient { return c.policies }

// Settings returns the raw client for secrets and variables; see Definitions.
func (c *Client) Settings() apiv1connect.SettingServiceClient { return c.settings }

// Retention returns the raw client for retention rules; see Definitions.
func (c *Client) Retention() apiv1connect.RetentionServiceClient { return c.retention }

// Events returns the raw client for event handlers, messages and webhooks; see Definitions.
func (c *Client) Events() apiv1connect.EventServiceClient { return c.events }

// Listeners returns the raw client for status listeners; see Definitions.
func (c *Client) Listeners() apiv1connect.ListenerServiceClient { return c.listeners }

// Schemas returns the raw client for payload schemas; see Definitions.
func (c *Client) Schemas() apiv1connect.SchemaServiceClient { return c.schemas }

// Schedules returns the raw ScheduleService client; see Definitions.
func (c *Client) Schedules() apiv1connect.ScheduleServiceClient { return c.schedules }

// Humans returns the raw client for human tasks; see Definitions.
func (c *Client) Humans() apiv1connect.HumanServiceClient { return c.humans }

// Integrations returns the raw client for connections to external systems; see Definitions.
func (c *Client) Integrations() apiv1connect.IntegrationServiceClient { return c.integrations }

// Cluster returns the raw ClusterService client; see Definitions.
func (c *Client) Cluster() apiv1connect.ClusterServiceClient { return c.cluster }

// Access returns the raw client for accounts, tokens, roles and bindings; see Definitions.
func (c *Client) Access() apiv1connect.AccessServiceClient { return c.access }

// Providers returns the raw client for identity providers; see Definitions.
func (c *Client) Providers() apiv1connect.ProviderServiceClient { return c.providers }

// Audit returns the raw client for the audit log; see Definitions.
func (c *Client) Audit() apiv1connect.AuditServiceClient { return c.audit }
