package servertest

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// SeaweedFSPorts is the number of addresses that SeaweedFS needs.
const SeaweedFSPorts = 8

// SeaweedFS runs an S3 server that checks signatures, with one bucket, until the test ends. It listens on
// the given free loopback addresses, and sets the variables by which clients find it. The test is
// skipped unless SEAWEEDFS_BINARY names the binary, as "make s3" does.
func SeaweedFS(t testing.TB, addrs []string, bucket string) {
	t.Helper()
	weed := os.Getenv("SEAWEEDFS_BINARY")
	if weed == "" {
		t.Skip("make s3 runs this test")
	}
	const key, secret = "tester", "with/slash+plus"
	dir := t.TempDir()
	config := fmt.Sprintf(`{"identities":[{"name":"t","credentials":[{"accessKey":%q,"secretKey":%q}],"actions":["Admin","Read","Write","List"]}]}`, key, secret)
	if err := os.WriteFile(filepath.Join(dir, "s3.json"), []byte(config), 0o600); err != nil {
		t.Fatal(err)
	}
	args := []string{
		"server", "-dir=.", "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-master.telemetry=false", "-master.volumeSizeLimitMB=64", "-volume.max=32",
		"-s3", "-s3.config=s3.json", "-s3.port.iceberg=0", "-s3.localSocket=s3.sock", "-filer.localSocket=filer.sock",
		"-master.raftHashicorp", "-master.electionTimeout=500ms",
	}
	for i, service := range []string{"s3", "filer", "master", "volume"} {
		args = append(args, "-"+service+".port="+strings.TrimPrefix(addrs[2*i], "127.0.0.1:"), "-"+service+".port.grpc="+strings.TrimPrefix(addrs[2*i+1], "127.0.0.1:"))
	}
	var log strings.Builder
	c := exec.Command(weed, args...)
	c.Dir, c.Env, c.Stdout, c.Stderr = dir, []string{"HOME=" + dir, "TMPDIR=" + dir}, &log, &log
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = c.Process.Kill() // an error means that it has already ended
		_ = c.Wait()
		for _, addr := range addrs { // the server has no setting for the location of these sockets
			sockets, _ := filepath.Glob("/tmp/seaweedfs-*-grpc-" + strings.TrimPrefix(addr, "127.0.0.1:") + ".sock")
			for _, name := range sockets {
				_ = os.Remove(name)
			}
		}
		if t.Failed() {
			t.Log(log.String())
		}
	})
	awaitStatus(t, http.MethodGet, "http://"+addrs[0]+"/", http.StatusForbidden) // unsigned requests are refused
	awaitStatus(t, http.MethodPost, "http://"+addrs[2]+"/buckets/"+bucket+"/", http.StatusCreated)
	awaitStatus(t, http.MethodGet, "http://"+addrs[4]+"/dir/assign?collection="+bucket, http.StatusOK)
	for name, value := range map[string]string{
		"AWS_ENDPOINT_URL": "http://" + addrs[0], "AWS_ACCESS_KEY_ID": key, "AWS_SECRET_ACCESS_KEY": secret, "AWS_REGION": "eu-central-1",
		"AWS_ENDPOINT_URL_S3": "", "AWS_SESSION_TOKEN": "",
	} {
		t.Setenv(name, value)
	}
}

// awaitStatus repeats a request until it gets a status.
func awaitStatus(t testing.TB, method, url string, want int) {
	t.Helper()
	client := &http.Client{Timeout: s3Limit, Transport: &http.Transport{DisableKeepAlives: true}}
	for end := time.Now().Add(s3Limit); ; time.Sleep(100 * time.Millisecond) {
		req, err := http.NewRequest(method, url, nil)
		if err != nil {
			t.Fatal(err)
		}
		res, err := client.Do(req)
		if err == nil {
			if err = res.Body.Close(); res.StatusCode == want {
				return
			}
			err = fmt.Errorf("status %s (%v)", res.Status, err)
		}
		if time.Now().After(end) {
			t.Fatalf("%s %s: %v", method, url, err)
		}
	}
}
