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
		return false, err
	case json.Unmarshal(response, &res) != nil || res.Type != "pawl.wake.result":
		return false, fmt.Errorf("the endpoint returned %d %s without the response of a Pawl handler; "+
			"check the integration's url, and the platform's logs, timeout and authentication", status, http.StatusText(status))
	case status != http.StatusOK && status != http.StatusConflict:
		return false, fmt.Errorf("the endpoint returned %d: %s", status, quote(res.Error))
	case res.Build == "":
		return false, errors.New("the endpoint has no build; deploy it with PAWL_BUILD=" + req.Build)
	case res.Build != req.Build:
		return false, fmt.Errorf("the endpoint runs the build %s; use a URL that always addresses %s", quote(res.Build), req.Build)
	}
	return res.Progress > 0, nil
}

func quote(text string) string {
	return strings.Join(strings.Fields(strings.ToValidUTF8(text[:min(len(text), maxQuote)], "")), " ")
}
