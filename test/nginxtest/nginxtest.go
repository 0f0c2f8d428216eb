// Package nginxtest runs real nginx in front of a fleet, with the configuration from docs/proxies.md. Its callers are
// the tests in the neighbouring directories, because it reads the manual from a relative path.
package nginxtest

import (
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/pawlhq/pawl/internal/platform"
	"github.com/pawlhq/pawl/internal/ports"
	"github.com/pawlhq/pawl/internal/testlog"
	"github.com/pawlhq/pawl/internal/testwait"
	"github.com/pawlhq/pawl/jepsen/fleet"
)

// CertificateName is the name that the manual's configuration expects in a node's certificate. nginx does not resolve it.
const CertificateName = "pawl.example.org"

// mainConfig keeps all files in nginx's prefix directory, and leaves all timeouts at their defaults. Its single
// process relays all traffic, so it gets a higher priority than the nodes and workers. Without root, nginx only logs an alert.
const mainConfig = `daemon off; worker_priority -10; pid pid; error_log stderr notice; events { worker_connections 4096; }
http {
  access_log off;
  client_body_temp_path b; proxy_temp_path p; fastcgi_temp_path f; uwsgi_temp_path u; scgi_temp_path s;
  %s
}`

// Proxy is a running nginx. All its addresses use TLS.
type Proxy struct {
	Address       string   // balances requests across all nodes
	NodeAddresses []string // each forwards to the node with the same index
	CAFile        string   // verifies nginx's certificate
}

// Start runs nginx until the test ends. The fleet must be secure and not yet started, because Start sets its allowed hosts.
func Start(t testing.TB, binary string, f *fleet.Fleet) *Proxy {
	dir := t.TempDir()
	addresses, err := ports.Free(1 + len(f.Nodes))
	check(t, err)
	hosts, servers := []string{CertificateName}, ""
	for i, address := range addresses {
		upstream, nodes := fmt.Sprint("pawl", i), f.Nodes
		if i > 0 {
			nodes = nodes[i-1 : i]
		}
		hosts = append(hosts, upstream)
		servers += upstreamBlock(t, upstream, nodes) + ServerBlock(t, f, dir, address, upstream)
	}
	f.Set("--allow-hosts", strings.Join(hosts, ","))
	check(t, os.WriteFile(filepath.Join(dir, "nginx.conf"), fmt.Appendf(nil, mainConfig, servers), 0o600))
	p := &Proxy{Address: addresses[0], NodeAddresses: addresses[1:], CAFile: WriteCertificate(t, dir)}
	run(t, binary, dir)
	return p
}

// ServerBlock returns the manual's server block with the given addresses. It uses the files that WriteCertificate writes to dir.
func ServerBlock(t testing.TB, f *fleet.Fleet, dir, listen, upstream string) string {
	block := manualBlock(t, "server")
	block = regexp.MustCompile(`listen \d+`).ReplaceAllString(block, "listen "+listen)
	block = regexp.MustCompile(`://[^;]+`).ReplaceAllString(block, "://"+upstream)
	return strings.NewReplacer("/etc/nginx/pawl-ca.pem", f.CAFile(), "/etc/nginx", dir).Replace(block)
}

// WriteCertificate writes the loopback certificate of package httptest to pawl.crt and pawl.key, and returns the path of pawl.crt.
func WriteCertificate(t testing.TB, dir string) string {
	s := httptest.NewTLSServer(nil)
	s.Close()
	key, err := x509.MarshalPKCS8PrivateKey(s.TLS.Certificates[0].PrivateKey)
	check(t, err)
	path := filepath.Join(dir, "pawl.crt")
	check(t, os.WriteFile(filepath.Join(dir, "pawl.key"), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}), 0o600))
	check(t, os.WriteFile(path, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: s.Certificate().Raw}), 0o600))
	return path
}

// upstreamBlock returns the manual's upstream block with the given name and nodes.
func upstreamBlock(t testing.TB, name string, nodes []*fleet.Node) string {
	var servers string
	for _, n := range nodes {
		servers += "server " + n.Client + "${parameters};"
	}
	block := strings.Replace(manualBlock(t, "upstream pawl"), "pawl", name, 1)
	return regexp.MustCompile(`(?:\s*server [\d.:]+(?P<parameters>[^;]*);)+`).ReplaceAllString(block, servers)
}

func manualBlock(t testing.TB, directive string) string {
	page, err := os.ReadFile("../../docs/proxies.md")
	check(t, err)
	block := regexp.MustCompile(`(?ms)^` + directive + ` \{$.*?^\}\n`).Find(page)
	if block == nil {
		t.Fatalf("proxies.md has no nginx block %q", directive)
	}
	return string(block)
}

func run(t testing.TB, binary, dir string) {
	log := testlog.File(t, "nginx")
	c := exec.Command(binary, "-e", "stderr", "-p", dir, "-c", "nginx.conf")
	c.Stdout, c.Stderr = log, log
	platform.OwnGroup(c)
	check(t, c.Start())
	t.Cleanup(func() {
		_ = platform.SignalGroup(c.Process.Pid, syscall.SIGKILL) // It may have exited.
		_ = c.Wait()                                             // The error only reports the signal.
	})
	testwait.Until(t, "the start of nginx", func() bool {
		text := testlog.Tail(log.Name())
		if strings.Contains(text, "[emerg]") {
			t.Fatalf("nginx did not start:\n%s", text)
		}
		return strings.Contains(text, "start worker process")
	})
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
