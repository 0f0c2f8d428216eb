package registry

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/fsm/def"
)

const (
	// maxListing bounds one list of a Conductor server: some thousand large definitions.
	maxListing = 256 << 20
	// maxImported bounds the documents of one import.
	maxImported = 100_000
	// maxTold bounds what is shown of an answer that is an error.
	maxTold = 300
)

// listings are the lists of a Conductor server that are read.
var listings = []struct {
	word, path string
	shape      def.Shape
}{
	{"schemas", "/schema", def.ShapeSchema},
	{"task-types", "/metadata/taskdefs", def.ShapeTaskType},
	{"definitions", "/metadata/workflow", def.ShapeWorkflow},
	{"handlers", "/event", def.ShapeEventHandler},
	{"schedules", "/scheduler/schedules", def.ShapeSchedule},
}

// ImportKinds returns the values of "pawl import conductor --only".
func ImportKinds() []string {
	var words []string
	for _, l := range listings {
		words = append(words, l.word)
	}
	return words
}

// conductor reads from a Conductor server.
type conductor struct {
	base        string // with /api at the end
	header      http.Header
	key, secret string
	client      *http.Client
}

// newConductor makes sense of the flags. Nothing is sent yet.
func newConductor(f importFlags, within time.Duration) (*conductor, error) {
	u, err := url.Parse(f.from)
	switch {
	case f.from == "":
		return nil, cli.Usagef("from: pass the URL of the Conductor server, such as http://conductor:8080/api")
	case err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https" || u.RawQuery != "" || u.Fragment != "":
		return nil, cli.Usagef("from: %q is not an address such as http://conductor:8080/api", f.from)
	case u.User != nil:
		return nil, cli.Usagef("from: pass credentials with --header or --auth-key, not in the URL")
	}
	u.Path = strings.TrimSuffix(strings.TrimRight(u.Path, "/"), "/api") + "/api"
	s := &conductor{base: u.String(), header: http.Header{}, client: &http.Client{
		Timeout: within,
		// What a server redirects to could be another one, and must not be told who we are.
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}}
	s.key, s.secret = firstOf(f.key, os.Getenv("CONDUCTOR_AUTH_KEY")), firstOf(f.secret, os.Getenv("CONDUCTOR_AUTH_SECRET"))
	if (s.key == "") != (s.secret == "") {
		return nil, cli.Usagef("auth-key: --auth-key and --auth-secret must be used together")
	}
	for _, h := range f.headers {
		name, value, ok := strings.Cut(h, ":")
		if name = strings.TrimSpace(name); !ok || name == "" || strings.ContainsAny(name, " \t\r\n") || strings.ContainsAny(value, "\r\n") {
			return nil, cli.Usagef("header: want 'Name: value'")
		}
		s.header.Add(name, strings.TrimSpace(value))
	}
	return s, nil
}

func firstOf(a, b string) string {
	if a != "" {
		return a
	}
	return b
}

// read gives the documents of wanted names, and the words of lists that the server has not.
func (s *conductor) read(ctx context.Context, only []string, wanted *regexp.Regexp) (docs []Document, absent []string, err error) {
	if err := s.identify(ctx); err != nil {
		return nil, nil, err
	}
	absent = []string{}
	asked := 0
	for _, l := range listings {
		if len(only) > 0 && !slices.Contains(only, l.word) {
			continue
		}
		asked++
		sources, err := s.list(ctx, l.path)
		if errors.Is(err, errNoSuchList) {
			absent = append(absent, l.word)
			continue
		}
		if err != nil {
			return nil, nil, err
		}
		for _, source := range sources {
			d := newDoc(l.shape, source)
			if name, _ := outlineOf(d); wanted.MatchString(name) {
				docs = append(docs, d)
			}
		}
		if len(docs) > maxImported {
			return nil, nil, &cli.CodedError{Code: cli.ExitRefused, Err: fmt.Errorf("%s has more than %d documents; import them in parts with --only and --name", s.base, maxImported)}
		}
	}
	if len(absent) == asked {
		return nil, nil, &cli.CodedError{Code: cli.ExitNotFound, Err: fmt.Errorf("%s does not list %s; check that it is the URL that Conductor's SDKs use", s.base, strings.Join(absent, ", "))}
	}
	return docs, absent, nil
}

