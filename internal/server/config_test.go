package server

import (
	"context"
	"encoding/binary"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/builtin"
	"github.com/pawlhq/pawl/cluster/peer"
)

func file(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "node.yaml")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func lookup(m map[string]string) func(string) (string, bool) {
	return func(k string) (string, bool) { v, ok := m[k]; return v, ok }
}

func TestLaterSourcesOverrideEarlierOnes(t *testing.T) {
	c := Defaults()
	if err := c.File(file(t, "profile: wan\nexpect: 5\nlisten: 127.0.0.1:1\ngossip: false\n")); err != nil {
		t.Fatal(err)
	}
	if err := c.Environment(lookup(map[string]string{"PAWL_EXPECT": "3", "PAWL_LISTEN": "127.0.0.1:2"})); err != nil {
		t.Fatal(err)
	}
	if err := c.Set("listen", "127.0.0.1:3", "flag --listen"); err != nil {
		t.Fatal(err)
	}
	if c.Profile != "wan" || c.Gossip || c.Expect != 3 || c.Listen != "127.0.0.1:3" || c.PeerListen != "127.0.0.1:7401" {
		t.Errorf("got %+v; want file, then environment, then flags", c)
	}
	if err := c.Check(); err != nil {
		t.Error(err)
	}
}

func TestBadSettingsAreNamedWithTheirOrigin(t *testing.T) {
	for _, c := range []struct {
		name, yaml string
		env        map[string]string
		says       []string
	}{
		{"unknown key", "dta: x", nil, []string{"dta", "node.yaml", "did you mean data?"}},
		{"list for a value", "data: [a]", nil, []string{"data", "single value"}},
		{"no mapping", "- a", nil, []string{"node.yaml"}},
		{"number", "expect: many", nil, []string{"expect", `"many" is not a number`}},
		{"truth", "", map[string]string{"PAWL_GOSSIP": "maybe"}, []string{"gossip", "PAWL_GOSSIP", "true or false"}},
		{"even", "", map[string]string{"PAWL_EXPECT": "2"}, []string{"expect", "PAWL_EXPECT", "1, 3 or 5"}},
		{"profile", "expect: 1\nprofile: moon", nil, []string{"profile", "node.yaml", "lan, fast or wan"}},
		{"open to the world", "expect: 1\nlisten: 0.0.0.0:80", nil, []string{"listen", "node.yaml", "listen_without_tls"}},
		{"peers open to the world", "expect: 1\npeer_listen: ':80'", nil, []string{"peer_listen", "listen_without_tls"}},
		{"advertised without a port", "expect: 1\npeer_advertise: pawl-0", nil, []string{"peer_advertise", "node.yaml", "HOST:PORT"}},
		{"no port", "expect: 1\nlisten: localhost", nil, []string{"listen", "HOST:PORT"}},
		{"range", "expect: 1\nallow_addresses: 127.0.0.1,home", nil, []string{"allow_addresses", "node.yaml", `"home"`, "10.0.0.0/8"}},
		{"place for backups", "expect: 1\nbackup: gs://a", nil, []string{"backup", "node.yaml", "s3://BUCKET/PREFIX"}},
		{"no days", "expect: 1\nbackup: /b\nbackup_keep_days: 0", nil, []string{"backup_keep_days", "node.yaml", "1 or more"}},
		{"nothing at all", "", nil, []string{"expect", "needs either expect"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			cfg := Defaults()
			err := cfg.File(file(t, c.yaml))
			if err == nil {
				err = cfg.Environment(lookup(c.env))
			}
			if err == nil {
				err = cfg.Check()
			}
			var bad *ConfigError
			if !errors.As(err, &bad) || bad.ExitCode() != 64 {
				t.Fatalf("got %v; want a ConfigError", err)
			}
			for _, word := range c.says {
				if !strings.Contains(err.Error(), word) {
					t.Errorf("it says %q; want %q in it", err, word)
				}
			}
		})
	}
}

func TestAddressesBeyondLoopbackNeedTheFlag(t *testing.T) {
	c := Defaults()
	c.Expect, c.Listen, c.PeerListen, c.WithoutTLS = 1, "0.0.0.0:80", ":81", true
	if err := c.Check(); err != nil {
		t.Error(err)
	}
}

// town says who listens where.
type town map[string]peer.Hello

func (w town) Probe(_ context.Context, addr string) (peer.Hello, error) {
	if h, ok := w[addr]; ok {
		return h, nil
	}
	return peer.Hello{}, errors.New("nobody")
}

func TestNodeAmongStrangersStops(t *testing.T) {
	net := town{"own": {ClusterID: "a"}, "other": {ClusterID: "b"}, "fresh": {}}
	for _, c := range []struct {
		seeds  []string
		refuse bool
	}{
		{nil, false},
		{[]string{"gone"}, false},
		{[]string{"own", "gone"}, false},
		{[]string{"own", "other"}, false}, // one stale address stops nobody
		{[]string{"fresh", "gone"}, false},
		{[]string{"other", "gone"}, true},
		{[]string{"other", "other"}, true},
	} {
		err := checkNeighbours(t.Context(), net, "a", c.seeds)
		var foreign *ForeignError
		if errors.As(err, &foreign) != c.refuse {
			t.Errorf("with %v: got %v, want refused %v", c.seeds, err, c.refuse)
		}
		if c.refuse && (foreign.Own != "a" || foreign.Other != "b" || foreign.ExitCode() != 66) {
			t.Errorf("got %+v", foreign)
		}
	}
}

func TestFilesAreReadHoweverTheyWereSaved(t *testing.T) {
	key := builtin.RandomKey()
	inUTF16 := func(text string) string {
		var out []byte
		for _, r := range "\uFEFF" + text {
			out = binary.LittleEndian.AppendUint16(out, uint16(r))
		}
		return string(out)
	}
	for how, save := range map[string]func(string) string{
		"with a mark": func(text string) string { return "\uFEFF" + strings.ReplaceAll(text, "\n", "\r\n") },
		"in UTF-16":   inUTF16,
	} {
		c := Defaults()
		if err := c.File(file(t, save("profile: wan\nexpect: 5\n"))); err != nil || c.Profile != "wan" || c.Expect != 5 {
			t.Errorf("settings %s: got %v, %+v", how, err, c)
		}
		c.SecretKeyFile = file(t, save(key+"\n"))
		if keys, err := c.SecretKeys(); err != nil || keys == nil {
			t.Errorf("keys %s: %v", how, err)
		}
	}
	c := Defaults()
	if err := c.File(file(t, "expect: 1\ndata: /home/j\xF6rg\n")); err == nil || !strings.Contains(err.Error(), "node.yaml: line 2: the byte 0xF6") {
		t.Errorf("settings in Windows-1252: got %v", err)
	}
}

func TestHostNamesAreChecked(t *testing.T) {
	c := Defaults()
	c.Expect, c.AllowHosts = 1, "pawl.example.org, *.corp.example"
	if err := c.Check(); err != nil {
		t.Error(err)
	}
	c.AllowHosts = "http://pawl.example.org"
	if err := c.Check(); err == nil || !strings.Contains(err.Error(), "allow_hosts") {
		t.Errorf("got %v, want a refusal of what is no name", err)
	}
}
