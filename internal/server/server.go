// Package server builds one node out of its parts and runs it. It is the only place
// that knows all of them; it decides nothing.
package server

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math"
	"net"
	"net/http"
	"runtime/debug"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pawlhq/pawl/backup"
	"github.com/pawlhq/pawl/builtin"
	"github.com/pawlhq/pawl/builtin/broker"
	"github.com/pawlhq/pawl/builtin/web"
	"github.com/pawlhq/pawl/cluster"
	"github.com/pawlhq/pawl/cluster/archive"
	"github.com/pawlhq/pawl/cluster/clock"
	"github.com/pawlhq/pawl/cluster/disk"
	"github.com/pawlhq/pawl/cluster/journal"
	"github.com/pawlhq/pawl/cluster/peer"
	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/internal/keyring"
	"github.com/pawlhq/pawl/internal/pipeline"
	"github.com/pawlhq/pawl/internal/platform"
	"github.com/pawlhq/pawl/internal/tracing"
	"github.com/pawlhq/pawl/scheduler"
	"github.com/pawlhq/pawl/transport"
	"github.com/pawlhq/pawl/transport/conductor"
)

// Options are the surroundings of a node. Log is required; the others have defaults
// that are right in production.
type Options struct {
	Log *slog.Logger
	// FS stands for the data folder. When it is nil, that is Config.Data, or a new memory.
	FS disk.FS
	// BackupFS replaces the file system of a backup directory, for fault injection.
	BackupFS disk.FS
	// Now is the clock of cluster time, and Wall what it shows when that is another.
	Now, Wall func() time.Time
	// Skipped returns the total time that a test cluster has skipped. It is nil in any other cluster.
	Skipped func() time.Duration
	// Development marks a node of "pawl dev".
	Development bool
	// Exit ends the process, and Kill does so without asking any of its threads.
	Exit func(code int, reason string)
	Kill func()
	// StopWatchdog stops the storage watchdog when it is closed. Only fault injection sets it.
	StopWatchdog <-chan struct{}
	// Stderr receives the reason for a storage failure before the process ends; os.Stderr if nil.
	Stderr io.Writer
	// SkipDrain ends the drain period early when it is closed. It may be nil.
	SkipDrain <-chan struct{}
	// Version is that of the program.
	Version string
	// Quick makes log files small, for nodes that live in memory or in a test.
	Quick bool
	// FastMaintenance makes the node compact its log, trim its history and write a full backup every few
	// seconds, so that a short test covers them. A peer that was down for seconds then needs a snapshot.
	FastMaintenance bool
	// Evaluator starts a child that evaluates scripts: a program that calls
	// builtin.ServeChild, and its arguments. This program with builtin.ChildArgument
	// when empty.
	Evaluator []string
	// ChildMemory is how many bytes those children may take together, or 0 for no bound.
	ChildMemory int64
	// Site mounts what browsers get. The program brings it, so that a change to a page compiles
	// neither this package again nor the tests that run nodes.
	Site func(handle func(pattern string, h http.Handler))
	// Listener brings the connections of clients in the place of Config.Listen. None is taken from
	// it before Run, which closes it at its end.
	Listener net.Listener
}

// Memory is what Options.FS may be: a data folder that takes no disk, and that a node
// opened again finds as it was.
func Memory() disk.FS { return disk.Mem() }

// What a node keeps of what it applied last, for readers that are behind, is a sixteenth of its
// memory at most, within these bounds.
const (
	leastJournal = 4 << 20
	mostJournal  = 64 << 20
)

// quickSegment is the size of a log file of a quick node: small enough to open at once.
const quickSegment = 4 << 20

// The limits with Options.FastMaintenance.
const (
	shortLogBytes  = 32 << 10 // of a log file, and of the log between two snapshots
	fastRetention  = time.Second
	fastFullBackup = 10 * time.Second
)

