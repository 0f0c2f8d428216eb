package server

import (
	"context"
	"net/http"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/pawlhq/pawl/builtin"
	"github.com/pawlhq/pawl/builtin/broker"
	"github.com/pawlhq/pawl/builtin/waker"
	"github.com/pawlhq/pawl/builtin/web"
	"github.com/pawlhq/pawl/cluster/archive"
	"github.com/pawlhq/pawl/cluster/journal"
	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/access"
	"github.com/pawlhq/pawl/internal/pipeline"
	"github.com/pawlhq/pawl/transport"
)

// namespaceServices are the built-in workers, leader jobs and outgoing connections of one namespace. They receive only
// Views and proposers of that namespace.
type namespaceServices struct {
	broker        *broker.Publisher
	calls         *http.Client // of steps
	subscriptions *builtin.Subscriptions
	notifier      *builtin.Notifier
	waker         *waker.Waker
	kinds         []builtin.Kind
	duties        *builtin.Duties
	stop          context.CancelFunc // nil until they run
}

// namespaceSet keeps the services of each namespace that exists. Its methods are safe for concurrent use.
type namespaceSet struct {
	node      *Node
	keys      *builtin.Keys
	policy    web.Policy
	loader    *archive.Loader
	checker   *builtin.SchemaChecker
	proposals *pipeline.Pipeline
	// dutyEntries has only the entries that ask for a leader job, so that the others wake no namespace.
	dutyEntries *journal.Journal

	mu       sync.Mutex
	byNumber map[fsm.Namespace]*namespaceServices
	term     uint64 // that this node leads, or 0
}

// get returns the services of a namespace. They may be created before run has noticed the namespace.
func (s *namespaceSet) get(n fsm.Namespace) *namespaceServices {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.getLocked(n)
}

func (s *namespaceSet) getLocked(n fsm.Namespace) *namespaceServices {
	if s.byNumber[n] == nil {
		s.byNumber[n] = s.newServices(n)
	}
	return s.byNumber[n]
}

func (s *namespaceSet) rules() *access.Rules {
	rs, _, _ := s.node.parts.Replica.Access()
	return rs
}

// name returns the name of a namespace. A View can be older than the namespace, but only it knows a deleted one.
func (s *namespaceSet) name(number fsm.Namespace) string {
	if rs := s.rules().In(number); rs != nil {
		return rs.Namespace.Name
	}
	return s.node.parts.Replica.View().In(number).NamespaceInfo().Name
}

func (s *namespaceSet) newServices(number fsm.Namespace) *namespaceServices {
	n, log, policy, consumerGroup := s.node, s.node.log, s.policy, s.node.parts.Cluster
	name := fsm.DefaultNamespaceName
	if number != fsm.DefaultNamespace {
		name = s.name(number)
		log, consumerGroup = log.With("namespace", name), consumerGroup+"-"+name
		policy = policy.ForNamespace(name, func(a netip.Addr) bool { return s.mayReach(number, a) })
	}
	views := desk{scopedReads{n.parts.Reads, number}, s.keys}
	proposer, loader := scopedProposer{n.parts.Proposer, number}, s.loader.In(number)
	x := &namespaceServices{broker: broker.NewPublisher(views, policy), calls: web.Client(policy)}
	x.subscriptions = builtin.NewSubscriptions(consumerGroup, proposer, s.keys.Open, policy, log)
	x.subscriptions.TraceCaller = n.traceCaller
	x.notifier = builtin.NewNotifier(views, proposer, func(ctx context.Context, v fsm.View, sink string, notice *fsm.Notice) error {
		return n.tell(ctx, x.broker, v, sink, notice)
	}, log)
	x.waker = waker.New(waker.Config{
		Namespace: name, Invoke: x.broker.Invoke, Log: log, Streams: func(build string) []waker.Stream { return n.buildStreams(number, build) },
	})
	for _, k := range []builtin.Kind{
		builtin.Scripts(n.pool, views, log),
		builtin.HTTP(x.calls, views),
		builtin.HTTPPoll(x.calls, n.pool, views),
		builtin.Sinks(x.broker, views, log),
		builtin.KafkaPublish(x.broker, views, log),
		builtin.Models(x.calls, n.pool, views),
		builtin.Tools(x.calls, views),
		builtin.Recalls(loader, views, log),
	} {
		x.kinds = append(x.kinds, s.checker.Enforced(k))
	}
	duties := []builtin.Duty{
		s.checker.SchemaChecks(scopedPipeline{s.proposals, number}), builtin.Planner(proposer), builtin.Corrector(proposer, views),
		builtin.Judge(n.pool, proposer), x.subscriptions.Duty(), x.notifier.Duty(), builtin.KeyLookups(loader, proposer), wakerDuty(x.waker, views),
	}
	if number == fsm.DefaultNamespace {
		duties = append(duties, n.auditSink(x.broker), n.spanExport())
	}
	x.duties = builtin.NewDuties(views, func() (builtin.Events, error) { return s.dutyEntries.Now(), nil }, log, duties...)
	if s.term != 0 {
		x.duties.Lead(s.term, n.parts.Replica.View())
	}
	return x
}

