package load

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strconv"
	"sync"

	"github.com/pawlhq/pawl/jepsen/fleet"
)

// restSteps are the task types of three sequential steps that workers poll over REST.
var restSteps = []string{"rest_1", "rest_2", "rest_3"}

const restDefinition = `{"name":"bench_rest","version":1,"schemaVersion":2,"tasks":[
 {"name":"rest_1","taskReferenceName":"t1","type":"SIMPLE","inputParameters":{"p":"${workflow.input.p}"}},
 {"name":"rest_2","taskReferenceName":"t2","type":"SIMPLE","inputParameters":{"p":"${t1.output.p}"}},
 {"name":"rest_3","taskReferenceName":"t3","type":"SIMPLE","inputParameters":{"p":"${t2.output.p}"}}]}`

var errMoved = errors.New("the leader changed, so the leader and follower results are mixed")

// doors measures Conductor's REST API with all clients connected to one node: first the leader, then a follower.
func (b *Bench) doors(ctx context.Context, out *Figures) error {
	leader, err := b.Fleet.Leader(ctx)
	if err != nil {
		return err
	}
	type door struct {
		name string
		node *fleet.Node
	}
	doors := []door{{"leader", leader}}
	if i := slices.IndexFunc(b.Fleet.Nodes, func(n *fleet.Node) bool { return n != leader }); i >= 0 {
		doors = append(doors, door{"follower", b.Fleet.Nodes[i]})
	}
	for _, door := range doors {
		for _, inFlight := range []int{1, usualLoad} {
			fmt.Fprintf(b.Talk, "REST through the %s, %d in flight for %d s\n", door.name, inFlight, b.Seconds)
			l, err := b.door(ctx, door.node, inFlight)
			if err != nil {
				return err
			}
			l.Door = door.name
			out.REST = append(out.REST, l)
		}
	}
	now, err := b.Fleet.Leader(ctx)
	if err == nil && now != leader {
		err = errMoved
	}
	return err
}

// door runs one REST load through one node. The workers behave like those of the SDKs: each task type has one poll
// loop, which requests as many tasks as there are free worker slots.
func (b *Bench) door(ctx context.Context, n *fleet.Node, inFlight int) (Load, error) {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	r := &rest{newCaller: func() *caller { return b.newCaller(n.Front) }, ended: make(map[string]chan struct{}), errs: make(chan error, 1), fail: stop}
	idle := make(chan *caller, inFlight)
	for range inFlight {
		idle <- b.newCaller(n.Front)
	}
	var workers sync.WaitGroup
	for _, kind := range restSteps {
		workers.Go(func() { r.work(ctx, kind, inFlight) })
	}
	l, err := b.run(ctx, "rest-"+n.Name+"-", inFlight, func(ctx context.Context) error {
		c := <-idle
		defer func() { idle <- c }()
		return r.one(ctx, c)
	})
	stop()
	workers.Wait()
	select {
	case first := <-r.errs:
		return Load{}, first
	default:
		return l, err
	}
}

// rest is the state that the starters and workers of one load share.
type rest struct {
	newCaller func() *caller
	errs      chan error // holds the first error
	fail      func()     // ends the load

	mu    sync.Mutex
	ended map[string]chan struct{} // by execution; created on first use
}

// end returns a channel that is closed when the last step of an execution has been reported.
func (r *rest) end(id string) chan struct{} {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.ended[id] == nil {
		r.ended[id] = make(chan struct{})
	}
	return r.ended[id]
}

// one starts an execution and waits until the server has accepted the result of its last task.
func (r *rest) one(ctx context.Context, c *caller) error {
	id, err := c.call(ctx, http.MethodPost, "/api/workflow/bench_rest", input())
	if err != nil {
		return err
	}
	select {
	case <-r.end(string(id)):
	case <-ctx.Done():
		return ctx.Err()
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.ended, string(id))
	return nil
}

// work polls for one task type and completes the tasks, until ctx ends.
func (r *rest) work(ctx context.Context, kind string, hands int) {
	free, tasks := make(chan struct{}, hands), make(chan polled, hands)
	var wg sync.WaitGroup
	defer wg.Wait()
	defer close(tasks)
	for range hands {
		free <- struct{}{}
		wg.Go(func() {
			c := r.newCaller()
			defer c.close()
			for t := range tasks {
				r.note(ctx, r.report(ctx, c, kind, t))
				free <- struct{}{}
			}
		})
	}
	c := r.newCaller()
	defer c.close()
	for ctx.Err() == nil {
		<-free // wait for at least one free slot
		count := 1 + len(free)
		answer, err := c.call(ctx, http.MethodGet, "/api/tasks/poll/batch/"+kind+"?workerid=bench&timeout=100&count="+strconv.Itoa(count), nil)
		r.note(ctx, err)
		free <- struct{}{}
		for _, t := range tasksOf(answer) {
			<-free
			tasks <- t
		}
	}
}