// Node is one running node.
type Node struct {
	log        *slog.Logger
	parts      *cluster.Parts
	sched      *scheduler.Scheduler
	pool       *builtin.Pool
	work       *builtin.Workers
	namespaces *namespaceSet
	api        *transport.Server
	ln         net.Listener
	limits     connectionLimits
	tls        clientTLS
	// started ends what answers on ln until Run serves there.
	started  func()
	finder   *finder
	uploader *backup.Uploader // nil without a backup store
	killed   chan struct{}    // closed by Kill
	once     sync.Once        // of Kill
	version  string
	debug    string // where profiles are served, empty for nowhere
	// metricsPort is nil without metrics_listen.
	metricsPort *metricsPort
	// clusterKeys is nil for a node without a cluster key.
	clusterKeys *keyring.Source
	keyReloader *keyReloader // nil if the keys cannot change
	reencryptor *builtin.Reencryptor
	spans       *tracing.Exporter
	// backupRecipients can decrypt backups besides the cluster key.
	backupRecipients []string
	storeMonitor     *backup.StoreMonitor // nil without a backup store

	drain     time.Duration // see Config.Drain
	skipDrain <-chan struct{}
}

// The proof that the parts fit.
var (
	_ cluster.Leader         = (*scheduler.Scheduler)(nil)
	_ cluster.Stamper        = (*scheduler.Scheduler)(nil)
	_ cluster.SlotHost       = (*scheduler.Scheduler)(nil)
	_ scheduler.Proposer     = (*cluster.Proposer)(nil)
	_ scheduler.Deliverer    = (*cluster.Slots)(nil)
	_ scheduler.Registrar    = (*cluster.Slots)(nil)
	_ scheduler.Clock        = (*clock.Clock)(nil)
	_ scheduler.Events       = (*journal.Cursor)(nil)
	_ pipeline.Log           = (*cluster.Proposer)(nil)
	_ transport.Schemas      = (*builtin.SchemaChecker)(nil)
	_ transport.Views        = (*cluster.Reads)(nil)
	_ transport.Parking      = (*scheduler.Scheduler)(nil)
	_ transport.Scripts      = (*builtin.Pool)(nil)
	_ transport.Events       = (*journal.Cursor)(nil)
	_ builtin.Parking        = (*scheduler.Scheduler)(nil)
	_ builtin.Views          = desk{}
	_ transport.Secrets      = (*builtin.Keys)(nil)
	_ builtin.LeaderViews    = (*cluster.Reads)(nil)
	_ builtin.Events         = (*journal.Cursor)(nil)
	_ broker.Views[fsm.View] = desk{}
	_ transport.Integrations = (*broker.Publisher)(nil)
)

// Open builds a node from its configuration and what its folder holds. It returns when
// the node belongs to a cluster; a node that founds one waits for the others it
// expects, until ctx ends. An error with a method ExitCode says how the process is to end.
func Open(ctx context.Context, cfg Config, opts Options) (*Node, error) {
	n := &Node{killed: make(chan struct{}), log: opts.Log, debug: cfg.DebugListen, version: opts.Version}
	n.drain, _ = cfg.drainPeriod() // checked before
	n.skipDrain = opts.SkipDrain
	n.limits = newConnectionLimits(cfg, opts.Log)
	var err error
	if n.clusterKeys, err = cfg.ClusterKeys(); err != nil {
		return nil, err
	}
	if n.backupRecipients, err = cfg.BackupRecipients(n.clusterKeys); err != nil {
		return nil, err
	}
	if n.tls, err = cfg.loadTLS(n.clusterKeys, opts.Log); err != nil {
		return nil, err
	}
	n.keyReloader = newKeyReloader(cfg, n.clusterKeys, opts.Log)
	defer n.keyReloader.start(ctx)() // a node may wait for its cluster for a long time
	var waits atomic.Value
	waits.Store("opening the data directory")
	what := func() string { return waits.Load().(string) }
	earlyMetrics, err := n.openMetrics(cfg)
	if err != nil {
		return nil, err
	}
	ln, started := opts.Listener, func() {}
	if ln == nil {
		own, err := platform.Listen(cfg.Listen, nil)
		if err != nil {
			n.metricsPort.close()
			return nil, fmt.Errorf("listen for clients: %w", err)
		}
		limited := n.limits.client.Listen(own)
		ln = limited
		started = transport.AnswerStarting(limited, n.tls.TLS, opts.Version, opts.Log, n.publicProgress(what), earlyMetrics).Close
	} else {
		ln = n.limits.client.Listen(ln)
	}
	telling, told := context.WithCancel(ctx)
	defer told()
	go logProgress(telling, opts.Log, what)
	n.ln = ln
	if err := n.open(ctx, cfg, opts, func(what string) { waits.Store(what) }); err != nil {
		started()
		n.metricsPort.close()
		return nil, errors.Join(err, ln.Close())
	}
	n.parts.Net.Handle(peer.Polls, n.servePolls)
	n.mountDiagnostics(cfg, opts.Version)
	if opts.Site != nil {
		opts.Site(n.api.Mount)
	}
	n.started = started
	return n, nil
}

