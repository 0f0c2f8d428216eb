package cluster

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/pawlhq/pawl/cluster/peer"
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
}

// founder brings a node into its first cluster. A fixed number of nodes find each
// other; the one with the lowest id asks all of them to promise that no other founds a
// cluster with them, and only with every promise makes it. A promise is kept for ever,
// so two clusters would need twice as many disks.
type founder struct {
	cfg     Config
	net     network
	log     *slog.Logger
	seed    beginning
	suggest func() []string
	waiting func(what string)
	self    func() Member

	mu       sync.Mutex
	ids      *identities
	founded  chan struct{} // closed once the node belongs to a cluster
	admitted bool
	former   former
	began    genesis               // of the cluster that it has entered since it started
	seen     map[fsm.NodeID]string // where nodes without a cluster were met
	hosts    map[string]string     // addresses of nodes that have one, with its id
	silent   []string              // addresses where nobody answered the last look
	without  *foundedError         // a cluster that was founded without this node
}

// promise asks a node to found a cluster with nobody else.
type promise struct {
	Founder fsm.NodeID
	Seed    fsm.Digest // what the cluster is to begin with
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
}

func newFounder(cfg Config, net network, ids *identities, was former, seed beginning, self func() Member, deps Deps) *founder {
	f := &founder{
		cfg: cfg, net: net, log: deps.Log, ids: ids, former: was, seed: seed, self: self, suggest: deps.Suggest, waiting: deps.Waiting,
		founded: make(chan struct{}), seen: map[fsm.NodeID]string{}, hosts: map[string]string{}, admitted: ids.id.Admitted,
	}
	if f.admitted {
		close(f.founded)
	}
	net.Handle(peer.Promise, f.pledge)
	net.Handle(peer.Genesis, f.accept)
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
		case f.isAdmitted():
			return nil
		case ctx.Err() != nil:
			return fmt.Errorf("found the cluster: %w", ctx.Err())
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
			return fmt.Errorf("found the cluster: %w", ctx.Err())
		}
	}
}

// tellWait says what keeps the node from a cluster if that needs a person. The rest is told by
// whoever is told of it by waiting.
func (f *founder) tellWait(err error) {
	var without *foundedError
	var unwanted *unwantedError
	if errors.As(err, &without) || errors.As(err, &unwanted) {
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
	group := f.group()
	if len(group) < f.cfg.Expect || f.cfg.Expect == 0 {
		return f.missing(len(group))
	}
	if err := f.net.Hold(group...); err != nil {
		return err
	}
	if self := f.self().ID; group[0] != self {
		return fmt.Errorf("node %s is to found the cluster", group[0])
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
	f.mu.Lock()
	f.silent = nil
	clear(f.hosts)
	f.mu.Unlock()
	var wg sync.WaitGroup
	for _, a := range addrs {
		wg.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, probeTime)
			defer cancel()
			h, err := f.net.Probe(ctx, a)
			f.met(a, h, err)
		})
	}
	wg.Wait()
}

// met notes who answered at an address, if anybody did.
func (f *founder) met(addr string, h peer.Hello, err error) {
	self := f.self().ID
	f.mu.Lock()
	defer f.mu.Unlock()
	switch {
	case err != nil || h.From.IsZero():
		f.silent = append(f.silent, addr)
	case h.From == self:
	case h.Genesis != [16]byte{}: // it has a cluster, and does not found another
		delete(f.seen, h.From)
		f.hosts[addr] = h.ClusterID
		f.without = &foundedError{cluster: h.ClusterID, addr: addr}
	default:
		if len(f.seen) < maxCandidates {
			f.seen[h.From] = addr
		}
		if f.without != nil && f.without.addr == addr {
			f.without = nil
		}
	}
}

// sought takes note of a node that looks for another one where this one is: the node
// that was here before belonged to a cluster.
func (f *founder) sought(h peer.Hello) {
	f.mu.Lock()
	defer f.mu.Unlock()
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
	return fmt.Sprintf("cluster %s is founded already (%s) and has no place for this node, which has nothing stored: start it with the data "+
		"folder that the member had, or as a new node: `pawl cluster token` on another one gives a token, for --token%s", e.cluster, from, replaces)
}

// missing says why this node, which found so many, itself among them, founds no cluster.
func (f *founder) missing(found int) error {
	f.mu.Lock()
	without, promised := f.without, f.ids.id.Promised
	f.mu.Unlock()
	rest := fmt.Sprintf("%d of %d nodes found%s", found, f.cfg.Expect, f.whereNot())
	if f.cfg.Expect == 0 {
		rest = "it is not told how many nodes to expect, and waits for others to found a cluster with it"
	}
	switch {
	case without == nil:
		return errors.New(rest)
	case promised.IsZero() || promised == f.ids.id.Node:
		return fmt.Errorf("%w; for another cluster: %s", without, rest)
	}
	// It may be about to hear from that node.
	return fmt.Errorf("node %s founds the cluster, and has not told yet that it is done", promised)
}

