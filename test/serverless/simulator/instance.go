package simulator

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"strings"
	"time"

	"github.com/pawlhq/pawl/internal/ports"
)

// listenPollTime is the interval at which the platform checks whether a new process listens.
const listenPollTime = 20 * time.Millisecond

var errExited = errors.New("the process has exited")

type request struct {
	path   string
	header http.Header
	body   []byte
}

// response has the JSON form of the result of a Lambda function.
type response struct {
	StatusCode int
	Body       string
}

// instance is one process of the function.
type instance struct {
	cmd           *exec.Cmd
	ready, exited chan struct{}
	address       string // of an HTTP server
	events        chan lambdaEvent
	results       chan response
	requests      int // open ones; guarded by Platform.mu
}

func (p *Platform) startLocked() (*instance, error) {
	in := &instance{cmd: p.config.Command(), ready: make(chan struct{}), exited: make(chan struct{})}
	closeAPI := func() {}
	if p.config.Lambda {
		api := httptest.NewServer(in.runtimeAPI())
		in.cmd.Env, closeAPI = append(in.cmd.Environ(), "AWS_LAMBDA_RUNTIME_API="+api.Listener.Addr().String()), api.Close
	} else {
		addresses, err := ports.Free(1)
		if err != nil {
			return nil, err
		}
		in.address = addresses[0]
		in.cmd.Env = append(in.cmd.Environ(), "PORT="+strings.TrimPrefix(in.address, "127.0.0.1:"))
		p.running.Go(in.awaitListener)
	}
	if err := in.cmd.Start(); err != nil {
		close(in.exited)
		closeAPI()
		return nil, err
	}
	p.instances = append(p.instances, in)
	p.running.Go(func() {
		_ = in.cmd.Wait() // ProcessState has the outcome.
		p.locked(func() {
			if p.killLocked(in); in.cmd.ProcessState.Exited() {
				p.stats.Exits++
			}
		})
		close(in.exited)
		closeAPI()
	})
	return in, nil
}

func (in *instance) awaitListener() {
	for {
		select {
		case <-in.exited:
			return
		case <-time.After(listenPollTime):
		}
		if conn, err := net.Dial("tcp", in.address); err == nil {
			conn.Close()
			close(in.ready)
			return
		}
	}
}

func (in *instance) invokeHTTP(ctx context.Context, req request) (response, error) {
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+in.address+req.path, bytes.NewReader(req.body))
	if err != nil {
		return response{}, err
	}
	r.Header, r.Close = req.header, true
	res, err := http.DefaultClient.Do(r)
	if err != nil {
		return response{}, err
	}
	defer res.Body.Close()
	body, err := io.ReadAll(res.Body)
	return response{res.StatusCode, string(body)}, err
}
