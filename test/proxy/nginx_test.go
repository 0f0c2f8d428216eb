package proxy

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/pawlhq/pawl/internal/ports"
	"github.com/pawlhq/pawl/internal/testwait"
	"github.com/pawlhq/pawl/jepsen/fleet"
	"github.com/pawlhq/pawl/test/nginxtest"
)

// nginxConfig leaves all protocol versions, limits and timeouts at their defaults. Each client has its own
// port, which identifies it in the access log. The browser's server adds the token, as a site's backend would.
//
// Only status calls reuse connections to the node, because 3,300 TLS handshakes would dominate the test's CPU time.
const nginxConfig = `daemon off; pid {dir}/pid; error_log {dir}/error.log notice; events {}
http {
  log_format short '$server_addr:$server_port $status $uri $connection_requests';
  access_log {dir}/access.log short;
  client_body_temp_path {dir}/b; proxy_temp_path {dir}/p; fastcgi_temp_path {dir}/f; uwsgi_temp_path {dir}/u; scgi_temp_path {dir}/s;
  upstream localhost { server {node}; keepalive 16; }
  server {
    listen {go} ssl http2; listen {python} ssl http2; listen {typescript} ssl http2;
    ssl_certificate {dir}/pawl.crt; ssl_certificate_key {dir}/pawl.key;
    location / { grpc_pass grpcs://{node}; }
    location = /pawl.api.v1.ClusterService/Status { grpc_pass grpcs://localhost; }
  }
  server {
    listen {browser};
    location /streams/ { proxy_pass https://{node}; proxy_set_header Authorization "Bearer {token}"; }
    location / { proxy_pass {site}; }
  }
  %s
}`

type nginx struct {
	dir       string
	addresses map[string]string // by client; "manual" has the manual's configuration
	master    *os.Process
}

func startNginx(t *testing.T, l *ledger, f *fleet.Fleet, token, site string) *nginx {
	n := &nginx{dir: t.TempDir(), addresses: map[string]string{}}
	clients := append([]string{"browser", "manual"}, languages...)
	free, err := ports.Free(len(clients))
	check(t, err)
	values := []string{"{dir}", n.dir, "{node}", f.Nodes[0].Client, "{token}", token, "{site}", site}
	for i, client := range clients {
		n.addresses[client] = free[i]
		values = append(values, "{"+client+"}", free[i])
	}
	example := nginxtest.ServerBlock(t, f, n.dir, n.addresses["manual"], f.Nodes[0].Client)
	config := strings.NewReplacer(values...).Replace(fmt.Sprintf(nginxConfig, example))
	check(t, os.WriteFile(n.path("nginx.conf"), []byte(config), 0o600))
	nginxtest.WriteCertificate(t, n.dir)
	n.master = startProcess(t, l, nil, *nginxBinary, "-e", "stderr", "-p", n.dir, "-c", n.path("nginx.conf"))
	t.Cleanup(func() {
		if text, err := os.ReadFile(n.path("error.log")); err == nil && t.Failed() {
			t.Logf("end of nginx's error log:\n%s", text[max(0, len(text)-3000):])
		}
	})
	n.awaitLog(t, "error.log", "start worker process")
	return n
}

func (n *nginx) path(name string) string { return filepath.Join(n.dir, name) }

func (n *nginx) reload(t *testing.T) {
	check(t, n.master.Signal(syscall.SIGHUP))
	n.awaitLog(t, "error.log", "gracefully shutting down")
}

// awaitRequest waits for a request of a client whose status, path and number on its connection match a pattern.
func (n *nginx) awaitRequest(t *testing.T, client, pattern string) {
	t.Helper()
	n.awaitLog(t, "access.log", regexp.QuoteMeta(n.addresses[client])+" "+pattern)
}

func (n *nginx) awaitLog(t *testing.T, file, pattern string) {
	t.Helper()
	line := regexp.MustCompile(pattern)
	testwait.Until(t, pattern+" in "+file, func() bool {
		text, err := os.ReadFile(n.path(file))
		return err == nil && line.Match(text)
	})
}
