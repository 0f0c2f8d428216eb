// Command oidcprovider is an OpenID Connect provider for tests, built on github.com/zitadel/oidc. It listens
// on 127.0.0.1 only, keeps its data in memory, and prints its issuer URL as the first line of standard output.
//
// The client "pawl" has the secret "pawl-client-secret", and the client "pawl-public" has no secret.
// directory.go lists the users. POST /jwt signs the JSON claims in its body, which yields a workload's JWT.
package main

import (
	"encoding/json"
	"flag"
	"fmt"
	"log"
	"log/slog"
	"net"
	"net/http"
	"os"
	"time"

	"github.com/zitadel/oidc/v3/example/server/exampleop"
	"github.com/zitadel/oidc/v3/pkg/crypto"
	"github.com/zitadel/oidc/v3/pkg/op"
)

func main() {
	var redirects []string
	port := flag.Int("port", 0, "port on 127.0.0.1; 0 selects a free port")
	flag.Func("redirect", "allowed redirect URI, in which * matches any characters except a slash; may be repeated", func(uri string) error {
		redirects = append(redirects, uri)
		return nil
	})
	flag.Parse()

	listener, err := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", *port))
	if err != nil {
		log.Fatal(err)
	}
	issuer := "http://" + listener.Addr().String()
	d := newDirectory(redirects)
	logger := slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelWarn}))
	mux := http.NewServeMux()
	mux.Handle("/", exampleop.SetupServer(issuer, d, logger, false))
	mux.HandleFunc("POST /jwt", func(w http.ResponseWriter, r *http.Request) {
		token, err := signClaims(r, issuer, d)
		if err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		fmt.Fprint(w, token)
	})
	fmt.Println(issuer)
	log.Fatal((&http.Server{Handler: mux, ReadHeaderTimeout: time.Minute}).Serve(listener))
}

// signClaims signs the claims in the body of a request. The claims iss, iat and exp have defaults.
func signClaims(r *http.Request, issuer string, storage op.Storage) (string, error) {
	claims := map[string]any{"iss": issuer, "iat": time.Now().Unix(), "exp": time.Now().Add(time.Hour).Unix()}
	if err := json.NewDecoder(r.Body).Decode(&claims); err != nil {
		return "", err
	}
	key, err := storage.SigningKey(r.Context())
	if err != nil {
		return "", err
	}
	signer, err := op.SignerFromKey(key)
	if err != nil {
		return "", err
	}
	return crypto.Sign(claims, signer)
}
