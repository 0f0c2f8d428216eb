//go:build unix

package conformance_test

import (
	"crypto/tls"
	"crypto/x509"
	"flag"
	"fmt"
	"net/http"
	"os"
	"testing"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/test/nginxtest"
)

var nginxBinary = flag.String("nginx", "", "the nginx binary, for TestProductionSetting")

// startableByWorkers lists the built-in tasks and JSON workflows that functions call. The role worker does not cover them.
var startableByWorkers = []string{"HTTP", "WorkflowAsChild"}

// TestProductionSetting runs all cases with TLS, restricted tokens and the manual's nginx configuration.
func TestProductionSetting(t *testing.T) {
	if *serverBinary == "" || *nginxBinary == "" {
		t.Skip(`run "make conformance-production"`)
	}
	runSuites(t, startBehindNginx)
}

func startBehindNginx(t *testing.T) cluster {
	f := newFleet(t)
	check(t, f.Secure())
	proxy := nginxtest.Start(t, *nginxBinary, f)
	f.Set("--public-url", "https://"+proxy.Address)
	startFleet(t, f)
	admin, err := f.NewAccount(t.Context(), "driver", "admin")
	check(t, err)
	certificate, err := os.ReadFile(proxy.CAFile)
	check(t, err)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(certificate)
	transport := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}}
	t.Cleanup(transport.CloseIdleConnections)
	return cluster{addresses: proxy.NodeAddresses, processes: f, nginx: proxy, token: admin.Token, roots: roots, web: http.Client{Transport: transport}}
}

// issueToken creates an account for a program. A worker may serve only the queues with its prefix.
func (r *run) issueToken(c code, id int) string {
	r.Helper()
	name := fmt.Sprint("program", id)
	if c.Run != nil { // A client starts, signals and reads executions.
		account, err := r.processes.NewAccount(r.ctx, name, "operator")
		check(r, err)
		return account.Token
	}
	queues := []string{r.prefix + "*"}
	if c.build != "" {
		queues = append(queues, c.build+":*")
	}
	if c.StepDomain != "" || c.Domain != "" {
		queues = append(queues, "*:"+r.prefix+"*")
	}
	account, err := r.processes.NewAccount(r.ctx, name, "worker", queues...)
	check(r, err)
	binding := &apiv1.Binding{Subject: "account:" + name, Role: "starter", Patterns: startableByWorkers}
	if r.changesTriggers {
		binding.Role, binding.Patterns = "developer", nil // An event trigger needs definition.write.
	}
	_, err = r.client.Access().PutBinding(r.ctx, &apiv1.PutBindingRequest{Binding: binding})
	check(r, err)
	return account.Token
}