func (n *Node) open(ctx context.Context, cfg Config, opts Options, waiting func(string)) error {
	policy, err := web.ParsePolicy(cfg.AllowAddresses)
	if err != nil {
		return fmt.Errorf("allow_addresses: %w", err)
	}
	hosts, err := cfg.Hosts()
	if err != nil {
		return fmt.Errorf("allow_hosts: %w", err)
	}
	backupStore, err := cfg.backupStore(opts.BackupFS)
	if err != nil {
		return err
	}
	n.finder = &finder{log: opts.Log, cfg: cfg, keys: n.clusterKeys}
	secretKeys, err := cfg.SecretKeys()
	if err != nil {
		return err
	}
	n.spans = n.newSpanExporter(cfg, opts.Version, opts.Log)
	n.parts, err = cluster.Open(ctx, n.clusterConfig(cfg, opts), cluster.Deps{
		Log: opts.Log, Now: opts.Now, Wall: opts.Wall, Exit: opts.Exit, Kill: opts.Kill, Stderr: opts.Stderr, Version: opts.Version,
		Connected: n.finder.connected, Suggest: n.finder.suggest, Waiting: waiting, Spans: n.spans.Observe,
		CheckBootstrap: backup.NewBootstrapCheck(backupStore, n.clusterKeys, opts.Log), StopWatchdog: opts.StopWatchdog,
	})
	if err != nil {
		n.finder.stop()
		return err
	}
	if err := checkNeighbours(ctx, n.parts.Net, n.parts.Cluster, cfg.Seeds()); err != nil {
		n.finder.stop()
		return errors.Join(err, cluster.Close(ctx, n.parts))
	}
	if n.sched, err = n.newScheduler(); err != nil {
		n.finder.stop()
		return errors.Join(err, cluster.Close(ctx, n.parts))
	}
	if n.pool, err = builtin.NewPool(builtin.PoolConfig{Command: opts.Evaluator, Memory: opts.ChildMemory, Log: opts.Log}); err != nil {
		n.finder.stop()
		return errors.Join(err, cluster.Close(ctx, n.parts))
	}
	keys := n.openSecrets(secretKeys)
	views := desk{n.parts.Reads, keys}
	loader := archive.NewLoader(n.parts.Archive)
	checker := builtin.NewSchemaChecker(n.pool, views, n.parts.Replica.LastView, opts.Log)
	steps := []pipeline.Step{checker.Step(), loader.Step()}
	proposals := pipeline.New(n.parts.Proposer, steps...)
	n.namespaces = &namespaceSet{node: n, keys: keys, policy: policy, loader: loader, checker: checker, proposals: proposals, byNumber: map[fsm.Namespace]*namespaceServices{}}
	n.work = builtin.NewNamespaceWorkers("$builtin@"+n.parts.Node.String(), n.sched, proposals, opts.Log, n.namespaces.kinds)
	n.uploader = n.newUploader(backupStore, cfg, opts)
	n.api = n.newAPI(cfg, transport.Deps{
		Proposer: n.parts.Proposer, ProposalSteps: steps,
		Observe: n.parts.Replica.Observe, MayHaveSecrets: n.parts.Replica.MayHaveSecrets,
		Views: n.parts.Reads, Parking: n.sched, Cluster: (*members)(n.parts), Overview: newOverview(n.parts, n.sched),
		Scripts: n.pool, Secrets: keys, Schemas: checker, Integrations: n.namespaces, Wakers: n.newWakerService(), Log: opts.Log, Version: opts.Version, Hosts: hosts,
		Events:   func() (transport.Events, error) { return n.parts.Journal.Now(), nil },
		Evaluate: n.pool.Answer, Upcoming: builtin.Upcoming, TimeZone: builtin.TimeZone, Now: n.parts.Clock.Present,
		Figures: n.figures, Past: n.parts.Archive.Past, History: apiHistory{n.parts.Archive}, Backup: n.writeBackup,
		Checks: n.checks(cfg, views), Eraser: eraser{n.parts.Eraser}, TLS: n.tls.TLS, PeerPolls: n.peerPolls,
		TraceCaller: n.traceCaller, TraceURL: cfg.TraceURL, Skipped: opts.Skipped, Development: opts.Development, PublicURL: cfg.PublicURL,
	})
	return nil
}

