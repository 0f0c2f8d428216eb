package proxy

import (
	"context"
	"flag"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pawlhq/pawl/internal/testlog"
	"github.com/pawlhq/pawl/internal/testwait"
	"github.com/pawlhq/pawl/jepsen/fleet"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
	"github.com/pawlhq/pawl/test/nginxtest"
)

var (
	pawlBinary     = flag.String("pawl", "", "the absolute path of the server binary")
	nginxBinary    = flag.String("nginx", "nginx", "the nginx binary")
	chromiumBinary = flag.String("chromium", "chromium", "the Chromium binary")

	languages = []string{"go", "python", "typescript"}
	phases    = []string{"requests", "reload", "restart"}
)

const (
	// keepaliveTimeout is above the default, so that a short stall of a busy machine does not break a long poll.
	keepaliveTimeout = 5 * time.Second
	// page runs the manual's example, and records each text that the example displays.
	page = `<!doctype html><pre></pre><script>%s
const pre = document.querySelector('pre')
new MutationObserver(() => fetch('http://%s/browser/' + pre.textContent, { method: 'POST', mode: 'no-cors' })).observe(pre, { childList: true })
follow(location.hash.slice(1), pre)</script>`
	// delayedTask ends a long poll.
	delayedTask = `{"name":"%s","tasks":[{"name":"wait","taskReferenceName":"wait","type":"WAIT","inputParameters":{"duration":"%s"}},
		{"name":"%[1]s","taskReferenceName":"task"}]}`
)

// deployment is one node with TLS behind nginx, and its clients.
type deployment struct {
	fleet   *fleet.Fleet
	account *fleet.Account
	nginx   *nginx
	ledger  *ledger
	admin   *pawl.Client // uses the manual's nginx configuration
}

func TestSDKsAndEventSourceBehindNginx(t *testing.T) {
	if *pawlBinary == "" {
		t.Skip("run by make proxy-test")
	}
	t.Setenv("PAWL_KEEPALIVE_TIMEOUT", keepaliveTimeout.String())
	d := deploy(t)
	emitter := d.openStreamInBrowser(t)
	texts := []string{""}
	emit := func(chunk string) {
		_, err := d.admin.Tasks().AppendChunks(t.Context(), &apiv1.AppendChunksRequest{
			TaskId: emitter.TaskId, Lease: emitter.Lease, Number: uint64(len(texts)), Chunks: []string{strconv.Quote(chunk)},
		})
		check(t, err)
		texts = append(texts, texts[len(texts)-1]+chunk)
		d.ledger.await(t, "browser", texts[len(texts)-1])
	}
	emit("start")
	for _, phase := range phases {
		d.runPhase(t, phase)
		emit("-" + phase)
	}
	for _, text := range texts[1:] {
		if got := len(d.ledger.await(t, "browser", text)); got != 1 {
			t.Errorf("the browser displayed %q %d times, want once", text, got)
		}
	}
	for _, language := range languages {
		d.nginx.awaitRequest(t, language, `\d+ \S+ 1000\n`) // A connection reached the limit that causes a GOAWAY.
		for _, phase := range phases {
			d.ledger.verify(t, phase, language)
		}
		d.expectTransfers(t, "transfer_"+language)
		d.expectTransfers(t, "durable_transfer_"+language)
	}
}

// expectTransfers checks that a function has run half of its program's transfers, under the expected rules.
func (d *deployment) expectTransfers(t *testing.T, function string) {
	count := 0
	for e, err := range d.admin.Search(t.Context(), pawl.Search{Query: fmt.Sprintf("workflowType = %q", function)}) {
		check(t, err)
		expectRules(t, function, pawl.Definition[any, any]{}.Execution(d.admin, e.Id))
		count++
	}
	if want := len(phases) * transfers / 2; count != want {
		t.Errorf("%s has %d executions, want %d", function, count, want)
	}
}

// expectRules checks that an execution is forward-only if and only if its function has the prefix "durable_".
func expectRules(t *testing.T, function string, e *pawl.Execution[any]) {
	t.Helper()
	info, err := e.Info(t.Context())
	check(t, err)
	if want := strings.HasPrefix(function, "durable_"); info.ForwardOnly != want {
		t.Errorf("execution %s of %s has forward_only=%t, want %t", e.ID, function, info.ForwardOnly, want)
	}
}

// newSecureNode returns a fleet of one node, which is not started yet.
func newSecureNode(t *testing.T) *fleet.Fleet {
	f, err := fleet.New(testlog.Dir(t), 1, "lan")
	check(t, err)
	f.Program, f.Nodes[0].Program = *pawlBinary, *pawlBinary
	check(t, f.Secure())
	t.Cleanup(f.Stop)
	return f
}

