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

	"github.com/pawlhq/pawl/internal/apistub"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/proto/gen/pawl/api/v1/apiv1client"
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
	namespace   string // empty if none is selected
	nodes       *nodes
	credentials *credentials
	log         *slog.Logger
	outage      *outageLog
	router      *router
	caller      *caller
	features    atomic.Pointer[[]string] // that the cluster has confirmed

	callWarnings *loggedTexts // A pointer keeps Client comparable.

	definitions  apiv1client.DefinitionServiceClient
	policies     apiv1client.PolicyServiceClient
	executions   apiv1client.ExecutionServiceClient
	builds       apiv1client.BuildServiceClient
	entities     apiv1client.EntityServiceClient
	functions    apiv1client.FunctionServiceClient
	tasks        apiv1client.TaskServiceClient
	workers      apiv1client.WorkerServiceClient
	queues       apiv1client.QueueServiceClient
	settings     apiv1client.SettingServiceClient
	retention    apiv1client.RetentionServiceClient
	events       apiv1client.EventServiceClient
	listeners    apiv1client.ListenerServiceClient
	schemas      apiv1client.SchemaServiceClient
	schedules    apiv1client.ScheduleServiceClient
	humans       apiv1client.HumanServiceClient
	integrations apiv1client.IntegrationServiceClient
	cluster      apiv1client.ClusterServiceClient
	access       apiv1client.AccessServiceClient
	providers    apiv1client.ProviderServiceClient
	audit        apiv1client.AuditServiceClient
	namespaces   apiv1client.NamespaceServiceClient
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
	namespace        *string        // nil if no option sets it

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
	namespace, err := o.selectedNamespace()
	if err != nil {
		return nil, err
	}
	ns, err := newNodes(o.addrs, security{token: o.token != nil, tlsFiles: o.caFile != "" || o.certFile != ""})
	if err != nil {
		return nil, err
	}
	ns.fixed = o.fixed
	if ns.keepalive, err = newKeepalive(o.keepaliveTimeout); err != nil {
		return nil, err
	}
	c := &Client{namespace: namespace, nodes: ns, log: o.log, outage: &outageLog{log: o.log, nodes: ns}, callWarnings: new(loggedTexts)}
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
	via := &router{credentials: c.credentials, nodes: c.nodes, log: c.log, namespace: c.namespace}
	look := apistub.NewClusterServiceClient(via, base)
	c.router, c.caller = via, &caller{client: c, nodes: c.nodes, look: look, outage: c.outage}
	opts := connect.WithClientOptions(
		connect.WithInterceptors(c.caller),
		connect.WithReadMaxBytes(maxMessage),
	)
	c.definitions = apistub.NewDefinitionServiceClient(via, base, opts)
	c.executions = apistub.NewExecutionServiceClient(via, base, opts)
	c.functions = apistub.NewFunctionServiceClient(via, base, opts)
	c.builds = apistub.NewBuildServiceClient(via, base, opts)
	c.entities = apistub.NewEntityServiceClient(via, base, opts)
	c.tasks = apistub.NewTaskServiceClient(via, base, opts)
	c.workers = apistub.NewWorkerServiceClient(via, base, opts)
	c.queues = apistub.NewQueueServiceClient(via, base, opts)
	c.policies = apistub.NewPolicyServiceClient(via, base, opts)
	c.settings = apistub.NewSettingServiceClient(via, base, opts)
	c.retention = apistub.NewRetentionServiceClient(via, base, opts)
	c.events = apistub.NewEventServiceClient(via, base, opts)
	c.listeners = apistub.NewListenerServiceClient(via, base, opts)
	c.schemas = apistub.NewSchemaServiceClient(via, base, opts)
	c.schedules = apistub.NewScheduleServiceClient(via, base, opts)
	c.humans = apistub.NewHumanServiceClient(via, base, opts)
	c.integrations = apistub.NewIntegrationServiceClient(via, base, opts)
	c.cluster = apistub.NewClusterServiceClient(via, base, opts)
	c.access = apistub.NewAccessServiceClient(via, base, opts)
	c.providers = apistub.NewProviderServiceClient(via, base, opts)
	c.audit = apistub.NewAuditServiceClient(via, base, opts)
	c.namespaces = apistub.NewNamespaceServiceClient(via, base, opts)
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
func (c *Client) Definitions() apiv1client.DefinitionServiceClient { return c.definitions }

// Executions returns the raw ExecutionService client; see Definitions.
func (c *Client) Executions() apiv1client.ExecutionServiceClient { return c.executions }

// Functions returns the raw FunctionService client; see Definitions.
func (c *Client) Functions() apiv1client.FunctionServiceClient { return c.functions }

// Builds returns the raw BuildService client; see Definitions.
func (c *Client) Builds() apiv1client.BuildServiceClient { return c.builds }

// Entities returns the raw EntityService client; see Definitions.
func (c *Client) Entities() apiv1client.EntityServiceClient { return c.entities }

// Tasks returns the raw TaskService client; see Definitions.
func (c *Client) Tasks() apiv1client.TaskServiceClient { return c.tasks }

// Workers returns the raw WorkerService client; see Definitions. Most programs use Worker instead.
func (c *Client) Workers() apiv1client.WorkerServiceClient { return c.workers }

// Queues returns the raw QueueService client; see Definitions.
func (c *Client) Queues() apiv1client.QueueServiceClient { return c.queues }

// Policies returns the raw PolicyService client; see Definitions.
func (c *Client) Policies() apiv1client.PolicyServiceClient { return c.policies }

// Settings returns the raw client for secrets and variables; see Definitions.
func (c *Client) Settings() apiv1client.SettingServiceClient { return c.settings }

// Retention returns the raw client for retention rules; see Definitions.
func (c *Client) Retention() apiv1client.RetentionServiceClient { return c.retention }

// Events returns the raw client for event handlers, messages and webhooks; see Definitions.
func (c *Client) Events() apiv1client.EventServiceClient { return c.events }

// Listeners returns the raw client for status listeners; see Definitions.
func (c *Client) Listeners() apiv1client.ListenerServiceClient { return c.listeners }

// Schemas returns the raw client for payload schemas; see Definitions.
func (c *Client) Schemas() apiv1client.SchemaServiceClient { return c.schemas }

// Schedules returns the raw ScheduleService client; see Definitions.
func (c *Client) Schedules() apiv1client.ScheduleServiceClient { return c.schedules }

// Humans returns the raw client for human tasks; see Definitions.
func (c *Client) Humans() apiv1client.HumanServiceClient { return c.humans }

// Integrations returns the raw client for connections to external systems; see Definitions.
func (c *Client) Integrations() apiv1client.IntegrationServiceClient { return c.integrations }

// Cluster returns the raw ClusterService client; see Definitions.
func (c *Client) Cluster() apiv1client.ClusterServiceClient { return c.cluster }

// Access returns the raw client for accounts, tokens, roles and bindings; see Definitions.
func (c *Client) Access() apiv1client.AccessServiceClient { return c.access }

// Providers returns the raw client for identity providers; see Definitions.
func (c *Client) Providers() apiv1client.ProviderServiceClient { return c.providers }

// Audit returns the raw client for the audit log; see Definitions.
func (c *Client) Audit() apiv1client.AuditServiceClient { return c.audit }

// Namespaces returns the raw NamespaceService client; see Definitions.
func (c *Client) Namespaces() apiv1client.NamespaceServiceClient { return c.namespaces }