func (n *Node) newScheduler() (*scheduler.Scheduler, error) {
	return scheduler.New(scheduler.Config{
		Node: n.parts.Node, Boot: n.parts.Boot, Proposer: n.parts.Proposer, Deliverer: n.parts.Slots,
		Registrar: n.parts.Slots, Clock: n.parts.Clock, View: n.parts.Replica.View, Log: n.log,
		Open: func(index uint64) (scheduler.Events, error) { return n.parts.Journal.From(index + 1) },
	})
}

// checks are what /readyz tells.
func (n *Node) checks(cfg Config, views desk) []transport.Check {
	checks := []transport.Check{
		{Name: "cluster", Run: func(context.Context) error { return cluster.Ready(n.parts) }},
		{Name: "secrets", Run: func(context.Context) error { return views.ready() }},
		{Name: "room", Run: func(context.Context) error { return room(n.parts.Space.Room()) }, Warns: true},
		{Name: "history", Run: apiHistory{n.parts.Archive}.check, Warns: true},
		{Name: "data", Run: func(context.Context) error { return kept(cfg.Data) }, Warns: true},
		{Name: "tracing", Run: func(context.Context) error { return n.checkTracing(cfg) }, Warns: true},
	}
	if n.uploader != nil {
		checks = append(checks, transport.Check{Name: "backup", Run: n.checkBackups, Warns: true})
	}
	return append(checks, n.tls.checks()...)
}

// room tells of a disk or a memory that gets full.
func room(r cluster.Room) error {
	if w := r.Warnings(); len(w) > 0 {
		return errors.New(strings.Join(w, "; "))
	}
	return nil
}

// kept tells of a node that will forget all.
func kept(folder string) error {
	if folder == "" {
		return errors.New("the data is in memory only, and is lost when this process exits")
	}
	return nil
}

// tell takes a notice to the sink of a listener. One that is too large for it goes without
// its values: it would hold up all that follow.
func (n *Node) tell(ctx context.Context, to *broker.Publisher, v fsm.View, sink string, x *fsm.Notice) (err error) {
	defer fsm.CatchLost(&err)
	v, err = v.With(x.Exec, n.parts.Archive.Past(ctx, v))
	if err != nil {
		return err
	}
	notice := conductor.Tell(v, x)
	err = publishNotice(ctx, to, sink, x, notice)
	if errors.Is(err, broker.ErrTooLarge) {
		err = publishNotice(ctx, to, sink, x, notice.Short())
	}
	return err
}

func publishNotice(ctx context.Context, to *broker.Publisher, sink string, x *fsm.Notice, notice conductor.Notice) error {
	body, err := json.Marshal(notice)
	if err != nil {
		return err
	}
	return to.Publish(ctx, sink, broker.Message{ID: x.ID.String(), Index: x.ID.Index, Made: int64(x.At), Key: x.Exec.String(), Body: body})
}

