package broker

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"strings"
	"sync"
	"testing"

	"github.com/nats-io/jwt/v2"
	"github.com/nats-io/nkeys"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/pawlhq/pawl/builtin/servertest"
	"github.com/pawlhq/pawl/jepsen/seed"
)

const (
	password = "correct-horse-1"
	wrong    = "battery-staple-2"
)

// settings are those of a configuration, of an integration or of a server.
type settings map[string]any

// with adds some to others.
func (s settings) with(more settings) settings {
	out := maps.Clone(s)
	maps.Copy(out, more)
	return out
}

// ends is said of a broker that ends connections without a word. That may pass, so what is
// published waits.
const ends = "check tls, saslMechanism, username and password"

// login is a configuration, and what is said of it: nothing when it is right.
type login struct {
	name string
	with settings
	want string
}

// try checks integrations and publishes to them. What is said of those that are refused
// names the reason, and no secret.
func try(t *testing.T, typ, rest string, logins []login) {
	t.Helper()
	r := newRegistry(t)
	for _, l := range logins {
		c, err := json.Marshal(l.with)
		if err != nil {
			t.Fatal(err)
		}
		r.integration(l.name, typ, string(c[1:len(c)-1]))
	}
	p := newPublisher(t, r, loopback(t))
	var tries sync.WaitGroup
	defer tries.Wait()
	for _, l := range logins {
		for what, f := range map[string]func(context.Context) error{
			"check":   func(ctx context.Context) error { return p.Check(ctx, l.name) },
			"publish": func(ctx context.Context) error { return p.Publish(ctx, typ+":"+l.name+":"+rest, paid) },
		} {
			if l.want == ends && what == "publish" {
				continue
			}
			tries.Go(func() {
				err := f(t.Context())
				switch said := fmt.Sprint(err); {
				case l.want == "" && err == nil:
				case l.want == "" || !strings.Contains(said, l.want):
					t.Errorf("%s of %s: got %s, want %q", what, l.name, said, l.want)
				case strings.Contains(said, password), strings.Contains(said, wrong), strings.Contains(said, "SU"):
					t.Errorf("%s of %s tells a secret: %s", what, l.name, said)
				}
			})
		}
	}
}

func TestKafkaIsUsedByTLSAndLogin(t *testing.T) {
	seed.SkipIfShort(t)
	ours, other := newAuthority(t), newAuthority(t)
	options := []kfake.Opt{kfake.NumBrokers(1), kfake.SeedTopics(1, "t"), kfake.EnableSASL(), kfake.TLS(ours.server(false))}
	for _, m := range []string{"PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"} {
		options = append(options, kfake.Superuser(m, "ann", password))
	}
	k, err := kfake.NewCluster(options...)
	if err != nil {
		t.Fatal(err)
	}
	defer k.Close()
	as := func(mechanism, password string) settings {
		return settings{"bootstrapServers": k.ListenAddrs()[0], "caCertificate": ours.pem,
			"saslMechanism": mechanism, "username": "ann", "password": password}
	}
	try(t, "kafka", "t", []login{
		{"plain", as("PLAIN", password), ""},
		{"scram-256", as("SCRAM-SHA-256", password), ""},
		{"scram-512", as("SCRAM-SHA-512", password), ""},
		{"wrong-plain", as("PLAIN", wrong), ends},
		{"wrong-scram", as("SCRAM-SHA-512", wrong), ends},
		{"no-login", settings{"bootstrapServers": k.ListenAddrs()[0], "caCertificate": ours.pem}, ends},
		{"no-tls", settings{"bootstrapServers": k.ListenAddrs()[0], "username": "ann", "password": password}, ends},
		{"unknown", as("PLAIN", password).with(settings{"caCertificate": other.pem}), "certificate signed by unknown authority"},
		{"public", as("PLAIN", password).with(settings{"caCertificate": "", "tls": true}), "certificate signed by unknown authority"},
	})
}

// TestKafkaTellsWhyALoginIsRefused has the broker answer as those of Apache do.
func TestKafkaTellsWhyALoginIsRefused(t *testing.T) {
	k, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "t"), kfake.EnableSASL(), kfake.Superuser("PLAIN", "ann", password))
	if err != nil {
		t.Fatal(err)
	}
	defer k.Close()
	k.ControlKey(kmsg.SASLAuthenticate.Int16(), func(q kmsg.Request) (kmsg.Response, error, bool) {
		k.KeepControl()
		answer := q.ResponseKind().(*kmsg.SASLAuthenticateResponse)
		answer.ErrorCode, answer.ErrorMessage = kerr.SaslAuthenticationFailed.Code, kmsg.StringPtr("Authentication failed: Invalid username or password")
		return answer, nil, true
	})
	at := settings{"bootstrapServers": k.ListenAddrs()[0], "username": "ann"}
	try(t, "kafka", "t", []login{{"wrong", at.with(settings{"password": wrong}), "login refused: SASL_AUTHENTICATION_FAILED"}})
}

