package cluster

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strings"

	"github.com/pawlhq/pawl/cluster/disk"
	"github.com/pawlhq/pawl/cluster/peer"
	"github.com/pawlhq/pawl/cluster/wire"
	"github.com/pawlhq/pawl/fsm"
)

const (
	formerFile    = "former"
	formerMagic   = "PAWLFM01"
	formerVersion = 1
)

// former is the previous identity of a rebuilt node. The node keeps it until it has rejoined the cluster.
type former struct {
	node  fsm.NodeID         // zero for none
	key   ed25519.PrivateKey // nil when it was lost
	peers []string           // the addresses of the other nodes

	keyRequired bool // the cluster required its key
}

func (x *former) encode() []byte {
	w := wire.Writer{}
	w.Node(x.node)
	if x.key == nil {
		w.Bytes(nil)
	} else {
		w.Bytes(x.key.Seed())
	}
	wire.WriteTexts(&w, x.peers)
	if x.keyRequired {
		w.Bool(true)
	}
	return w.Buf
}

// readFormer reads the previous identity of a node. It returns the zero value if there is none.
func readFormer(fsys disk.FS) (x former, err error) {
	body, err := readSealed(fsys, formerFile, formerMagic, formerVersion)
	if errors.Is(err, fs.ErrNotExist) {
		return x, nil
	}
	if err != nil {
		return x, err
	}
	r := wire.Reader{Rest: body}
	x.node = r.Node()
	if seed := r.Bytes(); len(seed) == ed25519.SeedSize {
		x.key = ed25519.NewKeyFromSeed(seed)
	}
	x.peers = wire.ReadTexts[string](&r)
	x.keyRequired = len(r.Rest) > 0 && r.Byte() == 1
	return x, r.Err
}

// joins reports whether the node should join an existing cluster.
func (f *founder) joins() bool { return f.cfg.Token != "" || f.former.key != nil || f.cfg.isRemoved() }

// join sends a join request to each discovered cluster member, and follows redirects to the leader.
func (f *founder) join(ctx context.Context) error {
	f.mu.Lock()
	hosts := maps.Clone(f.hosts)
	f.mu.Unlock()
	if len(hosts) == 0 && f.cfg.isRemoved() {
		return fmt.Errorf("this node was removed from cluster %s, and finds no member of it%s. To use the node in another cluster, empty its data directory",
			f.ids.id.ClusterID(), f.whereNot())
	}
	if len(hosts) == 0 {
		return fmt.Errorf("found no node of the cluster to join%s", f.whereNot())
	}
	var errs []string
	asked := map[string]bool{}
	for addrs := slices.Sorted(maps.Keys(hosts)); len(addrs) > 0 && len(asked) < maxCandidates; addrs = addrs[1:] {
		addr := addrs[0]
		if addr == "" || asked[addr] {
			continue
		}
		asked[addr] = true
		ask, err := f.apply(ctx, addr)
		if f.isAdmitted() || errors.Is(err, errVacancy) {
			return nil
		}
		if err != nil {
			errs = append(errs, err.Error())
		}
		if ask != "" {
			addrs = slices.Insert(addrs, 1, ask)
		}
	}
	if len(errs) == 0 {
		return errNoLeader
	}
	slices.Sort(errs)
	return &joinRejectedError{strings.Join(slices.Compact(errs), "; ")}
}

// errVacancy ends the requests of a removed node: the cluster would admit it.
var errVacancy = errors.New("the cluster has a vacancy for this node")

// joinRejectedError holds the reasons why a cluster rejected this node.
type joinRejectedError struct{ why string }

func (e *joinRejectedError) Error() string { return "the cluster rejected this node: " + e.why }

// apply sends a join request to an address. It returns the leader's address if the node there redirects it.
func (f *founder) apply(ctx context.Context, addr string) (elsewhere string, err error) {
	ctx, cancel := context.WithTimeout(ctx, promiseTime)
	defer cancel()
	h, err := f.net.Probe(ctx, addr)
	if err != nil {
		return "", err
	}
	f.net.Book().Suggest(h.From, addr)
	if err := f.net.Hold(h.From); err != nil {
		return "", err
	}
	if err := f.net.Await(ctx, h.From); err != nil {
		return "", err
	}
	var a admission
	for _, application := range f.applications() {
		if a, err = f.submit(ctx, h.From, application); err != nil {
			return "", err
		}
		if a.Reason == "" {
			break
		}
	}
	switch {
	case a.Reason != "":
		return "", errors.New(a.Reason)
	case a.Vacancy:
		return "", errVacancy
	case !a.Admitted:
		return a.Ask, nil
	}
	if err := f.enter(a.Cluster, a.Incarnation, fsm.NodeID{}); err != nil {
		return "", err
	}
	f.log.Info("joined a cluster", "cluster", f.ids.id.ClusterID(), "members", len(a.Cluster.Members))
	return "", nil
}

func (f *founder) submit(ctx context.Context, to fsm.NodeID, x application) (a admission, err error) {
	b, err := wire.Marshal(x)
	if err != nil {
		return a, err
	}
	if b, err = f.net.Call(ctx, to, peer.Join, b); err != nil {
		return a, err
	}
	err = wire.Unmarshal(b, &a)
	return a, err
}

// applications returns the node's join requests, in the order in which to try them. The proof of its previous
// identity comes first, because a node that once joined with a token usually still has the used token in its
// settings.
func (f *founder) applications() []application {
	var all []application
	a := application{Member: f.self(), Standby: f.cfg.Standby, TakeOver: f.cfg.TakeOver.Milliseconds()}
	if key := f.former.key; key != nil {
		proven := a
		proven.Replaces = f.former.node.String()
		proven.Was = proof{Key: key.Public().(ed25519.PublicKey), Signature: ed25519.Sign(key, claim(f.former.node, a.Member.ID))}
		all = append(all, proven)
	}
	if f.cfg.AutoJoin {
		a.Auto = autoApplication{Enabled: true, Position: f.cfg.position(), Removed: f.cfg.isRemoved()}
		return append(all, a)
	}
	if f.cfg.Token != "" {
		a.Token, a.Replaces = f.cfg.Token, f.cfg.Replaces
		all = append(all, a)
	}
	return all
}
