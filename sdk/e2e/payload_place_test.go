package e2e

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/pawlhq/pawl/internal/testwait"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

// The versions of a payload. Each one costs 500 if its discount is read.
type (
	quote struct {
		Total    int `json:"total"`
		Discount int `json:"discount"`
	}
	renamedQuote struct {
		Total  int `json:"total"`
		Rebate int `json:"rebate"`
	}
	bothQuote struct {
		quote
		Rebate int `json:"rebate"`
	}
	notedQuote struct {
		quote
		Note  string           `json:"note"`
		Lines []map[string]int `json:"lines"`
	}
	priced interface{ price() int }
)

func (q quote) price() int        { return q.Total - q.Discount }
func (q renamedQuote) price() int { return q.Total - q.Rebate }
func (q bothQuote) price() int    { return q.Total - q.Discount - q.Rebate }

var storedQuote = quote{800, 300}

func quoteAs[T any]() (q T) {
	text, _ := json.Marshal(storedQuote)
	_ = json.Unmarshal(text, &q)
	return q
}

// placeProgram stores a payload in its first release, and reads it in a later one.
type placeProgram struct {
	main *pawl.Function[quote, int]
	code []pawl.Declaration
	// store runs after the start, and returns when the payload is stored. proceed makes the next release read it.
	store, proceed func(*site, *pawl.Execution[int])
	unchecked      bool // check cannot know the change
}

// placePrograms returns one release of the program for each place. paid receives the price, and is nil in the first release.
// Requests are declared for the whole process, so each test needs its own requestName.
func placePrograms[T priced](paid *atomic.Int64, requestName string) map[string]func() placeProgram {
	pay := func(_ context.Context, q T) (int, error) {
		if paid == nil {
			return 0, errors.New("the bank is down")
		}
		paid.Store(int64(q.price()))
		return 0, nil
	}
	produce := func(context.Context, int) (T, error) { return quoteAs[T](), nil }
	calling := func(call func(*pawl.Context) error, code ...pawl.Declaration) placeProgram {
		main := pawl.NewDurable("place", func(c *pawl.Context, _ quote) (int, error) { return 0, call(c) })
		return placeProgram{main: main, code: append(code, main),
			store:   func(s *site, e *pawl.Execution[int]) { s.until(e.ID, hasReason("the bank is down")) },
			proceed: func(s *site, e *pawl.Execution[int]) { s.must(e.Retry(s.ctx)) }}
	}
	reading := func(read func(*pawl.Context) (T, error), code ...pawl.Declaration) placeProgram {
		p := calling(func(c *pawl.Context) error {
			q, err := read(c)
			if err = errors.Join(err, awaitGo(c)); err == nil {
				paid.Store(int64(q.price()))
			}
			return err
		}, code...)
		p.store = func(s *site, e *pawl.Execution[int]) { s.until(e.ID, hasRef("go")) }
		p.proceed = func(s *site, e *pawl.Execution[int]) { s.must(e.Signal(s.ctx, "go", 0)) }
		return p
	}
	receiving := func(p placeProgram, ref string, send func(*site, *pawl.Execution[int]) error) placeProgram {
		p.store = func(s *site, e *pawl.Execution[int]) {
			s.until(e.ID, hasRef(ref))
			s.must(send(s, e))
			s.until(e.ID, hasRef("go"))
		}
		return p
	}
	compensating := func(call func(*pawl.Context) error, code ...pawl.Declaration) placeProgram {
		p := reading(func(c *pawl.Context) (q T, _ error) { return q, call(c) }, code...)
		p.proceed = func(s *site, e *pawl.Execution[int]) { s.must(e.ForceCancel(s.ctx, "")) }
		return p
	}
	return map[string]func() placeProgram{
		"input": func() placeProgram {
			p := reading(nil)
			p.code = []pawl.Declaration{pawl.NewDurable("place", func(c *pawl.Context, q T) (int, error) {
				if err := awaitGo(c); err != nil {
					return 0, err
				}
				return pay(c, q)
			})}
			return p
		},
		"step-argument": func() placeProgram {
			step := pawl.NewStep("pay_own", pay)
			return calling(func(c *pawl.Context) error { return errorOf(step.Call(c, quoteAs[T]())) }, step)
		},
		"remote-argument": func() placeProgram {
			remote := pawl.RemoteStep[quote, int]("pay_remote")
			return calling(func(c *pawl.Context) error { return errorOf(remote.Call(c, storedQuote)) }, pawl.NewStep("pay_remote", pay))
		},
		"declared-compensation": func() placeProgram {
			undo := pawl.NewStep("undo_declared", pay)
			step := pawl.NewStep("do_declared", func(context.Context, T) (int, error) { return 0, nil }, pawl.CompensatedBy(undo))
			return compensating(func(c *pawl.Context) error { return errorOf(step.Call(c, quoteAs[T]())) }, step, undo)
		},
		"registered-compensation": func() placeProgram {
			undo := pawl.NewStep("undo_registered", pay)
			return compensating(func(c *pawl.Context) error { pawl.Compensate(c, undo, quoteAs[T]()); return nil }, undo)
		},
		"step-result": func() placeProgram {
			step := pawl.NewStep("quote_own", produce)
			return reading(func(c *pawl.Context) (T, error) { return step.Call(c, 0) }, step)
		},
		"inline-result": func() placeProgram {
			step := pawl.NewInlineStep[T]("quote_inline")
			return reading(func(c *pawl.Context) (T, error) {
				return step.Call(c, nil, func(ctx context.Context) (T, error) { return produce(ctx, 0) })
			}, step)
		},
		"remote-result": func() placeProgram {
			remote := pawl.RemoteStep[int, T]("quote_remote")
			p := reading(func(c *pawl.Context) (T, error) { return remote.Call(c, 0) }, pawl.NewStep("quote_remote", produce))
			p.unchecked = true // The owner has not registered its new type yet.
			return p
		},
		"child-result": func() placeProgram {
			child := pawl.NewDurable("quote_child", func(c *pawl.Context, _ int) (T, error) { return produce(c, 0) })
			return reading(func(c *pawl.Context) (T, error) { return child.Call(c, 0) }, child)
		},
		"signal": func() placeProgram {
			return receiving(reading(func(c *pawl.Context) (T, error) { return pawl.WaitFor[T](c, "quoted") }), "quoted",
				func(s *site, e *pawl.Execution[int]) error { return e.Signal(s.ctx, "quoted", storedQuote) })
		},
		"callback": func() placeProgram {
			return receiving(reading(func(c *pawl.Context) (T, error) { return pawl.NewCallback[T](c).Get() }), "callback",
				func(s *site, e *pawl.Execution[int]) error { return e.Signal(s.ctx, "callback", storedQuote) })
		},
		"request": func() placeProgram {
			request := pawl.NewRequest[T, pawl.NoReply]("place", requestName)
			p := reading(func(c *pawl.Context) (q T, err error) {
				r, err := request.Wait(c)
				if err == nil {
					q = r.Value
				}
				return q, err
			})
			return receiving(p, requestName, func(s *site, e *pawl.Execution[int]) error {
				return errorOf(request.ToID(e.ID).Run(s.ctx, s.Client, quoteAs[T]()))
			})
		},
		"reply": func() placeProgram {
			request := pawl.NewRequest[int, T]("quote_desk", requestName)
			desk := pawl.NewDurable("quote_desk", func(c *pawl.Context, _ int) (int, error) {
				r, err := request.Wait(c)
				if err == nil {
					r.Reply(c, quoteAs[T]())
				}
				return 0, err
			})
			return reading(func(c *pawl.Context) (q T, _ error) {
				id, err := desk.Detach(c, 0)
				if err != nil {
					return q, err
				}
				return request.ToID(id).Call(c, 0)
			}, desk)
		},
	}
}