// note keeps the first error and ends the load with it.
func (r *rest) note(ctx context.Context, err error) {
	if err == nil || ctx.Err() != nil {
		return
	}
	select {
	case r.errs <- err:
	default:
	}
	r.fail()
}

// report completes a task, and then each task of the same type that the server returns in its response.
func (r *rest) report(ctx context.Context, c *caller, kind string, t polled) error {
	for {
		body := fmt.Appendf(nil, `{"workflowInstanceId":%q,"taskId":%q,"workerId":"bench","status":"COMPLETED","outputData":%s,"logs":[]}`,
			t.execution, t.id, input())
		answer, err := c.call(ctx, http.MethodPost, "/api/tasks/update-v2", body)
		if err != nil {
			return err
		}
		if kind == restSteps[len(restSteps)-1] {
			close(r.end(t.execution))
		}
		next := tasksOf(answer)
		if len(next) == 0 {
			return nil
		}
		t = next[0]
	}
}

// polled holds the ids that a worker must send back with a task result.
type polled struct{ execution, id string }

// tasksOf extracts the tasks from a response without parsing all of it, to leave the CPUs to the servers.
func tasksOf(answer []byte) (out []polled) {
	for {
		var t polled
		var found bool
		if t.execution, answer, found = textAfter(answer, `"workflowInstanceId":"`); !found {
			return out
		}
		t.id, answer, _ = textAfter(answer, `"taskId":"`)
		out = append(out, t)
	}
}

func textAfter(b []byte, key string) (text string, rest []byte, found bool) {
	if _, b, found = bytes.Cut(b, []byte(key)); !found {
		return "", nil, false
	}
	value, rest, _ := bytes.Cut(b, []byte{'"'})
	return string(value), rest, true
}

// caller is a persistent connection with a minimal HTTP client. Package net/http would use as much CPU as the
// servers.
type caller struct {
	address string
	tls     *tls.Config // nil for plain text
	header  string      // the Authorization line, if any
	conn    net.Conn
	in      *bufio.Reader
	out     []byte
	status  int  // status of the last response
	again   bool // the last response had a Retry-After header
}

func (c *caller) close() {
	if c.conn != nil {
		c.conn.Close()
	}
}

// call sends one request and returns the response body, which the caller may keep.
func (c *caller) call(ctx context.Context, method, path string, body []byte) ([]byte, error) {
	if c.conn == nil {
		conn, err := (&net.Dialer{}).DialContext(ctx, "tcp", c.address)
		if err != nil {
			return nil, err
		}
		if c.tls != nil {
			conn = tls.Client(conn, c.tls)
		}
		c.conn, c.in = conn, bufio.NewReader(conn)
	}
	c.out = fmt.Appendf(c.out[:0], "%s %s HTTP/1.1\r\nHost: %s\r\n%sAccept: application/json\r\nAccept-Encoding: gzip\r\n"+
		"Content-Type: application/json\r\nContent-Length: %d\r\n\r\n%s", method, path, c.address, c.header, len(body), body)
	if _, err := c.conn.Write(c.out); err != nil {
		return nil, err
	}
	return c.answer(method + " " + path)
}

func (c *caller) answer(call string) ([]byte, error) {
	length, packed := 0, false
	c.status, c.again = 0, false
	for {
		line, err := c.in.ReadSlice('\n')
		if err != nil {
			return nil, fmt.Errorf("%s: %w", call, err)
		}
		line = bytes.TrimRight(line, "\r\n")
		if len(line) == 0 {
			break
		}
		name, value, _ := bytes.Cut(line, []byte{' '})
		switch string(name) {
		case "HTTP/1.1":
			c.status, _ = strconv.Atoi(string(value[:3]))
		case "Retry-After:":
			c.again = true
		case "Content-Length:":
			length, _ = strconv.Atoi(string(value))
		case "Content-Encoding:":
			packed = true
		}
	}
	body := make([]byte, length)
	if _, err := io.ReadFull(c.in, body); err != nil {
		return nil, fmt.Errorf("%s: %w", call, err)
	}
	if packed {
		unpacked, err := gzip.NewReader(bytes.NewReader(body))
		if err != nil {
			return nil, fmt.Errorf("%s: %w", call, err)
		}
		if body, err = io.ReadAll(unpacked); err != nil {
			return nil, fmt.Errorf("%s: %w", call, err)
		}
	}
	if c.status >= http.StatusBadRequest {
		return nil, fmt.Errorf("%s: %d: %s", call, c.status, body)
	}
	return body, nil
}
