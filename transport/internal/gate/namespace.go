package gate

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/access"
	"github.com/pawlhq/pawl/transport/internal/wire"
	"github.com/pawlhq/pawl/transport/mcpserver"
)

const (
	// NamespaceHeader selects a namespace in a request, and confirms it in the response.
	NamespaceHeader = "Pawl-Namespace"
	// namespaceAwareHeader marks a request of an SDK that reads PAWL_NAMESPACE, and has found it empty.
	namespaceAwareHeader = "Pawl-Namespace-Aware"
	// namespacePrefix starts a path that selects a namespace.
	namespacePrefix = "/ns/"
)

// CutNamespacePrefix removes the prefix /ns/NAME from the URL of h, which the caller must own, and notes the name.
func (r *Request) CutNamespacePrefix(h *http.Request) {
	// The OAuth metadata of a resource has the resource's path at its end.
	path, isMetadata := strings.CutPrefix(h.URL.Path, mcpserver.MetadataRoot)
	rest, ok := strings.CutPrefix(path, namespacePrefix)
	if !ok {
		return
	}
	name, rest, _ := strings.Cut(rest, "/")
	u := *h.URL
	r.prefix, u.Path = namespacePrefix+name, "/"+rest
	if segments := strings.SplitN(u.RawPath, "/", 4); len(segments) == 4 { // The prefix may have escaped letters too.
		u.RawPath = "/" + segments[3]
	}
	if isMetadata {
		u.Path, u.RawPath = mcpserver.MetadataRoot+u.Path, ""
	}
	h.URL = &u
}

// SelectedPrefix returns the prefix /ns/NAME of the request's path, or "".
func (r *Request) SelectedPrefix() string { return r.prefix }

// PathPrefix returns the prefix that selects the request's namespace in a link, or "" for the default namespace.
func (r *Request) PathPrefix() string {
	if r.namespace == fsm.DefaultNamespace {
		return r.prefix
	}
	return namespacePrefix + r.namespaceName
}

// NamespaceOf returns the namespace of a call. It is the default one for an operation on the cluster.
func NamespaceOf(ctx context.Context) fsm.Namespace {
	if req, ok := ctx.Value(requestKey{}).(*Request); ok {
		return req.namespace
	}
	return fsm.DefaultNamespace
}

// NamespaceNameOf returns the name of NamespaceOf.
func NamespaceNameOf(ctx context.Context) string {
	return cmp.Or(RequestOf(ctx).namespaceName, fsm.DefaultNamespaceName)
}

// NamespaceToSuggest returns the namespace that the commands in a response must name. It returns "" for an operation on
// the cluster, and if the default namespace is the only one.
func (g *Gate) NamespaceToSuggest(ctx context.Context) string {
	if RequestOf(ctx).Op.Reach != InNamespace || !g.hasSeveralNamespaces() {
		return ""
	}
	return NamespaceNameOf(ctx)
}

// OnOwnAuthority returns a context for the node's own work in a namespace, such as returning a lease. Its Views are not
// checked against any caller, so the node must have authorised the work by other means.
func OnOwnAuthority(ctx context.Context, n fsm.Namespace) context.Context {
	old := RequestOf(ctx)
	return &Request{Context: ctx, Op: old.Op, remoteAddr: old.remoteAddr, header: old.header, caller: anonymous, namespace: n}
}

// selectNamespace sets the namespace of a request whose caller is known.
func (g *Gate) selectNamespace(req *Request) error {
	if req.Op.Reach != InNamespace {
		return nil
	}
	name, err := selectedName(req)
	if err != nil || name == "" && !g.hasSeveralNamespaces() {
		return err
	}
	name = cmp.Or(name, fsm.DefaultNamespaceName)
	if name != fsm.DefaultNamespaceName {
		rs := g.namespaces().Named(name)
		if rs == nil { // Another node may have created it a moment ago.
			if err := g.catchUp(req); err != nil {
				return err
			}
			rs = g.namespaces().Named(name)
		}
		if rs == nil {
			return g.unknownNamespace(req, name)
		}
		req.namespace, req.namespaceName = rs.Namespace.Number, rs.Namespace.Name
	}
	req.writer.Header().Set(NamespaceHeader, name)
	return nil
}

// selectedName returns the namespace that a request or its account names, or "".
func selectedName(req *Request) (string, error) {
	names := req.header[NamespaceHeader]
	if req.prefix != "" {
		names = append([]string{req.prefix[len(namespacePrefix):]}, names...)
	}
	if len(names) == 0 {
		if own := req.caller.Subject.AccountNamespace(); own != fsm.DefaultNamespaceName {
			return own, nil
		}
		return "", nil
	}
	for _, name := range names {
		if rej := fsm.CheckNamespaceName("namespace", name); rej != nil {
			return "", rej
		}
		if name != names[0] {
			return "", wire.BadField("namespace", "the request selects both "+names[0]+" and "+name+"; send either the path prefix or the header "+NamespaceHeader)
		}
	}
	return names[0], nil
}

