package testbed

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"sync"
)

// The addresses are from the range for documentation, and exist only inside the namespaces.
var (
	subnet = netip.MustParsePrefix("192.0.2.0/24")
	// BridgeAddress is the address of the test process on the containers' network.
	BridgeAddress = subnet.Addr().Next()
)

// hostsSize is the fixed size of the hosts file. The file is rewritten in place, because it is bind-mounted,
// and is never truncated, because a reader would cache the empty file.
const hostsSize = 16 << 10

// resolverFiles are the files of /etc that make the hosts file the only source of names.
var resolverFiles = map[string]string{"hosts": "", "nsswitch.conf": "hosts: files\n", "resolv.conf": ""}

// Network is a bridge with a hosts file. It is safe for concurrent use.
type Network struct {
	etc string // the directory of resolverFiles

	mu      sync.Mutex
	last    netip.Addr
	used    map[netip.Addr]bool
	created int
	hosts   []byte
}

// Sandbox is a network namespace with one address, like that of a pod.
type Sandbox struct {
	Address netip.Addr

	name    string
	network *Network
}

func newNetwork(dir string) (*Network, error) {
	n := &Network{etc: filepath.Join(dir, "etc"), last: BridgeAddress, used: map[netip.Addr]bool{}}
	if err := os.Mkdir(n.etc, 0o755); err != nil {
		return nil, err
	}
	var commands [][]string
	for name, content := range resolverFiles {
		path := filepath.Join(n.etc, name)
		if err := os.WriteFile(path, []byte(content), 0o644); err != nil {
			return nil, err
		}
		if _, err := os.Stat("/etc/" + name); err == nil {
			commands = append(commands, []string{"mount", "--bind", path, "/etc/" + name})
		}
	}
	commands = append(commands,
		[]string{"mount", "-t", "tmpfs", "tmpfs", "/run"}, // for the names of network namespaces
		[]string{"ip", "link", "set", "lo", "up"},
		[]string{"ip", "link", "add", "bridge0", "address", hardwareAddress(BridgeAddress), "up", "type", "bridge"},
		[]string{"ip", "address", "add", netip.PrefixFrom(BridgeAddress, subnet.Bits()).String(), "dev", "bridge0"})
	return n, errors.Join(runAll(commands), n.SetHosts(nil))
}

// SetHosts replaces all names. Go programs see the change within five seconds.
func (n *Network) SetHosts(names map[string][]string) error {
	text := []byte("127.0.0.1 localhost\n")
	for _, name := range slices.Sorted(maps.Keys(names)) {
		for _, address := range slices.Sorted(slices.Values(names[name])) {
			text = fmt.Appendf(text, "%s %s\n", address, name)
		}
	}
	if len(text) > hostsSize {
		return fmt.Errorf("the hosts file needs %d bytes, and the limit is %d", len(text), hostsSize)
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if bytes.Equal(text, n.hosts) {
		return nil
	}
	n.hosts = text
	f, err := os.OpenFile(filepath.Join(n.etc, "hosts"), os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	_, err = f.Write(slices.Concat(text, bytes.Repeat([]byte("\n"), hostsSize-len(text))))
	return errors.Join(err, f.Close())
}

// NewSandbox creates a sandbox. It uses the given address, which must be free. For the zero address, it
// uses one that no sandbox has had.
func (n *Network) NewSandbox(address netip.Addr) (*Sandbox, error) {
	s, err := n.reserve(address)
	if err != nil {
		return nil, err
	}
	return s, runAll([][]string{
		{"ip", "netns", "add", s.name},
		{"ip", "link", "add", s.name, "master", "bridge0", "up", "type", "veth", "peer", "name", "eth0", "address", hardwareAddress(s.Address), "netns", s.name},
		{"ip", "-n", s.name, "address", "add", netip.PrefixFrom(s.Address, subnet.Bits()).String(), "dev", "eth0"},
		{"ip", "-n", s.name, "link", "set", "eth0", "up"},
		{"ip", "-n", s.name, "link", "set", "lo", "up"},
	})
}

func (n *Network) reserve(address netip.Addr) (*Sandbox, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if !address.IsValid() {
		n.last = n.last.Next()
		address = n.last
	}
	if n.used[address] || !subnet.Contains(address.Next()) {
		return nil, fmt.Errorf("the address %s is not available", address)
	}
	n.used[address] = true
	n.created++
	return &Sandbox{Address: address, name: fmt.Sprint("sandbox", n.created), network: n}, nil
}

// Close deletes the sandbox, and frees its address.
func (s *Sandbox) Close() error {
	err := runAll([][]string{{"ip", "link", "delete", s.name}, {"ip", "netns", "delete", s.name}})
	s.network.mu.Lock()
	defer s.network.mu.Unlock()
	delete(s.network.used, s.Address)
	return err
}

// hardwareAddress depends only on the IP address, so that ARP caches stay valid when an address is reused.
func hardwareAddress(a netip.Addr) string { return fmt.Sprintf("02:00:00:00:00:%02x", a.As4()[3]) }

func runAll(commands [][]string) error {
	for _, c := range commands {
		if _, err := Run(c[0], c[1:]...); err != nil {
			return err
		}
	}
	return nil
}
