package cluster

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/pawlhq/pawl/cluster/peer"
	"github.com/pawlhq/pawl/cluster/wire"
	"github.com/pawlhq/pawl/fsm"
)

const (
	// lookForPeers is how often a node without a cluster looks for others.
	lookForPeers = 500 * time.Millisecond
	// probeTime bounds one look at an address, and promiseTime one question.
	probeTime   = 2 * time.Second
	promiseTime = 5 * time.Second
	// tellChange is the least time between two lines about what is waited for, and
	// tellAgain how often the same is told again.
	tellChange = 5 * time.Second
	tellAgain  = time.Minute
	// maxCandidates bounds the nodes that are kept in mind while looking.
	maxCandidates = 64
)

// network is what founding a cluster asks of the peer network.
type network interface {
	links
	Hold(ids ...fsm.NodeID) error
	Probe(ctx context.Context, addr string) (peer.Hello, error)
	Await(ctx context.Context, id fsm.NodeID) error
	Admit(clusterID string, genesis [16]byte, incarnation uint8) error
	Book() *peer.Book
	KeyMismatches() []string
}

// founder brings a node into its first cluster. A fixed number of nodes find each
// other; the one with the lowest id asks all of them to promise that no other founds a
// cluster with them, and only with every promise makes it. A promise is kept until its
// founder has promised itself to another node, and so can never found a cluster. Two clusters
// would therefore need twice as many disks. No node takes part while it sees an existing cluster.
type founder struct {
	cfg     Config
	net     network
	log     *slog.Logger
	seed    seedID
	suggest func() []string
	waiting func(what string)
	self    func() Member

	checkBootstrap func(context.Context) error // see Deps.CheckBootstrap

	mu       sync.Mutex
	ids      *identities
	founded  chan struct{} // closed once the node belongs to a cluster
	admitted bool
	former   former
	began    genesis               // of the cluster that it has entered since it started
	older    map[fsm.NodeID]bool   // nodes that have connected with an older binary than this one
	looked   bool                  // one look is complete; seen, hosts and silent are from the last
	seen     map[fsm.NodeID]string // where nodes without a cluster were met
	hosts    map[string]string     // addresses of nodes that have one, with its id
	silent   []string              // addresses where nobody answered the last look
	without  *foundedError         // a cluster that was founded without this node

	// mismatches describes the nodes of the last look that have no cluster key in common with this node.
	mismatches []string
	survey     survey // only with AutoJoin
}

// promise asks a node to found a cluster with nobody else.
type promise struct {
	Founder fsm.NodeID
	Seed    fsm.Digest // what the cluster is to begin with
	// Pledged are the nodes that have already promised themselves to Founder; none from an older binary.
	Pledged []fsm.NodeID
}

// pledge answers it.
type pledge struct {
	Given  bool
	Reason string
	Member Member
}

// genesis is the cluster that a node now belongs to.
type genesis struct {
	Cluster, Genesis [16]byte
	Members          []Member
	// Version is the newest that the programs of all members knew when they founded it; 0 from a
	// program that does not tell, and for who joins later.
	Version fsm.Version
	// KeyRequired means that the cluster requires its cluster key.
	KeyRequired bool
}

func newFounder(cfg Config, net network, ids *identities, was former, seed seedID, self func() Member, deps Deps) *founder {
	f := &founder{
		cfg: cfg, net: net, log: deps.Log, ids: ids, former: was, seed: seed, self: self, suggest: deps.Suggest, waiting: deps.Waiting, checkBootstrap: deps.CheckBootstrap,
		founded: make(chan struct{}), seen: map[fsm.NodeID]string{}, hosts: map[string]string{}, older: map[fsm.NodeID]bool{}, admitted: ids.id.Admitted,
	}
	if f.admitted {
		close(f.founded)
	}
	net.Handle(peer.Promise, f.pledge)
	net.Handle(peer.Genesis, f.accept)
	if cfg.isRemoved() {
		net.Handle(peer.Join, declineJoin)
	}
	return f
}

// isAdmitted reports whether the node belongs to a cluster.
func (f *founder) isAdmitted() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.admitted
}

// allows reports whether a node may speak to this one although it is in no cluster.
func (f *founder) allows(id fsm.NodeID) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return !id.IsZero() && f.ids.id.Promised == id
}

