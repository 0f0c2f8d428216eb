package pawl

import (
	"context"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"sync/atomic"
	"testing"
	"time"
)

func TestClientConnectsThroughAForwardProxy(t *testing.T) {
	node := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/proto") // an empty status
	}))
	node.EnableHTTP2 = true
	node.StartTLS()
	defer node.Close()
	var tunnels atomic.Int32
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		upstream, err := net.Dial("tcp", node.Listener.Addr().String())
		if err != nil {
			t.Error(err)
			return
		}
		defer upstream.Close()
		client, _, err := http.NewResponseController(w).Hijack()
		if err != nil {
			t.Error(err)
			return
		}
		defer client.Close()
		tunnels.Add(1)
		io.WriteString(client, "HTTP/1.1 200 OK\r\n\r\n")
		go io.Copy(client, upstream)
		io.Copy(upstream, client)
	}))
	defer proxy.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	// HTTPS_PROXY never applies to loopback, so the test sets the proxy directly.
	c, err := Dial(ctx, WithAddresses(node.URL), WithTLS(node.Client().Transport.(*http.Transport).TLSClientConfig),
		func(o *options) {
			o.proxy = http.ProxyURL(&url.URL{Scheme: "http", Host: proxy.Listener.Addr().String()})
		})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if n := c.nodes.all[0]; tunnels.Load() == 0 || n.unaryOnly.Load() {
		t.Errorf("got %d tunnels and polling %t, want a tunnel with HTTP/2", tunnels.Load(), n.unaryOnly.Load())
	}
}
