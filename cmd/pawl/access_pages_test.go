package main

import (
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/internal/testwait"
	"github.com/pawlhq/pawl/jepsen/seed"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk/sdktest"
)

// pageReceiver is the address of the webhook receiver in docs/audit.md.
const pageReceiver = "http://127.0.0.1:9000"

// TestAccessPagesRunInATerminal runs the commands of each page in a shell, as an administrator of a secure cluster.
func TestAccessPagesRunInATerminal(t *testing.T) {
	seed.SkipIfShort(t)
	for _, page := range []string{"access", "audit"} {
		t.Run(page, func(t *testing.T) {
			t.Parallel()
			c := sdktest.StartSecure(t, 1)
			l := newAdministrator(t, c)
			receiver := httptest.NewServer(appendLines(t, filepath.Join(l.dir, "audit.jsonl")))
			defer receiver.Close()
			enter := func(line string) (string, bool) {
				awaitAuditSink(t, c)
				return l.enter(line)
			}
			eachBlock(t, page, func(language, file, text string) string {
				if file != "" {
					if err := os.WriteFile(filepath.Join(l.dir, file), []byte(strings.ReplaceAll(text, pageReceiver, receiver.URL)), 0o600); err != nil {
						t.Fatal(err)
					}
				}
				if language != "console" {
					return text
				}
				return converse(t, enter, "\n"+text)[1:]
			})
		})
	}
}

// newAdministrator returns a shell with the token of account:admin, and with the key directory at ./keys.
func newAdministrator(t *testing.T, c *sdktest.Cluster) *learner {
	dir := t.TempDir()
	for name, target := range map[string]string{"pawl": program(t), "keys": c.KeyDirectory()} {
		if err := os.Symlink(target, filepath.Join(dir, name)); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := c.Client.Access().PutAccount(t.Context(), &apiv1.PutAccountRequest{Name: "admin", Roles: []string{"admin"}}); err != nil {
		t.Fatal(err)
	}
	token, err := c.Client.Access().IssueToken(t.Context(), &apiv1.IssueTokenRequest{Account: "admin"})
	if err != nil {
		t.Fatal(err)
	}
	return &learner{t: t, ctx: t.Context(), dir: dir, node: c.Address(0), env: append(os.Environ(), "PATH="+dir+":"+os.Getenv("PATH"),
		"PAWL_ADDR="+c.URL(0), "PAWL_CA_FILE="+c.CAFile(), "PAWL_TOKEN="+token.Secret, "PAWL_CONTEXT_FILE=contexts.yaml")}
}

// appendLines returns a webhook receiver that appends each request body to a file as one line.
func appendLines(t *testing.T, path string) http.HandlerFunc {
	f, err := os.Create(path)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = f.Close() })
	return func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		if err == nil {
			_, err = f.Write(append(body, '\n'))
		}
		if err != nil {
			w.WriteHeader(http.StatusInternalServerError)
		}
	}
}

// awaitAuditSink returns when the audit log has no sink, or no backlog.
func awaitAuditSink(t *testing.T, c *sdktest.Cluster) {
	testwait.Until(t, "an empty audit backlog", func() bool {
		res, err := c.Client.Audit().Status(t.Context(), &apiv1.AuditStatusRequest{})
		if err != nil {
			t.Fatal(err)
		}
		return res.Sink == "" || !slices.ContainsFunc(res.Chains, func(c *apiv1.AuditChain) bool { return c.Delivered < c.Last })
	})
}
