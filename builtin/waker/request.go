package waker

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
)

const (
	// idPrefix starts each request id. The handler names its worker after the id.
	idPrefix = "pawl-wake-"
	// maxQuote limits the text that an endpoint can put into logs and statuses.
	maxQuote = 500
)

type request struct {
	Type  string `json:"type"`
	Build string `json:"build"`
	Probe bool   `json:"probe,omitempty"`
}

type result struct {
	Type     string `json:"type"`
	Build    string `json:"build"`
	Progress int64  `json:"progress"`
	Error    string `json:"error"`
	// Namespace is empty if the cluster has only one namespace, or if the handler's SDK is 0.6.0 or earlier.
	Namespace string `json:"namespace"`
}

// noResultError reports a request that ended without the response of a Pawl handler.
type noResultError struct{ error }

// otherBuildError reports that an endpoint runs another build than the requested one.
type otherBuildError struct{ running, requested string }

func (e otherBuildError) Error() string {
	return fmt.Sprintf("the endpoint runs the build %s; use a URL that always addresses %s", e.running, e.requested)
}

// RunningBuild returns the build that the endpoint reported.
func (e otherBuildError) RunningBuild() string { return e.running }

// explainExit adds the likely cause to the error of an invocation whose worker had connected.
func explainExit(err error) error {
	cause, ok := errors.AsType[noResultError](err)
	if !ok {
		return err
	}
	return fmt.Errorf("an invocation ended unexpectedly after its worker had connected, probably because a step exceeded the time limit (%w); "+
		"check the handler's log, and save checkpoints in long steps, or raise step_budget, max_duration and the platform's timeout", cause)
}

func newID() string { return idPrefix + rand.Text()[:16] }

// Probe asks an endpoint to register its build without taking tasks. Any node may call it.
func (w *Waker) Probe(ctx context.Context, build, sink string) error {
	_, err := w.send(ctx, sink, newID(), request{Build: build, Probe: true})
	return err
}

// send reports whether the invocation made progress. It quotes only the response of a Pawl handler, because the body
// of another server may be confidential.
func (w *Waker) send(ctx context.Context, sink, id string, req request) (progress bool, err error) {
	req.Type = "pawl.wake"
	body, err := json.Marshal(req)
	if err != nil {
		return false, err
	}
	status, response, err := w.config.Invoke(ctx, sink, id, body)
	var res result
	switch {
	case err != nil:
		return false, noResultError{err}
	case json.Unmarshal(response, &res) != nil || res.Type != "pawl.wake.result":
		cause := noResultError{fmt.Errorf("the endpoint returned %d %s without the response of a Pawl handler", status, http.StatusText(status))}
		return false, fmt.Errorf("%w; check the integration's url, and the platform's logs, timeout and authentication", cause)
	case status != http.StatusOK && status != http.StatusConflict:
		return false, fmt.Errorf("the endpoint returned %d: %s", status, quote(res.Error))
	case res.Build == "":
		return false, errors.New("the endpoint has no build; deploy it with PAWL_BUILD=" + req.Build)
	case res.Build != req.Build:
		return false, otherBuildError{quote(res.Build), req.Build}
	case res.Namespace != "" && res.Namespace != w.config.Namespace:
		return false, fmt.Errorf("the endpoint serves the namespace %s, but this build is in %s; use a URL of this namespace's deployment, "+
			"or correct the endpoint's PAWL_NAMESPACE and token", quote(res.Namespace), w.config.Namespace)
	}
	return res.Progress > 0, nil
}

func quote(text string) string {
	return strings.Join(strings.Fields(strings.ToValidUTF8(text[:min(len(text), maxQuote)], "")), " ")
}
