package transport

import (
	"crypto/tls"
	"net"
	"net/http"
	"net/netip"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/transport/internal/wire"
	"github.com/pawlhq/pawl/transport/tlsport"
)

// TLS configures TLS on the client port. The zero value serves only plain text.
type TLS struct {
	// Config provides the certificates; nil disables TLS.
	Config *tls.Config
	// AllowPlainText serves every plain-text request. Otherwise plain text is limited to clients on
	// loopback and to the health probes.
	AllowPlainText bool
}

// errTLSRequired does not repeat the request's host, which the client chooses.
var errTLSRequired = &fsm.Rejection{Code: wire.CodeTLSRequired,
	Message: "this node requires TLS; use an https:// address, and set PAWL_CA_FILE to the cluster's ca.pem if it uses the built-in CA"}

// listen makes a listener accept TLS as well as plain text.
func (t TLS) listen(ln net.Listener) net.Listener {
	if t.Config == nil {
		return ln
	}
	return tlsport.Listen(ln, t.Config)
}

// requireTLS refuses the plain-text requests that Deps.TLS does not allow.
func (s *Server) requireTLS(next http.Handler) http.Handler {
	if s.tls.Config == nil || s.tls.AllowPlainText {
		return next
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.TLS == nil && !isProbe(r) && !fromLoopback(r) {
			s.node.Refuse(w, r, errTLSRequired)
			return
		}
		next.ServeHTTP(w, r)
	})
}

// isProbe reports whether a request is a health probe. The verbose form may need a token, so it is none.
func isProbe(r *http.Request) bool {
	return (r.URL.Path == "/livez" || r.URL.Path == "/readyz") && !r.URL.Query().Has("verbose")
}

func fromLoopback(r *http.Request) bool {
	client, err := netip.ParseAddrPort(r.RemoteAddr)
	return err == nil && client.Addr().IsLoopback()
}
