package clockscan

import (
	"context"
	"fmt"
	"log"
	"log/slog"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
	"time" //lint:ignore ST1019 The scan must also recognize a renamed import.
	clock "time"
)

// Context stands for pawl.Context.
type Context struct{ context.Context }

func (*Context) Logger() *slog.Logger { return slog.Default() }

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

func charge(*Context, time.Time) error { return nil }

func logging(c *Context, start time.Time, audit *log.Logger) {
	c.Logger().Info("started", "at", time.Now())
	logger := c.Logger().With("at", now().UTC().Unix()/60)
	logger.Warn("slow", slog.Duration("after", time.Since(start)))
	slog.Default().Info(fmt.Sprintf("after %v", time.Since(start)))
	slog.Info("started", "at", float64(time.Now().Unix()))
	log.Println(time.Now())
	audit.Println(time.Now())
	fmt.Println(time.Until(start).Seconds())

	logger.Info("charged", "error", charge(c, time.Now())) // want: logging
	log.Println(charge(c, time.Now()).Error())             // want: logging
	_ = fmt.Sprint(time.Now())                             // want: logging
	_ = fmt.Errorf("late at %v", time.Now())               // want: logging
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
	"logging":  logging,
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

// shop is a module whose method rental.run replaces the source of the method in this file.
var shop = fstest.MapFS{
	"go.mod": {Data: []byte("module example.com/shop")},
	"rental/rental.go": {Data: []byte(`package clockscan
		import ("example.com/shop/billing"; dates "example.com/shop/calendar"; "example.com/shop/missing"; "time")
		type rental struct{ invoices *billing.Service }
		func Today() time.Time { return time.Now() }
		func (r *rental) run(c *Context) {
			dates.Today()
			dates.Now() // want
			r.invoices.Due()
			billing.New().Late()
			billing.Default.Age()
			missing.Today()
			inline(c, billing.Stamp)
		}`)},
	"billing/billing.go": {Data: []byte(`package billing
		import ("example.com/shop/calendar"; "time")
		type Service struct{}
		var Default = New()
		func New() *Service { return nil }
		func Stamp(context.Context) time.Time { return time.Now() }
		func (*Service) Due() { calendar.Tomorrow() }
		func (*Service) Late() { time.Until(due) } // want
		func (*Service) Age() { time.Since(issued) } // want`)},
	"calendar/calendar.go": {Data: []byte(`package calendar
		import "time"
		var Now = time.Now
		func Today() { today() }
		func today() { time.Now() } // want
		func Tomorrow() { time.Now() } // want`)},
	"calendar/generate.go": {Data: []byte(`package main
		import "time"
		func Today() { time.Now() }`)},
}

func TestScanFollowsCallsToOtherPackagesOfTheModule(t *testing.T) {
	root := t.TempDir()
	if err := os.CopyFS(root, shop); err != nil {
		t.Fatal(err)
	}
	var got, want []string
	for name, file := range shop {
		for i, line := range strings.Split(string(file.Data), "\n") {
			if strings.HasSuffix(line, "// want") {
				want = append(want, fmt.Sprintf("%s:%d", filepath.Join(root, name), i+1))
			}
		}
	}
	f := Function{Entry: reflect.ValueOf(bodies["method"]).Pointer(), Location: filepath.Join(root, "rental", "rental.go:1")}
	for _, read := range Scan([]Function{f}) {
		got = append(got, read.Location)
	}
	slices.Sort(got)
	if slices.Sort(want); !slices.Equal(got, want) {
		t.Errorf("got the reads %q, want %q", got, want)
	}
}

func TestScanIsSilentWithoutTheSource(t *testing.T) {
	missing := filepath.Join(t.TempDir(), "missing.go:1")
	functions := []Function{{}, {Entry: reflect.ValueOf(bodies["method"]).Pointer(), Location: missing}}
	if reads := Scan(functions); len(reads) != 0 {
		t.Errorf("got %v, want no reads", reads)
	}
}