// run returns once the node belongs to a cluster.
func (f *founder) run(ctx context.Context) error {
	tick := time.NewTicker(lookForPeers)
	defer tick.Stop()
	var told string
	var at time.Time
	for {
		err := f.look(ctx)
		switch {
		case f.isAdmitted(), err == nil && f.cfg.isRemoved():
			return nil
		case ctx.Err() != nil:
			return fmt.Errorf("bootstrap the cluster: %w", ctx.Err())
		case err != nil:
			f.waiting(err.Error())
			if told == "" || err.Error() != told && time.Since(at) > tellChange || time.Since(at) > tellAgain {
				f.tellWait(err)
				told, at = err.Error(), time.Now()
			}
		}
		select {
		case <-tick.C:
		case <-f.founded:
			return nil
		case <-ctx.Done():
			return fmt.Errorf("bootstrap the cluster: %w", ctx.Err())
		}
	}
}

// tellWait says what keeps the node from a cluster if that needs a person. The rest is told by
// whoever is told of it by waiting.
func (f *founder) tellWait(err error) {
	var without *foundedError
	var unwanted *joinRejectedError
	var lost *lostFounderError
	if errors.As(err, &without) || errors.As(err, &unwanted) && !f.cfg.AutoJoin || errors.As(err, &lost) || errors.Is(err, errBootstrapRefused) {
		f.log.Error("waiting for a cluster", "expect", f.cfg.Expect, "err", err)
	}
}

// look looks around once, and founds the cluster if that is on this node and possible.
func (f *founder) look(ctx context.Context) error {
	if f.isAdmitted() {
		return nil
	}
	f.find(ctx)
	if f.joins() {
		return f.join(ctx)
	}
	if f.cfg.AutoJoin {
		return f.joinOrBootstrap(ctx)
	}
	if err := f.blocked(); err != nil {
		return err
	}
	group := f.group()
	if len(group) < f.cfg.Expect || f.cfg.Expect == 0 {
		return f.missing(len(group))
	}
	return f.bootstrapWith(ctx, group)
}

var (
	errBootstrapRefused   = errors.New("refusing to bootstrap an empty cluster")
	errRestoreNeedsExpect = errors.New("this node holds a restored backup, but --expect is not set: " +
		"restart each restored node with --expect and the number of restored nodes. See docs/recovery.md#starting-the-restored-cluster")
)

// bootstrapWith connects to the bootstrap nodes, and creates the cluster if this node is the first of them.
func (f *founder) bootstrapWith(ctx context.Context, group []fsm.NodeID) error {
	if f.checkBootstrap != nil && f.seed == (seedID{}) {
		if err := f.checkBootstrap(ctx); err != nil {
			return fmt.Errorf("%w: %w", errBootstrapRefused, err)
		}
	}
	if err := f.net.Hold(group...); err != nil {
		return err
	}
	if self := f.self().ID; group[0] != self {
		return fmt.Errorf("waiting for node %s to bootstrap the cluster", group[0])
	}
	return f.found(ctx, group)
}

// find asks every address it can think of who is there.
func (f *founder) find(ctx context.Context) {
	addrs := slices.Concat(f.cfg.Join, f.former.peers, f.suggest())
	slices.Sort(addrs)
	addrs = slices.Compact(addrs)
	if len(addrs) > maxCandidates {
		addrs = addrs[:maxCandidates]
	}
	answers, errs := make([]peer.Hello, len(addrs)), make([]error, len(addrs))
	var wg sync.WaitGroup
	for i, a := range addrs {
		wg.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, probeTime)
			defer cancel()
			answers[i], errs[i] = f.net.Probe(ctx, a) // zero if nobody answers
		})
	}
	wg.Wait()
	if ctx.Err() != nil {
		return // a probe that was cut short says nothing about its address
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.looked, f.silent, f.mismatches = true, nil, nil
	clear(f.hosts)
	clear(f.seen) // a node that lost its disk returns with another id
	byAddr := make(map[string]peer.Hello, len(addrs))
	for i, a := range addrs {
		byAddr[a] = answers[i]
		if mismatch, ok := errors.AsType[*peer.KeyMismatchError](errs[i]); ok {
			f.mismatches = append(f.mismatches, mismatch.Error())
		} else {
			f.metLocked(a, answers[i])
		}
	}
	if f.cfg.AutoJoin {
		f.survey.update(f.cfg, f.ids.id.Node, byAddr)
	}
}

// metLocked notes who answered at an address, if anybody did.
func (f *founder) metLocked(addr string, h peer.Hello) {
	switch {
	case h.From.IsZero():
		f.silent = append(f.silent, addr)
	case h.From == f.ids.id.Node:
	case f.cfg.isRemoved() && h.Genesis != f.cfg.removedFrom: // a removed node returns only to its own cluster
	case h.Genesis != [16]byte{}: // it has a cluster, and does not found another
		f.hosts[addr] = h.ClusterID
		f.without = &foundedError{cluster: h.ClusterID, addr: addr}
	default:
		f.seen[h.From] = addr
		if f.without != nil && f.without.addr == addr {
			f.without = nil
		}
	}
}