func (n *Node) clusterConfig(cfg Config, opts Options) cluster.Config {
	c := cluster.Config{
		Dir: cfg.Data, FS: opts.FS, Keys: n.clusterKeys, NeededKeys: n.tls.neededKeys, Profile: cluster.Profile(cfg.Profile), Expect: cfg.Expect, Join: cfg.Seeds(),
		PeerListen: cfg.PeerListen, AutoJoin: cfg.AutoJoin, Token: cfg.joinToken(), Replaces: cfg.Replaces, Standby: cfg.Standby, Backups: cfg.Backup != "",
		ClientAddr: func() string { return advertised(cfg.Advertise, n.ln.Addr().String()) }, Tracing: cfg.tracing.Sampling,
	}
	c.TakeOver, _ = cfg.patience() // checked before
	if cfg.PeerAdvertise != "" {
		c.PeerAddr = func() string { return cfg.PeerAdvertise }
	}
	if cfg.Data == "" && c.FS == nil {
		c.FS = disk.Mem()
	}
	if cfg.Data == "" {
		c.SnapshotStop = math.MaxInt64 // nobody reads it again, or soon
	}
	if opts.Quick {
		c.WALSegment = quickSegment
	}
	if opts.FastMaintenance {
		c.WALSegment, c.SnapshotMin, c.SnapshotMax, c.WALKeep, c.TrailingLogs = shortLogBytes, shortLogBytes, shortLogBytes, 1, 1
		c.RetainEvery = fastRetention
	}
	applySmallLog(&c)
	if limit := debug.SetMemoryLimit(-1); limit < math.MaxInt64 {
		c.JournalBytes = min(max(limit/16, leastJournal), mostJournal)
	}
	return c
}

func advertised(configured, listening string) string {
	if configured != "" {
		return configured
	}
	return listening
}

// Addr is where clients connect.
func (n *Node) Addr() string { return n.ln.Addr().String() }

// ID is the node's.
func (n *Node) ID() fsm.NodeID { return n.parts.Node }

// Name is what people know the node by.
func (n *Node) Name() string { return nameOf(n.parts.Node) }

// Mount serves further paths behind the guards of the API. It is called before Run.
func (n *Node) Mount(pattern string, h http.Handler) { n.api.Mount(pattern, h) }

// CaughtUp reports whether the node knows a leader and has applied what is committed.
func (n *Node) CaughtUp() bool { return cluster.Ready(n.parts) == nil }

// Leads reports whether the node leads and its term is open.
func (n *Node) Leads() bool {
	_, open := n.parts.Leadership.Current()
	return open
}

// View is the newest state that the node has.
func (n *Node) View() fsm.View { return n.parts.Replica.View() }

// Past has what left State before a View of the node.
func (n *Node) Past(ctx context.Context, v fsm.View) fsm.Past { return n.parts.Archive.Past(ctx, v) }

// Nudge makes the node look at its clock now; a clock that is skipped calls it.
func (n *Node) Nudge() { n.sched.Nudge() }

// Kill makes Run end as a killed process does, for tests: the node vanishes from its
// peers and hands nothing over. What it has stored stays. It may be called more than once.
func (n *Node) Kill() { n.once.Do(func() { close(n.killed) }) }

// stopWithin bounds a stop; what is left then is not needed for safety.
const stopWithin = 20 * time.Second

// Run serves until ctx has ended and the drain period is over. Then it sends clients elsewhere, hands leadership over,
// answers what waits and closes the stores. It gives nil after a stop that was asked for.
func (n *Node) Run(ctx context.Context) error {
	inner, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	failed := make(chan error, 3)
	var running sync.WaitGroup
	// The cluster starts first, because the scheduler and the API call it as soon as they run.
	stopped := cluster.Start(inner, n.parts, cluster.Host{
		Leader: terms{n.sched, n.namespaces}, Stamper: n.sched, SlotHost: n.sched, Deliver: n.sched.Deliver})
	running.Go(func() {
		if err := n.sched.Run(inner); err != nil && !errors.Is(err, context.Canceled) {
			failed <- fmt.Errorf("scheduler: %w", err)
		}
	})
	running.Go(func() { n.namespaces.run(inner) })
	running.Go(func() { n.reencryptor.Run(inner) })
	defer n.keyReloader.start(inner)()
	running.Go(func() { logProgress(inner, n.log, n.unready) })
	running.Go(func() { n.metricsPort.run(inner, n.api.MetricsHandler(), failed) })
	saved := n.save(inner)
	if n.debug != "" {
		running.Go(func() {
			if err := serveDebug(inner, n.debug, n.limits.debug); err != nil {
				n.log.Warn("profiling endpoint failed", "err", err)
			}
		})
	}
	serving, stopServing := context.WithCancel(inner)
	defer stopServing()
	n.started()
	served := make(chan error, 1)
	go func() { served <- n.api.Serve(serving, n.ln) }()
	var work sync.WaitGroup
	work.Go(func() { n.work.Run(inner, serving.Done()) })
	var cause error
	select {
	case <-n.drained(ctx, serving):
	case <-n.parts.Removed():
		cause = ErrRemoved
	case <-n.killed:
	case <-stopped:
	case cause = <-failed:
	case cause = <-served:
		served <- nil
	}
	closing, done := context.WithTimeout(context.WithoutCancel(ctx), stopWithin)
	defer done()
	if n.isKilled() {
		_ = n.parts.Net.Close() // it never fails
		cancel()
		done() // Close has nothing to wait for
	}
	stopServing()
	cause = errors.Join(cause, <-served)
	work.Wait()
	n.spans.Flush(closing)
	saved(closing)
	n.pool.Close()
	n.finder.stop()
	cause = errors.Join(cause, cluster.Close(closing, n.parts))
	cancel()
	<-stopped
	running.Wait()
	return cause
}

