package e2e

import (
	"context"
	"errors"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pawlhq/pawl/internal/testwait"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

// wantPost posts JSON until the outcome is known, and looks for text in the header Pawl-Repeated and the body.
func (s *site) wantPost(url, key, body string, status int, text string) {
	s.t.Helper()
	var got int
	var answer string
	testwait.Until(s.t, "the outcome of a POST", func() bool {
		req, _ := http.NewRequestWithContext(s.ctx, http.MethodPost, url, strings.NewReader(body))
		req.Header.Set("Idempotency-Key", key)
		req.Close = true
		res, err := http.DefaultClient.Do(req)
		s.must(err)
		defer res.Body.Close()
		content, _ := io.ReadAll(res.Body)
		got, answer = res.StatusCode, "["+res.Header.Get("Pawl-Repeated")+"]"+string(content)
		return got != http.StatusAccepted
	})
	if got != status || !strings.Contains(answer, text) {
		s.t.Errorf("%s with %s: got %d %s, want %d with %s", key, body, got, answer, status, text)
	}
}

// archive waits until an execution is in the export, which has only archived executions.
func (s *site) archive(id string) {
	s.Advance(2 * time.Hour)
	testwait.Until(s.t, "archiving", func() bool {
		stream, err := s.Client.Executions().Export(s.ctx, &apiv1.ExportExecutionsRequest{})
		s.must(err)
		defer stream.Close()
		var exported strings.Builder
		for stream.Receive() {
			exported.Write(stream.Msg().Data)
		}
		return strings.Contains(exported.String(), id)
	})
}

func TestKeyOfACallMeansOneMessage(t *testing.T) {
	s := newSite(t, 3)
	echo := func(_ *pawl.Context, n int) (int, error) { return n, nil }
	lenient, strict := pawl.NewFunction("lenient", echo), pawl.NewFunction("exact", echo, pawl.StrictFunction())
	add := pawl.NewMethod(pawl.NewStrictEntity[struct{ N int }]("Tally"), "add", func(_ *pawl.Context, state *struct{ N int }, n int) (int, error) {
		state.N += n
		return state.N, nil
	})
	s.serve(lenient, strict, add)
	url := s.URL((s.Leader()+1)%3) + "/call/"
	quoted, err := lenient.Start(s.ctx, s.Client, 1, pawl.WithKey(`"old"`))
	s.must(err)
	wantResult(s, quoted, "1")
	wantResult(s, start(s, strict, 0), "0")
	_, err = add.On("a").Run(s.ctx, s.Client, 0)
	s.must(err)
	s.wantPost(url+"exact", "k", `"one"`, 422, "[]")
	s.wantPost(url+"exact", "k", `1`, 200, "[]1")
	s.wantPost(url+"Tally.add", "k", `{"entityKey":"a","result":"one"}`, 422, "BadRequest")
	s.wantPost(url+"Tally.add", "k", `{"entityKey":"a","result":1}`, 200, "[]1")
	s.wantPost(url+"Tally.add", "k", `{"entityKey":"a","result":2}`, 409, "another input")
	s.archive(quoted.ID)
	s.wantPost(url+"lenient", `"old"`, `2`, 200, "[different-body]1")
	s.wantPost(url+"exact", `"k"`, `{ "result": 1 }`, 200, "[same-body]1")
	s.wantPost(url+"exact", "k", `2`, 409, "[different-body]")
	if _, err := strict.Start(s.ctx, s.Client, 2, pawl.WithKey("k"), pawl.WithReturnExisting()); !errors.Is(err, pawl.ErrAlreadyExists) {
		t.Errorf("got %v, want ErrAlreadyExists", err)
	}
	wantUncertain(s, quoted, apiv1.UncertainCall_IGNORED_REPEAT)
}

func TestStrictCallbackTakesOneCompleteBodyAtOneURL(t *testing.T) {
	s := newSite(t, 1)
	type event struct {
		Outcome string `json:"outcome"`
		Job     struct{ ID int }
		Note    *string
	}
	urls, attempts := make(chan string, 2), new(atomic.Int32)
	submit := pawl.NewStep("submit", func(ctx context.Context, h pawl.CallbackHandle) (int, error) {
		url, err := h.URL(ctx)
		if urls <- url; attempts.Add(1) == 1 {
			err = errors.New("the response was lost")
		}
		return 0, err
	})
	f := pawl.NewFunction("render", func(c *pawl.Context, _ int) (string, error) {
		done := pawl.NewCallback[event](c)
		submit.Must(c, done.Handle)
		return done.Must().Outcome, nil
	}, pawl.StrictFunction())
	s.serve(f, submit)
	e := start(s, f, 0)
	url := <-urls
	if again := <-urls; again != url {
		t.Errorf("got %s in the second attempt, want %s", again, url)
	}
	s.wantPost(url, "", ``, 400, "outcome: is required")
	s.wantPost(url, "", `{"Type":"SubscriptionConfirmation"}`, 400, "outcome: is required")
	s.wantPost(url+"?outcome=failed", "", `{"job":{"id":null}}`, 400, "Job.ID: is required")
	s.wantPost(url+"?outcome=failed", "", `{"outcome":"ok"}`, 400, "another value")
	s.wantPost(url+"?outcome=failed", "", `{"job":{"id":1}}`, 204, "")
	wantResult(s, e, "failed")
	s.archive(e.ID)
	s.wantPost(url, "", `{"outcome":"failed", "job":{"id":1}}`, 204, "[same-body]")
	s.wantPost(url+"?outcome=ok", "", `{"job":{"id":1}}`, 409, "[different-body]")
	wantUncertain(s, e, apiv1.UncertainCall_REFUSED_REPEAT)
}
