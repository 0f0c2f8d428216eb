package clockscan

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"
	clock "time"
)

// Context stands for pawl.Context.
type Context struct{ context.Context }

func inline(*Context, func(context.Context) time.Time) {}

func spawn(*Context, func(*Context)) {}

func inStep(c *Context, f func() time.Time) {
	inline(c, func(context.Context) time.Time { return f() })
}

func stamp(context.Context) time.Time { return time.Now() }

type meter struct{ started time.Time }

func newMeter() *meter { return &meter{} }

func (m *meter) elapsed() time.Duration {
	return time.Since(m.started) // want: helpers
}

func (m *meter) onlyInSteps() time.Time { return time.Now() }

type rental struct{ meter meter }

func (r *rental) left() time.Duration {
	return time.Until(r.meter.started) // want: helpers
}

func (r *rental) run(*Context) {
	_ = time.Now() // want: method
}

type fakeClock struct{}

func (fakeClock) Now() time.Time { return time.Time{} }

func (fakeClock) elapsed() time.Duration { return 0 }

var now = time.Now

func recursive[T any](n int) {
	if n > 0 {
		recursive[T](n - 1)
	}
	_ = clock.Now() // want: helpers
}

func helpers(_ *Context, state *struct{}, r *rental) {
	m := newMeter()
	_, _, _ = m.elapsed(), r.left(), state
	recursive[int](1)
}

func innocent(c *Context, r *rental, stamp func(context.Context) time.Time) {
	inline(c, func(context.Context) time.Time { return time.Now() })
	body := func(context.Context) time.Time { return r.meter.onlyInSteps() }
	inline(c, body)
	inStep(c, func() time.Time { return time.Now() })
	inStep(c, time.Now)
	_, _ = stamp(c), time.Unix(0, 0)
	time := fakeClock{}
	_, _ = time.Now(), time.elapsed()
}

var bodies = map[string]any{
	"direct": func(c *Context) {
		inline(c, stamp)
		start := time.Now() // want: direct
		defer func() {
			_ = time.Since(start) // want: direct
		}()
		spawn(c, func(*Context) {
			_ = now() // want: direct
		})
		late := func(t time.Time) bool {
			return t.Before(time.Now()) // want: direct
		}
		_ = slices.ContainsFunc([]time.Time{start}, late)
	},
	"helpers":  helpers,
	"innocent": innocent,
	"method":   new(rental).run,
}

func TestScanReportsExactlyTheMarkedLines(t *testing.T) {
	file, err := filepath.Abs("scan_test.go")
	if err != nil {
		t.Fatal(err)
	}
	source, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	for name, body := range bodies {
		var got, want []string
		for i, line := range strings.Split(string(source), "\n") {
			if strings.HasSuffix(line, "// want: "+name) {
				want = append(want, fmt.Sprintf("%s:%d", file, i+1))
			}
		}
		f := Function{Name: name, Entry: reflect.ValueOf(body).Pointer(), Location: file + ":1"}
		for _, read := range Scan([]Function{f, f}) {
			got = append(got, read.Location)
		}
		slices.Sort(got)
		if slices.Sort(want); !slices.Equal(got, want) {
			t.Errorf("%s reads the clock at %q, want %q", name, got, want)
		}
	}
}

func TestScanIsSilentWithoutTheSource(t *testing.T) {
	missing := filepath.Join(t.TempDir(), "missing.go:1")
	functions := []Function{{}, {Entry: reflect.ValueOf(bodies["method"]).Pointer(), Location: missing}}
	if reads := Scan(functions); len(reads) != 0 {
		t.Errorf("got %v, want no reads", reads)
	}
}
