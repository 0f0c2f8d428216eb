package gossip

import (
	"bytes"
	"net"
	"net/netip"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pawlhq/pawl/internal/keyring"
	"github.com/pawlhq/pawl/jepsen/seed"
)

func sourceOf(t *testing.T, keys ...keyring.Key) *keyring.Source {
	t.Helper()
	ring, err := keyring.New(keys...)
	if err != nil {
		t.Fatal(err)
	}
	return keyring.NewSource(ring)
}

func always() bool { return true }
func never() bool  { return false }

func listenUDP(t *testing.T) *net.UDPConn {
	t.Helper()
	c, err := net.ListenUDP("udp", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	if err := c.SetDeadline(time.Now().Add(20 * time.Second)); err != nil {
		t.Fatal(err)
	}
	return c
}

// One node advertises a socket of the test, so the test receives the other node's packets.
func TestCapturedPacketsContainNoMarkOnceTheKeyIsRequired(t *testing.T) {
	seed.SkipIfShort(t)
	t.Parallel()
	const mark = "MARKED-CLUSTER"
	for _, required := range []bool{false, true} {
		keys, capture := sourceOf(t, keyring.NewKey()), listenUDP(t)
		cfg := Config{Meta: metaOf(1), Label: mark, Keys: keys, KeyRequired: func() bool { return required }}
		cfg.Meta.Version = mark
		sender, _ := begin(t, cfg)
		cfg.Meta, cfg.Advertise = metaOf(2), netip.MustParseAddrPort(capture.LocalAddr().String())
		cfg.Seeds = []string{hostPort("127.0.0.1", sender.Port())}
		begin(t, cfg)
		buf := make([]byte, maxPacket)
		n, _, err := capture.ReadFrom(buf)
		if err != nil {
			t.Fatal(err)
		}
		if marked := bytes.Contains(buf[:n], []byte(mark)); marked == required {
			t.Errorf("with the key required %v: got the packet %q", required, buf[:n])
		}
		if contents := (packetCipher{keys, never}).decrypt(buf[:n]); !bytes.Contains(contents, []byte(mark)) {
			t.Errorf("with the key required %v: the packet decrypts to %q, want the mark in it", required, contents)
		}
	}
}

func TestPacketsPassThroughTheTransitionAndARotation(t *testing.T) {
	old, next := keyring.NewKey(), keyring.NewKey()
	stages := []packetCipher{
		{},
		{sourceOf(t, old), never},
		{sourceOf(t, old), always},
		{sourceOf(t, old, next), always},
		{sourceOf(t, next, old), always},
		{sourceOf(t, next), always},
	}
	passes := func(from, to int) bool {
		return string(stages[to].decrypt(stages[from].encrypt([]byte("ping")))) == "ping"
	}
	for i := 1; i < len(stages); i++ {
		// A node drops plain text once it requires the key, even from a peer that is about to require it too.
		if wantForward := i != 2; !passes(i, i-1) || passes(i-1, i) != wantForward {
			t.Errorf("stages %d and %d: packets pass back %v and forward %v, want true and %v", i-1, i, passes(i, i-1), passes(i-1, i), wantForward)
		}
	}
	if passes(2, 5) {
		t.Error("a packet with a retired key was accepted")
	}
	if got := len(stages[2].encrypt(nil)); got != packetOverhead {
		t.Errorf("got an overhead of %d bytes, want %d", got, packetOverhead)
	}
}

func TestUnauthenticatedPacketsAreDropped(t *testing.T) {
	var required atomic.Bool
	keys := sourceOf(t, keyring.NewKey())
	receiver, err := newTransport(Config{Bind: "127.0.0.1", Keys: keys, KeyRequired: required.Load})
	if err != nil {
		t.Fatal(err)
	}
	defer receiver.Shutdown()
	sender := listenUDP(t)
	firstOf := func(packets ...[]byte) string {
		for _, p := range packets {
			if _, err := sender.WriteTo(p, receiver.udp.LocalAddr()); err != nil {
				t.Fatal(err)
			}
		}
		select {
		case p := <-receiver.PacketCh():
			return string(p.Buf)
		case <-time.After(20 * time.Second):
			return "nothing"
		}
	}
	if got := firstOf([]byte("plain")); got != "plain" {
		t.Errorf("before the key is required: got %q, want the plain packet", got)
	}
	required.Store(true)
	cipher := packetCipher{keys, always}
	modified := cipher.encrypt([]byte("modified"))
	modified[len(modified)-1]++
	foreign := packetCipher{sourceOf(t, keyring.NewKey()), always}.encrypt([]byte("foreign"))
	if got := firstOf([]byte("plain"), modified, foreign, cipher.encrypt([]byte("valid"))); got != "valid" {
		t.Errorf("got %q, want only the valid packet", got)
	}
}

func FuzzMeta(f *testing.F) {
	valid, err := metaOf(1).encode()
	if err != nil {
		f.Fatal(err)
	}
	f.Add(valid)
	f.Add(valid[:len(valid)/2])
	f.Add([]byte{0x81, 0xa1, 'p', 0xdb, 0x7f, 0xff, 0xff, 0xff})
	cipher := packetCipher{keyring.NewSource(keyring.Generate()), always}
	f.Fuzz(func(t *testing.T, data []byte) {
		if contents := cipher.decrypt(data); contents != nil {
			t.Errorf("arbitrary bytes decrypted to %q", contents)
		}
		m, err := decode(metaOf(1).Node.String(), data)
		if err == nil && m.withHost(net.IPv4(127, 0, 0, 1)).Node != metaOf(1).Node {
			t.Errorf("accepted the metadata of node %s under another name", m.Node)
		}
	})
}
