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
	"github.com/pawlhq/pawl/fsm"
)

const (
	formerFile    = "former"
	formerMagic   = "PAWLFM01"
	formerVersion = 1
)

// former is what a node that was made new from the others keeps of the one that it was, until
// it has its place.
type former struct {
	node  fsm.NodeID         // zero for none
	key   ed25519.PrivateKey // nil when it was lost
	peers []string           // where the others were
}

func (x *former) encode() []byte {
	w := out{}
	w.node(x.node)
	if x.key == nil {
		w.bytes(nil)
	} else {
		w.bytes(x.key.Seed())
	}
	w.strs(x.peers)
	return w.b
}

// readFormer reads what a node was before, if it was one.
func readFormer(fsys disk.FS) (x former, err error) {
	body, err := readSealed(fsys, formerFile, formerMagic, formerVersion)
	if errors.Is(err, fs.ErrNotExist) {
		return x, nil
	}
	if err != nil {
		return x, err
	}
	r := in{b: body}
	x.node = r.node()
	if seed := r.bytes(); len(seed) == ed25519.SeedSize {
		x.key = ed25519.NewKeyFromSeed(seed)
	}
	x.peers = r.strs()
	return x, r.err
}

// joins reports whether the node is to become a member of a cluster that there is.
func (f *founder) joins() bool { return f.cfg.Token != "" || f.former.key != nil }

// join asks each node that was found and has a cluster, and where it says that the leader is,
// to take this one in.
func (f *founder) join(ctx context.Context) error {
	f.mu.Lock()
	hosts := maps.Clone(f.hosts)
	f.mu.Unlock()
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
		if f.isAdmitted() {
			return nil
		}
		if err != nil {
			errs = append(errs, err.Error())
		}
		if ask != "" {
			addrs = slices.Insert(addrs, 1, ask)
		}
	}
	slices.Sort(errs)
	return &unwantedError{strings.Join(slices.Compact(errs), "; ")}
}

// unwantedError says why a cluster does not take the node in.
type unwantedError struct{ why string }

func (e *unwantedError) Error() string { return "the cluster rejected this node: " + e.why }

// apply asks the node at an address. It returns where else to ask, if that node knows.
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
	b, err := pack(x)
	if err != nil {
		return a, err
	}
	if b, err = f.net.Call(ctx, to, peer.Join, b); err != nil {
		return a, err
	}
	err = unpack(b, &a)
	return a, err
}

// applications are the ways in that the node has, in the order in which it tries them. The proof
// of who it was comes first: a node that once joined by a token mostly still has that in its
// settings, used up.
func (f *founder) applications() []application {
	var all []application
	a := application{Member: f.self(), Standby: f.cfg.Standby, TakeOver: f.cfg.TakeOver.Milliseconds()}
	if key := f.former.key; key != nil {
		proven := a
		proven.Replaces = f.former.node.String()
		proven.Was = proof{Key: key.Public().(ed25519.PublicKey), Signature: ed25519.Sign(key, claim(f.former.node, a.Member.ID))}
		all = append(all, proven)
	}
	if f.cfg.Token != "" {
		a.Token, a.Replaces = f.cfg.Token, f.cfg.Replaces
		all = append(all, a)
	}
	return all
}
