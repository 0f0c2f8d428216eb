package transport

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/access"
)

// scrapedSite is a node whose time and connected workers a test controls.
type scrapedSite struct {
	*secureSite
	Overview

	workersMu sync.Mutex
	served    []fsm.Queue
}

func serveScraped(t *testing.T) *scrapedSite {
	s := &scrapedSite{}
	s.secureSite = serveEnforced(t, func(_ *secureSite, d *Deps) { d.Overview = s })
	s.started = time.Now()
	return s
}

func (s *scrapedSite) Workers(context.Context) ([]Worker, []string) {
	s.workersMu.Lock()
	defer s.workersMu.Unlock()
	return []Worker{{Name: "w", Queues: s.served}}, nil
}

func (s *scrapedSite) connect(queues ...fsm.Queue) {
	s.workersMu.Lock()
	defer s.workersMu.Unlock()
	s.served = queues
}

// advance skips time, records polls, and runs all background work.
func (s *scrapedSite) advance(d time.Duration, polled ...fsm.Queue) {
	s.machine.mu.Lock()
	s.started = s.started.Add(-d)
	for a := s.entryLocked(&fsm.Entry{Seen: polled}); a.More; {
		a = s.entryLocked(&fsm.Entry{})
	}
	s.machine.mu.Unlock()
	s.commit()
}

func (s *scrapedSite) release(name string) {
	s.commit(&fsm.RegisterBuild{Build: name, Steps: []fsm.SetStepDefaults{{Name: "pay"}}}, &fsm.PromoteBuild{Build: name, Percent: 100})
	s.advance(time.Second, fsm.BuildQueue(name, "pay"))
}

// scrape returns the series of queues, builds and applications.
func (s *scrapedSite) scrape(t *testing.T) (series string) {
	t.Helper()
	token := s.account(fmt.Sprint("scraper-", s.latest().Index()), access.RoleAdmin)
	for line := range strings.Lines(s.expect(t, token, "GET /api/metrics", "", 200)) {
		if strings.Contains(line, `{queue="`) || strings.Contains(line, `{build="`) || strings.Contains(line, `{application="`) {
			series += line
		}
	}
	return series
}

func TestDeadQueuesDoNotDisplaceLiveOnesInTheMetrics(t *testing.T) {
	for _, withTasks := range []bool{false, true} {
		s := serveScraped(t)
		addDeadQueues := func(prefix string) {
			for n := range 510 {
				domain := fmt.Sprint(prefix, n)
				if s.advance(time.Second, fsm.Queue(domain+":mail")); withTasks {
					s.commit(&fsm.StartExecution{Name: "greet", Domains: []fsm.Domain{{Type: "*", Domain: domain}}})
				}
			}
		}
		addDeadQueues("old-")
		s.release("shop/1")
		s.advance(time.Second, "eu:mail", "f.v1")
		s.connect("eu:mail")
		addDeadQueues("new-")
		got, want := s.scrape(t), 501
		for _, q := range []string{"shop/1:pay", "eu:mail", "f.v1"} {
			if !strings.Contains(got, fmt.Sprintf("pawl_tasks_demand{queue=%q} 0", q)) {
				t.Errorf("dead queues with tasks %t: %s has no series", withTasks, q)
			}
		}
		if withTasks {
			want += 3
			if others := `pawl_tasks_demand{queue="(others)"} 520`; !strings.Contains(got, others) {
				t.Errorf("the metrics lack %s", others)
			}
		}
		if n := strings.Count(got, "pawl_tasks_demand{"); n != want {
			t.Errorf("dead queues with tasks %t: got %d series, want %d", withTasks, n, want)
		}
	}
}

func TestMetricsReturnToTheirBaseAfterAThousandDeployments(t *testing.T) {
	const month = 31 * 24 * time.Hour
	s := serveScraped(t)
	seriesAfter := func(from, to int) string {
		for n := from; n < to; n++ {
			s.release(fmt.Sprint("shop/", n))
			s.advance(0, fsm.Queue(fmt.Sprint("pod-", n, ":pay")))
			if n%10 == 0 {
				s.release(fmt.Sprint("preview-", n, "/1"))
			}
		}
		current := fmt.Sprint("shop/", to-1)
		if got, want := s.scrape(t), fmt.Sprintf(`pawl_application_builds{application="preview-%d"} 1`, to-10); !strings.Contains(got, want) {
			t.Errorf("the metrics lack %s", want)
		}
		s.connect(fsm.BuildQueue(current, "pay")) // An idle cluster records no poll of this worker.
		s.advance(month)
		return strings.ReplaceAll(s.scrape(t), current, "shop/current")
	}
	base, got := seriesAfter(0, 10), seriesAfter(10, 1010)
	if strings.Count(got, "\n") != strings.Count(base, "\n") || strings.Contains(got, "preview-") || !containsAll(got, []string{
		`pawl_tasks_demand{queue="shop/current:pay"} 0`, `pawl_build_share_percent{build="shop/current"} 100`,
		`pawl_application_builds{application="shop"} 2`, `pawl_application_builds{application="(others)"} 101`,
	}) {
		t.Errorf("got\n%s\nwant the series of\n%s", got, base)
	}

	s.commit(&fsm.StartExecution{Definition: []byte(`{"name":"d","tasks":[{"name":"pay","taskReferenceName":"pay"}]}`)})
	s.connect()
	if s.advance(month); !strings.Contains(s.scrape(t), `pawl_build_open_tasks{build=`) {
		t.Error("an application with an open task has lost its series")
	}
}
