package pawl

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"

	"github.com/pawlhq/pawl/internal/apistub"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk/internal/replay"
)

// pathFault changes how an address responds. node is the handler of the healthy node.
type pathFault func(w http.ResponseWriter, r *http.Request, node http.Handler)

func errorPage(status int, contentType, body string) pathFault {
	return func(w http.ResponseWriter, _ *http.Request, _ http.Handler) {
		w.Header().Set("Content-Type", contentType)
		w.WriteHeader(status)
		_, _ = io.WriteString(w, body)
	}
}

func nodeError(code connect.Code, name string) pathFault {
	return func(w http.ResponseWriter, r *http.Request, _ http.Handler) {
		_ = connect.NewErrorWriter().Write(w, r, apiError(code, &apiv1.ErrorDetail{Code: name, Message: name, Definite: true}))
	}
}

func forwardOverHTTP1(w http.ResponseWriter, r *http.Request, node http.Handler) {
	w.Header().Set(protocolHeader, "HTTP/1.1")
	node.ServeHTTP(w, r)
}

var transientFaults = map[string]pathFault{
	"HTTP/1.1":     forwardOverHTTP1,
	"HTML 404":     errorPage(http.StatusNotFound, "text/html", "<h1>Not Found</h1>"),
	"JSON 404":     errorPage(http.StatusNotFound, "application/json", `{"message":"no route"}`),
	"HTML 502":     errorPage(http.StatusBadGateway, "text/html", "<h1>Bad Gateway</h1>"),
	"HTML 200":     errorPage(http.StatusOK, "text/html", "<h1>Maintenance</h1>"),
	"cut request":  errorPage(http.StatusBadRequest, "application/json", `{"code":"invalid_argument","message":"incomplete envelope"}`),
	"tls_required": nodeError(connect.CodeFailedPrecondition, codeTLSRequired),
	"internal":     nodeError(connect.CodeInternal, "internal"),
}

// faultyNode is a fake node that accepts registrations and polls, behind a path that a test can break.
type faultyNode struct {
	*fakeNode
	*desk
	fault    atomic.Pointer[pathFault]
	requests atomic.Int32
	log      syncBuffer
}

func newFaultyNode(t *testing.T, network *network, addr string) *faultyNode {
	n := &faultyNode{desk: newDesk()}
	n.hand() // A real node responds to the first heartbeat.
	responses := map[string]proto.Message{
		apistub.FunctionServiceRegisterProcedure: &apiv1.RegisterFunctionResponse{Protocol: replay.Protocol},
		apistub.FunctionServiceFeaturesProcedure: &apiv1.ListFeaturesResponse{Features: []string{featureBuilds}},
		apistub.BuildServiceRegisterProcedure:    &apiv1.RegisterBuildResponse{},
		apistub.TaskServicePollProcedure:         &apiv1.PollTasksResponse{},
	}
	n.fakeNode = network.node(t, addr, func(f *fakeNode) {
		f.work, f.members = n.desk.work, []*apiv1.Member{{Leader: true}}
		f.wrap = func(next http.Handler) http.Handler {
			node := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				response, ok := responses[r.URL.Path]
				if !ok {
					next.ServeHTTP(w, r)
					return
				}
				if r.URL.Path == apistub.TaskServicePollProcedure {
					_ = sleep(r.Context(), pollMillis*time.Millisecond)
				}
				body, _ := proto.Marshal(response)
				errorPage(http.StatusOK, "application/proto", string(body))(w, r, nil)
			})
			return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				n.requests.Add(1)
				if fault := n.fault.Load(); fault != nil {
					(*fault)(w, r, node)
				} else {
					node(w, r)
				}
			})
		}
	})
	return n
}

// inject closes the open connections, and applies fault to later requests.
func (n *faultyNode) inject(fault pathFault) {
	n.fault.Store(&fault)
	n.cut()
}

func (n *faultyNode) streamCount() int {
	n.desk.mu.Lock()
	defer n.desk.mu.Unlock()
	return n.streams
}

