package main

import (
	"context"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"os"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/pawlhq/pawl/builtin"
	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/cmd/pawl/internal/operate"
	"github.com/pawlhq/pawl/sdk"
	"github.com/pawlhq/pawl/sdk/sdktest"
)

// newAnonymousDesk returns a desk with a secure cluster, and without any credential in the environment.
func newAnonymousDesk(t *testing.T) *desk {
	c := sdktest.StartSecure(t, 1, `{"name":"order","tasks":[{"name":"charge","taskReferenceName":"pay"}]}`)
	d := &desk{reader{t: t, cluster: c, node: c.Address(0), vars: map[string]string{
		"node": c.Address(0), "keys": c.KeyDirectory(), "ca": c.CAFile(), "viewer": c.Token("viewer", "viewer"), "admin": c.Token("admin", "admin"),
	}}}
	t.Chdir(t.TempDir())
	t.Setenv("PAWL_ADDR", d.node)
	t.Setenv("PAWL_CONTEXT_FILE", "contexts.yaml")
	return d
}

// wantNoToken is like want, and also checks that the output contains no token.
func (d *desk) wantNoToken(code int, line string, texts ...string) {
	d.t.Helper()
	if r := d.want(code, line, texts...); strings.Contains(r.out+r.errs, d.vars["admin"][30:]) || strings.Contains(r.out+r.errs, d.vars["viewer"][30:]) {
		d.t.Errorf("pawl %s prints a token:\n%s%s", line, r.out, r.errs)
	}
}

func TestCommandsAuthenticateByFlagOrEnvironment(t *testing.T) {
	d := newAnonymousDesk(t)
	d.want(cli.ExitUnauthenticated, "queue list -o json", "pawl login --help")
	d.want(cli.ExitUnreachable, "queue list --address https://$node", "set PAWL_CA_FILE")
	d.want(operate.ExitBroken, "doctor --address https://$node", "set PAWL_CA_FILE")
	d.want(operate.ExitBroken, "doctor --ca-file $ca", "refuses this command")
	d.want(cli.ExitUsage, "queue list --token ''", "is empty")
	d.want(cli.ExitUsage, "queue list --token-file missing", "token: open missing")
	d.want(cli.ExitUsage, "queue list --keys missing", "keys: open missing")
	d.want(0, "execution start order --keys $keys -o json", "pawl execution why --keys $keys")
	d.wantNoToken(0, "execution start order --ca-file $ca --token $admin --dry-run -o json")
	t.Setenv("PAWL_CA_FILE", d.vars["ca"])
	t.Setenv("PAWL_KEYS", d.vars["keys"])
	t.Setenv("PAWL_TOKEN", "JOINTOKEN")
	d.want(0, "context show", "root token")
	t.Setenv("PAWL_TOKEN", d.vars["viewer"])
	d.want(cli.ExitPermissionDenied, "execution start order -o json", "execution.start", "pawl whoami")
	d.want(operate.ExitBroken, "doctor", "cluster.read")
	d.want(0, "execution start order --keys $keys")
	t.Setenv("PAWL_TOKEN", d.vars["admin"])
	for _, line := range []string{"--help", "context show -o json", "top", "cluster status", "backup create b.pawl", "execution export exported"} {
		d.wantNoToken(0, line)
	}
	d.want(operate.ExitWarnings, "doctor", "a cluster of 1 node", "in memory only")
	d.want(0, "__completeNoDesc --timeout 1m execution start o", "order")
}

func TestTokenOfAContextGoesOnlyToItsAddress(t *testing.T) {
	d := newAnonymousDesk(t)
	var received atomic.Bool
	other := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != "" {
			received.Store(true)
		}
		w.WriteHeader(http.StatusUnauthorized)
	}))
	defer other.Close()
	d.vars["other"] = other.URL
	os.Unsetenv("PAWL_ADDR") // The desk restores the variable.
	d.wantNoToken(0, "context set prod $node --ca-file $ca --token $admin -o json")
	if info, err := os.Stat("contexts.yaml"); err != nil || info.Mode().Perm() != 0o600 && runtime.GOOS != "windows" {
		t.Errorf("got %v, %v; want the mode 0600", info, err)
	}
	for _, line := range []string{"context use prod", "context set prod $node", "context list", "context show", "execution start order"} {
		d.wantNoToken(0, line)
	}
	t.Setenv("PAWL_TOKEN", d.vars["viewer"])
	d.want(cli.ExitPermissionDenied, "execution start order")
	d.want(0, "execution start order --context prod")
	os.Unsetenv("PAWL_TOKEN")

	d.want(cli.ExitUnauthenticated, "queue list --address $other")
	d.want(operate.ExitBroken, "doctor --address $other")
	d.want(0, "__completeNoDesc execution start --address $other o")
	t.Setenv("PAWL_ADDR", other.URL)
	d.want(cli.ExitUnauthenticated, "queue list")
	d.want(0, "context set prod $other", "credential was removed")
	d.want(cli.ExitUnauthenticated, "queue list --context prod")
	if received.Load() {
		t.Error("another address received the token of the context")
	}
}

func TestWorkerCommandDoesNotInheritTheToken(t *testing.T) {
	d := newAnonymousDesk(t)
	t.Setenv("PAWL_CA_FILE", d.vars["ca"])
	t.Setenv("PAWL_TOKEN", d.vars["admin"])
	for flag, want := range map[string]string{"--inherit-credentials=false": `{"token":""}`, "--inherit-credentials": `{"token":"set"}`} {
		ctx, cancel := context.WithCancel(t.Context())
		ended := make(chan ran, 1)
		go func() {
			ended <- inProcess(ctx, "worker", "run", "--type", "charge", flag, "--exec", `echo "{\"token\":\"${PAWL_TOKEN:+set}\"}"`)
		}()
		d.want(0, "execution start order --wait", want)
		cancel()
		<-ended
	}
}

func TestPayloadKeyFileDecryptsOutput(t *testing.T) {
	d, key := newDesk(t), builtin.RandomKey()
	d.vars["right"], d.vars["wrong"] = write(t, "right", key), write(t, "wrong", builtin.RandomKey())
	keys, _ := pawl.ParsePayloadKeys(key)
	sealed, err := pawl.Encrypt(keys, map[string]string{"number": "4242 4242"})
	if err != nil {
		t.Fatal(err)
	}
	payload, _ := json.Marshal(map[string]any{"card": sealed, "quoted": `"` + sealed.String(), sealed.String(): 1})
	d.vars["payload"] = "@" + write(t, "payload.json", string(payload))
	d.document("execution start order --input $payload")
	d.document("task update --execution $executionId --ref pay --status COMPLETED --result $payload")
	const plain = `"card":{"number":"4242 4242"}`
	for _, line := range []string{"execution get $executionId", "execution get $executionId -o json", "execution history $executionId -o json", "task get $taskId"} {
		d.want(0, line+" --payload-key-file $right", plain)
		if r := d.want(0, line+" --payload-key-file $wrong", "unknown payload key "+sealed.KeyID()); strings.Contains(r.out, plain) {
			t.Errorf("pawl %s decrypts with the wrong key", line)
		}
	}
	d.document("execution get $executionId --payload-key-file $right")
	d.want(cli.ExitUsage, "execution start order --payload-key-file order.yaml", "32 bytes of base64")
}
