package conductor_test

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/pawlhq/pawl/jepsen/seed"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk/sdktest"
)

// secureClient sends a token as Conductor's SDKs do, and validates responses against the OpenAPI document.
type secureClient struct {
	t        *testing.T
	http     *http.Client
	url      string
	token    string
	document document
}

type secureResponse struct {
	status        int
	body, warning string
}

// serveSecure starts a secure cluster, and returns a client of its first node with a root token.
func serveSecure(t *testing.T, nodes int, defs ...string) (*sdktest.Cluster, secureClient) {
	t.Helper()
	cluster := sdktest.StartSecure(t, nodes, defs...)
	return cluster, secureClient{t, cluster.HTTPClient(""), cluster.URL(0), cluster.RootToken(), readDocument(t, "http://"+cluster.Address(0))}
}

func (c secureClient) as(token string) secureClient {
	c.token = token
	return c
}

// send takes a request such as "GET /applications".
func (c secureClient) send(request, body string) secureResponse {
	c.t.Helper()
	method, path, _ := strings.Cut(request, " ")
	r, err := http.NewRequestWithContext(c.t.Context(), method, c.url+"/api"+path, strings.NewReader(body))
	if err != nil {
		c.t.Fatal(err)
	}
	r.Header.Set("X-Authorization", c.token)
	resp, err := c.http.Do(r)
	if err != nil {
		c.t.Fatal(err)
	}
	defer resp.Body.Close()
	raw, err := io.ReadAll(resp.Body)
	if err != nil {
		c.t.Fatal(err)
	}
	c.document.hold(c.t, r, resp, raw)
	return secureResponse{resp.StatusCode, string(raw), resp.Header.Get("Warning")}
}

// want checks the status of a response, and that its body contains some texts.
func (c secureClient) want(status int, request, body string, texts ...string) secureResponse {
	c.t.Helper()
	got := c.send(request, body)
	if got.status != status {
		c.t.Fatalf("%s %s: got %d %s, want %d", request, body, got.status, got.body, status)
	}
	for _, text := range texts {
		if !strings.Contains(got.body, text) {
			c.t.Errorf("%s %s: got %s, want it to contain %s", request, body, got.body, text)
		}
	}
	return got
}

func (r secureResponse) field(name string) string {
	var fields map[string]any
	_ = json.Unmarshal([]byte(r.body), &fields)
	return fmt.Sprint(fields[name])
}

// testApplication is an application with one access key.
type testApplication struct{ id, path, keyID, secret, token string }

func keyPair(keyID, secret string) string {
	return fmt.Sprintf(`{"keyId":%q,"keySecret":%q}`, keyID, secret)
}

func (c secureClient) newApplication(name string) (a testApplication) {
	c.t.Helper()
	a.id = c.want(200, "POST /applications", `{"name":"`+name+`"}`).field("id")
	a.path = "/applications/" + a.id
	key := c.want(200, "POST "+a.path+"/accessKeys", "")
	a.keyID, a.secret = key.field("id"), key.field("secret")
	a.token = c.as("").want(200, "POST /token", keyPair(a.keyID, a.secret)).field("token")
	return a
}

func (a testApplication) grant(targetType, target string) string {
	return fmt.Sprintf(`{"subject":{"type":"USER","id":"app:%s"},"target":{"type":%q,"id":%q},"access":["EXECUTE"]}`, a.id, targetType, target)
}

func TestTokenRouteJoinsTheKeyAndRefusesOnlyWrongPairs(t *testing.T) {
	cluster, root := serveSecure(t, 1)
	app := root.newApplication("Mailer")
	if want := "pawl_" + app.keyID + "_" + app.secret; app.token != want {
		t.Errorf("got a token that is not the joined pair")
	}
	root.as(app.token).want(200, "GET /token/userInfo", "", `"id":"app:`+app.id+`"`, `"name":"Mailer"`, `"applicationUser":true`)
	expired := root.as("pawl_0000000000000001_stale") // The JavaScript SDK sends its previous token.
	expired.want(200, "POST /token", keyPair(app.keyID+"\n", " "+app.secret), app.token)
	wantRefused := func(body string) {
		t.Helper()
		got := root.as("").want(401, "POST /token", body, "access key is not valid")
		if strings.Contains(got.body, "_TOKEN") || strings.Contains(got.body, app.secret) {
			t.Errorf("got %s, which reveals the secret or makes the Python SDK recurse", got.body)
		}
	}
	for _, body := range []string{
		keyPair(app.keyID, strings.Repeat("0", 64)), keyPair(app.keyID, ""), keyPair(app.secret, app.keyID), keyPair("key", "secret"), "", "[",
	} {
		wantRefused(body)
	}

	if _, err := cluster.Client.Access().SetMode(t.Context(), &apiv1.SetModeRequest{Mode: apiv1.AccessMode_ACCESS_MODE_OPEN}); err != nil {
		t.Fatal(err)
	}
	root.as("").want(200, "POST /token", keyPair("key of another server", "secret"), `"open"`)
	root.as("open").want(200, "GET /metadata/workflow", "")
	wantRefused(keyPair(app.keyID, strings.Repeat("0", 64)))

	cluster.Advance(366 * 24 * time.Hour)
	eventually(t, "the key has expired", func() bool { return root.send("POST /token", keyPair(app.keyID, app.secret)).status == 401 })
	root.as(app.token).want(401, "GET /token/userInfo", "", "EXPIRED_TOKEN")
}

