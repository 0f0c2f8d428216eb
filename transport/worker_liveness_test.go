package transport

import (
	"bytes"
	"context"
	"encoding/binary"
	"io"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/pawlhq/pawl/fsm"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/proto/gen/pawl/api/v1/apiv1connect"
	"github.com/pawlhq/pawl/transport/internal/wire"
	"github.com/pawlhq/pawl/transport/internal/worker"
)

const testHeartbeat = 500 * time.Millisecond

// sessionRig is a node and one worker stream in simulated time. Leases last 10 seconds. The HTTP/2 client answers
// pings whatever the worker does, like a proxy.
type sessionRig struct {
	*site
	t        *testing.T
	c        *clients
	listener pipes
	up       *io.PipeWriter
	down     io.ReadCloser
	buffered bytes.Buffer // the start of the next response
	received uint64
}

func withSession(t *testing.T, test func(r *sessionRig)) {
	synctest.Test(t, func(t *testing.T) {
		m := newMachine()
		m.started = time.Now()
		r := &sessionRig{site: &site{machine: m, url: "http://127.0.0.1:1"}, t: t, listener: make(pipes)}
		r.server = New(Deps{Proposer: m, Views: m, Parking: m, Cluster: m, Scripts: m, Secrets: m.keys, Events: m.open, Log: slog.New(slog.DiscardHandler)})
		h2 := &http.Transport{Protocols: new(http.Protocols), HTTP2: &http.HTTP2Config{MaxReceiveBufferPerStream: 64 << 10},
			DialContext: func(context.Context, string, string) (net.Conn, error) { return r.dial(), nil }}
		h2.Protocols.SetUnencryptedHTTP2(true)
		r.h2 = &http.Client{Transport: h2}
		r.c = r.clients(r.h2)
		var serving sync.WaitGroup
		serving.Go(func() { _ = r.server.Serve(t.Context(), r.listener) })
		t.Cleanup(serving.Wait)
		synctest.Wait() // A stream that opens before the node follows its journal gets an additional response.
		defer r.disconnect()
		for _, source := range []string{strings.Replace(mailType, ":60", ":10", 1), mailDefinition} {
			if _, err := r.c.definitions.Apply(t.Context(), &apiv1.ApplyDefinitionRequest{Source: source}); err != nil {
				t.Fatal(err)
			}
		}
		test(r)
	})
}

func (r *sessionRig) dial() net.Conn {
	client, server := net.Pipe()
	r.listener <- server
	return client
}

func (r *sessionRig) connect(heartbeat time.Duration, local ...*apiv1.HeldLease) {
	r.disconnect()
	body, up := io.Pipe()
	r.up, r.received = up, 0
	go r.send(&apiv1.WorkRequest{Credit: 4, Hello: &apiv1.Hello{Worker: "w", Queues: []string{"mail"}, ReturnOthers: true,
		HeartbeatMillis: heartbeat.Milliseconds(), Local: local}})
	resp, err := r.h2.Post(r.url+apiv1connect.WorkerServiceWorkProcedure, "application/connect+proto", body)
	if err != nil {
		r.t.Fatal(err)
	}
	r.down = resp.Body
	synctest.Wait()
}

func (r *sessionRig) disconnect() {
	if r.down != nil {
		_, _ = r.up.Close(), r.down.Close()
	}
}

func framed(m *apiv1.WorkRequest) []byte {
	raw, _ := proto.Marshal(m)
	return append(binary.BigEndian.AppendUint32([]byte{0}, uint32(len(raw))), raw...)
}

func (r *sessionRig) send(m *apiv1.WorkRequest) {
	if _, err := r.up.Write(framed(m)); err != nil {
		r.t.Error(err)
	}
}

func (r *sessionRig) receive() *apiv1.WorkResponse {
	r.t.Helper()
	var prefix [5]byte
	down := io.MultiReader(&r.buffered, r.down)
	if _, err := io.ReadFull(down, prefix[:]); err != nil || prefix[0] != 0 {
		r.t.Fatalf("the stream has ended: %v", err)
	}
	m, raw := new(apiv1.WorkResponse), make([]byte, binary.BigEndian.Uint32(prefix[1:]))
	if _, err := io.ReadFull(down, raw); err != nil || proto.Unmarshal(raw, m) != nil {
		r.t.Fatalf("invalid response: %v", err)
	}
	r.received++
	return m
}

func (r *sessionRig) task() *apiv1.LeasedTask {
	r.start(r.t, r.c, "greet")
	return r.receive().Tasks[0]
}

// pass advances the clock, and fires the timers that are due.
func (r *sessionRig) pass(d time.Duration) {
	for ; d > 0; d -= testHeartbeat {
		time.Sleep(testHeartbeat)
		synctest.Wait()
		r.mu.Lock()
		r.entryLocked(&fsm.Entry{})
		r.mu.Unlock()
	}
}

