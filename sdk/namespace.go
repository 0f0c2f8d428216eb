package pawl

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"regexp"
	"strings"
	"time"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// A server of version 0.5.0 or earlier ignores the namespace header, and would write to the default namespace.
// A client with another namespace therefore sends no scoped request until its cluster has listed featureNamespaces.

const (
	namespaceHeader  = "Pawl-Namespace"
	defaultNamespace = "default"

	// namespaceAwareHeader marks a request without a namespace. It distinguishes this SDK from one that ignores PAWL_NAMESPACE.
	namespaceAwareHeader = "Pawl-Namespace-Aware"

	// namespaceLookupTimeout limits how long an unavailable cluster can delay the first log line of a worker.
	namespaceLookupTimeout = time.Second
	procedurePrefix        = "/pawl.api.v1."
	// quotaField is the Error.Field of a start that the quota of the namespace has refused.
	quotaField = "max_open"
)

var (
	namespacePattern = regexp.MustCompile(`^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$`)
	advisedCommand   = regexp.MustCompile("`pawl (execution|entity) [^`]*`")
)

// WithNamespace selects the namespace of all calls and workers of the client. The default is PAWL_NAMESPACE.
// With an empty name, the cluster uses the namespace of the caller's account, or else "default".
//
// Dial rejects an invalid name, but does not check that the namespace exists. Calls fail with ErrNoNamespace
// if it does not, and with errors.ErrUnsupported if the cluster is too old for namespaces.
func WithNamespace(name string) Option { return func(o *options) { o.namespace = &name } }

// Namespace returns the name that WithNamespace or PAWL_NAMESPACE has selected, or "".
func (c *Client) Namespace() string { return c.namespace }

// ReportedNamespace returns the namespace in which the cluster has served the client's calls. The caller's account may have
// selected it. It is "" before the first such call, and if nothing selects a namespace on a cluster that has only one.
func (c *Client) ReportedNamespace() string {
	if name := c.router.reported.Load(); name != nil {
		return *name
	}
	return ""
}

// effectiveNamespace returns the namespace of the client's calls, for a log line. If the client's account selects the
// namespace, it asks the cluster, and returns "(unknown)" if the cluster does not respond.
func (c *Client) effectiveNamespace(ctx context.Context) string {
	hasAccount := c.credentials.options.token != nil || c.credentials.options.certFile != ""
	if c.namespace == "" && hasAccount && c.ReportedNamespace() == "" {
		ctx, cancel := context.WithTimeout(ctx, namespaceLookupTimeout)
		defer cancel()
		if _, err := c.functions.Features(ctx, &apiv1.ListFeaturesRequest{}); err != nil {
			return "(unknown)" // The worker's next call reports the error.
		}
	}
	return cmp.Or(c.namespace, c.ReportedNamespace(), defaultNamespace)
}

// selectedNamespace returns the name from the option or the environment, or "".
func (o *options) selectedNamespace() (string, error) {
	source, name := "PAWL_NAMESPACE", os.Getenv("PAWL_NAMESPACE")
	if o.namespace != nil {
		source, name = "namespace", *o.namespace
	}
	if name != "" && !namespacePattern.MatchString(name) {
		return "", fmt.Errorf("%s: found %q, want 1 to 63 lower-case letters, digits or hyphens, with no hyphen at the start or end", source, name)
	}
	return name, nil
}

// needsConfirmation reports whether a request for the path must wait until the cluster has confirmed the namespace.
func (r *router) needsConfirmation(path string) bool {
	return r.isScoped(path) && !r.nodes.supportsNamespaces()
}

// isScoped reports whether an older server would run a request for the path in the wrong namespace.
func (r *router) isScoped(path string) bool {
	return isCustomNamespace(r.namespace) && path != procedurePrefix+"FunctionService/Features" && !isGlobal(path)
}

// isCustomNamespace reports whether a selected name, which may be empty, is a namespace that older servers lack.
func isCustomNamespace(name string) bool { return name != "" && name != defaultNamespace }

// isGlobal reports whether an operation concerns the whole cluster, and so ignores the namespace.
func isGlobal(procedure string) bool {
	name := strings.TrimPrefix(procedure, procedurePrefix)
	switch name {
	case "ClusterService/Activity":
		return false
	case "RetentionService/Erase", "RetentionService/SetMemory", "AuditService/SetSink", "AuditService/Status",
		"AccessService/GetLoginOptions", "AccessService/Logout", "AccessService/Report", "AccessService/SetMode",
		"AccessService/PutRole", "AccessService/DeleteRole":
		return true
	}
	service, _, _ := strings.Cut(name, "/")
	return service == "ClusterService" || service == "NamespaceService" || service == "ProviderService"
}

// confirmNamespace returns an error if the cluster would ignore the namespace of a request for the path.
// The error is definite, because that request has not been sent.
func (c *Client) confirmNamespace(ctx context.Context, path string) *Error {
	for c.router.needsConfirmation(path) {
		asked := c.nodes.generation()
		err := c.awaitFeature(ctx, featureNamespaces)
		if errors.Is(err, errors.ErrUnsupported) {
			return namespacesUnsupported(c.Namespace(), err)
		}
		if err != nil {
			return fault(err)
		}
		asked.confirmNamespaces()
	}
	return nil
}

func namespacesUnsupported(name string, cause error) *Error {
	return &Error{Code: codeNamespacesUnsupported, Definite: true, cause: cause,
		Message: fmt.Sprintf("the cluster does not support namespaces; namespace %q needs Pawl 0.6.0 or later on every server", name)}
}

// confirmNamespaces records that the cluster of g supports namespaces, unless another cluster has replaced it.
func (g generation) confirmNamespaces() {
	g.nodes.mu.Lock()
	defer g.nodes.mu.Unlock()
	if g.restarts == g.nodes.restarts {
		g.nodes.namespaces = true
	}
}

func (ns *nodes) supportsNamespaces() bool {
	ns.mu.Lock()
	defer ns.mu.Unlock()
	return ns.namespaces
}

// withNamespaceFlag adds --namespace to the commands that a message recommends.
func (c *Client) withNamespaceFlag(message string) string {
	if !isCustomNamespace(c.Namespace()) {
		return message
	}
	return advisedCommand.ReplaceAllStringFunc(message, func(quoted string) string {
		if strings.Contains(quoted, "--namespace") {
			return quoted
		}
		return strings.TrimSuffix(quoted, "`") + " --namespace " + c.Namespace() + "`"
	})
}

// isNamespaceError reports whether the client's namespace cannot be used. A retry does not help.
func isNamespaceError(err error) bool {
	e, ok := errors.AsType[*Error](err)
	return ok && (e.Code == codeNoNamespace || e.Code == codeNamespacesUnsupported)
}
