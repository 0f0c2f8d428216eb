package main

import (
	"context"
	"crypto/rand"
	"errors"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/pawlhq/pawl/internal/testlog"
	"github.com/pawlhq/pawl/internal/testwait"
	"github.com/pawlhq/pawl/jepsen/fleet"
	"github.com/pawlhq/pawl/jepsen/seed"
	"github.com/pawlhq/pawl/sdk"
)

func TestRequestsEntitiesAndCallbacksSurviveARestoreUntilTheyAreErased(t *testing.T) {
	seed.SkipIfShort(t)
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), testLimit)
	defer cancel()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	type note struct{ Text string }
	urls := make(chan string, 10)
	send := pawl.NewStep("send_link", func(ctx context.Context, h pawl.CallbackHandle) (bool, error) {
		url, err := h.URL(ctx)
		urls <- url
		return true, err
	})
	add := pawl.NewMethod(pawl.NewEntity[note]("Note"), "add", func(_ *pawl.Context, s *note, in note) (string, error) {
		s.Text += in.Text
		return s.Text, nil
	})
	ask := pawl.NewRequest[string, string]("review", "ask", pawl.Starts())
	review := pawl.NewFunction("review", func(c *pawl.Context, _ struct{}) (bool, error) {
		first, answer := ask.Receive(c).Must(), pawl.NewCallback[string](c)
		add.On("a").Go(c, note{first.Value}).Must()
		send.Must(c, answer.Handle)
		first.Reply(c, answer.Must())
		second := ask.Receive(c).Must()
		second.Reply(c, add.On("a").Go(c, note{second.Value}).Must())
		return true, nil
	})
	serve := func(n *fleet.Node) (*pawl.Client, func() error) {
		c, err := pawl.Dial(ctx, pawl.WithAddresses(n.Client))
		check(err)
		t.Cleanup(c.Close)
		running, stop := context.WithCancel(ctx)
		w, stopped := pawl.NewWorker(c), make(chan error, 1)
		w.Add(review, add, send)
		go func() { stopped <- w.Run(running) }()
		return c, func() error { stop(); return <-stopped }
	}

	const publicURL = "http://127.0.0.1:1"
	f, err := fleet.New(testlog.Dir(t), 1, "lan")
	check(err)
	t.Cleanup(f.Stop)
	check(f.EnableBackup())
	f.NodeVariables = []string{"PAWL_PUBLIC_URL=" + publicURL}
	check(f.Start(ctx))
	c, stop := serve(f.Nodes[0])
	texts := []string{rand.Text(), rand.Text(), rand.Text(), rand.Text()}
	_, err1 := ask.ToKey("a").OrStart(struct{}{}).WithKey("read").Start(ctx, c, texts[0])
	_, err2 := ask.ToKey("a").WithKey("unread").Start(ctx, c, texts[1])
	delayed, err3 := add.On("a").WithDelay(time.Hour).Start(ctx, c, note{texts[2]})
	check(errors.Join(err1, err2, err3))
	testwait.Until(t, "the step has a URL", func() bool { return len(urls) > 0 })
	check(stop())

	n, err := f.Restore(ctx)
	check(err)
	defer n.Kill()
	c, stop = serve(n)
	want := func(line string, texts ...string) string {
		t.Helper()
		return (&desk{reader{t: t}}).want(0, line+" --address "+n.Client, texts...).out
	}
	url := "http://" + n.Client + strings.TrimPrefix(<-urls, publicURL)
	post := func() int {
		res, err := http.Post(url, "application/json", strings.NewReader(strconv.Quote(texts[3])))
		check(err)
		check(res.Body.Close())
		return res.StatusCode
	}
	if got := post(); got != http.StatusNoContent && got != http.StatusAccepted { // The worker may still be connecting.
		t.Fatalf("got the status %d for the callback, want 204 or 202", got)
	}
	for key, reply := range map[string]string{"read": texts[3], "unread": texts[0] + texts[1]} {
		if got, err := ask.ToKey("a").WithKey(key).Run(ctx, c, "repeated"); got != reply || err != nil {
			t.Fatalf("%s: got %q, %v; want %q", key, got, err, reply)
		}
	}
	want("execution reset-callbacks " + delayed.ID)
	want("execution watch " + delayed.ID)
	want("entity get Note a -o json", strings.Join(texts[:3], ""))
	check(stop())

	wantOnDisk := func(want bool) {
		t.Helper()
		for i, text := range texts { // Compression can change the ends of a text.
			if got := filesContaining(n.Dir, text[5:len(text)-5]); (len(got) > 0) != want {
				t.Errorf("got text %d in the files %v, want it on disk = %t", i, got, want)
			}
		}
	}
	wantOnDisk(true)
	want("entity delete Note a")
	want("execution delete " + strings.Join(strings.Fields(want("execution list -q")), " "))
	want("retention erase")
	wantOnDisk(false)
	if got := post(); got != http.StatusNotFound {
		t.Errorf("got the status %d for the deleted callback, want 404", got)
	}
}