func deploy(t *testing.T) *deployment {
	f := newSecureNode(t)
	f.Set("--allow-hosts", nginxtest.CertificateName)
	check(t, f.Start(t.Context()))
	account, err := f.NewAccount(t.Context(), "programs", "admin")
	check(t, err)
	d := &deployment{fleet: f, account: account, ledger: newLedger(phases...)}

	mux, example := http.NewServeMux(), manualExample(t, "streams.md", "js")
	site := httptest.NewServer(mux)
	t.Cleanup(site.Close)
	mux.Handle("POST /", d.ledger)
	mux.HandleFunc("GET /", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintf(w, page, example, site.Listener.Addr()) })
	d.nginx = startNginx(t, d.ledger, f, d.account.Token, site.URL)
	d.admin = d.dial(t, "manual")

	environment := func(language string) []string {
		return append(d.account.Environment(), "PAWL_ADDR=https://"+d.nginx.addresses[language], "PAWL_DISCOVERY=false",
			"PAWL_CA_FILE="+d.nginx.path("pawl.crt"), "LEDGER="+site.Listener.Addr().String())
	}
	startProcess(t, d.ledger, environment("python"), "../../sdk/python/.venv/bin/python", "programs/python/main.py")
	startProcess(t, d.ledger, environment("typescript"), "node", "programs/typescript/main.mjs")
	var program sync.WaitGroup
	client := d.dial(t, "go")
	program.Go(func() { runGoProgram(t.Context(), d.ledger, client) })
	t.Cleanup(program.Wait)
	return d
}

func (d *deployment) dial(t *testing.T, name string) *pawl.Client {
	ctx, cancel := context.WithTimeout(t.Context(), testwait.Timeout)
	defer cancel()
	client, err := pawl.Dial(ctx, pawl.WithAddresses("https://"+d.nginx.addresses[name]), pawl.WithDiscovery(false),
		pawl.WithCAFile(d.nginx.path("pawl.crt")), pawl.WithToken(d.account.Token), pawl.WithLogger(slog.New(slog.DiscardHandler)))
	check(t, err)
	t.Cleanup(client.Close)
	return client
}

// openStreamInBrowser returns a leased task whose stream the browser follows.
func (d *deployment) openStreamInBrowser(t *testing.T) *apiv1.LeasedTask {
	d.startWorkflow(t, "emitter", `{"name":"emitter","tasks":[{"name":"emitter","taskReferenceName":"task"}]}`)
	polled, err := d.admin.Tasks().Poll(t.Context(), &apiv1.PollTasksRequest{Worker: "test", Types: []string{"emitter"}, TimeoutMillis: 55_000})
	if len(polled.GetTasks()) != 1 {
		t.Fatalf("got %v, %v, want one task", polled, err)
	}
	home := t.TempDir()
	environment := append(os.Environ(), "HOME="+home, "DBUS_SESSION_BUS_ADDRESS=disabled:", "DBUS_SYSTEM_BUS_ADDRESS=disabled:")
	startProcess(t, d.ledger, environment, *chromiumBinary, "--headless", "--no-sandbox", "--disable-gpu", "--disable-dev-shm-usage",
		"--no-first-run", "--log-level=3", "--user-data-dir="+home, "--disable-extensions", "--disable-background-timer-throttling",
		"--disable-background-networking", "--disable-component-update", "--disable-sync", "--disable-quic", "--disable-features=MediaRouter",
		"--no-proxy-server", "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.*",
		"http://"+d.nginx.addresses["browser"]+"/#"+polled.Tasks[0].ExecutionId)
	return polled.Tasks[0]
}

func (d *deployment) startWorkflow(t *testing.T, name, definition string) {
	check(t, d.admin.Apply(t.Context(), []byte(definition)))
	_, err := d.admin.Executions().Start(t.Context(), &apiv1.StartExecutionRequest{Name: name})
	check(t, err)
}

// runPhase injects a fault while every program has open calls and running steps.
func (d *deployment) runPhase(t *testing.T, phase string) {
	close(d.ledger.begun[phase])
	for _, language := range languages {
		d.ledger.await(t, phase, language, "ready")
		for i := range transfers / 2 {
			d.ledger.await(t, phase, language, strconv.Itoa(i), "debit")
		}
	}
	if phase == "restart" {
		d.fleet.Nodes[0].Kill()
		close(d.ledger.injected[phase])
		for _, client := range append([]string{"browser"}, languages...) {
			d.nginx.awaitRequest(t, client, "502 ")
		}
		check(t, d.fleet.Start(t.Context()))
	} else {
		delay := time.Second
		if phase == "reload" {
			d.nginx.reload(t)
			delay += keepaliveTimeout // The keepalive must not close a connection that is quiet after its GOAWAY.
		}
		close(d.ledger.injected[phase])
		for _, language := range languages {
			queue := phase + "_" + language
			d.startWorkflow(t, queue, fmt.Sprintf(delayedTask, queue, delay))
		}
	}
	for _, language := range languages {
		d.ledger.await(t, phase, language, "polled")
	}
}
