package builtin

import (
	"context"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pawlhq/pawl/builtin/web"
	"github.com/pawlhq/pawl/fsm"
)

// bySize responds without a socket, because virtual time cannot wait for network I/O.
type bySize struct{}

func (bySize) RoundTrip(r *http.Request) (*http.Response, error) {
	size := web.SmallBody
	if r.URL.Path == "/large" {
		size *= 2
	}
	return &http.Response{StatusCode: http.StatusOK, Header: http.Header{}, Body: io.NopCloser(strings.NewReader(strings.Repeat("x", size)))}, nil
}

func TestLargeResponsesTakeTurnsAndSmallOnesPass(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		kind := HTTP(&http.Client{Transport: bySize{}}, &desk{})
		answers := make(chan fsm.Body, httpLarge+2)
		call := func(path string) (taken func()) {
			ctx, taken := context.WithCancel(t.Context())
			go func() {
				answer, _ := kind.Do(ctx, fsm.Leased{Input: []byte(`{"method":"GET","connectionTimeOut":600000,"uri":"http://127.0.0.1` + path + `"}`)})
				answers <- answer
			}()
			synctest.Wait()
			return taken
		}
		firstTaken := call("/large")
		for range httpLarge {
			call("/large")
		}
		call("/small")
		if time.Sleep(time.Minute); len(answers) != httpLarge+1 {
			t.Fatalf("got %d answers, want all but that of the last large call", len(answers))
		}
		firstTaken()
		for range cap(answers) {
			if failed, ok := (<-answers).(*fsm.FailTask); ok {
				t.Error(failed.Reason)
			}
		}
	})
}
