package apps

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/pawlhq/pawl/internal/testwait"
	pawl "github.com/pawlhq/pawl/sdk"
)

func TestFastAPI(t *testing.T) {
	t.Parallel()
	db, url := startPostgres(t).newDatabase(t, "postgresql+asyncpg")
	a := newApplication(t, "fastapi", "DATABASE_URL="+url)
	server := a.serve(installed(t, "uvicorn"), "main:app", "--host", "127.0.0.1", "--port", a.port)
	a.request("POST", "/accounts/ada", "")
	testwait.Until(t, "the outbox starts the welcome bonus", func() bool { return count(t, db, "accounts WHERE cents = 100") == 1 })
	if got, want := a.request("PUT", "/accounts/ada/deposits/1", "5"), `{"payment":"shop charged acme 5","balance":105}`; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	server.stop(syscall.SIGTERM)
	// Without PAWL_BINARY, the test kit must find the installed server package.
	a.environment = []string{"DATABASE_URL=" + url, "PAWL_BINARY="}
	a.start(installed(t, "pytest"), "-q", "--tb=short").mustSucceed()
}

func TestDjango(t *testing.T) {
	t.Parallel()
	for _, options := range []string{"gthread --preload", "gevent"} {
		t.Run(options, func(t *testing.T) {
			a := newApplication(t, "django", "DATABASE_FILE="+filepath.Join(t.TempDir(), "shop.sqlite3"))
			a.start(installed(t, "python"), "manage.py", "migrate", "--run-syncdb").mustSucceed()
			worker := a.start(installed(t, "python"), "manage.py", "pawl_worker")
			a.serve(installed(t, "gunicorn"), strings.Fields("shop.wsgi --no-control-socket --bind "+a.address+" --worker-class "+options)...)
			a.checkOut()
			// Django refuses this query if the client's event loop is visible to the request's greenlet.
			if got, want := a.request("GET", "/payments", ""), `{"count": 1}`; got != want {
				t.Errorf("got %s, want %s", got, want)
			}
			worker.stop(syscall.SIGTERM)
			worker.mustSucceed()
		})
	}
}

func TestNodeFrameworks(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"nextjs", "nestjs"} {
		t.Run(name, func(t *testing.T) {
			a := newApplication(t, name)
			server := a.serve("npm", "start", "--no-update-notifier")
			a.checkOut()
			server.stop(syscall.SIGTERM)
		})
	}
}

// application is a directory of examples/frameworks with its own cluster.
type application struct {
	t                   *testing.T
	name, address, port string
	environment         []string
	client              *pawl.Client
}

func newApplication(t *testing.T, name string, environment ...string) *application {
	client, cluster := startPawl(t)
	address := freeAddress(t)
	_, port, _ := net.SplitHostPort(address)
	return &application{t, name, address, port, append(environment, "PAWL_ADDR="+cluster, "CONDUCTOR_SERVER_URL=http://"+cluster+"/api", "PORT="+port), client}
}

func (a *application) start(command string, args ...string) *process {
	c := exec.Command(command, args...)
	c.Dir = filepath.Join("../../examples/frameworks", a.name)
	return start(a.t, c, a.environment...)
}

func (a *application) serve(command string, args ...string) *process {
	server := a.start(command, args...)
	server.await(func() error {
		connection, err := net.Dial("tcp", a.address)
		if err != nil {
			return err
		}
		return connection.Close()
	})
	return server
}

func (a *application) request(method, path, body string) string {
	a.t.Helper()
	request, err := http.NewRequest(method, "http://"+a.address+path, strings.NewReader(body))
	check(a.t, err)
	request.Header, request.Close = http.Header{"Content-Type": {"application/json"}, "X-Tenant": {"acme"}}, true
	response, err := (&http.Client{Timeout: testwait.Timeout}).Do(request)
	check(a.t, err)
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode >= 300 {
		a.t.Fatalf("%s %s: got %s, %s (%v), want success", method, path, response.Status, text, err)
	}
	return string(text)
}

// checkOut posts the same order twice, ships it, and checks its result.
func (a *application) checkOut() {
	var orders [2]struct{ ID string }
	for i := range orders {
		check(a.t, json.Unmarshal([]byte(a.request("POST", "/orders", `{"key":"7","cents":500}`)), &orders[i]))
	}
	if orders[1] != orders[0] {
		a.t.Errorf("a repeated request got the execution %v, want %v", orders[1], orders[0])
	}
	a.request("POST", "/orders/"+orders[0].ID+"/shipped", `{"tracking":"P7"}`)
	ctx, cancel := context.WithTimeout(a.t.Context(), testwait.Timeout)
	defer cancel()
	result, err := pawl.RemoteFunction[any, map[string]string]("checkout").Execution(a.client, orders[0].ID).Wait(ctx)
	if got, want := fmt.Sprint(result), "map[payment:charged acme 500 tracking:P7]"; got != want {
		a.t.Errorf("got %s (%v), want %s", got, err, want)
	}
}