func TestTokenRouteSucceedsWithoutALeader(t *testing.T) {
	seed.SkipIfShort(t)
	t.Parallel()
	cluster, root := serveSecure(t, 3)
	app, leader := root.newApplication("Mailer"), cluster.Leader()
	root.url = cluster.URL((leader + 1) % 3)
	root.as(app.token).want(200, "GET /token/userInfo", "")
	cluster.Kill((leader + 2) % 3)
	cluster.Kill(leader)
	root.as("").want(200, "POST /token", keyPair(app.keyID, app.secret), app.token)
	// Another node may have issued this key, so the node cannot know that it is wrong.
	root.as("").want(200, "POST /token", keyPair("0123456789abcdef", app.secret), "pawl_0123456789abcdef_")
}

func TestFollowerEnforcesTheChangesThatItAcknowledges(t *testing.T) {
	t.Parallel()
	cluster, root := serveSecure(t, 3)
	root.url = cluster.URL((cluster.Leader() + 1) % 3)
	app := root.newApplication("a")
	for i := range 50 {
		name := fmt.Sprintf(`"name":"version %d"`, i)
		root.want(200, "PUT "+app.path, "{"+name+"}", name)
	}
	root.want(200, "DELETE "+app.path, "")
	root.as(app.token).want(401, "GET /token/userInfo", "")
}

func TestApplicationsNeedAClusterKey(t *testing.T) {
	_, c := serve(t, 1)
	if status, body := c.send("GET", "/api/applications", nil); status != http.StatusConflict || !strings.Contains(body, "pawl init") {
		t.Errorf("got %d %s, want 409 and a hint", status, body)
	}
	for _, body := range []string{"", "not JSON", keyPair("0123456789abcdef", strings.Repeat("0", 64))} {
		if got := c.must("POST", "/api/token", body); got != `{"token":"open"}` {
			t.Errorf("%q: got %s", body, got)
		}
	}
}

func TestApplicationsAreAccounts(t *testing.T) {
	cluster, root := serveSecure(t, 1)
	app, twin := root.newApplication("Billing (EU)"), root.newApplication("Billing (EU)")
	if !strings.HasPrefix(app.id, "billing-eu-") || app.id == twin.id {
		t.Errorf("got the ids %s and %s", app.id, twin.id)
	}
	root.want(400, "POST /applications", `{"name":" "}`, "name: ")
	root.want(200, "GET /applications", "", app.id, twin.id, `"createdBy":"root"`)
	root.want(200, "PUT "+app.path+"/tags", `[{"key":"team","value":"pay"},{"key":"tier","value":1}]`)
	root.want(200, "PUT "+app.path+"/tags", `[{"key":"region","value":"eu"}]`)
	root.want(200, "DELETE "+app.path+"/tags", `[{"key":"team","value":"pay"}]`)
	root.want(400, "PUT "+app.path+"/tags", `[{"key":"k","value":"1","type":"RATE_LIMIT"}]`, "METADATA")
	const tags = `[{"key":"tier","value":"1","type":"METADATA"},{"key":"region","value":"eu","type":"METADATA"}]`
	root.want(200, "PUT "+app.path, `{"name":"Invoices"}`, `"name":"Invoices"`, `"id":"`+app.id, tags)
	root.want(200, "GET "+app.path+"/tags", "", tags)
	if got := root.want(200, "PUT /applications/nobody/tags", `[{"key":"k"}]`); !strings.Contains(got.warning, "No such application") {
		t.Errorf("got the warning %q", got.warning)
	}

	root.want(200, "GET /applications/key/"+app.keyID, "", `"name":"Invoices"`)
	if keys := root.want(200, "GET "+app.path+"/accessKeys", "", app.keyID, `"ACTIVE"`, "expiresAt"); strings.Contains(keys.body, twin.keyID) {
		t.Errorf("got the key of another application: %s", keys.body)
	}
	key := "/accessKeys/" + app.keyID
	root.want(404, "DELETE "+twin.path+key, "")
	root.want(404, "POST "+twin.path+key+"/status", "")
	root.want(200, "POST "+app.path+key+"/status", "", `"INACTIVE"`)
	root.as(app.token).want(401, "GET /token/userInfo", "", "INVALID_TOKEN")
	root.want(200, "POST "+app.path+key+"/status", "", `"ACTIVE"`)
	root.as(app.token).want(200, "GET /token/userInfo", "")
	root.want(200, "DELETE "+app.path+key, "")
	root.as(app.token).want(401, "GET /token/userInfo", "")

	if _, err := cluster.Client.Access().PutAccount(t.Context(), &apiv1.PutAccountRequest{Name: twin.id, Disabled: true}); err != nil {
		t.Fatal(err)
	}
	root.want(200, "PUT "+twin.path, `{"name":"Still disabled"}`)
	root.as(twin.token).want(401, "GET /token/userInfo", "", "disabled")
	root.want(200, "DELETE "+twin.path, "")
	for _, request := range []string{"GET ", "PUT ", "DELETE "} {
		root.want(404, request+twin.path, `{"name":"n"}`)
	}
	root.want(404, "POST "+twin.path+"/accessKeys", "")
	root.want(404, "GET /applications/key/"+twin.keyID, "")
}