// beat sends heartbeats for a time. If reads is false, no response reaches the worker.
func (r *sessionRig) beat(d time.Duration, reads bool, leases ...uint64) {
	for ; d > 0; d -= testHeartbeat {
		if r.send(&apiv1.WorkRequest{Heartbeat: &apiv1.Heartbeat{Received: r.received, Leases: leases}}); reads {
			r.receive()
		}
		r.pass(testHeartbeat)
	}
}

// upload completes a task with one message, which takes about d to arrive.
func (r *sessionRig) upload(task *apiv1.LeasedTask, d time.Duration) {
	const chunkBytes = 5 << 10
	report := complete(1, task)
	// The padding is an unknown field, because the State version of this machine limits an output to 1 MiB.
	padding := make([]byte, chunkBytes*int(d/testHeartbeat))
	report.ProtoReflect().SetUnknown(protowire.AppendBytes(protowire.AppendTag(nil, 1000, protowire.BytesType), padding))
	for chunk := range slices.Chunk(framed(&apiv1.WorkRequest{Reports: []*apiv1.Report{report}}), chunkBytes) {
		if _, err := r.up.Write(chunk); err != nil {
			r.t.Fatal(err)
		}
		r.pass(testHeartbeat)
	}
}

func (r *sessionRig) wantStatus(task *apiv1.LeasedTask, want apiv1.Task_Status) {
	r.t.Helper()
	if got, err := r.c.tasks.Get(r.t.Context(), &apiv1.GetTaskRequest{TaskId: task.TaskId}); got.GetTask().GetStatus() != want {
		r.t.Errorf("got the status %v and the error %v, want %v", got.GetTask().GetStatus(), err, want)
	}
}

func (r *sessionRig) wantFree(want int) {
	r.t.Helper()
	if got := r.free(); got != want {
		r.t.Errorf("got %d free slots, want %d", got, want)
	}
}

func TestUploadKeepsAllLeasesOfAWorker(t *testing.T) {
	for name, c := range map[string]struct {
		heartbeat, upload time.Duration
		result, other     apiv1.Task_Status
	}{
		"with heartbeats":        {testHeartbeat, 140 * time.Second, apiv1.Task_COMPLETED, apiv1.Task_IN_PROGRESS},
		"released SDK":           {0, 110 * time.Second, apiv1.Task_COMPLETED, apiv1.Task_IN_PROGRESS},
		"released SDK, too long": {0, 140 * time.Second, apiv1.Task_TIMED_OUT, apiv1.Task_TIMED_OUT},
	} {
		t.Run(name, func(t *testing.T) {
			withSession(t, func(r *sessionRig) {
				r.connect(c.heartbeat)
				large, payment := r.task(), r.task()
				r.upload(large, c.upload)
				r.wantStatus(large, c.result)
				r.wantStatus(payment, c.other)
			})
		})
	}
}

func TestSessionAdoptsTheLeasesOfAnEarlierStream(t *testing.T) {
	withSession(t, func(r *sessionRig) {
		r.connect(testHeartbeat)
		listed, omitted := r.task(), r.task()
		r.pass(8 * time.Second)
		r.connect(testHeartbeat, &apiv1.HeldLease{TaskId: listed.TaskId, Lease: listed.Lease, ResponseMillis: listed.ResponseMillis})
		r.upload(listed, 20*time.Second)
		r.wantStatus(listed, apiv1.Task_COMPLETED)
		r.wantStatus(omitted, apiv1.Task_TIMED_OUT)
	})
}

func TestDroppedTaskOfALiveWorkerExpires(t *testing.T) {
	withSession(t, func(r *sessionRig) {
		r.connect(testHeartbeat)
		held, dropped := r.task(), r.task()
		r.beat(11*time.Second, true, held.Lease)
		r.wantStatus(held, apiv1.Task_IN_PROGRESS)
		r.wantStatus(dropped, apiv1.Task_TIMED_OUT)
	})
}

func TestTaskThatNeverReachesALiveWorkerExpires(t *testing.T) {
	withSession(t, func(r *sessionRig) {
		r.connect(testHeartbeat)
		held, lost := r.task(), r.task()
		r.received--
		r.beat(11*time.Second, false, held.Lease)
		r.wantStatus(held, apiv1.Task_IN_PROGRESS)
		r.wantStatus(lost, apiv1.Task_TIMED_OUT)
		r.wantFree(0)
	})
}

