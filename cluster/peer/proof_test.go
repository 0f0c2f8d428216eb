package peer

import (
	"bytes"
	"crypto/tls"
	"errors"
	"io"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/pawlhq/pawl/internal/keyring"
)

func ringOf(t *testing.T, keys ...keyring.Key) *keyring.Ring {
	t.Helper()
	ring, err := keyring.New(keys...)
	if err != nil {
		t.Fatal(err)
	}
	return ring
}

// keyed starts two nodes that know each other. A node with keys requires the proof if required is set.
func (f *fabric) keyed(t *testing.T, required bool, ofA, ofB []keyring.Key) (a, b *node) {
	t.Helper()
	ca, cb := f.config(t, 1, "a"), f.config(t, 2, "b")
	for cfg, keys := range map[*Config][]keyring.Key{&ca: ofA, &cb: ofB} {
		if keys != nil {
			cfg.Keys, cfg.KeyRequired = keyring.NewSource(ringOf(t, keys...)), required
		}
	}
	acquaint(ca, cb)
	return f.start(t, ca), f.start(t, cb)
}

// rawConn completes a TLS handshake as from, and leaves the Hello to the test.
func rawConn(t *testing.T, from, to *node) *conn {
	t.Helper()
	raw, err := from.cfg.Dial(t.Context(), to.addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { raw.Close() })
	cfg := from.tls.Clone()
	cfg.NextProtos = []string{string(ClassLink)}
	client := tls.Client(raw, cfg)
	if err := client.Handshake(); err != nil {
		t.Fatal(err)
	}
	c, err := from.newConn(client, raw, to.addr, true)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func roundTrip(t *testing.T, c *conn, r reply) reply {
	t.Helper()
	if err := writeHello(c.Conn, r); err != nil {
		t.Fatal(err)
	}
	response, err := readHello(c.Conn)
	if err != nil {
		t.Fatal(err)
	}
	return response
}

func TestOneCommonKeyIsEnough(t *testing.T) {
	bubble(t, func(t *testing.T, f *fabric) {
		common := keyring.NewKey()
		full := []keyring.Key{common}
		for len(full) < keyring.MaxKeys {
			full = slices.Insert(full, 0, keyring.NewKey())
		}
		a, b := f.keyed(t, true, full, []keyring.Key{keyring.NewKey(), common})
		a.id.Past = make([]byte, MaxPast*pastStep) // the largest Hello
		hold(t, a, b)
		if got := b.ProvenKeys(a.self); !slices.Equal(got, []keyring.ID{common.ID()}) {
			t.Errorf("got %v as proven keys, want %v", got, common)
		}
		if h, err := a.Probe(t.Context(), "b"); err != nil || h.Genesis != genesis {
			t.Errorf("probe: got %+v, %v, want the genesis", h, err)
		}
	})
}

func TestPeersWithoutACommonKeyAreRefusedWithTheReason(t *testing.T) {
	one, other := []keyring.Key{keyring.NewKey()}, []keyring.Key{keyring.NewKey()}
	for _, c := range []struct {
		a, b             []keyring.Key
		dialer, listener string
	}{
		{nil, one, "the node at b requires the cluster key, and this node has none", "from a has no cluster key"},
		{one, nil, "the node at b has no cluster key, and this node requires it", "from a requires the cluster key"},
		{one, other, "the node at b has a different cluster key", "from a has a different cluster key"},
	} {
		bubble(t, func(t *testing.T, f *fabric) {
			a, b := f.keyed(t, true, c.a, c.b)
			for _, name := range classes {
				b.Stream(Class(name))
				_, err := a.reach(t.Context(), b.self, Class(name))
				if _, ok := errors.AsType[*KeyMismatchError](err); !ok || !strings.Contains(err.Error(), c.dialer) {
					t.Errorf("%s: got %v, want %q", name, err, c.dialer)
				}
			}
			if got := b.KeyMismatches(); len(got) != 1 || !strings.Contains(got[0], c.listener) {
				t.Errorf("the listener reports %q, want %q", got, c.listener)
			}
			time.Sleep(mismatchLifetime)
			if got := a.KeyMismatches(); len(got) != 0 {
				t.Errorf("got %q long after the last attempt, want nothing", got)
			}
		})
	}
}

func TestReplayedOrReflectedProofIsRefused(t *testing.T) {
	bubble(t, func(t *testing.T, f *fabric) {
		key := []keyring.Key{keyring.NewKey()}
		a, b := f.keyed(t, true, key, key)
		first := rawConn(t, a, b)
		probe := reply{Hello: a.hello([16]byte{}), Proofs: first.ownProofs()}
		if r := roundTrip(t, first, probe); r.Refused != 0 {
			t.Fatalf("a valid proof: got %v, want no refusal", r.Refused)
		}
		if r := roundTrip(t, rawConn(t, a, b), probe); r.Refused != RefusedClusterKey {
			t.Errorf("a proof from another connection: got %v, want %v", r.Refused, RefusedClusterKey)
		}
		hellos := f.mirror(t, b, "mirror")
		if _, err := a.Probe(t.Context(), "mirror"); !errors.As(err, new(*KeyMismatchError)) {
			t.Errorf("a reflected proof: got %v, want a key mismatch", err)
		}
		if got, want := (<-hellos).Hello, (Hello{Protocol: protocol, From: a.self}); !reflect.DeepEqual(got, want) {
			t.Errorf("the dialer sent %+v before it had a proof, want %+v", got, want)
		}
	})
}

// mirror accepts one connection with the certificate of a node, and answers each Hello with the proofs in it.
func (f *fabric) mirror(t *testing.T, as *node, addr string) <-chan reply {
	t.Helper()
	l, err := f.listen(addr)
	if err != nil {
		t.Fatal(err)
	}
	received := make(chan reply, 2)
	go func() {
		raw, err := l.Accept()
		if err != nil {
			return
		}
		defer raw.Close()
		for server := tls.Server(raw, as.tls); ; {
			r, err := readHello(server)
			if err != nil {
				return
			}
			received <- r
			if writeHello(server, reply{Hello: as.hello(r.Hello.From), Proofs: r.Proofs}) != nil {
				return
			}
		}
	}()
	return received
}

func TestPeerWithoutTheKeyLearnsNothingAndStopsNothing(t *testing.T) {
	bubble(t, func(t *testing.T, f *fabric) {
		outsider, member := f.keyed(t, true, nil, []keyring.Key{keyring.NewKey()})
		h := outsider.hello(member.self)
		h.Incarnation = 9
		c := rawConn(t, outsider, member)
		r := roundTrip(t, c, reply{Hello: h})
		if want := (Hello{Protocol: protocol, From: member.self}); r.Refused != RefusedClusterKey || !reflect.DeepEqual(r.Hello, want) {
			t.Errorf("got %+v, want a refusal with %+v", r, want)
		}
		if cert, err := readCertificate(c.ConnectionState()); err != nil || cert.cluster != "" {
			t.Errorf("got %+v, %v, want a certificate without the cluster id", cert, err)
		}
		synctest.Wait()
		if alarm, ok := member.alarmed(RefusedIncarnation); ok {
			t.Errorf("got the alarm %+v, want none", alarm)
		}
	})
}

func TestRequiringTheKeyClosesConnectionsWithoutAProof(t *testing.T) {
	bubble(t, func(t *testing.T, f *fabric) {
		a, b := f.keyed(t, false, []keyring.Key{keyring.NewKey()}, nil)
		hold(t, a, b)
		a.Stream(ClassRaft)
		stream, err := b.Stream(ClassRaft).Dial(raft.ServerAddress(a.self.String()), time.Second)
		if err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		a.SetKeyRequired(true)
		time.Sleep(10 * time.Second)
		if _, err := stream.Write([]byte{0}); err == nil || a.Connected(b.self) || b.Connected(a.self) {
			t.Errorf("got the write error %v and the link %v, want all connections closed", err, a.Connected(b.self))
		}
	})
}

func TestRotationKeepsConnectionsOpen(t *testing.T) {
	bubble(t, func(t *testing.T, f *fabric) {
		old, next := keyring.NewKey(), keyring.NewKey()
		a, b := f.keyed(t, true, []keyring.Key{old}, []keyring.Key{old})
		hold(t, a, b)
		inbound := b.Stream(ClassRaft)
		stream, err := a.Stream(ClassRaft).Dial(raft.ServerAddress(b.self.String()), time.Second)
		if err != nil {
			t.Fatal(err)
		}
		accepted, err := inbound.Accept()
		if err != nil {
			t.Fatal(err)
		}
		go io.Copy(io.Discard, accepted)
		time.Sleep(2 * tieWindow)
		link := a.liveLink(b.self)
		for _, keys := range [][]keyring.Key{{old, next}, {next, old}, {next}} {
			for _, n := range []*node{a, b} {
				n.cfg.Keys.Replace(ringOf(t, keys...))
				synctest.Wait()
			}
		}
		if _, err := stream.Write([]byte{0}); err != nil || a.liveLink(b.self) != link {
			t.Errorf("got the write error %v and the same link %v, want no interruption", err, a.liveLink(b.self) == link)
		}
	})
}

func TestRetiringAKeyDisconnectsPeersThatHaveNoOther(t *testing.T) {
	bubble(t, func(t *testing.T, f *fabric) {
		old, next := keyring.NewKey(), keyring.NewKey()
		a, b := f.keyed(t, true, []keyring.Key{next, old}, []keyring.Key{old})
		hold(t, a, b)
		b.cfg.Keys.Replace(ringOf(t, old, keyring.NewKey()))
		synctest.Wait()
		a.cfg.Keys.Replace(ringOf(t, next))
		time.Sleep(10 * time.Second)
		if a.Connected(b.self) || b.Connected(a.self) {
			t.Fatal("the nodes are connected without a common key")
		}
		b.cfg.Keys.Replace(ringOf(t, next, old))
		time.Sleep(2 * redialMax)
		if !a.Connected(b.self) {
			t.Error("the nodes did not reconnect with the new key")
		}
	})
}

func FuzzHello(f *testing.F) {
	for _, r := range []reply{
		{Hello: Hello{Protocol: protocol, ClusterID: "c1", Genesis: genesis, From: idOf(1), Boot: 3, Past: make([]byte, 2*pastStep)}},
		{Hello: Hello{Protocol: protocol, From: idOf(1)}, Refused: RefusedClusterKey, ProofOnly: true, Proofs: make([]byte, 2*proofBytes)},
		{Proofs: []byte{1}},
	} {
		var b bytes.Buffer
		if err := writeHello(&b, r); err != nil {
			f.Fatal(err)
		}
		f.Add(b.Bytes())
	}
	f.Add([]byte{0, 0, 0, 13, 0x81, 0xa6, 'p', 'r', 'o', 'o', 'f', 's', 0xdd, 0x7f, 0xff, 0xff, 0xff})
	n := &Net{cfg: Config{Keys: keyring.NewSource(keyring.Generate())}}
	f.Fuzz(func(t *testing.T, data []byte) {
		r, err := readHello(bytes.NewReader(data))
		if err != nil {
			return
		}
		c := &conn{net: n, exporter: make([]byte, proofBytes)}
		if c.storeProofs(r.Proofs) == nil && len(c.provenKeys()) > 0 {
			t.Error("arbitrary bytes proved a random key")
		}
		book := new(Book)
		book.Learn(Fact{ID: r.Hello.From, Boot: 1, Nonce: [16]byte{1}})
		book.judge(r.Hello, Fingerprint{1}, nil) // it indexes Past by Boot
	})
}

func FuzzFrames(f *testing.F) {
	f.Add(appendFrame(appendFrame(nil, kindHealth, 0, 0, make([]byte, 17)), Propose, 7, time.Second, []byte("command")))
	f.Add(appendFrame(nil, kindProofs, 0, 0, make([]byte, proofBytes)))
	f.Add(bytes.Repeat([]byte{0xff}, headSize))
	f.Fuzz(func(t *testing.T, data []byte) {
		for r := bytes.NewReader(data); ; {
			start := len(data) - r.Len()
			h, err := readHead(r, new([headSize]byte))
			if err != nil {
				return
			}
			if h.payload < 0 || h.payload > MaxPayload {
				t.Fatalf("accepted a payload of %d bytes", h.payload)
			}
			if h.payload > r.Len() {
				return
			}
			payload := make([]byte, h.payload)
			if _, err := io.ReadFull(r, payload); err != nil {
				t.Fatal(err)
			}
			if got, want := appendFrame(nil, h.kind, h.call, h.deadline, payload), data[start:len(data)-r.Len()]; !bytes.Equal(got, want) {
				t.Fatalf("the frame encodes as %x, want %x", got, want)
			}
		}
	})
}

// A Hello is decoded before its sender has proven anything.
func TestLengthsInAHelloDoNotCauseLargeAllocations(t *testing.T) {
	const array32, bin32, str32, map32 = 0xdd, 0xc6, 0xdb, 0xdf
	for _, field := range []string{"\xa6proofs", "\xa5hello", "\xa5hello\x81\xa1w", "\xa5hello\x81\xa1c", "\xa5hello\x81\xa1g", "\xa7unknown", ""} {
		for _, kind := range []byte{array32, bin32, str32, map32} {
			body := append([]byte("\x81"+field), kind, 0x7f, 0xff, 0xff, 0xff)
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			_, err := readHello(bytes.NewReader(append([]byte{0, 0, 0, byte(len(body))}, body...)))
			runtime.ReadMemStats(&after)
			if allocated := after.TotalAlloc - before.TotalAlloc; err == nil || allocated > 4<<20 {
				t.Errorf("%q: got %v after %d allocated bytes, want an error and a small allocation", body, err, allocated)
			}
		}
	}
}