// identify exchanges the access key for a token. A server without access control knows no
// tokens and needs none.
func (s *conductor) identify(ctx context.Context) error {
	if s.key == "" {
		return nil
	}
	body, err := json.Marshal(map[string]string{"keyId": s.key, "keySecret": s.secret})
	if err != nil {
		return err
	}
	answer, err := s.send(ctx, http.MethodPost, "/token", body)
	if errors.Is(err, errNoSuchList) {
		return nil
	}
	if err != nil {
		return err
	}
	var told struct{ Token string }
	if err := json.Unmarshal(answer, &told); err != nil || told.Token == "" {
		return fmt.Errorf("POST %s/token: the response has no token", s.base)
	}
	s.header.Set("X-Authorization", told.Token)
	return nil
}

// errNoSuchList says that the server does not know an endpoint.
var errNoSuchList = errors.New("no such endpoint")

func (s *conductor) list(ctx context.Context, path string) ([]json.RawMessage, error) {
	answer, err := s.send(ctx, http.MethodGet, path, nil)
	if answer = bytes.TrimSpace(answer); err != nil || len(answer) == 0 || string(answer) == "null" {
		return nil, err
	}
	var sources []json.RawMessage // each is judged by itself
	if err := json.Unmarshal(answer, &sources); err != nil {
		return nil, fmt.Errorf("GET %s%s: the response is not a JSON list: %q", s.base, path, clipped(answer))
	}
	return sources, nil
}

// send gives the body of an answer that is no error.
func (s *conductor) send(ctx context.Context, method, path string, body []byte) ([]byte, error) {
	req, err := http.NewRequestWithContext(ctx, method, s.base+path, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	req.Header = s.header.Clone()
	req.Header.Set("Accept", "application/json")
	if body != nil {
		req.Header.Set("Content-Type", "application/json")
	}
	resp, err := s.client.Do(req)
	if err != nil {
		return nil, &cli.CodedError{Code: cli.ExitUnreachable, Err: fmt.Errorf("no response from the Conductor server: %w", err)}
	}
	defer resp.Body.Close()
	answer, err := io.ReadAll(io.LimitReader(resp.Body, maxListing+1))
	switch {
	case err != nil:
		return nil, &cli.CodedError{Code: cli.ExitUnreachable, Err: fmt.Errorf("%s %s%s: the response was cut off: %w", method, s.base, path, err)}
	case len(answer) > maxListing:
		return nil, &cli.CodedError{Code: cli.ExitRefused, Err: fmt.Errorf("%s %s%s: the response is larger than %d bytes", method, s.base, path, maxListing)}
	}
	return answer, s.refusal(method+" "+s.base+path, resp, answer)
}

// refusal puts into words what the status of an answer says, nil when all is well.
func (s *conductor) refusal(request string, resp *http.Response, answer []byte) error {
	switch code := resp.StatusCode; {
	case code < http.StatusMultipleChoices:
		return nil
	case code < http.StatusBadRequest:
		return cli.Usagef("from: the server redirects to %q; pass that URL instead", resp.Header.Get("Location"))
	case code == http.StatusNotFound || code == http.StatusMethodNotAllowed || code == http.StatusNotImplemented:
		return errNoSuchList
	case code == http.StatusUnauthorized || code == http.StatusForbidden:
		return &cli.CodedError{Code: cli.ExitRefused, Err: fmt.Errorf("%s: %s: %q; authenticate with --auth-key and --auth-secret, or with --header", request, resp.Status, messageOf(answer))}
	default:
		return fmt.Errorf("%s: %s: %q", request, resp.Status, messageOf(answer))
	}
}

// messageOf gives the message of an error, or the beginning of what came in its place.
func messageOf(answer []byte) string {
	var e struct{ Message string }
	if json.Unmarshal(answer, &e) == nil && e.Message != "" {
		answer = []byte(e.Message)
	}
	return clipped(answer)
}

func clipped(text []byte) string {
	if len(text) > maxTold {
		return strings.ToValidUTF8(string(text[:maxTold]), "") + "…"
	}
	return string(text)
}
