package pawl

import (
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

func TestEnvironmentOverridesOnlyTheNameOfItsOwnApplication(t *testing.T) {
	for _, c := range []struct {
		option                        *string
		variable, pinned, application string
	}{
		{nil, "shop", "", "shop"},
		{nil, "shop/4f2a", "shop/4f2a", ""},
		{new("shop"), "", "", "shop"},
		{new("shop"), "shop/4f2a", "shop/4f2a", ""},
		{new("shop"), "shopping/4f2a", "", "shop"},
		{new("shop"), "billing", "", "shop"},
		{new("shop/1"), "shop/4f2a", "shop/1", ""},
		{new("shop/1"), "shop", "shop/1", ""},
		{new(""), "shop/4f2a", "", ""},
	} {
		t.Setenv("PAWL_BUILD", c.variable)
		var o workerOptions
		if c.option != nil {
			WithBuild(*c.option).applyWorker(&o)
		}
		before := o.build
		if o.useBuildFromEnvironment(); o.pinnedBuild() != c.pinned || o.application() != c.application {
			t.Errorf("option %q, variable %q: got the build %q and the application %q, want %q and %q",
				before, c.variable, o.pinnedBuild(), o.application(), c.pinned, c.application)
		}
	}
}

func TestNamedWorkerFailsOnAnOlderCluster(t *testing.T) {
	bubble(t, func(t *testing.T) {
		n := newNetwork()
		n.node(t, "127.0.0.1:1", func(*fakeNode) {})
		w := NewWorker(dialNodes(t, n, "127.0.0.1:1"), WithBuild("shop"))
		w.Add(NewFunction("named", func(*Context, int) (int, error) { return 0, nil }))
		for _, err := range []error{w.Register(t.Context(), RegisterOptions{}), w.Run(t.Context())} {
			if !errors.Is(err, errors.ErrUnsupported) || !strings.Contains(err.Error(), "does not support named applications") {
				t.Errorf("got %v, want ErrUnsupported for named applications", err)
			}
		}
	})
}

func TestHandlerRefusesANameWithoutAnID(t *testing.T) {
	t.Setenv("PAWL_BUILD", "shop")
	w := NewWorker(new(Client))
	w.Add(NewFunction("serverless", func(*Context, int) (int, error) { return 0, nil }))
	if _, err := w.Handler(HandlerConfig{MaxDuration: time.Minute}); !strings.Contains(fmt.Sprint(err), "needs a build with an id") {
		t.Errorf("got %v, want a refusal of the name", err)
	}
}

func TestEachCallWarningIsLoggedOnceWithBoundedMemory(t *testing.T) {
	var out strings.Builder
	c := &Client{log: slog.New(slog.NewTextHandler(&out, nil)), callWarnings: new(loggedTexts)}
	const texts = 2*maxLoggedTexts + 1
	for i := range texts {
		receipt := &apiv1.CallReceipt{Warning: fmt.Sprint("warning ", i)}
		c.logCallWarnings([]*apiv1.CallReceipt{receipt, {}, receipt})
	}
	if lines, kept := strings.Count(out.String(), "level=WARN"), len(c.callWarnings.texts); lines != texts || kept > maxLoggedTexts {
		t.Errorf("got %d lines and %d stored texts, want %d and at most %d", lines, kept, texts, maxLoggedTexts)
	}
}