func TestCertificateLogsInWhereItIsAskedFor(t *testing.T) {
	ours, other := newAuthority(t), newAuthority(t)
	k, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "t"), kfake.TLS(ours.server(true)))
	if err != nil {
		t.Fatal(err)
	}
	defer k.Close()
	port := freePort(t)
	servertest.NATS(t, port, settings{"tls": ours.files(true)})
	for typ, at := range map[string]settings{"kafka": {"bootstrapServers": k.ListenAddrs()[0]}, "nats": {"url": natsURL(port)}} {
		at["caCertificate"] = ours.pem
		logins := []login{{"none", at, "certificate"}}
		for name, by := range map[string]*authority{"ours": ours, "others": other} {
			certificate, key := by.pair()
			l := login{name, at.with(settings{"clientCertificate": certificate, "clientKey": key}), ""}
			if by == other {
				l.want = "certificate"
			}
			logins = append(logins, l)
		}
		try(t, typ, "t", logins)
	}
}

// identity is a key pair, with its seed and public part as text.
func identity(t *testing.T, create func() (nkeys.KeyPair, error)) (pair nkeys.KeyPair, seed, public string) {
	t.Helper()
	pair, err := create()
	if err != nil {
		t.Fatal(err)
	}
	s, _ := pair.Seed()
	public, _ = pair.PublicKey()
	return pair, string(s), public
}

func TestNATSIsUsedByTLSAndPassword(t *testing.T) {
	ours, other := newAuthority(t), newAuthority(t)
	port := freePort(t)
	servertest.NATS(t, port, settings{"tls": ours.files(false), "authorization": settings{"user": "ann", "password": password}})
	at := settings{"url": natsURL(port), "caCertificate": ours.pem, "username": "ann"}
	try(t, "nats", "t", []login{
		{"right", at.with(settings{"password": password}), ""},
		{"in-url", settings{"url": fmt.Sprintf("tls://ann:%s@127.0.0.1:%d", password, port), "caCertificate": ours.pem}, ""},
		{"wrong", at.with(settings{"password": wrong}), "login refused"},
		{"no-login", settings{"url": natsURL(port), "caCertificate": ours.pem}, "login refused"},
		{"unknown", at.with(settings{"password": password, "caCertificate": other.pem}), "certificate signed by unknown authority"},
		{"public", settings{"url": natsURL(port), "username": "ann", "password": password}, "certificate signed by unknown authority"},
	})
}

func TestNATSIsUsedByTokenAndKey(t *testing.T) {
	token, key := freePort(t), freePort(t)
	servertest.NATS(t, token, settings{"authorization": settings{"token": password}})
	_, seed, public := identity(t, nkeys.CreateUser)
	_, stranger, _ := identity(t, nkeys.CreateUser)
	servertest.NATS(t, key, settings{"authorization": settings{"users": []settings{{"nkey": public}}}})
	try(t, "nats", "t", []login{
		{"token", settings{"url": natsURL(token), "token": password}, ""},
		{"wrong-token", settings{"url": natsURL(token), "token": wrong}, "login refused"},
		{"key", settings{"url": natsURL(key), "credentials": seed}, ""},
		{"wrong-key", settings{"url": natsURL(key), "credentials": stranger}, "login refused"},
		{"no-key", settings{"url": natsURL(key), "credentials": wrong}, "credentials contain no user seed"},
		{"key-for-token", settings{"url": natsURL(token), "credentials": seed}, "login refused"},
		{"tls-wanted", settings{"url": strings.Replace(natsURL(token), "nats:", "tls:", 1), "token": password}, "secure connection not available"},
	})
}

func TestNATSIsUsedByCredentialsOfAnAccount(t *testing.T) {
	operator, _, operatorID := identity(t, nkeys.CreateOperator)
	account, _, accountID := identity(t, nkeys.CreateAccount)
	_, seed, userID := identity(t, nkeys.CreateUser)
	sign := func(c jwt.Claims, by nkeys.KeyPair) string {
		t.Helper()
		text, err := c.Encode(by)
		if err != nil {
			t.Fatal(err)
		}
		return text
	}
	port := freePort(t)
	servertest.NATS(t, port, settings{"operator": sign(jwt.NewOperatorClaims(operatorID), operator),
		"resolver": "MEMORY", "resolver_preload": settings{accountID: sign(jwt.NewAccountClaims(accountID), operator)}})
	credentials := func(signer nkeys.KeyPair) string {
		raw, err := jwt.FormatUserConfig(sign(jwt.NewUserClaims(userID), signer), []byte(seed))
		if err != nil {
			t.Fatal(err)
		}
		return string(raw)
	}
	stranger, _, _ := identity(t, nkeys.CreateAccount)
	try(t, "nats", "t", []login{
		{"right", settings{"url": natsURL(port), "credentials": credentials(account)}, ""},
		{"stranger", settings{"url": natsURL(port), "credentials": credentials(stranger)}, "login refused"},
		{"none", settings{"url": natsURL(port)}, "login refused"},
	})
}