// blocked returns the reason why this node must not bootstrap a cluster now, however many nodes it found.
func (f *founder) blocked() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	promised := f.ids.id.Promised
	bound := !promised.IsZero() && promised != f.ids.id.Node
	switch {
	case len(f.mismatches) > 0: // such a node does not reveal whether it already belongs to a cluster
		return errors.New(strings.Join(f.mismatches, "; "))
	case bound && f.seen[promised] == "" && !f.net.Connected(promised):
		return &lostFounderError{promised}
	case bound && len(f.hosts) > 0:
		return fmt.Errorf("node %s is bootstrapping the cluster and has not confirmed completion", promised)
	case len(f.hosts) > 0:
		addr := slices.Min(slices.Collect(maps.Keys(f.hosts)))
		return fmt.Errorf("%w. To bootstrap another cluster, stop that one or remove its nodes from --join", &foundedError{cluster: f.hosts[addr], addr: addr})
	}
	return nil
}

// lostFounderError says that the node to which this one is promised does not answer. The promise
// cannot expire: that node may have founded the cluster already.
type lostFounderError struct{ founder fsm.NodeID }

// Error names the remedy.
func (e *lostFounderError) Error() string {
	return fmt.Sprintf("this node agreed to bootstrap a cluster with node %s, which does not answer. Start that node. If it has lost its data directory, %s",
		e.founder, promiseRemedy)
}

// promiseRemedy releases a node from its promise. Such a node has stored no workflows of its own.
const promiseRemedy = "stop the waiting node, empty its data directory (restore the backup again if it started from one), and start it again"

// sought takes note of a node that looks for another one where this one is: the node
// that was here before belonged to a cluster.
func (f *founder) sought(h peer.Hello) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if h.Genesis != [16]byte{} {
		f.survey.contacted = time.Now()
	}
	if !f.admitted && h.Genesis != [16]byte{} && f.without == nil {
		f.without = &foundedError{cluster: h.ClusterID, before: h.To}
	}
}

// foundedError says that there is a cluster, and that this node is not of it.
type foundedError struct {
	cluster string
	addr    string     // of one of its nodes; empty when it is not known
	before  fsm.NodeID // the member that its nodes look for at this node's address; may be zero
}

// Error says what a person can do.
func (e *foundedError) Error() string {
	from := "one of its nodes is at " + e.addr
	if e.addr == "" {
		from = "its nodes look for node " + e.before.String() + " at this address"
	}
	replaces := ""
	if !e.before.IsZero() {
		replaces = " --replaces " + e.before.String()
	}
	return fmt.Sprintf("cluster %s already exists (%s), and this node has no data and is not a member: start it with the member's data "+
		"directory, or join it as a new node: run `pawl cluster token` on another node and pass the result with --token%s", e.cluster, from, replaces)
}

// missing says why this node, which found so many, itself among them, founds no cluster.
func (f *founder) missing(found int) error {
	f.mu.Lock()
	without, promised := f.without, f.ids.id.Promised
	f.mu.Unlock()
	rest := fmt.Sprintf("%d of %d nodes found%s", found, f.cfg.Expect, f.whereNot())
	if f.cfg.Expect == 0 {
		rest = "--expect is not set, so this node waits for other nodes to bootstrap a cluster with it"
	}
	switch {
	case without == nil && f.cfg.Expect == 0 && f.seed != seedID{}:
		return errRestoreNeedsExpect
	case without == nil:
		return errors.New(rest)
	case promised.IsZero() || promised == f.ids.id.Node:
		return fmt.Errorf("%w; for another cluster: %s", without, rest)
	}
	// It may be about to hear from that node.
	return fmt.Errorf("node %s is bootstrapping the cluster and has not confirmed completion", promised)
}

