// Package web makes the HTTP clients with which the server calls what definitions name.
//
// A definition is written by people who may not see all that the server can reach. So a
// client of this package refuses every address that is no host of the public internet,
// unless its Policy opens it. The address judged is the one that is dialled, after the
// name was resolved, and so it is on each redirect. Redirects carry nothing that the
// caller sent to another origin.
//
// The clients honour HTTP_PROXY, HTTPS_PROXY and NO_PROXY. They check the target of a proxied request
// before they send it, but only the proxy knows the address that it finally connects to.
package web

import (
	"fmt"
	"net"
	"net/netip"
	"strings"
)

// Policy says which addresses may be called. The zero value allows the public internet
// and nothing else.
type Policy struct {
	// Allowed are ranges that are open besides.
	Allowed []netip.Prefix

	resolver *net.Resolver // nil for the default resolver
	// namespace and given are set by ForNamespace.
	namespace string
	given     func(netip.Addr) bool
}

// ForNamespace returns a policy in which an allowed range is open only for the addresses that given accepts.
func (p Policy) ForNamespace(name string, given func(netip.Addr) bool) Policy {
	p.namespace, p.given = name, given
	return p
}

// ParsePolicy reads a comma list of ranges such as 10.0.0.0/8 and single addresses.
func ParsePolicy(list string) (Policy, error) {
	var p Policy
	for item := range strings.SplitSeq(list, ",") {
		if item = strings.TrimSpace(item); item == "" {
			continue
		}
		prefix, err := netip.ParsePrefix(item)
		if err != nil {
			a, single := netip.ParseAddr(item)
			if single != nil || a.Zone() != "" {
				return Policy{}, fmt.Errorf("%q is neither an IP address nor a CIDR range such as 10.0.0.0/8", item)
			}
			prefix = netip.PrefixFrom(a, a.BitLen())
		}
		if prefix.Addr().Is4In6() {
			return Policy{}, fmt.Errorf("%q is an IPv4 range in IPv6 form: write it as IPv4", item)
		}
		p.Allowed = append(p.Allowed, prefix)
	}
	return p, nil
}

// RefusedError says that an address may not be called.
type RefusedError struct {
	Address netip.Addr
	Kind    string // what the address is, such as loopback
	// Namespace is set if the policy is that of a namespace other than the default one.
	Namespace string
}

// Error tells how the address can be opened.
func (e *RefusedError) Error() string {
	if e.Namespace != "" {
		return fmt.Sprintf("address %s is not allowed (%s): to allow it, add it to the allow_addresses setting of the nodes, and to `pawl namespace update %s --allow-addresses`",
			e.Address, e.Kind, e.Namespace)
	}
	return fmt.Sprintf("address %s is not allowed (%s): to allow it, add it to the allow_addresses setting of the nodes", e.Address, e.Kind)
}

// Check gives a *RefusedError when a may not be called.
func (p Policy) Check(a netip.Addr) error {
	target := a.WithZone("").Unmap()
	if translated.Contains(target) { // a gateway goes on to the IPv4 address at its end
		b := target.As16()
		target = netip.AddrFrom4([4]byte(b[12:]))
	}
	for _, open := range p.Allowed {
		if open.Contains(target) && (p.given == nil || p.given(target)) {
			return nil
		}
	}
	for _, r := range closed {
		if r.prefix.Contains(target) {
			return &RefusedError{Address: a, Kind: r.kind, Namespace: p.namespace}
		}
	}
	if !target.Is4() && !global.Contains(target) {
		return &RefusedError{Address: a, Kind: "reserved", Namespace: p.namespace}
	}
	return nil
}

var (
	// translated is where NAT64 shows IPv4 addresses to hosts that have IPv6 only.
	translated = netip.MustParsePrefix("64:ff9b::/96")
	// global is all that IPv6 has given out for hosts of the internet.
	global = netip.MustParsePrefix("2000::/3")
)

// closed are the ranges that the registries of the IANA do not call globally reachable,
// and where clouds serve the metadata of their machines.
var closed = []struct {
	prefix netip.Prefix
	kind   string
}{
	{netip.MustParsePrefix("169.254.169.254/32"), "cloud metadata service"},
	{netip.MustParsePrefix("169.254.170.0/24"), "cloud metadata service"},
	{netip.MustParsePrefix("100.100.100.200/32"), "cloud metadata service"},
	{netip.MustParsePrefix("168.63.129.16/32"), "cloud metadata service"},
	{netip.MustParsePrefix("192.0.0.192/32"), "cloud metadata service"},
	{netip.MustParsePrefix("fd00:ec2::254/128"), "cloud metadata service"},
	{netip.MustParsePrefix("fd20:ce::254/128"), "cloud metadata service"},
	{netip.MustParsePrefix("0.0.0.0/8"), "unspecified"},
	{netip.MustParsePrefix("10.0.0.0/8"), "private"},
	{netip.MustParsePrefix("100.64.0.0/10"), "carrier-grade NAT"},
	{netip.MustParsePrefix("127.0.0.0/8"), "loopback"},
	{netip.MustParsePrefix("169.254.0.0/16"), "link-local"},
	{netip.MustParsePrefix("172.16.0.0/12"), "private"},
	{netip.MustParsePrefix("192.0.0.0/24"), "reserved"},
	{netip.MustParsePrefix("192.0.2.0/24"), "documentation"},
	{netip.MustParsePrefix("192.88.99.0/24"), "reserved"},
	{netip.MustParsePrefix("192.168.0.0/16"), "private"},
	{netip.MustParsePrefix("198.18.0.0/15"), "benchmarks"},
	{netip.MustParsePrefix("198.51.100.0/24"), "documentation"},
	{netip.MustParsePrefix("203.0.113.0/24"), "documentation"},
	{netip.MustParsePrefix("224.0.0.0/4"), "multicast"},
	{netip.MustParsePrefix("240.0.0.0/4"), "reserved"},
	{netip.MustParsePrefix("::/128"), "unspecified"},
	{netip.MustParsePrefix("::1/128"), "loopback"},
	{netip.MustParsePrefix("64:ff9b:1::/48"), "local NAT64"},
	{netip.MustParsePrefix("2001::/23"), "reserved"}, // Teredo among them
	{netip.MustParsePrefix("2001:db8::/32"), "documentation"},
	{netip.MustParsePrefix("2002::/16"), "tunnelled to IPv4"},
	{netip.MustParsePrefix("3fff::/20"), "documentation"},
	{netip.MustParsePrefix("fc00::/7"), "unique-local"},
	{netip.MustParsePrefix("fe80::/10"), "link-local"},
	{netip.MustParsePrefix("ff00::/8"), "multicast"},
}
