package server

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"os"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/pawlhq/pawl/builtin/web"
	"github.com/pawlhq/pawl/internal/charset"
	"github.com/pawlhq/pawl/internal/editdistance"
	"github.com/pawlhq/pawl/internal/keyring"
	"github.com/pawlhq/pawl/internal/tracing"
	"github.com/pawlhq/pawl/transport"
	"github.com/pawlhq/pawl/transport/document"
)

// Config is what a person may choose about a node. The precedence is: defaults, file,
// environment, flags. Every field has one name in all of them.
type Config struct {
	// Data is the node's folder. Empty keeps everything in memory.
	Data string `yaml:"data"`
	// Listen is where clients and workers connect.
	Listen string `yaml:"listen"`
	// Advertise is the address that clients are sent to; Listen when empty.
	Advertise string `yaml:"advertise"`
	// PeerListen is where other nodes connect.
	PeerListen string `yaml:"peer_listen"`
	// PeerAdvertise is the address that other nodes are told; PeerListen when empty.
	PeerAdvertise string `yaml:"peer_advertise"`
	// Gossip finds peers by packets on the UDP port of PeerListen. Off when false.
	Gossip bool `yaml:"gossip"`
	// Join lists peer addresses to try, comma separated.
	Join string `yaml:"join"`
	// Expect is how many nodes found the cluster together: 1, 3 or 5. It means nothing
	// once the node belongs to one.
	Expect int `yaml:"expect"`
	// AutoJoin lets an empty node join with the cluster key instead of a token.
	AutoJoin bool `yaml:"auto_join"`
	// Token is the older name of JoinToken.
	Token string `yaml:"token"`
	// JoinToken lets a new node join the cluster of Join. `pawl cluster token` creates one.
	JoinToken string `yaml:"join_token"`
	// Replaces is the node whose place a new one takes, by its id or an address.
	Replaces string `yaml:"replaces"`
	// Standby lets a new node have no vote.
	Standby bool `yaml:"standby"`
	// TakeOver is how long a voter has to be out of contact before a standby takes its place
	// by itself, such as 10m; never when empty.
	TakeOver string `yaml:"take_over"`
	// Profile is lan, fast or wan: how soon a silent leader is noticed.
	Profile string `yaml:"profile"`
	// KeyDirectory is the directory that "pawl init" creates, with the cluster key and the certificate authority.
	KeyDirectory string `yaml:"keys"`
	// ClusterKey holds the cluster keys, comma separated, instead of the file in KeyDirectory. It has no
	// flag, because other users of the machine can read command lines.
	ClusterKey string `yaml:"cluster_key"`
	// ClusterKeyCommand is a shell command that prints the cluster keys, instead of the file in KeyDirectory.
	ClusterKeyCommand string `yaml:"cluster_key_command"`
	// SecretKeyFile names a file with the keys that seal and open secrets, 32 bytes of
	// base64 each: the first seals, all open. All nodes have the same.
	SecretKeyFile string `yaml:"secret_key_file"`
	// SecretKey holds such keys itself, comma separated. It has no flag, as everybody on
	// the machine can read those.
	SecretKey string `yaml:"secret_key"`
	// DebugListen is a loopback address for profiles; off when empty.
	DebugListen string `yaml:"debug_listen"`
	// MetricsListen is an address that serves only /metrics, without TLS or credentials; off when empty.
	MetricsListen string `yaml:"metrics_listen"`
	// RequestRateLimit, StartRateLimit and AuthFailureLimit are the fields of transport.RateLimits.
	RequestRateLimit int `yaml:"request_rate_limit"`
	StartRateLimit   int `yaml:"start_rate_limit"`
	AuthFailureLimit int `yaml:"auth_failure_limit"`
	// MaxConnections limits the connections of the client port. 0 derives the limit from the descriptor limit.
	MaxConnections int `yaml:"max_connections"`
	// LogLevel is debug, info, warn or error.
	LogLevel string `yaml:"log_level"`
	// LogFormat is text or json.
	LogFormat string `yaml:"log_format"`
	// Drain is how long the node keeps serving after a shutdown request while it reports that it is not ready.
	Drain string `yaml:"drain"`
	// TLSCertFile and TLSKeyFile hold a certificate chain and its key, which take precedence over the built-in CA.
	TLSCertFile string `yaml:"tls_cert_file"`
	TLSKeyFile  string `yaml:"tls_key_file"`
	// TLSClientCAFile holds the CAs whose client certificates the node accepts.
	TLSClientCAFile string `yaml:"tls_client_ca_file"`
	// TLSMinVersion is the lowest TLS version of the client port: 1.2 or 1.3.
	TLSMinVersion string `yaml:"tls_min_version"`
	// WithoutTLS serves plain text on non-loopback addresses, and allows such addresses without keys.
	WithoutTLS bool `yaml:"listen_without_tls"`
	// AllowAddresses lists ranges of addresses that tasks may call besides the public
	// internet, comma separated.
	AllowAddresses string `yaml:"allow_addresses"`
	// AllowHosts lists names that clients may call the node by besides localhost and
	// addresses, comma separated; *.x is what is below x.
	AllowHosts string `yaml:"allow_hosts"`
	// PublicURL is the address at which outside systems reach the cluster. Callback URLs start with it.
	PublicURL string `yaml:"public_url"`
	// Backup is the place that backups are kept in: a folder, or s3://BUCKET/PREFIX. None when
	// empty.
	Backup string `yaml:"backup"`
	// BackupKeepDays is how far back a restore from there can go.
	BackupKeepDays int `yaml:"backup_keep_days"`
	// BackupRecipient lists age public keys, comma separated, that can decrypt backups besides the cluster key.
	BackupRecipient string `yaml:"backup_recipient"`
	// TraceURL is the link to a trace in the tracing backend, with {trace_id} for its id. Empty means no link.
	TraceURL string `yaml:"trace_url"`

	// TracingEnvironment sets these fields.
	tracing      tracing.Config
	tracingError error

	// origins says where settings that are no defaults came from.
	origins map[string]string
}