// whereNot names the addresses where nobody answers, as the rest of a sentence.
func (f *founder) whereNot() string {
	if mismatches := f.net.KeyMismatches(); len(mismatches) > 0 {
		return ", and " + strings.Join(mismatches, "; ")
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	switch {
	case len(f.silent) > 0:
		slices.Sort(f.silent)
		return ", no response from " + strings.Join(f.silent, ", ")
	case len(f.cfg.Join) == 0 && len(f.seen) == 0:
		return ", no join address was given: other nodes must contact this node"
	}
	return ""
}

// group is the lowest ids of those that were found, this node's among them, at most as
// many as are expected.
func (f *founder) group() []fsm.NodeID {
	f.mu.Lock()
	defer f.mu.Unlock()
	ids := []fsm.NodeID{f.ids.id.Node}
	for id, addr := range f.seen {
		ids = append(ids, id)
		f.net.Book().Suggest(id, addr)
	}
	slices.SortFunc(ids, func(a, b fsm.NodeID) int { return bytes.Compare(a[:], b[:]) })
	return ids[:min(len(ids), f.cfg.Expect)]
}

// found collects the promises and makes the cluster.
func (f *founder) found(ctx context.Context, group []fsm.NodeID) error {
	self := f.self()
	g := genesis{Members: []Member{self}, Version: f.cfg.newest(), KeyRequired: f.cfg.Keys != nil}
	if p := f.promiseTo(self.ID, nil); !p.Given {
		return errors.New(p.Reason)
	}
	for i, id := range group {
		if id == self.ID {
			continue
		}
		m, err := f.ask(ctx, id, group[:i])
		if err != nil {
			return fmt.Errorf("get bootstrap agreement of %s: %w", id, err)
		}
		hello, _ := f.net.Remote(id)
		g.Members, g.Version = append(g.Members, m), min(g.Version, fsm.Version(hello.MaxVersion))
	}
	for _, b := range [][]byte{g.Cluster[:], g.Genesis[:]} {
		if _, err := rand.Read(b); err != nil {
			return fmt.Errorf("create initial configuration: %w", err)
		}
	}
	if err := f.enter(g, f.seed.Incarnation, self.ID); err != nil {
		return err
	}
	f.log.Info("cluster bootstrapped", "members", len(g.Members))
	return nil
}

func (f *founder) ask(ctx context.Context, id fsm.NodeID, pledged []fsm.NodeID) (Member, error) {
	ctx, cancel := context.WithTimeout(ctx, promiseTime)
	defer cancel()
	if err := f.net.Await(ctx, id); err != nil {
		return Member{}, err
	}
	b, err := wire.Marshal(promise{Founder: f.self().ID, Seed: f.seed.Digest, Pledged: pledged})
	if err != nil {
		return Member{}, err
	}
	if b, err = f.net.Call(ctx, id, peer.Promise, b); err != nil {
		return Member{}, err
	}
	var p pledge
	if err := wire.Unmarshal(b, &p); err != nil {
		return Member{}, err
	}
	if !p.Given {
		return Member{}, errors.New(p.Reason)
	}
	if p.Member.ID != id {
		return Member{}, wire.ErrMalformed
	}
	return p.Member, nil
}

// pledge answers a node that wants to found a cluster with this one.
func (f *founder) pledge(_ context.Context, from fsm.NodeID, b []byte) ([]byte, error) {
	var q promise
	if err := wire.Unmarshal(b, &q); err != nil || q.Founder != from {
		return nil, wire.ErrMalformed
	}
	if q.Seed != f.seed.Digest {
		return wire.Marshal(pledge{Reason: "the two nodes do not start from the same backup: restore it into the data directory of every node, or of none"})
	}
	return wire.Marshal(f.promiseTo(from, q.Pledged))
}

// promiseTo gives the one promise of this node, durably, or says why not. An earlier promise moves
// to id if its founder is among pledged, or if this node is that founder and id is lower: a node that
// has promised itself to another one never founds a cluster.
func (f *founder) promiseTo(id fsm.NodeID, pledged []fsm.NodeID) pledge {
	f.mu.Lock()
	defer f.mu.Unlock()
	self, before := f.ids.id.Node, f.ids.id.Promised
	released := before == self && bytes.Compare(id[:], self[:]) < 0 || before != self && id != self && slices.Contains(pledged, before)
	// With AutoJoin, an empty node at the address of the earlier founder proves that the founder lost its disk.
	released = released || f.survey.group != nil && !slices.Contains(f.survey.group, before)
	switch refusal := f.autoRefusalLocked(id); {
	case f.admitted:
		return pledge{Reason: "it belongs to a cluster"}
	case f.joins():
		return pledge{Reason: "it is configured to join an existing cluster"}
	case !f.looked:
		return pledge{Reason: "it is still checking its --join addresses for an existing cluster"}
	case len(f.hosts) > 0:
		return pledge{Reason: "it sees an existing cluster at " + strings.Join(slices.Sorted(maps.Keys(f.hosts)), ", ")}
	case len(f.mismatches) > 0:
		return pledge{Reason: "it sees a node with which it has no cluster key in common"}
	case refusal != "":
		return pledge{Reason: refusal}
	case before == id:
	case !before.IsZero() && !released:
		return pledge{Reason: "it agreed to bootstrap a cluster with " + before.String() + ". If that node has lost its data directory, " + promiseRemedy}
	default:
		f.ids.id.Promised = id
		if err := f.ids.save(); err != nil {
			f.ids.id.Promised = before
			return pledge{Reason: err.Error()}
		}
	}
	return pledge{Given: true, Member: f.self()}
}

// enter makes this node a member of a cluster, durably. The members are stored first:
// a node that knows its genesis knows them. by is the founder, which must still have this node's
// promise, or zero for a node that joins.
func (f *founder) enter(g genesis, incarnation uint8, by fsm.NodeID) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.admitted {
		if f.ids.id.Genesis == g.Genesis {
			return nil
		}
		return errors.New("it belongs to another cluster")
	}
	if !by.IsZero() && f.ids.id.Promised != by {
		return errors.New("it did not agree to bootstrap a cluster with this node")
	}
	if g.KeyRequired && f.cfg.Keys == nil {
		return missingKeyError("this node was admitted to")
	}
	if err := f.ids.saveMembers(g.Members); err != nil {
		return err
	}
	before := f.ids.id
	f.ids.id.Cluster, f.ids.id.Genesis, f.ids.id.Admitted = g.Cluster, g.Genesis, true
	f.ids.id.Incarnation, f.ids.id.KeyRequired = incarnation, g.KeyRequired
	if by.IsZero() {
		f.ids.id.Promised = fsm.NodeID{} // to no founder: see Parts.start
	}
	if err := f.ids.save(); err != nil {
		f.ids.id = before
		return err
	}
	f.admitted, f.began = true, g
	close(f.founded)
	return nil
}

