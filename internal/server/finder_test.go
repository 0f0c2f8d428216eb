package server

import (
	"context"
	"net"
	"slices"
	"testing"
	"time"

	"github.com/pawlhq/pawl/cluster/disk"
	"github.com/pawlhq/pawl/internal/testwait"
	"github.com/pawlhq/pawl/jepsen/seed"
)

func TestGossipSpreadsTheAdvertisedPeerAddress(t *testing.T) {
	seed.SkipIfShort(t)
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), testLimit)
	defer cancel()
	mapped, err := net.Listen("tcp", "127.0.0.1:0") // stands for a mapped port
	if err != nil {
		t.Fatal(err)
	}
	defer mapped.Close()
	first := startNode(t, ctx, disk.Mem(), func(c *Config) { c.Gossip = true })
	var token string
	testwait.Until(t, "token", func() bool {
		token, err = first.node.parts.Members.Token(ctx, time.Hour)
		return err == nil
	})
	second := startNode(t, ctx, disk.Mem(), func(c *Config) {
		c.Gossip, c.Expect, c.Token = true, 0, token
		c.Join, c.PeerAdvertise = first.node.parts.Net.Addr().String(), mapped.Addr().String()
	})
	testwait.Until(t, "gossip", func() bool { return len(first.node.finder.suggest()) > 0 })
	if got, want := first.node.finder.suggest(), []string{mapped.Addr().String()}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	for _, r := range []*running{second, first} {
		r.stop()
		<-r.ended
	}
}
