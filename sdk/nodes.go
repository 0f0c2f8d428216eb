package pawl

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

const (
	// downFirst and downMost bound how long a node is passed over after it failed:
	// the first is less than an election. The last is long, since the other nodes do as
	// well, and the address that a leader gives may be of no use from here.
	downFirst = 250 * time.Millisecond
	downMost  = 30 * time.Second
	// avoidTime exceeds the longest pause between a worker's attempts, so that its next attempt uses another address.
	avoidTime = 2 * reconnectMost
	// maxNodes bounds what is learned from answers; a cluster has fewer nodes.
	maxNodes = 64
)

// node is one address of the cluster.
type node struct {
	scheme, host string
	given        bool // by the user, not learned from a node

	http1     atomic.Bool // the address does not accept HTTP/2
	unaryOnly atomic.Bool // a part of the path to the node uses HTTP/1
	warned    atomic.Bool // the fallback to polling has been logged

	// Guarded by the mutex of nodes.
	downUntil time.Time
	failed    time.Time // when it last did
	wait      backoff
	silent    bool          // it takes what it is sent, and does not answer
	asked     bool          // a call that finds out whether it still is under way
	patience  time.Duration // 0: the usual one
	verified  bool          // it has reported the id of the client's cluster
	foreign   string        // the id of another cluster that it reported last
	keepalive keepaliveBackoff
}

// nodes knows the addresses of the cluster and which of them to ask.
type nodes struct {
	security  security
	keepalive keepalive
	fixed     bool // only the given addresses are used

	mu     sync.Mutex
	all    []*node
	byHost map[string]*node
	leader *node // nil when unknown
	at     int   // of the node to ask while no leader is known

	cluster     string // id of the cluster that answered first
	development bool   // that cluster is a development server
	restarts    int    // the times that a new development server has replaced it
	namespaces  bool   // that cluster has confirmed that it supports namespaces
}

func newNodes(addrs []string, s security) (*nodes, error) {
	ns := &nodes{security: s, byHost: make(map[string]*node)}
	for _, a := range addrs {
		if a = strings.TrimSpace(a); a == "" {
			continue
		}
		scheme, host, given := strings.Cut(a, "://")
		if !given {
			scheme, host = s.givenScheme(strings.TrimSuffix(a, "/")), a
		}
		host = strings.TrimSuffix(host, "/")
		if scheme != "http" && scheme != "https" || host == "" || strings.Contains(host, "/") {
			return nil, fmt.Errorf("address %q: want host:port, http://host:port or https://host:port", a)
		}
		if n := ns.addLocked(scheme, host); n != nil {
			n.given = true
		}
	}
	if len(ns.all) == 0 {
		return nil, errors.New("no cluster address was given")
	}
	return ns, nil
}

// String lists the addresses.
func (ns *nodes) String() string {
	ns.mu.Lock()
	defer ns.mu.Unlock()
	var hosts []string
	for _, n := range ns.all {
		hosts = append(hosts, n.host)
	}
	return strings.Join(hosts, ", ")
}

// discoverLocked returns the node at an address that the cluster has advertised, or nil if it must not be used.
func (ns *nodes) discoverLocked(host string) *node {
	if n := ns.byHost[host]; n != nil {
		return n
	}
	return ns.addLocked(ns.discoveredScheme(host), host)
}

func (ns *nodes) addLocked(scheme, host string) *node {
	if n := ns.byHost[host]; n != nil {
		return n
	}
	if ns.fixed || len(ns.all) >= maxNodes {
		return nil
	}
	n := &node{scheme: scheme, host: host, wait: backoff{first: downFirst, most: downMost}}
	ns.all = append(ns.all, n)
	ns.byHost[host] = n
	return n
}

// pick gives the node to ask: the leader unless it failed lately, else one that did
// not fail, else of those that answer the one that failed longest ago, so that all have their
// turn. A node that was silent costs whoever asks it seconds, so while there are others it is
// left out until it has answered a call that nobody waits for: again is such a node when it is
// time to make that call.
func (ns *nodes) pick() (n, again *node) {
	ns.mu.Lock()
	defer ns.mu.Unlock()
	now := time.Now()
	for _, n := range ns.all {
		if n.silent && !n.asked && ns.probeDueLocked(n, now) {
			n.asked, again = true, n
			break
		}
	}
	if ns.leader != nil && ns.leader.up(now) {
		return ns.leader, again
	}
	best := ns.all[ns.at]
	for i := range ns.all {
		n := ns.all[(ns.at+i)%len(ns.all)]
		if n.up(now) {
			ns.at = (ns.at + i) % len(ns.all)
			return n, again
		}
		if n.silent == best.silent && n.failed.Before(best.failed) || best.silent && !n.silent {
			best = n
		}
	}
	return best, again
}

