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
	"time"

	"connectrpc.com/connect"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/proto/gen/pawl/api/v1/apiv1connect"
)

const (
	// defaultAddr is where a cluster on this machine listens.
	defaultAddr = "127.0.0.1:8080"
	// pingTime is above all that watchedConn waits, which knows more than the pings.
	pingTime = time.Minute
	// idleTime closes connections that nobody uses, so that they are not kept alive.
	idleTime = time.Minute
	// Receive windows: a burst of tasks has to fit without a round trip.
	streamWindow     = 4 << 20
	connectionWindow = 16 << 20
	// maxMessage bounds one message of a node.
	maxMessage = 64 << 20
)

// Client speaks with a cluster. It is made by Dial, once per process, and is safe for
// concurrent use.
type Client struct {
	nodes     *nodes
	transport *http.Transport
	http1     *http.Transport // for addresses without HTTP/2
	log       *slog.Logger
	outage    *outageLog

	definitions  apiv1connect.DefinitionServiceClient
	executions   apiv1connect.ExecutionServiceClient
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
}

// dialer makes a connection.
type dialer func(ctx context.Context, network, addr string) (net.Conn, error)

// WithAddresses names nodes of the cluster as host:port or as http:// or https:// with
// host:port; one that answers is enough to find the leader. Without it the comma list
// in PAWL_ADDR holds, and without that 127.0.0.1:8080.
func WithAddresses(addrs ...string) Option {
	return func(o *options) { o.addrs = addrs }
}

// WithDiscovery sets whether the client also uses the addresses that nodes advertise, which is the
// default unless PAWL_DISCOVERY is false. Turn it off behind a proxy or a tunnel: the client then
// connects only to the addresses that it was given.
func WithDiscovery(on bool) Option { return func(o *options) { o.fixed = !on } }

// WithTLS sets what connections to https:// addresses use.
func WithTLS(c *tls.Config) Option { return func(o *options) { o.tls = c } }

// WithDialer makes connections in another way than by TCP.
func WithDialer(dial func(ctx context.Context, network, addr string) (net.Conn, error)) Option {
	return func(o *options) { o.dial, o.proxy = dial, nil }
}

// WithLogger takes what heals by itself, such as broken streams or a cluster that does not
// answer yet, and what becomes of a Worker's tasks when they fail. Without it slog.Default is
// used, which writes to standard error unless the program says otherwise;
// slog.New(slog.DiscardHandler) keeps it silent.
func WithLogger(l *slog.Logger) Option { return func(o *options) { o.log = l } }

// Dial gives a client after one node has answered, which it waits for until ctx ends. After
// a second without any it says so in the log.
// ctx does not bound the life of the client.
//
// The client stays with the cluster that answered first. When its addresses lead only to another
// cluster, calls fail with ErrWrongCluster.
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
	for _, opt := range opts {
		opt(&o)
	}
	if len(o.addrs) == 0 {
		o.addrs = strings.Split(os.Getenv("PAWL_ADDR"), ",")
		if o.addrs[0] == "" && len(o.addrs) == 1 {
			o.addrs = []string{defaultAddr}
		}
	}
	ns, err := newNodes(o.addrs)
	if err != nil {
		return nil, err
	}
	ns.fixed = o.fixed
	c := &Client{nodes: ns, log: o.log, outage: &outageLog{log: o.log, nodes: ns}, transport: newTransport(ns, &o), http1: newHTTP1Transport(&o)}
	c.connect()
	return c, nil
}

func newTransport(ns *nodes, o *options) *http.Transport {
	protocols := new(http.Protocols)
	protocols.SetHTTP2(true)
	protocols.SetUnencryptedHTTP2(true)
	return &http.Transport{
		Protocols:       protocols,
		TLSClientConfig: o.tls,
		Proxy:           o.proxy,
		IdleConnTimeout: idleTime,
		DialContext: func(ctx context.Context, network, addr string) (net.Conn, error) {
			return ns.dialNode(ctx, o.dial, network, addr)
		},
		HTTP2: &http.HTTP2Config{
			SendPingTimeout:               pingAfter,
			PingTimeout:                   pingTime,
			MaxReceiveBufferPerStream:     streamWindow,
			MaxReceiveBufferPerConnection: connectionWindow,
		},
	}
}

