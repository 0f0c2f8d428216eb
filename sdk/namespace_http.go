package pawl

import (
	"errors"
	"net/http"
	"slices"
	"strings"
	"sync"

	"connectrpc.com/connect"

	"github.com/pawlhq/pawl/internal/apistub"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// globalPaths are the prefixes of the HTTP endpoints that ignore the namespace.
var globalPaths = []string{
	"/auth/", "/debug/", "/dev/", "/docs/", "/livez", "/readyz", "/metrics",
	"/api/actuator/", "/api/admin/config", "/api/health", "/api/metrics", "/api/version",
}

// namespaced is the transport of NewHTTPClient if a namespace is selected. The client is not pinned to a cluster,
// so it confirms the namespace for each host.
type namespaced struct {
	authenticating
	confirmed sync.Map // from a host to the id of its cluster
}

// RoundTrip sends a request with the namespace header.
func (t *namespaced) RoundTrip(req *http.Request) (*http.Response, error) {
	req = req.Clone(req.Context())
	req.Header.Set(namespaceHeader, t.client.Namespace())
	path := req.URL.Path
	global := slices.ContainsFunc(globalPaths, func(prefix string) bool { return strings.HasPrefix(path, prefix) })
	if global || path == "/api/token" || !t.client.router.isScoped(path) {
		return t.authenticating.RoundTrip(req)
	}
	cluster, err := t.confirm(req)
	if err != nil {
		if req.Body != nil {
			_ = req.Body.Close() // A RoundTripper must close it.
		}
		return nil, err
	}
	req.Header.Set(clusterHeader, cluster) // Another cluster refuses the request.
	resp, err := t.authenticating.RoundTrip(req)
	if err != nil || resp.Header.Get(clusterHeader) != cluster {
		t.confirmed.Delete(req.URL.Host)
	}
	return resp, err
}

// confirm returns the id of the cluster at the request's host, or an error if that cluster would ignore the namespace.
func (t *namespaced) confirm(req *http.Request) (cluster string, err error) {
	if known, ok := t.confirmed.Load(req.URL.Host); ok {
		return known.(string), nil
	}
	ctx, call := connect.NewClientContext(req.Context())
	functions := apistub.NewFunctionServiceClient(&http.Client{Transport: t, CheckRedirect: refuseRedirect}, req.URL.Scheme+"://"+req.URL.Host)
	resp, err := functions.Features(ctx, &apiv1.ListFeaturesRequest{})
	if err != nil && connect.CodeOf(err) != connect.CodeUnimplemented {
		e := fault(err)
		e.Definite = true
		return "", e
	}
	if !slices.Contains(resp.GetFeatures(), featureNamespaces) {
		return "", namespacesUnsupported(t.client.Namespace(), errors.ErrUnsupported)
	}
	cluster = call.ResponseHeader().Get(clusterHeader)
	t.confirmed.Store(req.URL.Host, cluster)
	return cluster, nil
}
