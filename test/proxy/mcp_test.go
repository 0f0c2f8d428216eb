package proxy

import (
	"fmt"
	"slices"
	"testing"

	"github.com/modelcontextprotocol/go-sdk/oauthex"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
	"github.com/pawlhq/pawl/test/nginxtest"
)

func TestMCPClientDiscoversItsProviderBehindNginx(t *testing.T) {
	if *pawlBinary == "" {
		t.Skip("run by make proxy-test")
	}
	f := newSecureNode(t)
	proxy := nginxtest.Start(t, *nginxBinary, f)
	endpoint := "https://" + proxy.Address + "/mcp"
	f.Set("--public-url", "https://"+proxy.Address)
	check(t, f.Start(t.Context()))
	admin, err := pawl.Dial(t.Context(), f.ClientOptions()...)
	check(t, err)
	defer admin.Close()
	issuer := "https://" + proxy.Address + "/issuer" // The test ends before the client would contact it.
	_, err = admin.Providers().Put(t.Context(), &apiv1.PutProviderRequest{
		Source: fmt.Sprintf(`{"name":"sso","issuer":%q,"audiences":[%q],"scopes":["tools"]}`, issuer, endpoint)})
	check(t, err)

	client := newHTTPClient(t, proxy)
	response, err := client.Post(endpoint, "application/json", nil)
	check(t, err)
	defer response.Body.Close()
	challenges, err := oauthex.ParseWWWAuthenticate(response.Header.Values("WWW-Authenticate"))
	if err != nil || len(challenges) != 1 || challenges[0].Params["scope"] != "tools" {
		t.Fatalf("got %s with %v (%v), want a challenge with the scope", response.Status, challenges, err)
	}
	metadata, err := oauthex.GetProtectedResourceMetadata(t.Context(), challenges[0].Params["resource_metadata"], endpoint, client)
	check(t, err)
	if !slices.Equal(metadata.AuthorizationServers, []string{issuer}) || !slices.Equal(metadata.ScopesSupported, []string{"tools"}) {
		t.Errorf("got %+v, want the provider and its scope", metadata)
	}
}
