package e2e

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/pawlhq/pawl/internal/ports"
	"github.com/pawlhq/pawl/internal/testwait"
	pawl "github.com/pawlhq/pawl/sdk"
	"github.com/pawlhq/pawl/sdk/sdktest"
)

// "make proxy-test" sets these flags.
var (
	nginxBinary   = flag.String("nginx", "", "the nginx binary to test with")
	traefikBinary = flag.String("traefik", "", "the Traefik binary to test with")
	pawlBinary    = flag.String("pawl", "", "the pawl binary to run behind the proxies")
)

// The configurations have placeholders in braces, and leave all proxy settings at their defaults.
const (
	nginxConfig = `daemon off; master_process off; pid {dir}/pid; error_log stderr; events {}
http {
  access_log off; client_body_temp_path {dir}/body; proxy_temp_path {dir}/proxy;
  fastcgi_temp_path {dir}/f; uwsgi_temp_path {dir}/u; scgi_temp_path {dir}/s;
  ssl_certificate {dir}/cert.pem; ssl_certificate_key {dir}/key.pem;
  server { listen {listen} %s; location / { %s://{node}; } }
}`
	traefikConfig = `http:
  routers: {pawl: {rule: "PathPrefix(` + "`/`" + `)", service: pawl %s}}
  services: {pawl: {loadBalancer: {servers: [{url: "%s://{node}"}]}}}
tls: {stores: {default: {defaultCertificate: {certFile: "{dir}/cert.pem", keyFile: "{dir}/key.pem"}}}}`
)

func TestRealProxies(t *testing.T) {
	nginx := []string{*nginxBinary, "-e", "stderr", "-p", "{dir}", "-c", "{dir}/proxy.yaml"}
	traefik := []string{*traefikBinary, "--entrypoints.web.address={listen}", "--providers.file.filename={dir}/proxy.yaml",
		"--global.checknewversion=false", "--global.sendanonymoususage=false"}
	for _, x := range []struct {
		name, scheme, config string
		command              []string
		http2                bool // on both sides of the proxy
	}{
		{"nginx", "http", fmt.Sprintf(nginxConfig, "", "proxy_pass http"), nginx, false},
		{"nginx with TLS", "https", fmt.Sprintf(nginxConfig, "ssl", "proxy_pass http"), nginx, false},
		{"nginx with HTTP2", "https", fmt.Sprintf(nginxConfig, "ssl http2", "proxy_pass http"), nginx, false},
		{"nginx with grpc_pass", "https", fmt.Sprintf(nginxConfig, "ssl http2", "grpc_pass grpc"), nginx, true},
		{"Traefik", "http", fmt.Sprintf(traefikConfig, "", "http"), traefik, false},
		{"Traefik with TLS", "https", fmt.Sprintf(traefikConfig, ", tls: {}", "http"), traefik, false},
		{"Traefik with h2c", "http", fmt.Sprintf(traefikConfig, "", "h2c"), traefik, true},
	} {
		t.Run(x.name, func(t *testing.T) {
			if x.command[0] == "" {
				t.Skip("run by make proxy-test")
			}
			t.Parallel()
			cluster, dir := sdktest.Start(t, 1, leasedType, leasedWorkflow), t.TempDir()
			roots, client := writeCertificate(t, dir)
			address := x.scheme + "://" + startProxy(t, dir, cluster.Address(0), x.config, x.command)
			awaitProxy(t, client, address)
			checkClient(t, address, roots)
			workerAddress := address
			if !x.http2 { // A function's worker needs HTTP/2, so only its client can use this proxy.
				workerAddress = "http://" + cluster.Address(0)
			}
			checkFunctions(t, dialOnly(t, address, roots), dialOnly(t, workerAddress, roots))
			checkConsole(t, client, address)
			checkCLI(t, address, dir)
			if x.name == "nginx" {
				checkBodyLimit(t, address)
			}
		})
	}
}

// writeCertificate writes the loopback certificate of package httptest, and returns a client that trusts it.
func writeCertificate(t *testing.T, dir string) (*x509.CertPool, *http.Client) {
	s := httptest.NewTLSServer(nil)
	s.Close()
	key, err := x509.MarshalPKCS8PrivateKey(s.TLS.Certificates[0].PrivateKey)
	if err != nil {
		t.Fatal(err)
	}
	writeFile(t, dir, "key.pem", pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}))
	writeFile(t, dir, "cert.pem", pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: s.Certificate().Raw}))
	roots := x509.NewCertPool()
	roots.AddCert(s.Certificate())
	t.Cleanup(s.Client().CloseIdleConnections)
	return roots, s.Client()
}

func writeFile(t *testing.T, dir, name string, data []byte) {
	if err := os.WriteFile(filepath.Join(dir, name), data, 0o600); err != nil {
		t.Fatal(err)
	}
}

// startProxy runs a proxy until the end of the test, and returns its address.
func startProxy(t *testing.T, dir, node, config string, command []string) string {
	free, err := ports.Free(1)
	if err != nil {
		t.Fatal(err)
	}
	listen := free[0]
	fill := strings.NewReplacer("{dir}", dir, "{node}", node, "{listen}", listen)
	writeFile(t, dir, "proxy.yaml", []byte(fill.Replace(config)))
	proxy := exec.CommandContext(t.Context(), command[0])
	for _, arg := range command[1:] {
		proxy.Args = append(proxy.Args, fill.Replace(arg))
	}
	var output strings.Builder
	proxy.Stdout, proxy.Stderr = &output, &output
	if err := proxy.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if _ = proxy.Wait(); t.Failed() { // the end of the test has killed it
			t.Log(output.String())
		}
	})
	return listen
}