func (n *faultyNode) dial(t *testing.T, others ...string) *Client {
	c, err := Dial(t.Context(), WithAddresses(append([]string{n.addr}, others...)...), WithDialer(n.net.dial),
		WithLogger(slog.New(slog.NewTextHandler(&n.log, nil))))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

func newFunctionWorker(c *Client, opts ...WorkerOption) *Worker {
	w := NewWorker(c, opts...)
	w.Add(NewFunction("idle", func(*Context, int) (int, error) { return 0, nil }))
	return w
}

// runInBackground runs w until the test ends, and returns a context whose cause is the result of Run.
func runInBackground(t *testing.T, w *Worker) (ended context.Context) {
	ended, end := context.WithCancelCause(context.Background())
	go func() { end(w.Run(t.Context())) }()
	t.Cleanup(func() { <-ended.Done() })
	synctest.Wait()
	return ended
}

func TestWorkerThatHadAStreamOutlastsFaultsOfThePath(t *testing.T) {
	for name, fault := range transientFaults {
		for _, build := range []string{"", "shop/v1"} { // A build is registered again before each stream.
			t.Run(name+" "+build, func(t *testing.T) {
				bubble(t, func(t *testing.T) {
					const minutes = 7 // longer than credentialWait
					n := newFaultyNode(t, newNetwork(), "a:1")
					ended := runInBackground(t, newFunctionWorker(n.dial(t), WithBuild(build)))
					n.inject(fault)
					pass(minutes * time.Minute)
					if requests, warnings := n.requests.Load(), strings.Count(n.log.String(), "level=WARN"); requests > minutes*180 || warnings > minutes*4 || warnings == 0 {
						t.Errorf("got %d requests and %d warnings, want at most 3 requests per second and 1 to 4 warnings per minute", requests, warnings)
					}
					n.fault.Store(nil)
					pass(time.Minute)
					if err := context.Cause(ended); err != nil || n.streamCount() != 2 {
						t.Errorf("got %v and %d streams, want a running worker with its second stream", err, n.streamCount())
					}
				})
			})
		}
	}
}

func TestStartingWorkerOutlastsABriefFaultOfThePath(t *testing.T) {
	for name, fault := range transientFaults {
		for _, build := range []string{"", "shop/v1"} { // A build needs a feature.
			t.Run(name+" "+build, func(t *testing.T) {
				bubble(t, func(t *testing.T) {
					n := newFaultyNode(t, newNetwork(), "a:1")
					c := n.dial(t)
					n.inject(fault)
					ended := runInBackground(t, newFunctionWorker(c, WithBuild(build)))
					pass(4 * time.Second)
					n.fault.Store(nil)
					pass(time.Minute)
					if err := context.Cause(ended); err != nil || n.streamCount() != 1 {
						t.Errorf("got %v and %d streams, want a running worker with a stream", err, n.streamCount())
					}
				})
			})
		}
	}
}

func TestWorkerThatStopsBeforeItsFirstConnectionReturnsTheFault(t *testing.T) {
	bubble(t, func(t *testing.T) {
		n := newFaultyNode(t, newNetwork(), "a:1")
		c := n.dial(t)
		n.inject(transientFaults["tls_required"])
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := newFunctionWorker(c).Run(ctx); err == nil || fault(err).Code != codeTLSRequired {
			t.Errorf("got %v, want %s", err, codeTLSRequired)
		}
	})
}

// The task type has its own lane, which can poll. That must not hide the function's error.
func TestStartingWorkerStopsIfThePathStaysOnHTTP1(t *testing.T) {
	bubble(t, func(t *testing.T) {
		n := newFaultyNode(t, newNetwork(), "a:1")
		n.inject(forwardOverHTTP1)
		w := newFunctionWorker(n.dial(t, "down:1"))
		Handle(w, "double", double, WithConcurrency(1))
		ended := runInBackground(t, w)
		pass(20 * time.Second)
		if err := context.Cause(ended); err == nil || !strings.Contains(err.Error(), "need a bidirectional HTTP/2 stream") {
			t.Errorf("got %v, want an error that names the cause", err)
		}
	})
}

func TestRejectionByTheClusterStopsAWorkerThatHadAStream(t *testing.T) {
	for _, code := range []string{codeUnauthenticated, codePermissionDenied, codeNoNamespace, codeMalformed} {
		bubble(t, func(t *testing.T) {
			n := newFaultyNode(t, newNetwork(), "a:1")
			ended := runInBackground(t, newFunctionWorker(n.dial(t)))
			n.inject(nodeError(connect.CodeUnknown, code))
			pass(time.Second)
			if e, ok := errors.AsType[*Error](context.Cause(ended)); !ok || e.Code != code {
				t.Errorf("got %v, want %s", context.Cause(ended), code)
			}
		})
	}
}

func TestDenialByAProxyStopsAWorkerOnlyIfItLasts(t *testing.T) {
	bubble(t, func(t *testing.T) {
		n := newFaultyNode(t, newNetwork(), "a:1")
		ended := runInBackground(t, newFunctionWorker(n.dial(t)))
		n.inject(errorPage(http.StatusUnauthorized, "text/html", "<h1>Unauthorized</h1>"))
		if pass(credentialWait - time.Minute); ended.Err() != nil {
			t.Fatalf("got %v, want a running worker", context.Cause(ended))
		}
		if pass(2 * time.Minute); !errors.Is(context.Cause(ended), ErrUnauthenticated) {
			t.Errorf("got %v, want ErrUnauthenticated", context.Cause(ended))
		}
	})
}

func TestWorkerFailsOverPastAMisconfiguredAddress(t *testing.T) {
	for _, name := range []string{"HTTP/1.1", "JSON 404", "tls_required"} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				network := newNetwork()
				first, wrong := newFaultyNode(t, network, "a:1"), newFaultyNode(t, network, "b:1")
				wrong.inject(transientFaults[name])
				ended := runInBackground(t, newFunctionWorker(first.dial(t, "b:1", "c:1")))
				first.down()
				pass(time.Minute) // The pauses between attempts reach their maximum.
				last := newFaultyNode(t, network, "c:1")
				pass(2 * time.Minute)
				if err := context.Cause(ended); err != nil || last.streamCount() != 1 {
					t.Errorf("got %v and %d streams to the healthy node, want a running worker with one", err, last.streamCount())
				}
			})
		})
	}
}

func TestPollingWorkerReturnsToAStream(t *testing.T) {
	bubble(t, func(t *testing.T) {
		n := newFaultyNode(t, newNetwork(), "a:1")
		n.inject(forwardOverHTTP1)
		w := NewWorker(n.dial(t))
		Handle(w, "double", double)
		ended := runInBackground(t, w)
		if pass(2 * time.Minute); n.streamCount() != 0 {
			t.Fatalf("got %d streams, want polling", n.streamCount())
		}
		n.fault.Store(nil)
		pass(time.Minute)
		if err := context.Cause(ended); err != nil || n.streamCount() != 1 {
			t.Errorf("got %v and %d streams, want a running worker with a stream", err, n.streamCount())
		}
	})
}