// unknownNamespace does not tell a caller without a credential which namespaces exist, except through a public operation.
func (g *Gate) unknownNamespace(req *Request, name string) error {
	if !req.Op.Public && req.IsAnonymous() && g.current().rules.Enforced {
		return g.refused(req, &wire.UnauthenticatedError{Cause: errNoCredential})
	}
	return &fsm.Rejection{Code: wire.CodeNoNamespace,
		Message: "namespace " + strconv.Quote(name) + " does not exist; check the name with `pawl namespace list`, or create it with `pawl namespace create " + name + "`"}
}

// checkNamespace refuses a call whose namespace has been deleted since its admission.
func (g *Gate) checkNamespace(req *Request) error {
	if req.namespace == fsm.DefaultNamespace || g.namespaces().In(req.namespace) != nil {
		return nil
	}
	return &fsm.Rejection{Code: wire.CodeNoNamespace, Message: "namespace " + strconv.Quote(req.namespaceName) + " has been deleted"}
}

// namespaces returns rules that list the namespaces, also on a node without a cluster key.
func (g *Gate) namespaces() *access.Rules {
	if g.published == nil {
		return keylessRules
	}
	rs, _, _ := g.published()
	return rs
}

func (g *Gate) hasSeveralNamespaces() bool { return len(g.namespaces().Namespaces) > 1 }

// stateOf returns the access rules for the namespace of a request. For a deleted namespace, it returns those of the
// default one, and checkNamespace refuses the call.
func (g *Gate) stateOf(req *Request) accessState {
	state := g.current()
	if req.namespace != fsm.DefaultNamespace {
		state.rules = cmp.Or(state.rules.In(req.namespace), state.rules)
	}
	return state
}

// canBeRevoked reports whether anything can end the call's right to continue.
func (g *Gate) canBeRevoked(req *Request) bool {
	return g.HasKey() || req.namespace != fsm.DefaultNamespace
}

// MaySee reports whether a caller may know of a namespace.
func (g *Gate) MaySee(ctx context.Context, n fsm.Namespace) bool {
	rs := g.current().rules.In(n)
	return g.Allows(ctx, access.ClusterRead, "") || rs != nil && rs.HasAnyPermission(CallerOf(ctx))
}

// namespaceHint names the namespaces that a caller may have meant when the default namespace refuses its call, or returns "".
func (g *Gate) namespaceHint(req *Request, denied *access.DeniedError) string {
	if req.Op.Reach != InNamespace || req.namespace != fsm.DefaultNamespace || denied.Permission.IsOfCluster() ||
		req.caller.Subject.AccountNamespace() != fsm.DefaultNamespaceName { // The error already names the account's namespace.
		return ""
	}
	all := g.namespaces().EachNamespace()
	hasNoRole := !all[0].HasAnyPermission(req.caller)
	var names []string
	for _, rs := range all[1:] {
		if isBound(rs, req.caller, denied.Permission, denied.Name) || hasNoRole && rs.HasAnyPermission(req.caller) {
			names = append(names, rs.Namespace.Name)
		}
	}
	if len(names) == 0 {
		return ""
	}
	return "this call used the namespace default, but the caller has a role in " + strings.Join(names, ", ") +
		"; select a namespace with --namespace, PAWL_NAMESPACE or the path prefix " + namespacePrefix + names[0]
}

// isNamespaceUnaware reports whether a request selects no namespace, and may come from an SDK that ignores PAWL_NAMESPACE.
// The SDKs of 0.6.0 read that variable, but send no namespaceAwareHeader. Only the Python SDK reveals its version.
func (r *Request) isNamespaceUnaware() bool {
	return r.prefix == "" && len(r.header[NamespaceHeader]) == 0 && len(r.header[namespaceAwareHeader]) == 0 &&
		!strings.HasPrefix(r.userAgent, "pawl-python/0.6.")
}

// ReachesSeveralNamespaces reports whether a caller may use more than one namespace.
func (g *Gate) ReachesSeveralNamespaces(c *access.Caller) bool {
	if c.Subject.AccountNamespace() != fsm.DefaultNamespaceName { // The account selects its namespace.
		return false
	}
	all := g.namespaces().EachNamespace()
	return len(slices.DeleteFunc(all, func(rs *access.Rules) bool { return rs.Enforced && !rs.HasAnyPermission(c) })) > 1
}
