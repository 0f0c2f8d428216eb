package security

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/oauth2"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/internal/apistub"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk"
	"github.com/pawlhq/pawl/transport/oidc"
)

// callbackTimeout limits the time that a browser takes to send its request, and to read the result.
const callbackTimeout = 5 * time.Second

// signInWithProvider logs in through the first node that responds, and returns the token.
func signInWithProvider(g *cli.Globals, cmd *cobra.Command, o *loginOptions) (string, error) {
	client, err := g.Credentials.HTTPClient(g.Address)
	if err != nil {
		return "", err
	}
	defer client.CloseIdleConnections()
	nodeURL, options, err := fetchLoginOptions(cmd.Context(), g, client)
	if err != nil {
		return "", err
	}
	provider, err := selectProvider(options, o.provider)
	if err != nil {
		return "", err
	}
	return loginInBrowser(cmd.Context(), client, nodeURL, provider, func(loginURL string) {
		instruction := "Open this URL in a browser on this machine to log in:"
		if !o.noBrowser && openBrowser(loginURL) == nil {
			instruction = "Log in with your browser. If it does not open, use this URL:"
		}
		fmt.Fprintf(cmd.ErrOrStderr(), "%s\n  %s\n", instruction, loginURL)
	})
}

// fetchLoginOptions does not use the SDK's client, because Dial needs a credential.
func fetchLoginOptions(ctx context.Context, g *cli.Globals, client *http.Client) (nodeURL string, res *apiv1.GetLoginOptionsResponse, err error) {
	for nodeURL = range strings.SplitSeq(g.Address, ",") {
		attempt, cancel := context.WithTimeout(ctx, min(g.Timeout, cli.ConnectLimit))
		res, err = apistub.NewAccessServiceClient(client, nodeURL).GetLoginOptions(attempt, &apiv1.GetLoginOptionsRequest{})
		if cancel(); err == nil {
			return nodeURL, res, nil
		}
	}
	if handshake, ok := errors.AsType[*pawl.Error](err); ok {
		return "", nil, handshake
	}
	return "", nil, &cli.CodedError{Code: cli.ExitUnreachable, Err: fmt.Errorf("get the login options from %s: %w", nodeURL, err)}
}

func selectProvider(options *apiv1.GetLoginOptionsResponse, name string) (string, error) {
	names := cli.Distinct(options.Providers, (*apiv1.LoginProvider).GetName)
	switch {
	case !options.KeyRequired:
		return "", errNoLoginNeeded
	case len(names) == 0:
		return "", cli.Usagef("the cluster has no identity provider for logins; use --with-token or --keys")
	case name == "" && len(names) == 1:
		return names[0], nil
	case !slices.Contains(names, name):
		return "", cli.Usagef("provider: pass --provider with one of %s", strings.Join(names, ", "))
	}
	return name, nil
}

// browserLogin is the CLI's side of a login at an identity provider. A node runs the flow, and redirects the
// browser to a loopback port with a code. The code is useless without the verifier, which only this process has.
type browserLogin struct {
	nodeURL  string
	client   *http.Client
	verifier string
	results  chan loginResult
}

type loginResult struct {
	token string
	err   error
}

// loginInBrowser passes the URL of a login to show, and returns the token once the person has signed in.
func loginInBrowser(ctx context.Context, client *http.Client, nodeURL, provider string, show func(loginURL string)) (string, error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return "", fmt.Errorf("listen for the browser: %w", err)
	}
	b := &browserLogin{nodeURL: nodeURL, client: client, verifier: oauth2.GenerateVerifier(), results: make(chan loginResult, 1)}
	server := &http.Server{Handler: b, ReadHeaderTimeout: callbackTimeout, ReadTimeout: callbackTimeout}
	go func() { _ = server.Serve(listener) }() // it returns at Shutdown
	defer func() {
		grace, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
		defer cancel()
		_ = server.Shutdown(grace) // browsers keep unused connections open
		_ = server.Close()
	}()
	query := url.Values{"port": {strconv.Itoa(listener.Addr().(*net.TCPAddr).Port)}, "challenge": {oauth2.S256ChallengeFromVerifier(b.verifier)}}
	show(nodeURL + "/auth/login/" + url.PathEscape(provider) + "?" + query.Encode())
	select {
	case result := <-b.results:
		return result.token, result.err
	case <-time.After(oidc.LoginTimeout):
		return "", fmt.Errorf("the login was not completed within %s", oidc.LoginTimeout)
	case <-ctx.Done():
		return "", cli.ErrInterrupted
	}
}

// ServeHTTP receives the browser at the end of the login. It ignores requests of other logins and other pages.
func (b *browserLogin) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	query := r.URL.Query()
	if r.URL.Path != "/callback" || query.Get("state") != oauth2.S256ChallengeFromVerifier(b.verifier) {
		http.Error(w, "This request does not belong to the running pawl login.", http.StatusNotFound)
		return
	}
	var result loginResult
	if query.Has("error") {
		result.err = cli.Refusalf("unauthenticated", "%s", cli.InLine(query.Get("error")))
	} else {
		result.token, result.err = b.exchange(context.WithoutCancel(r.Context()), query.Get("code"))
	}
	if result.err != nil {
		http.Error(w, "The login failed: "+cli.DescribeError(result.err).Error, http.StatusUnauthorized)
	} else {
		w.Header().Set("Content-Type", "text/plain; charset=utf-8")
		fmt.Fprintln(w, "You are logged in to Pawl. You can close this tab and return to the terminal.")
	}
	select {
	case b.results <- result:
	default: // the browser has repeated the request
	}
}

func (b *browserLogin) exchange(ctx context.Context, code string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, cli.DefaultTimeout)
	defer cancel()
	body, _ := json.Marshal(map[string]string{"code": code, "verifier": b.verifier}) // strings are always encodable
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, b.nodeURL+"/auth/exchange", bytes.NewReader(body))
	if err != nil {
		return "", err
	}
	req.Header.Set("Content-Type", "application/json")
	res, err := b.client.Do(req)
	if err != nil {
		return "", &cli.CodedError{Code: cli.ExitUnreachable, Err: fmt.Errorf("exchange the login code: %w", err)}
	}
	defer res.Body.Close()
	var response struct{ Token, Code, Message string }
	_ = json.NewDecoder(io.LimitReader(res.Body, oidc.MaxRequestBytes)).Decode(&response) // a proxy's error is not JSON
	switch {
	case response.Token != "":
		return response.Token, nil
	case response.Code != "":
		return "", cli.Refusalf(response.Code, "%s", response.Message)
	}
	return "", errors.New("exchange the login code: the server responded with " + res.Status)
}

// openBrowser opens a URL with the program in BROWSER, or with the default browser. It does not wait, because
// a browser that was not running yet exits only when the person closes it.
func openBrowser(address string) error {
	c := exec.Command("xdg-open", address)
	switch program := os.Getenv("BROWSER"); {
	case program != "":
		c = exec.Command(program, address)
	case runtime.GOOS == "darwin":
		c = exec.Command("open", address)
	case runtime.GOOS == "windows":
		c = exec.Command("rundll32", "url.dll,FileProtocolHandler", address)
	}
	if err := c.Start(); err != nil {
		return err
	}
	return c.Process.Release()
}
