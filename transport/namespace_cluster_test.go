package transport_test

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pawlhq/pawl/backup"
	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/access"
	"github.com/pawlhq/pawl/internal/apistub"
	"github.com/pawlhq/pawl/internal/keyring"
	"github.com/pawlhq/pawl/internal/testcluster"
	"github.com/pawlhq/pawl/internal/testlog"
	"github.com/pawlhq/pawl/internal/testwait"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/transport"
	"github.com/pawlhq/pawl/transport/internal/gate"
)

// callTimeout only detects a call that never ends.
const callTimeout = 30 * time.Second

// sharedCluster is a cluster in the enforced mode for the tests of namespaces.
type sharedCluster struct {
	*testcluster.Cluster
	t    *testing.T
	ring *keyring.Ring
	h2   *http.Transport
	// node is the number of the node that receives all calls.
	node int
}

func startSharedCluster(t *testing.T, nodes int) *sharedCluster {
	c := &sharedCluster{t: t, ring: keyring.Generate(), h2: &http.Transport{Protocols: new(http.Protocols)}}
	c.h2.Protocols.SetUnencryptedHTTP2(true)
	c.start(nodes, "")
	return c
}

// start starts new nodes. They keep their data in memory if dataDir is empty.
func (c *sharedCluster) start(nodes int, dataDir string) {
	page := http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})
	site := func(mount func(string, http.Handler)) {
		mount("GET /console", transport.ConsoleFile{Handler: page})
		for _, pattern := range []string{"GET /docs/", "/dev/state", "GET /dev/state", gate.KillLeaderRoute} {
			mount(pattern, page)
		}
	}
	started, err := testcluster.Start(testcluster.Config{
		Nodes: nodes, Log: testlog.File(c.t, "nodes"),
		Configure: func(_ int, n *testcluster.Node) {
			n.Config.ClusterKey, n.Config.SecretKey, n.Options.Site = c.ring.Encode(), "", site
			if nodes > 1 {
				n.Config.Profile = "wan" // An unplanned election would end the worker streams.
			}
			if dataDir != "" {
				n.Config.Data, n.Options.FS = dataDir, nil
			}
		},
		Failed: func(_ int, reason string) { c.t.Error("a node", reason) },
	})
	c.check(err)
	c.t.Cleanup(func() { c.h2.CloseIdleConnections(); c.check(started.Stop()) })
	c.Cluster, c.node = started, 0
	for _, n := range c.Nodes {
		testwait.Until(c.t, "a node enforces access and supports namespaces", func() bool {
			s := n.Server()
			return s.CaughtUp() && s.View().AccessSettings().Enforced && s.View().Version() == fsm.Newest
		})
	}
}

func (c *sharedCluster) check(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *sharedCluster) url() string { return "http://" + c.Addresses()[c.node] }

// root returns the key holder as a caller in a namespace, or without a selection for "".
func (c *sharedCluster) root(namespace string) caller {
	return caller{cluster: c, token: c.ring.RootToken(time.Now()), namespace: namespace}
}

// create creates a namespace, and returns its administrator. settings are further JSON members.
func (c *sharedCluster) create(name string, settings ...string) caller {
	c.t.Helper()
	c.root("").rpc("NamespaceService/Create", `{%s}`, strings.Join(append(settings, `"name":"`+name+`"`), ","))
	return c.root(name).account("boss", access.RoleAdmin)
}

// tenantOfDefault returns an account of the default namespace with every permission except those on the cluster.
func (c *sharedCluster) tenantOfDefault() caller {
	var permissions []string
	for _, p := range access.Permissions() {
		if !p.IsOfCluster() {
			permissions = append(permissions, `"`+string(p)+`"`)
		}
	}
	c.root("").rpc("AccessService/PutRole", `{"name":"tenant","permissions":[%s]}`, strings.Join(permissions, ","))
	return c.root("").account("boss", "tenant")
}

// archive waits until finished executions are only in the archive of every node.
func (c *sharedCluster) archive(ids ...string) {
	c.t.Helper()
	c.root("").rpc("RetentionService/SetMemory", `{"seconds":1}`)
	for _, text := range ids {
		id, err := fsm.ParseExecID(text)
		c.check(err)
		for _, n := range c.Nodes {
			testwait.Until(c.t, "the archiving of "+text, func() bool {
				_, inMemory := n.Server().View().In(id.Namespace()).Execution(id)
				return !inMemory
			})
		}
	}
	c.root("").rpc("RetentionService/SetMemory", `{"seconds":86400}`)
}