// Loopback is AllowAddresses for a node that serves its own machine only.
const Loopback = "127.0.0.0/8,::1"

// Defaults is the configuration of a node that is told nothing.
func Defaults() Config {
	return Config{
		Listen: "127.0.0.1:8080", PeerListen: "127.0.0.1:7401", Gossip: true, Profile: "lan", LogLevel: "info", LogFormat: "text", Drain: "0s",
		BackupKeepDays: 7, AuthFailureLimit: defaultAuthFailureLimit, TLSMinVersion: "1.2",
	}
}

// ConfigError says which setting is wrong and where it came from.
type ConfigError struct {
	Setting string
	Origin  string // file, environment, flag or default
	Problem string
}

// Error names the setting.
func (e *ConfigError) Error() string {
	return fmt.Sprintf("configuration: %s (from %s): %s", e.Setting, e.Origin, e.Problem)
}

// ExitCode is that of a bad configuration.
func (e *ConfigError) ExitCode() int { return 64 }

// setting is one field of Config.
type setting struct {
	name  string
	value reflect.Value
}

func settings(c *Config) []setting {
	v := reflect.ValueOf(c).Elem()
	var out []setting
	for i := range v.NumField() {
		if name := v.Type().Field(i).Tag.Get("yaml"); name != "" {
			out = append(out, setting{name: name, value: v.Field(i)})
		}
	}
	return out
}

// Names lists the settings in the order of Config.
func Names() []string {
	var out []string
	for _, s := range settings(new(Config)) {
		out = append(out, s.name)
	}
	return out
}

// choices are what settings may be that may be a few things only.
var choices = map[string][]string{
	"profile": {"lan", "fast", "wan"}, "expect": {"1", "3", "5"}, "log_level": {"debug", "info", "warn", "error"},
	"log_format": {"text", "json"}, "tls_min_version": {"1.2", "1.3"},
}

// Values says what a setting may be, empty when any text is right that names what is there.
func Values(name string) string {
	if list := choices[name]; list != nil {
		last := len(list) - 1
		return strings.Join(list[:last], ", ") + " or " + list[last]
	}
	for _, s := range settings(new(Config)) {
		if s.name == name && s.value.Kind() == reflect.Bool {
			return "true or false"
		}
	}
	if strings.HasSuffix(name, "listen") || strings.HasSuffix(name, "advertise") {
		return "HOST:PORT"
	}
	return ""
}

// File reads a YAML file over c. A key that is no setting is refused with the nearest
// name.
func (c *Config) File(path string) error {
	src, err := readText(path)
	if err != nil {
		return &ConfigError{Setting: "config", Origin: "flag", Problem: err.Error()}
	}
	var keys map[string]yaml.Node
	if err := yaml.NewDecoder(bytes.NewReader(src)).Decode(&keys); err != nil && !errors.Is(err, io.EOF) {
		return &ConfigError{Setting: "config", Origin: "file " + path, Problem: document.ExplainWhitespace(src, err).Error()}
	}
	for _, key := range slices.Sorted(maps.Keys(keys)) {
		node := keys[key]
		if node.Kind != yaml.ScalarNode {
			return &ConfigError{Setting: key, Origin: "file " + path, Problem: "must be a single value"}
		}
		if err := c.set(key, node.Value, "file "+path); err != nil {
			return err
		}
	}
	return nil
}

// readText gives the text of a file, however it was saved.
func readText(path string) ([]byte, error) {
	raw, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	text, err := charset.Text(raw)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return text, nil
}

// Environment reads the PAWL_ variables over c.
func (c *Config) Environment(lookup func(string) (string, bool)) error {
	for _, s := range settings(c) {
		name := "PAWL_" + strings.ToUpper(s.name)
		if v, ok := lookup(name); ok && (s.name != "token" || !keyring.IsClientToken(v)) {
			if err := c.set(s.name, v, "environment "+name); err != nil {
				return err
			}
		}
	}
	return nil
}

// Set changes one setting by name; origin is shown in errors.
func (c *Config) Set(name, value, origin string) error { return c.set(name, value, origin) }

