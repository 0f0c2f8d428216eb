package main

import (
	"context"

	"github.com/pawlhq/pawl/jepsen/fleet"
	pawl "github.com/pawlhq/pawl/sdk"
)

// sandboxAccount is the administrator's account of "pawl sandbox --secure".
const sandboxAccount = "sandbox-admin"

// caVariables name the CA file for Go and OpenSSL, Python's requests, curl, and Node.
var caVariables = []string{"SSL_CERT_FILE", "REQUESTS_CA_BUNDLE", "CURL_CA_BUNDLE", "NODE_EXTRA_CA_CERTS"}

// sandboxCredentials returns the environment variables with which a command logs in to a secure fleet.
// It returns none for an open fleet.
func sandboxCredentials(ctx context.Context, f *fleet.Fleet) ([]string, error) {
	if f.Keys == "" {
		return nil, nil
	}
	root, err := pawl.Dial(ctx, f.ClientOptions()...)
	if err != nil {
		return nil, err
	}
	defer root.Close()
	issued, err := administrator{name: sandboxAccount, label: "pawl sandbox --secure"}.issueToken(ctx, root)
	if err != nil {
		return nil, err
	}
	variables := []string{"PAWL_TOKEN=" + issued.Secret, "CONDUCTOR_AUTH_KEY=" + issued.Token.Id, "CONDUCTOR_AUTH_SECRET=" + issued.ConductorSecret}
	for _, name := range caVariables {
		variables = append(variables, name+"="+f.CAFile())
	}
	return variables, nil
}
