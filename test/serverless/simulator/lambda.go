package simulator

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"
)

// lambdaEvent is a request to a function URL, in payload format 2.0.
type lambdaEvent struct {
	Version         string            `json:"version"`
	RawPath         string            `json:"rawPath"`
	Headers         map[string]string `json:"headers"`
	Body            string            `json:"body"`
	IsBase64Encoded bool              `json:"isBase64Encoded"`

	deadline time.Time
}

// runtimeAPI returns a mock of the Lambda Runtime API for one process.
func (in *instance) runtimeAPI() http.Handler {
	in.events, in.results = make(chan lambdaEvent), make(chan response, 1)
	mux, markReady := http.NewServeMux(), sync.OnceFunc(func() { close(in.ready) })
	mux.HandleFunc("GET /2018-06-01/runtime/invocation/next", func(w http.ResponseWriter, _ *http.Request) {
		markReady()
		select {
		case event := <-in.events:
			w.Header().Set("Content-Type", "application/json")
			w.Header().Set("Lambda-Runtime-Aws-Request-Id", rand.Text())
			w.Header().Set("Lambda-Runtime-Deadline-Ms", strconv.FormatInt(event.deadline.UnixMilli(), 10))
			_ = json.NewEncoder(w).Encode(event) // invokeLambda notices an exit.
		case <-in.exited:
		}
	})
	mux.HandleFunc("POST /2018-06-01/runtime/invocation/{id}/{outcome}", func(w http.ResponseWriter, r *http.Request) {
		var res response
		if json.NewDecoder(r.Body).Decode(&res) != nil || res.StatusCode == 0 {
			res = response{http.StatusBadGateway, "Internal Server Error"}
		}
		w.WriteHeader(http.StatusAccepted)
		in.results <- res
	})
	return mux
}

func (in *instance) invokeLambda(ctx context.Context, req request, deadline time.Time) (response, error) {
	event := lambdaEvent{Version: "2.0", RawPath: req.path, Headers: map[string]string{}, Body: string(req.body), deadline: deadline}
	for name, values := range req.header {
		event.Headers[strings.ToLower(name)] = strings.Join(values, ",")
	}
	for events := in.events; ; {
		select {
		case events <- event:
			events = nil
		case res := <-in.results:
			return res, nil
		case <-in.exited:
			return response{}, errExited
		case <-ctx.Done():
			return response{}, ctx.Err()
		}
	}
}