// whereNot names the addresses where nobody answers, as the rest of a sentence.
func (f *founder) whereNot() string {
	f.mu.Lock()
	defer f.mu.Unlock()
	switch {
	case len(f.silent) > 0:
		slices.Sort(f.silent)
		return ", nobody answers at " + strings.Join(f.silent, ", ")
	case len(f.cfg.Join) == 0 && len(f.seen) == 0:
		return ", no address to join was given: others have to find this node"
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
	g := genesis{Members: []Member{self}, Version: or(f.cfg.speaks, fsm.Newest)}
	if p := f.promiseTo(self.ID); !p.Given {
		return errors.New(p.Reason)
	}
	for _, id := range group {
		if id == self.ID {
			continue
		}
		m, err := f.ask(ctx, id)
		if err != nil {
			return fmt.Errorf("promise of %s: %w", id, err)
		}
		hello, _ := f.net.Remote(id)
		g.Members, g.Version = append(g.Members, m), min(g.Version, fsm.Version(hello.MaxVersion))
	}
	for _, b := range [][]byte{g.Cluster[:], g.Genesis[:]} {
		if _, err := rand.Read(b); err != nil {
			return fmt.Errorf("make genesis: %w", err)
		}
	}
	if err := f.enter(g, f.seed.Incarnation); err != nil {
		return err
	}
	f.log.Info("cluster founded", "members", len(g.Members))
	return nil
}

func (f *founder) ask(ctx context.Context, id fsm.NodeID) (Member, error) {
	ctx, cancel := context.WithTimeout(ctx, promiseTime)
	defer cancel()
	if err := f.net.Await(ctx, id); err != nil {
		return Member{}, err
	}
	b, err := pack(promise{Founder: f.self().ID, Seed: f.seed.Digest})
	if err != nil {
		return Member{}, err
	}
	if b, err = f.net.Call(ctx, id, peer.Promise, b); err != nil {
		return Member{}, err
	}
	var p pledge
	if err := unpack(b, &p); err != nil {
		return Member{}, err
	}
	if !p.Given {
		return Member{}, errors.New(p.Reason)
	}
	if p.Member.ID != id {
		return Member{}, errShort
	}
	return p.Member, nil
}

// pledge answers a node that wants to found a cluster with this one.
func (f *founder) pledge(_ context.Context, from fsm.NodeID, b []byte) ([]byte, error) {
	var q promise
	if err := unpack(b, &q); err != nil || q.Founder != from {
		return nil, errShort
	}
	if q.Seed != f.seed.Digest {
		return pack(pledge{Reason: "the two do not begin with the same backup: restore it into the folder of each node, or of none"})
	}
	return pack(f.promiseTo(from))
}

// promiseTo gives the one promise of this node, durably, or says why not.
func (f *founder) promiseTo(id fsm.NodeID) pledge {
	f.mu.Lock()
	defer f.mu.Unlock()
	switch {
	case f.admitted:
		return pledge{Reason: "it belongs to a cluster"}
	case f.ids.id.Promised == id:
	case !f.ids.id.Promised.IsZero():
		return pledge{Reason: "it promised itself to " + f.ids.id.Promised.String()}
	default:
		f.ids.id.Promised = id
		if err := f.ids.save(); err != nil {
			f.ids.id.Promised = fsm.NodeID{}
			return pledge{Reason: err.Error()}
		}
	}
	return pledge{Given: true, Member: f.self()}
}

// enter makes this node a member of a cluster, durably. The members are stored first:
// a node that knows its genesis knows them.
func (f *founder) enter(g genesis, incarnation uint8) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.admitted {
		if f.ids.id.Genesis == g.Genesis {
			return nil
		}
		return errors.New("it belongs to another cluster")
	}
	if err := f.ids.saveMembers(g.Members); err != nil {
		return err
	}
	before := f.ids.id
	f.ids.id.Cluster, f.ids.id.Genesis, f.ids.id.Admitted = g.Cluster, g.Genesis, true
	f.ids.id.Incarnation = incarnation
	if f.joins() {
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

// upToDate gives the nodes that have just founded the cluster, if all did so with the newest version.
func (f *founder) upToDate() (ids []fsm.NodeID) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.began.Version >= fsm.Newest {
		for _, m := range f.began.Members {
			ids = append(ids, m.ID)
		}
	}
	return ids
}

// accept takes the genesis from the node that this one promised itself to.
func (f *founder) accept(_ context.Context, from fsm.NodeID, b []byte) ([]byte, error) {
	var g genesis
	if err := unpack(b, &g); err != nil {
		return nil, err
	}
	if !f.isAdmitted() && !f.allows(from) {
		return nil, errors.New("it did not promise itself to this node")
	}
	return nil, f.enter(g, f.seed.Incarnation)
}

// spread tells the members of the cluster that they are, until each has answered or ctx
// ends. A node that was told already says so without harm.
func (f *founder) spread(ctx context.Context, members []Member) {
	f.mu.Lock()
	id, version := f.ids.id, f.began.Version
	f.mu.Unlock()
	if id.Promised != id.Node {
		return // another node founded the cluster
	}
	b, err := pack(genesis{Cluster: id.Cluster, Genesis: id.Genesis, Members: members, Version: version})
	if err != nil {
		f.log.Error("genesis not sent", "err", err)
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
			f.log.Error("a node does not accept the cluster it promised itself to", "peer", id, "err", err)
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
