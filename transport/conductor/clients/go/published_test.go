package clients_test

import (
	"maps"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/conductor-sdk/conductor-go/sdk/workflow"

	_ "github.com/google/uuid"             // the published tests
	_ "github.com/stretchr/testify/assert" // need both
)

// published are the SDK's own integration tests, written against Conductor's servers.
const published = "github.com/conductor-sdk/conductor-go/test/integration_tests"

// beyond are those of them that ask for what Pawl has not, or for other machines.
var beyond = map[string]string{
	"CheckPerm|DeleteUser|Granted|GetUser|Users|Upsert": "users come from an identity provider",
	"TagForEnvVar|TagsForEnvVar":                        "variables of the environment have no tags",
	"TestGetEnvVariable":                                "it reads what one of those leaves behind",
	"TestIntegrationClient":                             "integrations are kept by pawl integration",
	"TestHttpTask|TestSqsEventTask|TestKafkaPublish":    "they call servers on the internet",
	"TestExecuteWorkflowWithCorrelationIds":             "its HTTP tasks call a server on the internet",
}

func TestPublishedTestsOfTheSDKPass(t *testing.T) {
	register(t, "PopulationMinMax", workflow.NewSetVariableTask("there")) // they expect one
	skip := strings.Join(slices.Sorted(maps.Keys(beyond)), "|")
	want := 36
	if !secure {
		skip, want = skip+"|Application|RoleManagement|AccessKey", 29
	}
	c := exec.CommandContext(t.Context(), "go", "test", "-count=1", "-v", "-skip", skip, published)
	c.Env = os.Environ()
	out, err := c.CombinedOutput()
	passed := regexp.MustCompile(`(?m)^--- PASS`).FindAll(out, -1)
	t.Logf("%d passed", len(passed))
	if err != nil || len(passed) < want {
		t.Errorf("%v\n%s", err, out)
	}
}
