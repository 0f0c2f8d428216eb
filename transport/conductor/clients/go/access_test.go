package clients_test

import (
	"encoding/json"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/conductor-sdk/conductor-go/sdk/authentication"
	"github.com/conductor-sdk/conductor-go/sdk/client"
	"github.com/conductor-sdk/conductor-go/sdk/model"
	"github.com/conductor-sdk/conductor-go/sdk/model/rbac"
	"github.com/conductor-sdk/conductor-go/sdk/settings"
	"github.com/conductor-sdk/conductor-go/sdk/worker"
	"github.com/conductor-sdk/conductor-go/sdk/workflow"
)

// secure reports whether the sandbox runs with --secure --rotate.
var secure = os.Getenv(client.CONDUCTOR_AUTH_KEY) != ""

// getJSON sends a request without the SDK, and decodes the response.
func getJSON(t *testing.T, method, address, token string, into any) {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), method, address, nil)
	must(t, err)
	req.Header.Set("X-Authorization", token)
	res, err := http.DefaultClient.Do(req)
	must(t, err)
	defer res.Body.Close()
	must(t, json.NewDecoder(res.Body).Decode(into))
}

// newApplication returns the id and the access key of a new application. It waits for a key rotation first,
// so that the application's connections use the new CA.
func newApplication(t *testing.T) (string, *settings.AuthenticationSettings) {
	t.Helper()
	if !secure {
		t.Skip("the cluster has no access control")
	}
	eventually(t, "the cluster key and the CA have rotated", func() bool {
		var state struct{ Rotations int }
		getJSON(t, http.MethodGet, os.Getenv("PAWL_FAULTS"), "", &state)
		return state.Rotations > 0
	})
	app, _, err := client.NewApplicationClient(api).CreateApplication(t.Context(), rbac.CreateOrUpdateApplicationRequest{Name: t.Name()})
	must(t, err)
	// The SDK's CreateAccessKey discards the secret.
	var key struct{ ID, Secret string }
	getJSON(t, http.MethodPost, os.Getenv(client.CONDUCTOR_SERVER_URL)+"/applications/"+app.Id+"/accessKeys", os.Getenv("PAWL_TOKEN"), &key)
	return app.Id, settings.NewAuthenticationSettings(key.ID, key.Secret)
}

func wantStatus(t *testing.T, call string, res *http.Response, want int) {
	t.Helper()
	if res == nil || res.StatusCode != want {
		t.Errorf("%s: got %+v, want the status %d", call, res, want)
	}
}

func TestRestrictedWorkerReachesOnlyItsTaskType(t *testing.T) {
	id, key := newApplication(t)
	_, _, err := client.NewApplicationClient(api).AddRoleToApplicationUser(t.Context(), id, "WORKER")
	must(t, err)
	grants := client.NewAuthorizationClient(api)
	grant := rbac.AuthorizationRequest{
		Subject: &rbac.SubjectRef{Type_: "USER", Id: "app:" + id}, Target: &rbac.TargetRef{Type_: "TASK_DEF", Id: "go_granted"}, Access: []string{"EXECUTE"},
	}
	_, err = grants.GrantPermissions(t.Context(), grant)
	must(t, err)

	restricted := client.NewAPIClient(key, client.NewHttpSettingsFromEnv())
	own := worker.NewTaskRunnerWithApiClient(restricted)
	must(t, own.StartWorker("go_granted", func(*model.Task) (any, error) { return map[string]any{"ok": true}, nil }, 1, 20*time.Millisecond))
	register(t, "go_restricted", workflow.NewSimpleTask("go_granted", "granted"))
	execution := start(t, "go_restricted", nil)
	becomes(t, execution, model.CompletedWorkflow)
	own.Shutdown("go_granted")

	_, res, _ := client.NewTaskClient(restricted).BatchPoll(t.Context(), "go_other", nil)
	wantStatus(t, "poll another task type", res, http.StatusForbidden)
	_, res, _ = client.NewWorkflowClient(restricted).GetExecutionStatus(t.Context(), execution, nil)
	wantStatus(t, "read the workflow", res, http.StatusForbidden)
	_, err = grants.RemovePermissions(t.Context(), grant)
	must(t, err)
	_, res, _ = client.NewTaskClient(restricted).BatchPoll(t.Context(), "go_granted", nil)
	wantStatus(t, "poll without the grant", res, http.StatusForbidden)
}

func TestWrongSecretIsRefused(t *testing.T) {
	id, key := newApplication(t)
	_, _, err := client.NewApplicationClient(api).AddRoleToApplicationUser(t.Context(), id, "ADMIN")
	must(t, err)
	wrong := settings.NewAuthenticationSettings(key.GetBody()["keyId"], strings.Repeat("0", 64))
	_, res, _ := authentication.GetToken(*wrong, client.NewHttpSettingsFromEnv(), http.DefaultClient)
	wantStatus(t, "get a token", res, http.StatusUnauthorized)
	for credentials, want := range map[*settings.AuthenticationSettings]int{key: http.StatusOK, wrong: http.StatusUnauthorized} {
		_, res, _ := client.NewApplicationClient(client.NewAPIClient(credentials, client.NewHttpSettingsFromEnv())).GetApplication(t.Context(), id)
		wantStatus(t, "get the application", res, want)
	}
}