// probeDueLocked reports whether it is time to probe a silent node. If no node is up, the probe does not wait for
// the backoff, because the silent node may have recovered and be the only one that can serve.
func (ns *nodes) probeDueLocked(n *node, now time.Time) bool {
	return !now.Before(n.downUntil) || now.Sub(n.failed) >= downFirst && !ns.anyUpLocked(now)
}

func (ns *nodes) anyUpLocked(now time.Time) bool {
	return slices.ContainsFunc(ns.all, func(n *node) bool { return n.up(now) })
}

// up reports whether the node may be asked as far as is known.
func (n *node) up(now time.Time) bool { return !n.silent && !now.Before(n.downUntil) }

// spare reports whether there is a node that did not fail lately.
func (ns *nodes) spare() bool {
	ns.mu.Lock()
	defer ns.mu.Unlock()
	return ns.anyUpLocked(time.Now())
}

// heard notes that n answered and named leader, which may be empty.
func (ns *nodes) heard(n *node, leader string) {
	ns.mu.Lock()
	defer ns.mu.Unlock()
	ns.heardLocked(n, leader)
}

func (ns *nodes) heardLocked(n *node, leader string) {
	n.wait.reset()
	n.downUntil, n.silent, n.asked = time.Time{}, false, false
	ns.learnLocked(leader)
}

// told notes what a node tells of the cluster, and the addresses of all nodes for when those
// that are known do not serve. A node without a leader answers this, and nothing else.
func (ns *nodes) told(n *node, leader string, members []*apiv1.Member) {
	ns.mu.Lock()
	defer ns.mu.Unlock()
	for _, m := range members {
		if reachable(m.ClientAddress) {
			ns.discoverLocked(m.ClientAddress)
		}
	}
	if slices.ContainsFunc(members, func(m *apiv1.Member) bool { return m.Leader }) {
		ns.heardLocked(n, leader)
		return
	}
	n.silent = false
	ns.failedLocked(n)
}

// learn notes which node leads, unless it is empty.
func (ns *nodes) learn(leader string) {
	ns.mu.Lock()
	defer ns.mu.Unlock()
	ns.learnLocked(leader)
}

// reachable reports whether an address can be that of a node. One that listens everywhere and
// was not told its name gives 0.0.0.0, which from here would be this machine.
func reachable(addr string) bool {
	host, _, err := net.SplitHostPort(addr)
	ip, notIP := netip.ParseAddr(host)
	return err == nil && host != "" && (notIP != nil || !ip.IsUnspecified())
}

func (ns *nodes) learnLocked(leader string) {
	if !reachable(leader) {
		return
	}
	if l := ns.discoverLocked(leader); l != nil {
		ns.leader = l
	}
}

// failed notes that n did not answer, knows no leader or is about to stop.
func (ns *nodes) failed(n *node) {
	ns.mu.Lock()
	defer ns.mu.Unlock()
	ns.failedLocked(n)
}

// avoid records that a worker cannot use n, although n responds. Its responses keep the ordinary backoff short.
func (ns *nodes) avoid(n *node) {
	ns.mu.Lock()
	defer ns.mu.Unlock()
	ns.failedLocked(n)
	n.downUntil = n.failed.Add(avoidTime)
}

func (ns *nodes) failedLocked(n *node) {
	n.asked, n.failed = false, time.Now()
	n.downUntil = n.failed.Add(n.wait.next(0))
	if ns.leader == n {
		ns.leader = nil
	}
}

// silent notes that a node takes connections, or what they carry, and does not answer.
// before says that it had answered on the same connection.
func (ns *nodes) silent(host string, before bool) {
	ns.mu.Lock()
	defer ns.mu.Unlock()
	n := ns.byHost[host]
	if n == nil {
		return // named with another port than it is dialled with
	}
	n.silent = true
	if !before {
		n.patience = min(2*max(n.patience, patience), mostPatience)
	}
}

// answered notes that a node answers what it is sent, and whether it does so quickly.
func (ns *nodes) answered(host string, quickly bool) {
	ns.mu.Lock()
	defer ns.mu.Unlock()
	if n := ns.byHost[host]; n != nil {
		n.silent, n.asked = false, false
		if quickly {
			n.patience = 0
		}
	}
}

// patienceWith is how long to wait for a sign of life from a node.
func (ns *nodes) patienceWith(host string) time.Duration {
	ns.mu.Lock()
	defer ns.mu.Unlock()
	if n := ns.byHost[host]; n != nil {
		return max(n.patience, patience)
	}
	return patience
}