// restore replaces the cluster with a single node that is restored from its backup. It returns the names of the backup's secrets.
func (c *sharedCluster) restore() (secrets []string) {
	stream, err := apistub.NewClusterServiceClient(&http.Client{Transport: c.root("")}, c.url()).Backup(c.t.Context(), &apiv1.BackupRequest{})
	c.check(err)
	var file bytes.Buffer
	for stream.Receive() {
		file.Write(stream.Msg().Data)
	}
	c.check(errors.Join(stream.Err(), stream.Close(), c.Stop()))
	keys, dir := keyring.NewSource(c.ring), filepath.Join(c.t.TempDir(), "data")
	b, err := backup.SaveVerified(io.Discard, &file)
	c.check(err)
	for name := range b.Secrets() {
		secrets = append(secrets, name)
	}
	c.check(errors.Join(b.Incomplete(), b.Restore(dir, keys), b.Close()))
	c.start(1, dir)
	return secrets
}

// caller sends requests with a token. It selects a namespace with the header, unless namespace is empty.
type caller struct {
	cluster          *sharedCluster
	token, namespace string
}

// in returns the same caller with another selection.
func (c caller) in(namespace string) caller {
	c.namespace = namespace
	return c
}

// account creates an account with a role in the caller's namespace, and returns it without a selection.
func (c caller) account(name, role string) caller {
	c.cluster.t.Helper()
	c.rpc("AccessService/PutAccount", `{"name":%q,"roles":[%q]}`, name, role)
	return caller{cluster: c.cluster, token: c.rpc("AccessService/IssueToken", `{"account":%q}`, name).field("secret")}
}

// RoundTrip implements http.RoundTripper.
func (c caller) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	if c.token != "" {
		r.Header.Set("Authorization", "Bearer "+c.token)
	}
	if c.namespace != "" {
		r.Header.Add(gate.NamespaceHeader, c.namespace)
	}
	return c.cluster.h2.RoundTrip(r)
}

// send makes a call of the form "METHOD path". header has pairs of a name and a value. A reply with the status 0
// describes a transport error.
func (c caller) send(call, body string, header ...string) reply {
	ctx, cancel := context.WithTimeout(c.cluster.t.Context(), callTimeout)
	defer cancel()
	method, path, _ := strings.Cut(call, " ")
	r, err := http.NewRequestWithContext(ctx, method, c.cluster.url()+path, strings.NewReader(body))
	c.cluster.check(err)
	r.Header.Set("Content-Type", "application/json")
	for i := 0; i < len(header); i += 2 {
		r.Header.Set(header[i], header[i+1])
	}
	got := reply{t: c.cluster.t, call: call}
	resp, err := c.RoundTrip(r)
	if err != nil {
		got.body = err.Error()
		return got
	}
	defer resp.Body.Close()
	raw, err := io.ReadAll(resp.Body)
	if got.header, got.body = resp.Header, string(raw); err == nil {
		got.status = resp.StatusCode
	}
	return got
}

// try makes an RPC, such as "ExecutionService/Get".
func (c caller) try(procedure, format string, args ...any) reply {
	return c.send("POST /pawl.api.v1."+procedure, fmt.Sprintf(format, args...))
}

// rpc is try for a call that must succeed.
func (c caller) rpc(procedure, format string, args ...any) reply {
	c.cluster.t.Helper()
	got := c.try(procedure, format, args...)
	if got.status != http.StatusOK {
		got.t.Fatalf("%s, want the status 200", got)
	}
	return got
}

// put sends a document to an RPC with the field source.
func (c caller) put(procedure, format string, args ...any) {
	c.cluster.t.Helper()
	c.rpc(procedure, `{"source":%q}`, fmt.Sprintf(format, args...))
}

// define registers a workflow with the given tasks. members are further JSON members.
func (c caller) define(name, tasks string, members ...string) {
	c.cluster.t.Helper()
	source := fmt.Sprintf(`{"name":%q,"version":1,%s}`, name, strings.Join(append(members, `"tasks":[`+tasks+`]`), ","))
	c.rpc("DefinitionService/Apply", `{"source":%q,"overwrite":true}`, source)
}