func (n *Node) isKilled() bool {
	select {
	case <-n.killed:
		return true
	default:
		return false
	}
}

// desk is what those who work on tasks read: State, and the secrets in it.
type desk struct {
	reads
	*builtin.Keys
}

// ready says that this node can open every secret, or why not: it would give tasks back
// that name one.
func (d desk) ready() error {
	v, _ := d.Stale()
	for own := range v.EachNamespace() {
		for name, sealed := range own.Sealed() {
			switch err := d.Check(name, sealed); {
			case err != nil && own.Namespace() != fsm.DefaultNamespace:
				return fmt.Errorf("namespace %s: %w", own.NamespaceInfo().Name, err)
			case err != nil:
				return err
			}
		}
	}
	return nil
}

// terms tells all that have something to do while the node leads.
type terms []cluster.Leader

// Lead begins a term for each.
func (t terms) Lead(term uint64, v fsm.View) {
	for _, l := range t {
		l.Lead(term, v)
	}
}

// Resign ends it.
func (t terms) Resign(term uint64) {
	for _, l := range t {
		l.Resign(term)
	}
}

// members shows the cluster to the API.
type members cluster.Parts

// Status is what this node knows.
func (m *members) Status() transport.ClusterStatus {
	st := m.Members.Status()
	out := transport.ClusterStatus{ClusterID: st.ClusterID, Leader: st.Leader, Term: st.Term, Committed: st.Committed}
	out.KeyRequired, out.Keys = (*cluster.Parts)(m).KeyRequired(), keyUsage(st.Members, m.Replica.View)
	for _, x := range st.Members {
		out.Members = append(out.Members, transport.Member{
			ID: x.ID, ClientAddr: x.ClientAddr, PeerAddr: x.PeerAddr, Version: x.Version, Voter: x.Voter,
			Leader: x.Leader, Self: x.Self, Alive: x.Alive, Applied: x.Applied,
			DiskFree: x.Room.Free, DiskTotal: x.Room.Total, Warnings: x.Room.Warnings(), Role: x.Role, Waits: x.Waits,
			Name: nameOf(x.ID), History: historyStatus(x.History), SnapshotIndex: x.Snapshot.Index, SnapshotTime: x.Snapshot.Written, NewestVersion: x.NewestVersion,
			KeyIDs: keyIDStrings(x.KeyIDs),
		})
	}
	return out
}

// Transfer hands leadership to another member.
func (m *members) Transfer(ctx context.Context, to fsm.NodeID) (fsm.NodeID, error) {
	return m.Members.HandOver(ctx, to)
}

// Find gives the node that a person means.
func (m *members) Find(field, name string) (fsm.NodeID, error) {
	return m.Members.Find(field, name)
}

// Token lets one new node join.
func (m *members) Token(ctx context.Context, life time.Duration) (string, error) {
	return m.Members.Token(ctx, life)
}

// Change makes a member what is asked.
func (m *members) Change(ctx context.Context, c *fsm.ChangeMember, dry bool) (steps []string, waits string, err error) {
	return m.Members.Change(ctx, c, dry)
}

// Adrift is closed once the node cannot serve clients while another one may.
func (m *members) Adrift() <-chan struct{} { return m.Leadership.Adrift() }

// LeaderAddr is the client address of the node that leads, empty when unknown.
func (m *members) LeaderAddr() string {
	_, addr := m.Leadership.Leader()
	return addr
}
