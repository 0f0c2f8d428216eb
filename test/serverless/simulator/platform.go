// Package simulator imitates a serverless platform on loopback for tests. It starts a process on demand, freezes it
// with SIGSTOP when it has no open request, and kills it with SIGKILL at the deadline of a request. An invocation
// continues if its client disconnects.
package simulator

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"slices"
	"sync"
	"time"

	"github.com/pawlhq/pawl/internal/platform"
)

// Config describes one deployed function.
type Config struct {
	// Command returns a new process, which must not fork. The platform adds to its environment: an HTTP server must
	// listen on 127.0.0.1:$PORT, and a Lambda runtime polls $AWS_LAMBDA_RUNTIME_API.
	Command func() *exec.Cmd
	// Lambda selects the Lambda Runtime API, with one request for each process. Otherwise requests share one process.
	Lambda bool
	// Timeout limits a request, without its cold start.
	Timeout time.Duration
}

// Fault changes the delivery of one request.
type Fault int

// The faults.
const (
	Drop   Fault = iota + 1 // close the connection without an invocation
	Repeat                  // invoke the function twice concurrently
)

// Stats counts the events of a platform. Active is the current number of invocations.
type Stats struct {
	Requests, Active, Dropped, Repeated, Freezes int
	// Kills counts the requests that reached their deadline, and Exits the processes that ended by themselves.
	Kills, Exits int
}

// Platform serves one function. It is safe for concurrent use.
type Platform struct {
	// URL is the address of the function.
	URL string

	config  Config
	server  *httptest.Server
	running sync.WaitGroup

	mu        sync.Mutex
	instances []*instance
	faults    []Fault
	killAfter time.Duration
	stats     Stats
	closed    bool
}

// New returns a platform that listens, and has no process yet. The caller must close it.
func New(config Config) *Platform {
	p := &Platform{config: config, killAfter: config.Timeout}
	p.server = httptest.NewServer(http.HandlerFunc(p.serve))
	p.URL = p.server.URL
	return p
}

// Inject applies one fault to each of the next requests.
func (p *Platform) Inject(faults ...Fault) {
	p.locked(func() { p.faults = append(p.faults, faults...) })
}

// KillAfter changes the real deadline of later requests. A Lambda function still sees Config.Timeout.
func (p *Platform) KillAfter(d time.Duration) { p.locked(func() { p.killAfter = d }) }

// Stats returns the current counts.
func (p *Platform) Stats() (s Stats) {
	p.locked(func() { s = p.stats })
	return s
}

// KillAll kills all processes, so the next request is a cold start.
func (p *Platform) KillAll() {
	p.locked(func() {
		for len(p.instances) > 0 {
			p.killLocked(p.instances[0])
		}
	})
}

// Close kills all processes, and waits for them.
func (p *Platform) Close() {
	p.locked(func() { p.closed = true })
	p.KillAll()
	p.server.Close()
	p.running.Wait()
}

func (p *Platform) locked(f func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	f()
}

func (p *Platform) serve(w http.ResponseWriter, r *http.Request) {
	var fault Fault
	p.locked(func() {
		if p.stats.Requests++; len(p.faults) > 0 {
			fault, p.faults = p.faults[0], p.faults[1:]
		}
	})
	body, err := io.ReadAll(r.Body)
	if err != nil || fault == Drop {
		p.locked(func() { p.stats.Dropped++ })
		panic(http.ErrAbortHandler)
	}
	req := request{r.URL.Path, r.Header.Clone(), body}
	if fault == Repeat {
		p.locked(func() { p.stats.Repeated++ })
		p.running.Go(func() { _, _ = p.invoke(req) })
	}
	res, err := p.invoke(req)
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadGateway)
		return
	}
	w.WriteHeader(res.StatusCode)
	_, _ = io.WriteString(w, res.Body) // The client may have disconnected.
}

func (p *Platform) invoke(req request) (res response, err error) {
	in, killAfter, err := p.acquire()
	if err != nil {
		return res, err
	}
	defer func() { p.release(in, err) }()
	select {
	case <-in.ready:
	case <-in.exited:
		return res, errExited
	}
	ctx, cancel := context.WithTimeout(context.Background(), killAfter)
	defer cancel()
	if p.config.Lambda {
		return in.invokeLambda(ctx, req, time.Now().Add(p.config.Timeout))
	}
	return in.invokeHTTP(ctx, req)
}

func (p *Platform) acquire() (in *instance, killAfter time.Duration, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		return nil, 0, errors.New("the platform is closed")
	}
	if i := slices.IndexFunc(p.instances, func(in *instance) bool { return !p.config.Lambda || in.requests == 0 }); i >= 0 {
		in = p.instances[i]
		_ = in.cmd.Process.Signal(platform.Thaw) // If the process has exited, the request fails.
	} else if in, err = p.startLocked(); err != nil {
		return nil, 0, err
	}
	in.requests++
	p.stats.Active++
	return in, p.killAfter, nil
}

func (p *Platform) release(in *instance, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	in.requests--
	p.stats.Active--
	if errors.Is(err, context.DeadlineExceeded) {
		p.stats.Kills++
		p.killLocked(in)
	} else if err == nil && in.requests == 0 && in.cmd.Process.Signal(platform.Freeze) == nil {
		p.stats.Freezes++
	}
}

func (p *Platform) killLocked(in *instance) {
	_ = in.cmd.Process.Kill() // It may have exited already.
	p.instances = slices.DeleteFunc(p.instances, func(other *instance) bool { return other == in })
}
