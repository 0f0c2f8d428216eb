package workload

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	pawl "github.com/pawlhq/pawl/sdk"
)

// postWithin exceeds the server's deadline for a call.
const postWithin = 30 * time.Second

// withoutRequestID lists the RPCs whose requests have no such field.
var withoutRequestID = []string{"BuildService/Register", "BuildService/RegisterApplication", "EventService/Publish", "FunctionService/Register", "FunctionService/RegisterSteps", "AccessService/IssueToken", "ClusterService/CreateToken"}

// response holds the fields of a success or an error that the pressure workload uses.
type response struct {
	ExecutionID, Message string
	Details              []struct{ Debug struct{ Code string } }

	code      string // empty after a success
	uncertain bool   // an earlier attempt may have taken effect
}

func (r response) err() error {
	if r.code == "" {
		return nil
	}
	return &pawl.Error{Code: r.code, Message: r.Message, Definite: !r.uncertain}
}

// post sends a request in the form of a source, and tries other nodes after a failure. Unlike the SDK, it returns a 429.
func (c *client) post(ctx context.Context, path, body string) response {
	n := int(c.number())
	if !strings.HasPrefix(path, "/") {
		if !slices.Contains(withoutRequestID, path) {
			body = fmt.Sprintf(`"requestId":"pressure-%d",%s`, n, body)
		}
		path, body = "/pawl.api.v1."+path, "{"+body+"}"
	}
	for attempt := 0; ; attempt++ {
		r, ok := c.postOnce(ctx, "http://"+c.run.Addresses[(n+attempt)%len(c.run.Addresses)]+path, body)
		if r.uncertain = attempt > 0; ok {
			return r
		}
		if err := Pause(ctx, 20*time.Millisecond); err != nil {
			return response{code: "canceled", Message: r.Message, uncertain: true}
		}
	}
}

// postOnce reports whether a node has accepted or refused the request.
func (c *client) postOnce(ctx context.Context, url, body string) (r response, ok bool) {
	ctx, cancel := context.WithTimeout(ctx, postWithin)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, url, strings.NewReader(body))
	if err != nil {
		return response{code: "malformed", Message: err.Error()}, true
	}
	req.Header.Set("Content-Type", "application/json")
	res, err := c.run.HTTP.Do(req)
	if err != nil {
		return response{Message: err.Error()}, false
	}
	defer res.Body.Close()
	textError := res.StatusCode >= http.StatusBadRequest && strings.HasPrefix(res.Header.Get("Content-Type"), "text/plain")
	if err := json.NewDecoder(res.Body).Decode(&r); err != nil && res.ContentLength != 0 && res.StatusCode != http.StatusNotFound && !textError {
		return response{Message: err.Error()}, false
	}
	switch {
	case len(r.Details) > 0:
		r.code = r.Details[0].Debug.Code
	case res.StatusCode == http.StatusTooManyRequests:
		r.code = "overloaded"
	case res.StatusCode >= http.StatusBadRequest:
		r.code = res.Status
	}
	if r.code == "overloaded" && (res.StatusCode != http.StatusTooManyRequests || res.Header.Get("Retry-After") == "") {
		r.code = codeNoRetryAfter
	}
	return r, res.StatusCode < http.StatusInternalServerError && r.code != "canceled"
}