func (c *Client) connect() {
	const base = "http://pawl" // the router puts the node's address in its place
	via := &router{client: &http.Client{Transport: c.transport}, http1: &http.Client{Transport: c.http1}, nodes: c.nodes}
	look := apiv1connect.NewClusterServiceClient(via, base)
	opts := connect.WithClientOptions(
		connect.WithInterceptors(&caller{client: c, nodes: c.nodes, look: look, outage: c.outage}),
		connect.WithReadMaxBytes(maxMessage),
	)
	c.definitions = apiv1connect.NewDefinitionServiceClient(via, base, opts)
	c.executions = apiv1connect.NewExecutionServiceClient(via, base, opts)
	c.tasks = apiv1connect.NewTaskServiceClient(via, base, opts)
	c.workers = apiv1connect.NewWorkerServiceClient(via, base, opts)
	c.queues = apiv1connect.NewQueueServiceClient(via, base, opts)
	c.settings = apiv1connect.NewSettingServiceClient(via, base, opts)
	c.retention = apiv1connect.NewRetentionServiceClient(via, base, opts)
	c.events = apiv1connect.NewEventServiceClient(via, base, opts)
	c.listeners = apiv1connect.NewListenerServiceClient(via, base, opts)
	c.schemas = apiv1connect.NewSchemaServiceClient(via, base, opts)
	c.schedules = apiv1connect.NewScheduleServiceClient(via, base, opts)
	c.humans = apiv1connect.NewHumanServiceClient(via, base, opts)
	c.integrations = apiv1connect.NewIntegrationServiceClient(via, base, opts)
	c.cluster = apiv1connect.NewClusterServiceClient(via, base, opts)
}

// locate waits until a node answers; its answer names the leader if there is one.
func (c *Client) locate(ctx context.Context) error {
	_, err := c.cluster.Status(ctx, &apiv1.ClusterStatusRequest{})
	return err
}

// Close lets go of idle connections. Calls under way go on.
func (c *Client) Close() {
	c.transport.CloseIdleConnections()
	c.http1.CloseIdleConnections()
}

// Definitions gives the raw service. The raw services follow the leader, repeat what
// may be repeated and fail with *Error, as everything here does. A request without a
// request id is given one for the time of the call, so that a message must not be
// used by two calls at once.
func (c *Client) Definitions() apiv1connect.DefinitionServiceClient { return c.definitions }

// Executions gives the raw service; see Definitions.
func (c *Client) Executions() apiv1connect.ExecutionServiceClient { return c.executions }

// Tasks gives the raw service; see Definitions.
func (c *Client) Tasks() apiv1connect.TaskServiceClient { return c.tasks }

// Workers gives the raw service; see Definitions. Most use a Worker.
func (c *Client) Workers() apiv1connect.WorkerServiceClient { return c.workers }

// Queues gives the raw service; see Definitions.
func (c *Client) Queues() apiv1connect.QueueServiceClient { return c.queues }

// Settings gives the raw service for secrets and variables; see Definitions.
func (c *Client) Settings() apiv1connect.SettingServiceClient { return c.settings }

// Retention gives the raw service for how long ended executions are kept; see Definitions.
func (c *Client) Retention() apiv1connect.RetentionServiceClient { return c.retention }

// Events gives the raw service for event handlers, messages and webhooks; see Definitions.
func (c *Client) Events() apiv1connect.EventServiceClient { return c.events }

// Listeners gives the raw service for sinks that hear of changes; see Definitions.
func (c *Client) Listeners() apiv1connect.ListenerServiceClient { return c.listeners }

// Schemas gives the raw service for schemas of payloads; see Definitions.
func (c *Client) Schemas() apiv1connect.SchemaServiceClient { return c.schemas }

// Schedules gives the raw service; see Definitions.
func (c *Client) Schedules() apiv1connect.ScheduleServiceClient { return c.schedules }

// Humans gives the raw service for tasks that wait for a person; see Definitions.
func (c *Client) Humans() apiv1connect.HumanServiceClient { return c.humans }

// Integrations gives the raw service for connections to the outside; see Definitions.
func (c *Client) Integrations() apiv1connect.IntegrationServiceClient { return c.integrations }

// Cluster gives the raw service; see Definitions.
func (c *Client) Cluster() apiv1connect.ClusterServiceClient { return c.cluster }

// Apply registers what a file for "pawl definition apply" holds: a document in JSON or YAML,
// or a list of them. Each is a workflow definition, a task type, a schema, an integration, an
// event handler or a schedule. Registering the same again is a success; another definition
// of the same name and version is ErrAlreadyExists, and the error says where they differ.
// Documents of the other kinds replace those of their name.
//
// Nothing is registered of a list with a malformed document. One that the cluster refuses for
// another reason leaves those registered that went before it.
func (c *Client) Apply(ctx context.Context, source []byte) error {
	_, err := c.definitions.Apply(ctx, &apiv1.ApplyDefinitionRequest{Source: string(source)})
	if err != nil {
		return fmt.Errorf("apply definition: %w", err)
	}
	return nil
}