func TestApplicationRolesMapToPawlRoles(t *testing.T) {
	_, root := serveSecure(t, 1)
	app := root.newApplication("a")
	own := root.as(app.token)
	for role, request := range map[string]string{
		"ADMIN": "GET /applications", "METADATA_MANAGER": "PUT /environment/a", "WORKFLOW_MANAGER": "GET /workflow/search",
		"UNRESTRICTED_WORKER": "GET /tasks/poll/batch/any?domain=eu&timeout=1",
	} {
		own.want(403, request, "1", "ACCESS_DENIED")
		root.want(200, "POST "+app.path+"/roles/"+role, "")
		own.want(200, request, "1")
		for range 2 {
			root.want(200, "DELETE "+app.path+"/roles/"+role, "")
		}
		own.want(403, request, "1")
	}
	root.want(200, "POST "+app.path+"/roles/WORKER", "")
	own.want(200, "GET /token/userInfo", "", `"roles":[]`)
	root.want(400, "POST "+app.path+"/roles/USER", "", "pawl grant")
	for _, path := range []string{"/users", "/groups/g/users", "/roles"} {
		root.want(501, "GET "+path, "", "pawl grant")
	}
}

func TestGrantsAllowExactlyTheirTargets(t *testing.T) {
	_, root := serveSecure(t, 1, mailFlow)
	app := root.newApplication("a")
	own := root.as(app.token)
	poll := func(status int, queue string) {
		t.Helper()
		taskType, domain, _ := strings.Cut(queue, "@")
		own.want(status, "GET /tasks/poll/batch/"+taskType+"?timeout=1&domain="+domain, "")
	}
	for _, target := range [][2]string{{"TASK_DEF", "mail"}, {"DOMAIN", "eu"}, {"WORKFLOW_DEF", "greet"}} {
		root.want(200, "POST /auth/authorization", app.grant(target[0], target[1]))
		root.want(200, "GET /auth/authorization/"+target[0]+"/"+target[1], "", `{"EXECUTE":[{"type":"USER","id":"app:`+app.id+`"}]}`)
	}
	root.want(200, "GET /auth/authorization/WORKFLOW_DEF/mail", "", "{}")
	for queue, status := range map[string]int{"mail": 200, "charge@eu": 200, "mail2": 403, "mail@us": 403, "eu": 403, "greet": 403} {
		poll(status, queue)
	}
	own.want(200, "POST /workflow/greet", "{}")
	own.want(403, "POST /workflow/mail", "{}")

	root.want(200, "POST "+app.path+"/roles/UNRESTRICTED_WORKER", "")
	if got := root.want(200, "DELETE /auth/authorization", app.grant("DOMAIN", "eu")); !strings.Contains(got.warning, "still allows") {
		t.Errorf("got the warning %q", got.warning)
	}
	root.want(200, "DELETE "+app.path+"/roles/UNRESTRICTED_WORKER", "")
	poll(200, "mail")
	poll(403, "charge@eu")
	root.want(200, "DELETE "+app.path+"/roles/WORKER", "")
	poll(403, "mail")
	for range 2 {
		if got := root.want(200, "DELETE /auth/authorization", app.grant("WORKFLOW_DEF", "greet")); got.warning != "" {
			t.Errorf("got the warning %q", got.warning)
		}
	}
	own.want(403, "POST /workflow/greet", "{}")
}

func TestUnenforceableGrantsAreNotStored(t *testing.T) {
	_, root := serveSecure(t, 1)
	app := root.newApplication("a")
	valid := app.grant("TASK_DEF", "mail")
	for body, status := range map[string]int{
		app.grant("TASK_DEF", "*"):        400,
		app.grant("WORKFLOW_DEF", "ord*"): 400,
		app.grant("DOMAIN", "*"):          400,
		app.grant("TASK_DEF", "eu:mail"):  400,
		app.grant("TASK_DEF", "$script"):  400,
		app.grant("TASK_DEF", ""):         400,
		app.grant("SECRET_NAME", "key"):   501,
		"{}":                              400,

		strings.Replace(valid, `"EXECUTE"`, `"READ","EXECUTE"`, 1): 501,
		strings.Replace(valid, `"EXECUTE"`, ``, 1):                 400,
		strings.Replace(valid, `USER`, `GROUP`, 1):                 501,
		strings.Replace(valid, `app:`, ``, 1):                      501,
		strings.Replace(valid, `app:`, `app:other-`, 1):            404,
	} {
		root.want(status, "POST /auth/authorization", body)
	}
	root.as(app.token).want(200, "GET /token/userInfo", "", `"roles":[]`)
}
