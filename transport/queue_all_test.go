package transport

import (
	"testing"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

func TestAllQueuesArePausedAndResumedAtOnce(t *testing.T) {
	s := serve(t)
	c := s.clients(s.h2)
	s.apply(t, c)
	wantPaused := func(want bool) {
		t.Helper()
		if got, err := c.queues.Get(t.Context(), &apiv1.GetQueueRequest{Name: "mail"}); err != nil || got.Queue.Paused != want {
			t.Fatalf("got %v, %v; want paused: %t", got, err, want)
		}
	}
	if _, err := c.queues.Pause(t.Context(), &apiv1.PauseQueueRequest{Name: "*"}); err != nil {
		t.Fatal(err)
	}
	s.start(t, c, "greet")
	wantPaused(true)
	if _, err := c.queues.Resume(t.Context(), &apiv1.ResumeQueueRequest{Name: "*"}); err != nil {
		t.Fatal(err)
	}
	wantPaused(false)
}