// noteVersion records the highest State version of a node whose link came up.
func (f *founder) noteVersion(id fsm.NodeID, v fsm.Version) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if v < f.cfg.newest() && len(f.older) < maxCandidates {
		f.older[id] = true
	}
}

// bootstrappedWith returns the version that all founders supported, if id and this process founded the
// cluster together. It returns 0 for other nodes, and for a founder that was seen with an older binary.
func (f *founder) bootstrappedWith(id fsm.NodeID) fsm.Version {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.older[id] || !slices.ContainsFunc(f.began.Members, func(m Member) bool { return m.ID == id }) {
		return 0
	}
	return f.began.Version
}

// accept takes the genesis from the node that this one promised itself to.
func (f *founder) accept(_ context.Context, from fsm.NodeID, b []byte) ([]byte, error) {
	var g genesis
	if err := wire.Unmarshal(b, &g); err != nil {
		return nil, err
	}
	if from.IsZero() {
		return nil, wire.ErrMalformed
	}
	return nil, f.enter(g, f.seed.Incarnation, from)
}

// spread tells the members of the cluster that they are, until each has answered or ctx
// ends. A node that was told already says so without harm.
func (f *founder) spread(ctx context.Context, members []Member, keyRequired bool) {
	f.mu.Lock()
	id, version := &f.ids.id, f.began.Version
	f.mu.Unlock()
	if id.Promised != id.Node {
		return // another node founded the cluster
	}
	b, err := wire.Marshal(genesis{Cluster: id.Cluster, Genesis: id.Genesis, Members: members, Version: version, KeyRequired: keyRequired})
	if err != nil {
		f.log.Error("failed to send the initial configuration", "err", err)
		return
	}
	var wg sync.WaitGroup
	defer wg.Wait()
	for _, m := range members {
		if m.ID != id.Node {
			wg.Go(func() { f.tell(ctx, m.ID, b) })
		}
	}
}

func (f *founder) tell(ctx context.Context, id fsm.NodeID, b []byte) {
	pause := lookForPeers
	for {
		call, cancel := context.WithTimeout(ctx, promiseTime)
		err := f.net.Await(call, id)
		if err == nil {
			_, err = f.net.Call(call, id, peer.Genesis, b)
		}
		cancel()
		var remote *peer.RemoteError
		if err == nil || ctx.Err() != nil {
			return
		}
		if errors.As(err, &remote) {
			f.log.Error("a node rejected the cluster that it agreed to bootstrap", "peer", id, "err", err)
		}
		timer := time.NewTimer(pause)
		select {
		case <-timer.C:
		case <-ctx.Done():
			timer.Stop()
			return
		}
		pause = min(2*pause, time.Minute)
	}
}
