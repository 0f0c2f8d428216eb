package main

import (
	"context"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/pawlhq/pawl/internal/testlog"
	"github.com/pawlhq/pawl/jepsen/fleet"
	"github.com/pawlhq/pawl/jepsen/seed"
	"github.com/pawlhq/pawl/sdk"
	"github.com/pawlhq/pawl/sdk/sdktest"
)

func TestSuspendedFunctionContinuesAfterARestore(t *testing.T) {
	seed.SkipIfShort(t)
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	keys := make(chan string, 10)
	book := pawl.NewStep("book", func(ctx context.Context, item string) (string, error) {
		a, _ := pawl.AttemptOf(ctx)
		keys <- a.IdempotencyKey
		return item + " booked", pawl.Emit(ctx, item)
	})
	trip := pawl.NewFunction("trip", func(c *pawl.Context, _ struct{}) (string, error) {
		flight := book.Must(c, "flight")
		city := pawl.Receive[string](c, "city", pawl.Timeout(time.Hour)).Must()
		return flight + ", " + book.Must(c, pawl.Receive[string](c, "lodging").Must()+" in "+city), nil
	})
	old := sdktest.Start(t, 1)
	old.Serve(sdktest.Only(trip, book))
	before := sdktest.Begin(old, trip, struct{}{})
	check(before.Signal(t.Context(), "lodging", "hotel")) // It is unread in the backup.
	old.Skip(0)
	file := filepath.Join(t.TempDir(), "today.pawl")
	s := shell{t, []string{"PAWL_ADDR=" + old.Address(0)}}
	if why := s.want(0, "execution", "why", before.ID).out; !strings.Contains(why, "suspended") {
		t.Fatalf("the function is not suspended:\n%s", why)
	}
	s.want(0, "backup", "create", file)
	check(before.Signal(t.Context(), "city", "Oslo")) // The old cluster runs the second step too.
	_, err := sdktest.Wait(old, before)
	check(err)

	f, err := fleet.New(testlog.Dir(t), 1, "lan")
	check(err)
	defer f.Stop()
	shell{t, nil}.want(0, "backup", "restore", file, "--data", f.Nodes[0].Dir)
	ctx, cancel := context.WithTimeout(t.Context(), runLimit)
	defer cancel()
	check(f.Start(ctx))
	c, err := pawl.Dial(ctx, f.ClientOptions()...)
	check(err)
	defer c.Close()
	w, stopped := pawl.NewWorker(c), make(chan error, 1)
	w.Add(trip, book)
	go func() { stopped <- w.Run(ctx) }()
	defer func() { cancel(); check(<-stopped) }()

	after := trip.Execution(c, before.ID)
	check(after.Signal(ctx, "city", "Rome"))
	if got, err := after.Wait(ctx); got != "flight booked, hotel in Rome booked" || err != nil {
		t.Fatalf("got %q, %v; want the recorded flight and a hotel in Rome", got, err)
	}
	var chunks []string
	for chunk, err := range after.Stream(ctx, 0) {
		check(err)
		chunks = append(chunks, string(chunk.Data))
	}
	if got, want := strings.Join(chunks, " "), `"flight" "hotel in Rome"`; got != want {
		t.Errorf("got the stream %s, want %s", got, want)
	}
	if len(keys) != 3 {
		t.Fatalf("%d steps ran, want the flight once and a hotel in each cluster", len(keys))
	}
	if _, oslo, rome := <-keys, <-keys, <-keys; oslo == rome {
		t.Errorf("the restored cluster reused the idempotency key %s", oslo)
	}
}
