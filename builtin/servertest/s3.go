package servertest

import (
	"bufio"
	"io"
	"os/exec"
	"strings"
	"sync"
	"testing"
	"time"
)

// s3Limit is the startup timeout of the S3-compatible server.
const s3Limit = time.Minute

// S3 runs an S3-compatible server with one bucket until the test ends or stop is called. The server stores
// its data in dir, where a later server can reuse it, and listens on addr, a loopback port. S3 sets the
// environment variables that direct this process's clients to the server.
func S3(t testing.TB, dir, addr, bucket string) (stop func()) {
	t.Helper()
	for name, value := range map[string]string{
		"AWS_ENDPOINT_URL": "http://" + addr, "AWS_ACCESS_KEY_ID": "tester", "AWS_SECRET_ACCESS_KEY": "anything", "AWS_REGION": "eu-central-1",
		"AWS_ENDPOINT_URL_S3": "", "AWS_SESSION_TOKEN": "",
	} {
		t.Setenv(name, value)
	}
	c := exec.Command(Tool(t, "gofakes3"), "-host", addr, "-backend", "fs", "-fs.path", dir, "-fs.create", "-initialbucket", bucket)
	log, err := c.StderrPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	stop = sync.OnceFunc(func() {
		_ = c.Process.Kill() // an error means that the process has exited
		_ = c.Wait()
	})
	t.Cleanup(stop)
	late := time.AfterFunc(s3Limit, func() { _ = c.Process.Kill() })
	defer late.Stop()
	said := ""
	for lines := bufio.NewReader(log); !strings.Contains(said, "using port"); {
		line, err := lines.ReadString('\n')
		if said += line; err != nil {
			t.Fatalf("the S3 server does not start: %v\n%s", err, said)
		}
	}
	go func() { _, _ = io.Copy(io.Discard, log) }() // until the server exits
	return stop
}