// places returns the first column of the table in the specification.
func places(t *testing.T) (names []string) {
	page, err := os.ReadFile("../../docs/internals/renamed-fields.md")
	if err != nil {
		t.Fatal(err)
	}
	table, _, _ := strings.Cut(string(page), "\n## Declarations")
	for _, row := range regexp.MustCompile("(?m)^\\| `([a-z-]+)` \\|").FindAllStringSubmatch(table, -1) {
		names = append(names, row[1])
	}
	if len(names) == 0 {
		t.Fatal("the specification lists no place")
	}
	return names
}

func (s *site) findings(ds ...pawl.Declaration) (text string) {
	findings, err := pawl.Check(s.ctx, s.Client, "", ds...)
	s.must(err)
	for _, f := range findings {
		text += f.String() + "\n"
	}
	return text
}

// deployed starts a worker, and returns when it has connected.
func (s *site) deployed(ds ...pawl.Declaration) (stop func()) {
	name := rand.Text()
	s.opts = append(s.opts, pawl.WithName(name))
	stop = s.serve(ds...)
	testwait.Until(s.t, "the new worker", func() bool {
		list, err := s.Client.Workers().List(s.ctx, &apiv1.ListWorkersRequest{})
		s.must(err)
		return slices.ContainsFunc(list.Workers, func(w *apiv1.Worker) bool { return strings.HasPrefix(w.Name, name) })
	})
	return stop
}

func TestEveryPlaceSurvivesAChangedType(t *testing.T) {
	t.Parallel()
	for _, place := range places(t) {
		begin := func(t *testing.T) (*site, *pawl.Execution[int], func(), *atomic.Int64) {
			s, program := newSite(t, 1), placePrograms[quote](nil, path.Base(t.Name()))[place]
			if program == nil {
				t.Fatal("the place has no program")
			}
			old := program()
			stop := s.deployed(old.code...)
			e := start(s, old.main, storedQuote)
			old.store(s, e)
			return s, e, stop, new(atomic.Int64)
		}
		wantPaid := func(s *site, e *pawl.Execution[int], paid *atomic.Int64) {
			if _, err := e.Wait(s.ctx); paid.Load() != 500 {
				s.t.Errorf("got the price %d and the error %v, want 500\n%s", paid.Load(), err, s.Story(e.ID))
			}
		}
		t.Run(place+"/renamed field", func(t *testing.T) {
			s, e, stop, paid := begin(t)
			renamed := placePrograms[renamedQuote](paid, path.Base(t.Name()))[place]()
			if got := s.findings(renamed.code...); !renamed.unchecked && !(strings.Contains(got, "stalls") && strings.Contains(got, "discount")) {
				t.Errorf("got the findings %q, want a stall that names the field", got)
			}
			stop()
			stop = s.deployed(renamed.code...)
			renamed.proceed(s, e)
			s.untilStall(e, "the field discount, and rebate is missing")
			stop()
			s.deployed(placePrograms[bothQuote](paid, path.Base(t.Name()))[place]().code...)
			_ = e.Retry(s.ctx) // The execution may have finished already.
			wantPaid(s, e, paid)
		})
		t.Run(place+"/new optional field", func(t *testing.T) {
			s, e, stop, paid := begin(t)
			noted := placePrograms[notedQuote](paid, path.Base(t.Name()))[place]()
			if got := s.findings(noted.code...); got != "" {
				t.Errorf("got the findings %q, want none", got)
			}
			stop()
			s.opts = append(s.opts, pawl.WithOnStall(func(x pawl.Stall) { t.Errorf("the function has stalled: %v", x) }))
			s.deployed(noted.code...)
			noted.proceed(s, e)
			wantPaid(s, e, paid)
		})
	}
}