// mayReach reports whether a namespace has been given a private address.
func (s *namespaceSet) mayReach(n fsm.Namespace, a netip.Addr) bool {
	rs := s.rules().In(n)
	return rs != nil && slices.ContainsFunc(rs.Namespace.AllowAddresses, func(text string) bool {
		prefix, err := netip.ParsePrefix(text)
		return err == nil && prefix.Contains(a)
	})
}

// kinds returns the kinds of built-in work by namespace.
func (s *namespaceSet) kinds() map[fsm.Namespace][]builtin.Kind {
	all := map[fsm.Namespace][]builtin.Kind{}
	for _, x := range s.rules().Namespaces {
		all[x.Number] = s.get(x.Number).kinds
	}
	return all
}

// run runs the leader jobs of each namespace for as long as it exists, until ctx ends.
func (s *namespaceSet) run(ctx context.Context) {
	var running sync.WaitGroup
	defer running.Wait()
	s.dutyEntries = s.node.parts.Journal.Select(s.get(fsm.DefaultNamespace).duties.Asked) // It has every kind of job.
	for {
		rs, _, changed := s.node.parts.Replica.Access()
		s.mu.Lock()
		for _, info := range rs.Namespaces {
			if x := s.getLocked(info.Number); x.stop == nil {
				own, stop := context.WithCancel(ctx)
				x.stop = stop
				running.Go(func() { x.run(own) })
			}
		}
		for n, x := range s.byNumber {
			if rs.In(n) == nil && x.stop != nil {
				x.stop()
				delete(s.byNumber, n)
			}
		}
		s.mu.Unlock()
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
}

func (x *namespaceServices) run(ctx context.Context) {
	x.duties.Run(ctx)
	x.subscriptions.Wait()
	x.notifier.Wait()
	x.waker.Close()
	x.broker.Close()
	x.calls.CloseIdleConnections()
}

// Lead implements cluster.Leader.
func (s *namespaceSet) Lead(term uint64, v fsm.View) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.term = term
	for _, x := range s.byNumber {
		x.duties.Lead(term, v)
	}
}

// Resign implements cluster.Leader.
func (s *namespaceSet) Resign(term uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.term = 0
	for _, x := range s.byNumber {
		x.duties.Resign(term)
	}
}

// Check implements transport.Integrations for the namespace of a call.
func (s *namespaceSet) Check(ctx context.Context, name string) error {
	return s.get(transport.NamespaceOf(ctx)).broker.Check(ctx, name)
}

// reads is the part of cluster.Reads that returns Views.
type reads interface {
	Linearizable(ctx context.Context) (fsm.View, error)
	AtLeast(ctx context.Context, p fsm.Position) (fsm.View, error)
	Stale() (fsm.View, time.Duration)
}

// scopedReads returns the Views of one namespace.
type scopedReads struct {
	all       reads
	namespace fsm.Namespace
}

// Linearizable implements reads.
func (r scopedReads) Linearizable(ctx context.Context) (fsm.View, error) {
	v, err := r.all.Linearizable(ctx)
	return v.In(r.namespace), err
}

// AtLeast implements reads.
func (r scopedReads) AtLeast(ctx context.Context, p fsm.Position) (fsm.View, error) {
	v, err := r.all.AtLeast(ctx, p)
	return v.In(r.namespace), err
}

// Stale implements reads.
func (r scopedReads) Stale() (fsm.View, time.Duration) {
	v, age := r.all.Stale()
	return v.In(r.namespace), age
}

// scopedProposer proposes commands in one namespace.
type scopedProposer struct {
	log       pipeline.Log
	namespace fsm.Namespace
}

// Propose implements builtin.Proposer.
func (p scopedProposer) Propose(ctx context.Context, c *fsm.Command) (fsm.Outcome, error) {
	return p.log.Propose(ctx, stamped(c, p.namespace))
}

// ProposeAsync implements builtin.Feed.
func (p scopedProposer) ProposeAsync(c *fsm.Command, done func(fsm.Outcome, error)) {
	p.log.ProposeAsync(stamped(c, p.namespace), done)
}

// scopedPipeline is scopedProposer for commands that need the steps of a pipeline.
type scopedPipeline struct {
	pipeline  *pipeline.Pipeline
	namespace fsm.Namespace
}

// Propose implements builtin.Proposer.
func (p scopedPipeline) Propose(ctx context.Context, c *fsm.Command) (fsm.Outcome, error) {
	return p.pipeline.Propose(ctx, stamped(c, p.namespace))
}

func stamped(c *fsm.Command, n fsm.Namespace) *fsm.Command {
	own := *c
	own.Stamp.Namespace = n
	return &own
}
