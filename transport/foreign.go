package transport

import (
	"cmp"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"os"
	"strconv"
	"strings"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/transport/internal/gate"
	"github.com/pawlhq/pawl/transport/internal/wire"
)

// Hosts are the names that a server answers to, besides addresses and those of the machine
// that it runs on. A page may have any name that its owner points to a loopback address, and
// is then the same site as the server there. The zero value has no names.
type Hosts struct {
	names []string // in lower case; "*.x" is what is below x, "*" any
	// everywhere says that other names are refused on all addresses, not on loopback only.
	everywhere bool
}

// ParseHosts reads names that people use on purpose, separated by commas. Own are addresses
// that the server itself tells its clients.
func ParseHosts(list string, own ...string) (Hosts, error) {
	var h Hosts
	for name := range strings.SplitSeq(list, ",") {
		if name = strings.ToLower(strings.TrimSpace(name)); name == "" {
			continue
		}
		if bare := strings.TrimPrefix(name, "*."); bare != "*" && strings.ContainsAny(bare, "*:/ @[]") {
			return h, fmt.Errorf("%q is not a host name without a port, such as pawl.example.org or *.example.org", name)
		}
		h.names, h.everywhere = append(h.names, strings.TrimSuffix(name, ".")), true
	}
	for _, address := range own {
		h.names = append(h.names, hostName(address))
	}
	if name, err := os.Hostname(); err == nil {
		h.names = append(h.names, strings.ToLower(name))
	}
	return h, nil
}

// hostName gives the host of an address, in one spelling.
func hostName(address string) string {
	if host, _, err := net.SplitHostPort(address); err == nil {
		address = host
	}
	return strings.TrimSuffix(strings.ToLower(strings.Trim(address, "[]")), ".")
}

// check refuses a request to a name that somebody else may have pointed to this machine.
func (h *Hosts) check(r *http.Request) error {
	return cmp.Or(h.checkName(r, r.Host), h.checkName(r, consoleHost(r)))
}

// consoleHeader marks the requests of the console. A browser sends a custom header to another origin
// only after a CORS preflight, which this server never approves.
const consoleHeader = "Pawl-Console"

// consoleHost returns the host that the browser connected to for a request of the console, or "" for
// other requests. It differs from r.Host behind a proxy that replaces the Host header, as nginx does.
func consoleHost(r *http.Request) string {
	if r.Header.Get(consoleHeader) == "" || r.Header.Get("Sec-Fetch-Site") != "" {
		return ""
	}
	u, err := url.Parse(r.Header.Get("Origin"))
	if err != nil {
		return ""
	}
	return u.Host
}

func (h *Hosts) checkName(r *http.Request, host string) error {
	if name := hostName(host); (h.everywhere || onLoopback(r)) && !h.has(name) {
		return &fsm.Rejection{Code: wire.CodeForeign, Message: "the host name " + strconv.Quote(name) + " is not allowed (DNS rebinding protection); " +
			"to allow it, start the server with --allow-hosts " + name}
	}
	return nil
}

func (h *Hosts) has(name string) bool {
	if name == "" || isAddress(name) || ofThisMachine(name) {
		return true
	}
	for _, known := range h.names {
		below, wild := strings.CutPrefix(known, "*")
		if name == known || wild && strings.HasSuffix(name, below) {
			return true
		}
	}
	return false
}

// isAddress also knows the old spellings, such as 127.1: a name that ends in a number is an
// address to every client.
func isAddress(name string) bool {
	if _, err := netip.ParseAddr(name); err == nil {
		return true
	}
	_, err := strconv.ParseUint(name[strings.LastIndexByte(name, '.')+1:], 0, 64)
	return err == nil
}

// ofThisMachine knows names that no public name server answers for: those of loopback, and
// host.docker.internal and its like, by which containers reach the machine they run on.
func ofThisMachine(name string) bool {
	return name == "localhost" || strings.HasSuffix(name, ".localhost") || name == "localhost.localdomain" ||
		strings.HasPrefix(name, "host.") && strings.HasSuffix(name, ".internal") && strings.Count(name, ".") == 2
}

func onLoopback(r *http.Request) bool {
	at, _ := r.Context().Value(http.LocalAddrContextKey).(*net.TCPAddr)
	return at != nil && at.IP.IsLoopback()
}

// checkPage refuses a change that a web page of another site asks for. Browsers say so in
// Sec-Fetch-Site or Origin; old ones, and all of them of an image or a link on some addresses,
// say neither, and are known by what no other program sends.
func checkPage(r *http.Request) error {
	site, origin, referer, agent := r.Header.Get("Sec-Fetch-Site"), r.Header.Get("Origin"), r.Header.Get("Referer"), r.Header.Get("User-Agent")
	sign := ""
	switch {
	case site == "same-origin", site == "none": // none: somebody typed the address
	case site != "":
		sign = "Sec-Fetch-Site: " + site
	case origin != "":
		if !isSite(origin, r.Host) && consoleHost(r) == "" {
			sign = "Origin: " + origin
		}
	case referer != "":
		if !isSite(referer, r.Host) {
			sign = "Referer: " + referer
		}
	case strings.HasPrefix(agent, "Mozilla/") && !strings.Contains(agent, "PowerShell/"):
		sign = "the User-Agent of a browser, and neither Sec-Fetch-Site nor Origin"
	}
	if sign == "" {
		return nil
	}
	return &fsm.Rejection{Code: wire.CodeForeign, Message: "cross-site requests are not allowed; the request has " + sign}
}

// isSite reports whether the address of a page is on a host.
func isSite(page, host string) bool {
	u, err := url.Parse(page)
	return err == nil && u.Host != "" && strings.EqualFold(u.Host, host)
}

// guard keeps out what web pages of others ask for. Webhooks are for others: their secrets
// say who may deliver, whatever name a tunnel gives the server.
func (s *Server) guard(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if gate.IsDelivery(r.URL.Path) {
			next.ServeHTTP(w, r)
			return
		}
		err := s.hosts.check(r)
		if err == nil && r.Method != http.MethodGet && r.Method != http.MethodHead && r.Method != http.MethodOptions {
			err = checkPage(r) // of GETs, those that change something are marked in the table of routes
		}
		if err != nil {
			s.refuseAndDrain(w, r, err)
			return
		}
		next.ServeHTTP(w, r)
	})
}
