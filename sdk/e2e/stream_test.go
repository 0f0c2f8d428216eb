package e2e

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pawlhq/pawl/jepsen/seed"
	pawl "github.com/pawlhq/pawl/sdk"
	"github.com/pawlhq/pawl/sdk/sdktest"
)

const (
	speakType      = `{"name":"speak","retryCount":1,"retryDelaySeconds":0}`
	chatDefinition = `{"name":"chat","version":1,"schemaVersion":2,"tasks":[{"name":"speak","taskReferenceName":"answer","type":"SIMPLE"}]}`
)

type nothing struct{}

// startChat starts an execution whose only task runs speak.
func startChat(t *testing.T, c *sdktest.Cluster, speak func(ctx context.Context, attempt int) error) *pawl.Execution[nothing] {
	w := pawl.NewWorker(c.Client)
	pawl.Handle(w, "speak", func(ctx context.Context, task *pawl.Task[nothing]) (nothing, error) {
		return nothing{}, speak(ctx, task.Attempt)
	})
	c.Work(w)
	e, err := pawl.Definition[nothing, nothing]{Name: "chat"}.Start(t.Context(), c.Client, nothing{})
	if err != nil {
		t.Fatal(err)
	}
	return e
}

// readChunks reads a stream to its end, checks the cursors, and calls seen after each chunk.
func readChunks(t *testing.T, e *pawl.Execution[nothing], seen func(pawl.Chunk)) (all []pawl.Chunk) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for c, err := range e.Stream(ctx, 0) {
		if all = append(all, c); err != nil || c.Cursor != uint64(len(all)) || c.Missed != 0 {
			t.Fatalf("got the cursor %d with %d missed and %v, want %d", c.Cursor, c.Missed, err, len(all))
		}
		seen(c)
	}
	return all
}

func TestStreamSurvivesARetryAndFailovers(t *testing.T) {
	seed.SkipIfShort(t)
	c := sdktest.Start(t, 3, speakType, chatDefinition)
	read := make(chan struct{}, 8)
	e := startChat(t, c, func(ctx context.Context, attempt int) error {
		for i := range 3 {
			if err := pawl.Emit(ctx, fmt.Sprint(attempt, ".", i)); err != nil {
				return err
			}
			if i == 0 { // the timer must send this chunk; the next ones race with the failover
				<-read
			}
		}
		if attempt == 1 {
			return errors.New("the model is overloaded")
		}
		return nil
	})
	var got []string
	live := readChunks(t, e, func(chunk pawl.Chunk) {
		var text string
		if err := chunk.Decode(&text); err != nil {
			t.Fatal(err)
		}
		got = append(got, fmt.Sprint(text, " ", chunk.Ref, " ", chunk.Attempt, " ", chunk.First))
		if chunk.First {
			leader := c.Leader()
			read <- struct{}{}
			c.Kill(leader)
			c.Leader()
			c.Restart(leader)
		}
	})
	want := []string{"1.0 answer 1 true", "1.1 answer 1 false", "1.2 answer 1 false", "2.0 answer 2 true", "2.1 answer 2 false", "2.2 answer 2 false"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	c.Advance(10 * time.Minute) // archives the execution
	if archived := readChunks(t, e, func(pawl.Chunk) {}); fmt.Sprint(archived) != fmt.Sprint(live) {
		t.Errorf("got %v from the archive, want %v", archived, live)
	}
}

func TestEmitKeepsTheOrderAboveItsBuffer(t *testing.T) {
	const count = 20_000 // more chunks and more bytes than the buffer holds
	c := sdktest.Start(t, 1, speakType, chatDefinition)
	padding := strings.Repeat("x", 200)
	e := startChat(t, c, func(ctx context.Context, _ int) (err error) {
		for i := 1; i <= count && err == nil; i++ {
			err = pawl.Emit(ctx, []any{i, padding[:i%200]})
		}
		return err
	})
	all := readChunks(t, e, func(chunk pawl.Chunk) {
		if !strings.HasPrefix(string(chunk.Data), fmt.Sprintf("[%d,", chunk.Cursor)) {
			t.Fatalf("got %s at cursor %d", chunk.Data, chunk.Cursor)
		}
	})
	if len(all) != count {
		t.Errorf("got %d chunks, want %d", len(all), count)
	}
}

func TestEmitReportsBadChunksAndALostLease(t *testing.T) {
	if err := pawl.Emit(t.Context(), 1); !errors.Is(err, pawl.ErrNoTask) {
		t.Errorf("outside a task: got %v, want ErrNoTask", err)
	}
	nested := func(depth int) (v any) {
		for v = `["{`; depth > 0; depth-- {
			v = []any{v}
		}
		return v
	}
	c := sdktest.Start(t, 1, speakType, chatDefinition)
	terminated, last := make(chan struct{}), make(chan error, 1)
	e := startChat(t, c, func(ctx context.Context, _ int) error {
		for want, chunk := range map[string]any{"unsupported type": func() {}, "at most 262144": strings.Repeat("x", 256<<10), "128 levels": nested(129)} {
			if err := pawl.Emit(ctx, chunk); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("got %v, want an error with %q", err, want)
			}
		}
		if err := errors.Join(pawl.Emit(ctx, nested(128)), pawl.Flush(ctx)); err != nil {
			t.Errorf("a valid chunk after invalid ones: %v", err)
		}
		<-terminated
		last <- errors.Join(pawl.Emit(ctx, "late"), pawl.Flush(ctx))
		return nil
	})
	all := readChunks(t, e, func(pawl.Chunk) {
		defer close(terminated)
		if err := e.Terminate(t.Context(), "enough"); err != nil {
			t.Fatal(err)
		}
	})
	if err := <-last; len(all) != 1 || !errors.Is(err, pawl.ErrLeaseLost) {
		t.Errorf("got %d chunks and %v, want 1 and ErrLeaseLost", len(all), err)
	}
}
