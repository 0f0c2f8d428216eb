package oidc

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"net/url"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/pawlhq/pawl/internal/keyring"
)

const (
	// LoginTimeout is the time that a person has to sign in at the provider.
	LoginTimeout = 10 * time.Minute
	// codeTimeout is the time that the CLI has to exchange its code.
	codeTimeout = time.Minute
	// maxReturnBytes keeps the login cookie below the 4,096 bytes that browsers store.
	maxReturnBytes = 1500

	// The keyring purposes differ, so that a cookie is not a valid code, and a code is not a valid cookie.
	cookiePurpose = "oidc login cookie"
	codePurpose   = "oidc login code"
)

var (
	errLoginExpired = errors.New("the login has expired, or it was started in another browser or at another address; sign in again")

	s256Challenge = regexp.MustCompile(`^[A-Za-z0-9_-]{43}$`)
)

// loginState is a login in progress. It travels encrypted, first in a cookie and then in the CLI's code.
type loginState struct {
	Provider string
	// Issuer is a hash of the provider's issuer and client id at the start of the login.
	Issuer                 []byte
	State, Nonce, Verifier string
	RedirectURL            string
	Expires                int64 // Unix milliseconds
	destination
	// Code and ReportedIssuer are the parameters code and iss of the callback.
	Code, ReportedIssuer string
}

// destination is the place where a login ends: a page of the console, or a loopback port of the CLI.
type destination struct {
	Return string
	Port   uint16
	// Challenge is the S256 hash of the CLI's verifier.
	Challenge string
}

// parseDestination reads the query of a login URL.
func parseDestination(query url.Values) (destination, error) {
	if query.Has("port") || query.Has("challenge") {
		port, err := strconv.ParseUint(query.Get("port"), 10, 16)
		if err != nil || port == 0 || !s256Challenge.MatchString(query.Get("challenge")) {
			return destination{}, errors.New("the login URL is incomplete; copy the whole URL from the terminal")
		}
		return destination{Port: uint16(port), Challenge: query.Get("challenge")}, nil
	}
	path := query.Get("return")
	if path == "" || len(path) > maxReturnBytes {
		return destination{Return: "/"}, nil
	}
	if !isLocalPath(path) {
		return destination{}, errors.New("return: must be a path on this server, such as /executions")
	}
	return destination{Return: path}, nil
}

// isLocalPath reports whether a browser resolves a reference to the same origin. Browsers treat a backslash
// as a slash, and remove tabs and line breaks.
func isLocalPath(path string) bool {
	beforeQuery, _, _ := strings.Cut(path, "?")
	return strings.HasPrefix(path, "/") && !strings.HasPrefix(path, "//") && !strings.Contains(beforeQuery, `\`) &&
		!strings.ContainsFunc(path, func(r rune) bool { return r < ' ' || r == 0x7f })
}

// cliURL returns the CLI's loopback URL with one parameter. The challenge serves as the CLI's state.
func (d destination) cliURL(name, value string) string {
	return "http://127.0.0.1:" + strconv.Itoa(int(d.Port)) + "/callback?" + url.Values{name: {value}, "state": {d.Challenge}}.Encode()
}

// failureURL returns the page that shows the error of a login.
func (d destination) failureURL(err error) string {
	if d.Port != 0 {
		return d.cliURL("error", err.Error())
	}
	query := url.Values{"error": {err.Error()}}
	if len(d.Return) > 1 {
		query.Set("return", d.Return)
	}
	return "/login?" + query.Encode()
}

func (s *loginState) encrypt(ring *keyring.Ring, purpose string) string {
	var plaintext bytes.Buffer
	encoder := json.NewEncoder(&plaintext)
	encoder.SetEscapeHTML(false) // escapes would multiply the size of a return path with a query
	_ = encoder.Encode(s)        // all fields are encodable
	return base64.RawURLEncoding.EncodeToString(ring.Encrypt(purpose, plaintext.Bytes(), nil))
}

// decryptState returns errLoginExpired for any text that is not a current result of encrypt.
func decryptState(ring *keyring.Ring, purpose, text string, now time.Time) (*loginState, error) {
	envelope, err := base64.RawURLEncoding.DecodeString(text)
	if err != nil || ring == nil {
		return nil, errLoginExpired
	}
	s := &loginState{}
	plaintext, err := ring.Decrypt(purpose, envelope, nil)
	if err != nil || json.Unmarshal(plaintext, s) != nil || now.UnixMilli() >= s.Expires {
		return nil, errLoginExpired
	}
	return s, nil
}