func (c caller) start(name, input string) string {
	c.cluster.t.Helper()
	return c.rpc("ExecutionService/Start", `{"name":%q,"input":%q}`, name, input).field("executionId")
}

// get returns an execution with its tasks.
func (c caller) get(id string) reply {
	return c.try("ExecutionService/Get", `{"executionId":%q,"tasks":true}`, id)
}

// finish waits for the end of an execution, and returns it with its tasks.
func (c caller) finish(id string) reply {
	c.cluster.t.Helper()
	c.rpc("ExecutionService/Wait", `{"executionId":%q,"timeoutMillis":25000}`, id)
	return c.get(id)
}

// await repeats an RPC until its response has a text.
func (c caller) await(text, procedure, format string, args ...any) (got reply) {
	c.cluster.t.Helper()
	testwait.NoError(c.cluster.t, text, func() error {
		if got = c.try(procedure, format, args...); !strings.Contains(got.body, text) {
			return errors.New(got.String())
		}
		return nil
	})
	return got
}

// taskOf returns a task of a workflow that is not retried. members are further JSON members.
func taskOf(kind, ref, input string, members ...string) string {
	return fmt.Sprintf(`{"name":%q,"taskReferenceName":%[1]q,"type":%q,"taskDefinition":{"name":%[1]q,"retryCount":0},%[3]s}`,
		ref, kind, strings.Join(append(members, `"inputParameters":`+input), ","))
}

type reply struct {
	t      *testing.T
	call   string
	status int
	header http.Header
	body   string
}

func (r reply) String() string { return fmt.Sprintf("%s: got %d %.1500q", r.call, r.status, r.body) }

// want checks the status, and that the body has each text.
func (r reply) want(status int, texts ...string) reply {
	r.t.Helper()
	for _, text := range append(texts, "") {
		if r.status != status || !strings.Contains(r.body, text) {
			r.t.Errorf("%s, want %d with %q", r, status, texts)
			break
		}
	}
	return r
}

func (r reply) without(texts ...string) reply {
	r.t.Helper()
	for _, text := range texts {
		if strings.Contains(r.body, text) {
			r.t.Errorf("%s, want no %q", r, text)
		}
	}
	return r
}

// isDenied also recognises the error at the end of a stream.
func (r reply) isDenied() bool {
	return r.status == http.StatusForbidden || strings.Contains(r.body, `"permission_denied"`)
}

// field returns the string at a path of member names and array indexes.
func (r reply) field(path ...any) string {
	r.t.Helper()
	var value any
	_ = json.Unmarshal([]byte(r.body), &value) // An invalid body has no field.
	for _, step := range path {
		list, _ := value.([]any)
		if i, isIndex := step.(int); isIndex && i < len(list) {
			value = list[i]
		} else {
			object, _ := value.(map[string]any)
			value = object[fmt.Sprint(step)]
		}
	}
	text, ok := value.(string)
	if !ok {
		r.t.Fatalf("%s, want a string at %v", r, path)
	}
	return text
}

var bytesField = regexp.MustCompile(`"(?:data|value)": ?"([A-Za-z0-9+/]+=*)"`)

// text returns the headers and the body, followed by the decoded bytes fields and error details.
func (r reply) text() string {
	text := fmt.Sprint(r.header, r.body)
	for _, m := range bytesField.FindAllStringSubmatch(r.body, -1) {
		decoded, _ := base64.RawStdEncoding.DecodeString(strings.TrimRight(m[1], "=")) // The field may be plain text.
		text += string(decoded)
	}
	return text
}

// transcript collects text from several goroutines.
type transcript struct {
	mu   sync.Mutex
	text strings.Builder
}

func (s *transcript) Write(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.text.Write(p)
}

func (s *transcript) String() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.text.String()
}

// startSink returns the URL of a loopback server, and the requests that it has received.
func startSink(t *testing.T) (url string, received *transcript) {
	received = new(transcript)
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body) // A killed node sends only a part.
		fmt.Fprintln(received, r.URL, r.Header, string(body))
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprint(w, `{"received":true}`)
	}))
	t.Cleanup(s.Close)
	return s.URL, received
}
