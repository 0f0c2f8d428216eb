package web

import (
	"errors"
	"net/netip"
	"strings"
	"testing"
)

func TestOnlyThePublicInternetIsOpen(t *testing.T) {
	for _, c := range []struct{ kind, addresses string }{
		{"", "1.1.1.1 8.8.8.8 11.0.0.1 100.63.255.255 100.128.0.1 172.15.0.1 172.32.0.1 192.167.1.1 223.255.255.254 168.63.129.17"},
		{"", "2606:4700:4700::1111 2a00:1450::1 2001:4860:4860::8888"},
		{"", "::ffff:8.8.8.8 64:ff9b::8.8.8.8"},
		{"loopback", "127.0.0.1 127.255.255.254 ::1 ::ffff:127.0.0.1 ::ffff:7f00:1 64:ff9b::127.0.0.1"},
		{"unspecified", "0.0.0.0 0.1.2.3 :: ::ffff:0.0.0.0 64:ff9b::"},
		{"private", "10.0.0.1 10.255.255.255 172.16.0.1 172.31.255.255 192.168.0.1 ::ffff:10.1.2.3 64:ff9b::192.168.1.1"},
		{"carrier-grade NAT", "100.64.0.1 100.127.255.255 ::ffff:100.64.0.1"},
		{"link-local", "169.254.0.1 169.254.255.255 fe80::1 fe80::1%eth0 febf::1 64:ff9b::169.254.1.1"},
		{"cloud metadata service", "169.254.169.254 ::ffff:169.254.169.254 64:ff9b::a9fe:a9fe 169.254.170.2 100.100.100.200 168.63.129.16 192.0.0.192 fd00:ec2::254"},
		{"unique-local", "fc00::1 fd12:3456::1 fdff::1"},
		{"multicast", "224.0.0.1 239.255.255.255 ff02::1 ff0e::1"},
		{"reserved", "240.0.0.1 255.255.255.255 192.0.0.8 192.88.99.1 ::127.0.0.1 ::2 fec0::1 100::1 4000::1 2001::1 5f00::1"},
		{"local NAT64", "64:ff9b:1::10.0.0.1 64:ff9b:1::1"},
		{"tunnelled to IPv4", "2002:7f00:1:: 2002:a00:1::1"},
		{"benchmarks", "198.18.0.1 198.19.255.255"},
		{"documentation", "192.0.2.1 198.51.100.1 203.0.113.1 2001:db8::1 3fff::1"},
	} {
		for _, address := range strings.Fields(c.addresses) {
			err := Policy{}.Check(netip.MustParseAddr(address))
			var refused *RefusedError
			switch {
			case c.kind == "" && err != nil:
				t.Errorf("%s: got %v, want it open", address, err)
			case c.kind != "" && (!errors.As(err, &refused) || refused.Kind != c.kind):
				t.Errorf("%s: got %v, want it refused as %s", address, err, c.kind)
			}
		}
	}
}

func TestRangesAreOpenedByName(t *testing.T) {
	p, err := ParsePolicy(" 127.0.0.0/8, 10.1.2.3,fd00::/8 ,")
	if err != nil {
		t.Fatal(err)
	}
	for address, open := range map[string]bool{
		"127.0.0.1": true, "::ffff:127.0.0.1": true, "64:ff9b::127.0.0.1": true, "10.1.2.3": true, "fd12::1": true, "8.8.8.8": true,
		"::1": false, "10.1.2.4": false, "169.254.169.254": false,
	} {
		if err := p.Check(netip.MustParseAddr(address)); (err == nil) != open {
			t.Errorf("%s: got %v, want open: %v", address, err, open)
		}
	}
	for _, bad := range []string{"10.0.0.0/33", "localhost", "10.0.0.1-10.0.0.9", "fe80::1%eth0", "::ffff:10.0.0.0/104", "10.0.0.0/8;1.1.1.1"} {
		if p, err := ParsePolicy(bad); err == nil {
			t.Errorf("%q: got %v, want an error", bad, p)
		}
	}
}