func (c *Config) set(name, value, origin string) error {
	for _, s := range settings(c) {
		if s.name != name {
			continue
		}
		switch s.value.Kind() {
		case reflect.String:
			s.value.SetString(value)
		case reflect.Int:
			n, err := strconv.Atoi(value)
			if err != nil {
				return &ConfigError{Setting: name, Origin: origin, Problem: fmt.Sprintf("%q is not a number", value)}
			}
			s.value.SetInt(int64(n))
		case reflect.Bool:
			b, err := strconv.ParseBool(value)
			if err != nil {
				return &ConfigError{Setting: name, Origin: origin, Problem: fmt.Sprintf("%q is not true or false", value)}
			}
			s.value.SetBool(b)
		}
		if name == "token" && value != "" { // It overrides the other name from a source with lower precedence.
			c.JoinToken = ""
		}
		if c.origins == nil {
			c.origins = map[string]string{}
		}
		c.origins[name] = origin
		return nil
	}
	return &ConfigError{Setting: name, Origin: origin, Problem: "is not a setting; did you mean " + nearest(name, Names()) + "?"}
}

// nearest gives the name with the smallest edit distance.
func nearest(name string, names []string) string {
	best, least := "", 1<<30
	for _, n := range names {
		if d := editdistance.Levenshtein(name, n); d < least {
			best, least = n, d
		}
	}
	return best
}

// Check says what is wrong with c as a whole.
func (c *Config) Check() error {
	bad := c.bad
	if err := cmp.Or(c.checkListeners(), c.checkJoinToken(), c.checkSupervision(), c.checkTraceURL(), c.checkMaxConnections()); err != nil {
		return err
	}
	if _, _, err := net.SplitHostPort(c.PeerAdvertise); c.PeerAdvertise != "" && err != nil {
		return bad("peer_advertise", fmt.Sprintf("%q is not HOST:PORT", c.PeerAdvertise))
	}
	if c.ClusterKey != "" && c.ClusterKeyCommand != "" {
		return bad("cluster_key", "and cluster_key_command cannot both be given")
	}
	if c.SecretKey != "" && c.SecretKeyFile != "" {
		return bad("secret_key", "and secret_key_file cannot both be given")
	}
	if c.DebugListen != "" {
		host, _, err := net.SplitHostPort(c.DebugListen)
		if ip := net.ParseIP(host); err != nil || host != "localhost" && (ip == nil || !ip.IsLoopback()) {
			return bad("debug_listen", fmt.Sprintf("%q is not a loopback HOST:PORT", c.DebugListen))
		}
	}
	if _, err := web.ParsePolicy(c.AllowAddresses); err != nil {
		return bad("allow_addresses", err.Error())
	}
	if !validPublicURL(c.PublicURL) {
		return bad("public_url", "must be an http or https URL without credentials, a query or a fragment, such as https://pawl.example.org")
	}
	if _, err := c.Hosts(); err != nil {
		return bad("allow_hosts", err.Error())
	}
	if _, err := c.backupStore(nil); err != nil {
		return err
	}
	if !slices.Contains(choices["profile"], c.Profile) {
		return bad("profile", fmt.Sprintf("%q is not %s", c.Profile, Values("profile")))
	}
	if c.Expect != 0 && !slices.Contains(choices["expect"], strconv.Itoa(c.Expect)) {
		return bad("expect", fmt.Sprintf("%d is not %s", c.Expect, Values("expect")))
	}
	if _, err := c.patience(); err != nil {
		return err
	}
	if c.Expect == 0 && c.Join == "" && c.Data == "" {
		return bad("expect", "a node without data needs either expect or addresses to join")
	}
	return c.checkAccessSettings()
}

// Hosts are the names that clients may call the node by.
func (c *Config) Hosts() (transport.Hosts, error) {
	return transport.ParseHosts(c.AllowHosts, c.Listen, c.Advertise)
}

// bad is what is wrong with a setting, whatever it comes from.
func (c *Config) bad(setting, problem string) error {
	origin, ok := c.origins[setting]
	if !ok {
		origin = "default"
	}
	return &ConfigError{Setting: setting, Origin: origin, Problem: problem}
}

// patience reads how long a standby waits before it takes a place.
func (c *Config) patience() (takeOver time.Duration, err error) {
	if c.TakeOver != "" {
		if takeOver, err = time.ParseDuration(c.TakeOver); err != nil || takeOver < 0 {
			return 0, c.bad("take_over", fmt.Sprintf("%q is not a duration such as 10m", c.TakeOver))
		}
	}
	switch {
	case takeOver != 0 && !c.Standby:
		return 0, c.bad("take_over", "applies only to a standby")
	case c.Replaces != "" && c.Standby:
		return 0, c.bad("replaces", "does not apply to a standby, which replaces no node")
	}
	return takeOver, nil
}

// Seeds lists the addresses of Join.
func (c *Config) Seeds() []string {
	var out []string
	for _, a := range strings.Split(c.Join, ",") {
		if a = strings.TrimSpace(a); a != "" {
			out = append(out, a)
		}
	}
	return out
}
