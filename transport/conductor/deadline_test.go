package conductor

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"
)

// connection is one that earlier answers have left their bound on.
type connection struct {
	*httptest.ResponseRecorder
	until time.Time
}

func (c *connection) SetWriteDeadline(t time.Time) error {
	c.until = t
	return nil
}

func TestEachAnswerHasTimeOfItsOwn(t *testing.T) {
	a := &API{deps: Deps{Node: func() string { return "n" }}}
	for name, answer := range map[string]func(*connection){
		"a failure": func(c *connection) { a.fail(c, notFound("x")) },
		"an answer": func(c *connection) { a.answer(c, httptest.NewRequest("GET", "/", nil), &route{}, plain("x")) },
	} {
		c := &connection{httptest.NewRecorder(), time.Now().Add(-time.Minute)}
		if answer(c); time.Until(c.until) < writeTime/2 {
			t.Errorf("%s: the client has %v left to read it, want about %v", name, time.Until(c.until), writeTime)
		}
	}
}

func TestABodyThatDoesNotComeIsWaitedForWithinBounds(t *testing.T) {
	late := io.MultiReader(strings.NewReader("{"), iotest.ErrReader(os.ErrDeadlineExceeded))
	c := &call{w: httptest.NewRecorder(), r: httptest.NewRequest("POST", "/api/workflow", late), limits: Limits{MaxBytes: MaxBodyBytes}}
	var told *refusal
	if _, err := c.body(); !errors.As(err, &told) || told.status != http.StatusRequestTimeout {
		t.Errorf("got %v, want a refusal with status 408", err)
	}
}

// slow is a body that takes its time.
type slow struct{ io.Reader }

func (s slow) Read(p []byte) (int, error) {
	time.Sleep(2 * CallTimeout)
	return s.Reader.Read(p)
}

func TestACallHasItsTimeOnceItsBodyIsThere(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := &API{tree: newTree([]route{{method: "POST", path: "/x", does: reads(func(_ *API, c *call, _ Line) (any, error) {
			until, _ := c.ctx.Deadline()
			return time.Until(until), c.ctx.Err()
		})}})}
		r := httptest.NewRequest("POST", "/x", slow{strings.NewReader("x")})
		_, left, err := a.serve(httptest.NewRecorder(), r, a.Match(r), Limits{MaxBytes: MaxBodyBytes, Timeout: CallTimeout})
		if left != CallTimeout || err != nil {
			t.Errorf("%v are left and %v, want %v", left, err, CallTimeout)
		}
	})
}