func TestTasksKeepTheirLeasesDuringASlowDownload(t *testing.T) {
	withSession(t, func(r *sessionRig) {
		r.connect(testHeartbeat)
		input := `{"to":"` + strings.Repeat("x", 800_000) + `"}`
		if _, err := r.c.executions.Start(r.t.Context(), &apiv1.StartExecutionRequest{Name: "greet", Input: input}); err != nil {
			r.t.Fatal(err)
		}
		synctest.Wait()
		r.start(r.t, r.c, "greet") // This task waits for the blocked writer.
		for range 40 {
			if _, err := io.CopyN(&r.buffered, r.down, worker.MinLinkRate); err != nil {
				r.t.Fatal(err)
			}
			r.beat(time.Second, false)
		}
		for range 2 {
			r.wantStatus(r.receive().Tasks[0], apiv1.Task_IN_PROGRESS)
		}
	})
}

func TestSilentWorkerGetsNoWorkUntilItSendsSomething(t *testing.T) {
	withSession(t, func(r *sessionRig) {
		r.connect(testHeartbeat)
		task := r.task()
		r.pass(4 * time.Second)
		r.wantFree(0)
		r.pass(7 * time.Second)
		r.wantStatus(task, apiv1.Task_TIMED_OUT)
		r.beat(testHeartbeat, true)
		if tasks := r.receive().Tasks; len(tasks) != 1 || tasks[0].Retry != 1 {
			r.t.Errorf("got %v, want the retry", tasks)
		}
		r.wantFree(2)
	})
}

func TestPunctualWorkerCausesNoAdditionalCommands(t *testing.T) {
	withSession(t, func(r *sessionRig) {
		r.connect(testHeartbeat)
		commands := 0
		r.mu.Lock()
		r.fail = func(*fsm.Command) error { commands++; return nil }
		r.mu.Unlock()
		r.beat(20*time.Second, true)
		task := r.task()
		for range 5 {
			r.beat(3500*time.Millisecond, true, task.Lease)
			r.send(&apiv1.WorkRequest{Reports: []*apiv1.Report{{TaskId: task.TaskId, Lease: task.Lease, What: &apiv1.Report_Extend{}}}})
			r.receive()
		}
		if synctest.Wait(); commands != 7 {
			r.t.Errorf("got %d commands, want the record of the program, one start and 5 renewals", commands)
		}
	})
}

func TestReleasedSDKIsSuspendedOnlyWhenALeaseExpiresInSilence(t *testing.T) {
	withSession(t, func(r *sessionRig) {
		r.connect(0)
		r.pass(3 * time.Minute)
		r.wantFree(4)
		task := r.task()
		r.pass(11 * time.Second)
		r.wantStatus(task, apiv1.Task_TIMED_OUT)
		r.wantFree(0)
		if m := r.receive(); m.GoElsewhere == nil || len(m.Tasks) > 0 {
			r.t.Errorf("got %v, want only a request to reconnect", m)
		}
		r.send(&apiv1.WorkRequest{})
		r.pass(testHeartbeat)
		r.wantFree(2)
	})
}

func TestConnectionStaysOpenWhileBytesArriveWithoutAPingResponse(t *testing.T) {
	const (
		preface      = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + "\x00\x00\x00\x04\x00\x00\x00\x00\x00"
		getRoot      = "\x00\x00\x03\x01\x05\x00\x00\x00\x01" + "\x82\x86\x84"
		windowUpdate = "\x00\x00\x04\x08\x00\x00\x00\x00\x00" + "\x00\x00\x00\x01"
	)
	withSession(t, func(r *sessionRig) {
		conn := r.dial()
		defer conn.Close()
		go func() { _, _ = io.Copy(io.Discard, conn) }()
		for _, frame := range append([]string{preface, getRoot}, slices.Repeat([]string{windowUpdate}, 10)...) {
			if _, err := io.WriteString(conn, frame); err != nil {
				r.t.Fatal(err)
			}
			r.pass(2 * wire.PingAfter)
		}
		r.pass(wire.PingTime)
		if _, err := io.WriteString(conn, windowUpdate); err == nil {
			r.t.Error("the silent connection is open, want it closed")
		}
	})
}

func TestReleasedSDKKeepsItsLeasesForTheTimeOfADownload(t *testing.T) {
	for confirmed, want := range map[bool]apiv1.Task_Status{false: apiv1.Task_IN_PROGRESS, true: apiv1.Task_TIMED_OUT} {
		withSession(t, func(r *sessionRig) {
			r.connect(0)
			input := `{"to":"` + strings.Repeat("x", 6*wire.DownloadRate) + `"}`
			if _, err := r.c.executions.Start(r.t.Context(), &apiv1.StartExecutionRequest{Name: "greet", Input: input}); err != nil {
				r.t.Fatal(err)
			}
			task := r.receive().Tasks[0]
			if confirmed {
				r.send(&apiv1.WorkRequest{Reports: []*apiv1.Report{{TaskId: task.TaskId, Lease: task.Lease, What: &apiv1.Report_Extend{}}}})
			}
			r.pass(12 * time.Second)
			r.wantStatus(task, want)
			r.pass(5 * time.Second)
			r.wantStatus(task, apiv1.Task_TIMED_OUT)
		})
	}
}
