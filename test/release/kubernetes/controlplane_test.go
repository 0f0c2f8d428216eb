package kubernetes

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"time"

	"github.com/pawlhq/pawl/internal/syncx"
	"github.com/pawlhq/pawl/test/release/testbed"
)

const (
	// The ports can be fixed, because the loopback interface belongs to the test's network namespace.
	apiAddress  = "https://127.0.0.1:6443"
	etcdAddress = "http://127.0.0.1:2379"
	// machines is the number of Kubernetes nodes: enough for five pods while one machine is drained.
	machines = 6

	kubeconfig = `{"apiVersion": "v1", "kind": "Config", "current-context": "test",
	  "clusters": [{"name": "test", "cluster": {"server": %q, "certificate-authority": %q}}],
	  "users": [{"name": "test", "user": {"token": %q}}],
	  "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}]}`
	// Claims are directories that every machine can reach, so the scheduler ignores volumes.
	schedulerConfig = `{"apiVersion": "kubescheduler.config.k8s.io/v1", "kind": "KubeSchedulerConfiguration",
	  "clientConnection": {"kubeconfig": %q}, "leaderElection": {"leaderElect": false},
	  "profiles": [{"plugins": {"multiPoint": {"disabled": [
	    {"name": "VolumeBinding"}, {"name": "VolumeZone"}, {"name": "VolumeRestrictions"}, {"name": "NodeVolumeLimits"}]}}}]}`
	machine = `{"metadata": {"name": %[1]q, "labels": {"kubernetes.io/hostname": %[1]q, "topology.kubernetes.io/zone": "zone-%[2]d"}},
	  "status": {"capacity": {"cpu": "64", "memory": "256Gi", "pods": "100"}}}`
)

var errNotFound = errors.New("not found")

// apiServer is a client of the Kubernetes API.
type apiServer struct {
	client *http.Client
	token  string
}

// startControlPlane starts the servers, registers the machines, and sets KUBECONFIG.
func startControlPlane(bed *testbed.Bed) (*apiServer, error) {
	api := &apiServer{token: rand.Text()}
	dir := filepath.Join("/run", "control-plane") // a tmpfs, so that etcd does not compete with Pawl for the disk
	file := func(name string) string { return filepath.Join(dir, name) }
	certificate := file("apiserver.crt")
	err := errors.Join(os.Mkdir(dir, 0o700),
		os.WriteFile(file("tokens"), []byte(api.token+",admin,admin,system:masters\n"), 0o600),
		os.WriteFile(file("accounts.key"), newPrivateKey(), 0o600),
		os.WriteFile(file("kubeconfig"), fmt.Appendf(nil, kubeconfig, apiAddress, certificate, api.token), 0o600),
		os.WriteFile(file("scheduler"), fmt.Appendf(nil, schedulerConfig, file("kubeconfig")), 0o600),
		os.Setenv("KUBECONFIG", file("kubeconfig")),
		bed.StartServer("etcd", "--data-dir", file("etcd"), "--listen-client-urls", etcdAddress, "--advertise-client-urls", etcdAddress,
			"--listen-peer-urls", "http://127.0.0.1:2380"),
		bed.StartServer("kube-apiserver", "--etcd-servers", etcdAddress, "--bind-address", "127.0.0.1", "--advertise-address", "127.0.0.1",
			"--secure-port", "6443", "--cert-dir", dir, "--endpoint-reconciler-type", "none", "--token-auth-file", file("tokens"),
			"--authorization-mode", "RBAC", "--service-cluster-ip-range", "198.51.100.0/24", "--disable-admission-plugins", "TaintNodesByCondition",
			"--service-account-issuer", apiAddress, "--service-account-key-file", file("accounts.key"), "--service-account-signing-key-file", file("accounts.key")))
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(context.Background(), testbed.Timeout)
	defer cancel()
	for err := api.connect(certificate); err != nil; err = api.connect(certificate) {
		if !syncx.Sleep(ctx, 250*time.Millisecond) {
			return nil, err
		}
	}
	for i := range machines {
		if err := api.do("POST", "/api/v1/nodes", json.RawMessage(fmt.Sprintf(machine, fmt.Sprint("machine-", i), i%3)), nil); err != nil {
			return nil, err
		}
	}
	return api, errors.Join(
		bed.StartServer("kube-scheduler", "--config", file("scheduler"), "--secure-port", "0"),
		bed.StartServer("kube-controller-manager", "--kubeconfig", file("kubeconfig"), "--secure-port", "0", "--leader-elect=false",
			"--controllers", "statefulset,job,disruption,endpointslice,serviceaccount,pvc-protection,garbagecollector"))
}

// connect succeeds when the API server has written its certificate and is ready.
func (a *apiServer) connect(certificate string) error {
	text, err := os.ReadFile(certificate)
	if err != nil {
		return err
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(text)
	a.client = &http.Client{Timeout: time.Minute, Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}, ForceAttemptHTTP2: true}}
	return a.do("GET", "/readyz", nil, nil)
}

func (a *apiServer) get(path string, out any) error { return a.do("GET", path, nil, out) }

// do sends a request. A PATCH is a strategic merge.
func (a *apiServer) do(method, path string, in, out any) error {
	var body []byte
	if in != nil {
		body, _ = json.Marshal(in) // The callers pass only maps and plain structs.
	}
	req, err := http.NewRequest(method, apiAddress+path, bytes.NewReader(body))
	if err != nil {
		return err
	}
	req.Header.Set("Authorization", "Bearer "+a.token)
	req.Header.Set("Content-Type", "application/json")
	if method == "PATCH" {
		req.Header.Set("Content-Type", "application/strategic-merge-patch+json")
	}
	resp, err := a.client.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	body, err = io.ReadAll(resp.Body)
	switch {
	case err != nil:
		return err
	case resp.StatusCode == http.StatusNotFound:
		return fmt.Errorf("%s %s: %w", method, path, errNotFound)
	case resp.StatusCode >= 300:
		return fmt.Errorf("%s %s: %s: %s", method, path, resp.Status, body)
	case out == nil:
		return nil
	}
	return json.Unmarshal(body, out)
}
