package pawl

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/internal/apistub"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

func TestCallThatAnOlderNodeLacksSaysSoAndMayGoToAnotherNode(t *testing.T) {
	old := httptest.NewServer(http.NotFoundHandler())
	defer old.Close()
	_, err := apistub.NewClusterServiceClient(old.Client(), old.URL).CreateToken(t.Context(), &apiv1.CreateTokenRequest{})
	if e := fault(err); !e.Definite || !e.passes() || !strings.Contains(e.Message, "older version") {
		t.Errorf("got %+v, want a definite error that names the older version and is retried", e)
	}
}