func awaitProxy(t *testing.T, client *http.Client, address string) {
	testwait.NoError(t, "a ready proxy", func() error {
		resp, err := client.Get(address + "/health")
		if err != nil {
			return err
		}
		if resp.Body.Close(); resp.StatusCode != http.StatusOK {
			return fmt.Errorf("got %s", resp.Status)
		}
		return nil
	})
}

// dialOnly returns a client that connects to no other address.
func dialOnly(t *testing.T, address string, roots *x509.CertPool) *pawl.Client {
	ctx, cancel := context.WithTimeout(t.Context(), testwait.Timeout)
	defer cancel()
	c, err := pawl.Dial(ctx, pawl.WithAddresses(address), pawl.WithTLS(&tls.Config{RootCAs: roots}), pawl.WithDiscovery(false),
		pawl.WithLogger(slog.New(slog.DiscardHandler)))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

// checkFunctions runs a step that fails once and has no retries. A classic function fails. A forward-only function
// parks the call, and completes after an operator runs the call again.
func checkFunctions(t *testing.T, c, workerClient *pawl.Client) {
	ctx, cancel := context.WithTimeout(t.Context(), testwait.Timeout)
	defer cancel()
	step := pawl.NewStep("proxied_step", func(ctx context.Context, n int) (int, error) {
		if attempt, _ := pawl.AttemptOf(ctx); attempt.Number == 1 {
			return 0, errors.New("the provider is down")
		}
		return n, nil
	}, pawl.Retries(0))
	body := func(c *pawl.Context, n int) (int, error) { return step.Call(c, n) }
	classic, durable := pawl.NewFunction("proxied_classic", body), pawl.NewDurable("proxied_durable", body)
	w, stopped := pawl.NewWorker(workerClient), make(chan error, 1)
	w.Add(step, classic, durable)
	go func() { stopped <- w.Run(ctx) }()
	defer func() {
		cancel()
		if err := <-stopped; err != nil {
			t.Errorf("function worker: %v", err)
		}
	}()

	failed, err := classic.Start(ctx, c, 1)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := failed.Wait(ctx); !strings.Contains(fmt.Sprint(err), "the provider is down") {
		t.Errorf("classic function: got %v, want the step's error", err)
	}
	e, err := durable.Start(ctx, c, 2)
	if err != nil {
		t.Fatal(err)
	}
	testwait.NoError(t, "a forward-only execution with a parked call", func() error {
		info, err := e.Info(ctx)
		if err == nil && (!info.ForwardOnly || info.ParkedCalls != 1) {
			err = fmt.Errorf("got %v", info)
		}
		return err
	})
	if err := e.Resolve(ctx, "proxied_step", pawl.ResolveAgain()); err != nil {
		t.Fatal(err)
	}
	if got, err := e.Wait(ctx); err != nil || got != 2 {
		t.Errorf("forward-only function: got %v, %v, want 2", got, err)
	}
}

// checkConsole sends the request of a browser without Sec-Fetch-Site, as on a plain HTTP site.
func checkConsole(t *testing.T, client *http.Client, address string) {
	req, err := http.NewRequestWithContext(t.Context(), http.MethodPost, address+"/pawl.api.v1.ClusterService/Status", strings.NewReader("{}"))
	if err != nil {
		t.Fatal(err)
	}
	req.Header = http.Header{"Content-Type": {"application/json"}, "Origin": {address}, "Pawl-Console": {"1"}}
	resp, err := client.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	if resp.Body.Close(); resp.StatusCode != http.StatusOK {
		t.Errorf("console: got %s, want 200", resp.Status)
	}
}

func checkCLI(t *testing.T, address, dir string) {
	command := func(args ...string) *exec.Cmd {
		c := exec.CommandContext(t.Context(), *pawlBinary, append(args, "--address", address)...)
		c.Env = append(os.Environ(), "SSL_CERT_FILE="+filepath.Join(dir, "cert.pem"), "PAWL_DISCOVERY=false")
		return c
	}
	worker := command("worker", "run", "--type", "leased", "--exec", "cat")
	if err := worker.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = worker.Wait() }) // the end of the test has killed it
	for _, args := range [][]string{
		{"execution", "start", "leased", "--input", `{"n":4}`, "--wait", "--timeout", "30s"},
		{"backup", "create", filepath.Join(dir, "backup.pawl")},
		{"cluster", "token"},
	} {
		if out, err := command(args...).CombinedOutput(); err != nil {
			t.Errorf("pawl %s: %v\n%s", strings.Join(args, " "), err, out)
		}
	}
}

func checkBodyLimit(t *testing.T, address string) {
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	c, err := pawl.Dial(ctx, pawl.WithAddresses(address), pawl.WithDiscovery(false), pawl.WithLogger(slog.New(slog.DiscardHandler)))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	_, err = pawl.Definition[map[string]string, paint]{Name: "leased"}.Start(ctx, c, map[string]string{"text": strings.Repeat("a", 2<<20)})
	if err == nil || !strings.Contains(err.Error(), "client_max_body_size") {
		t.Errorf("2 MiB input: got %v, want an error that names the proxy's limit", err)
	}
}
