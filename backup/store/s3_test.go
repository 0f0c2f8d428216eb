package store

import (
	"bytes"
	"crypto/md5"
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pawlhq/pawl/builtin/servertest"
	"github.com/pawlhq/pawl/internal/ports"
)

// setEnv clears all S3 settings, hides the shared files of the user, and applies NAME=VALUE pairs.
func setEnv(t *testing.T, pairs ...string) {
	for _, pair := range os.Environ() {
		if name, _, _ := strings.Cut(pair, "="); strings.HasPrefix(name, "AWS_") || strings.HasPrefix(name, "PAWL_S3_") {
			t.Setenv(name, "")
		}
	}
	t.Setenv("AWS_SHARED_CREDENTIALS_FILE", filepath.Join(t.TempDir(), "credentials"))
	t.Setenv("AWS_CONFIG_FILE", filepath.Join(t.TempDir(), "config"))
	t.Setenv("AWS_EC2_METADATA_SERVICE_ENDPOINT", serve(t, func(_ http.ResponseWriter, r *http.Request) {
		t.Errorf("unexpected request to the metadata service: %s", r.URL)
	}))
	for _, pair := range pairs {
		name, value, _ := strings.Cut(pair, "=")
		t.Setenv(name, value)
	}
}

func serve(t *testing.T, h http.HandlerFunc) (url string) {
	s := httptest.NewServer(h)
	t.Cleanup(s.Close)
	return s.URL
}

func writeFile(t *testing.T, name, content string) string {
	t.Helper()
	if err := os.WriteFile(name, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	return name
}

const testKey, testSecret = "AWS_ACCESS_KEY_ID=key", "AWS_SECRET_ACCESS_KEY=secret"

func TestBucketKeepsObjects(t *testing.T) {
	addrs, err := ports.Free(1)
	if err != nil {
		t.Fatal(err)
	}
	setEnv(t)
	stop := servertest.S3(t, t.TempDir(), addrs[0], "backups")
	checkContract(t, open(t, "s3://backups", Options{}))
	s := open(t, "s3://backups/./of//pawl/", Options{})
	checkContract(t, s)
	_, err = open(t, "s3://other/x", Options{}).List(t.Context(), "")
	wantError(t, err, "s3://other/x: ")
	stop()
	wantError(t, s.Put(t.Context(), "a", strings.NewReader("a")), "s3://backups/of/pawl/a: ")
}

func TestUploadHasAChecksumAndIsRetried(t *testing.T) {
	var requests atomic.Int32
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		sum := md5.Sum(body)
		if got := r.Header.Get("Content-MD5"); string(body) != "content" || got != base64.StdEncoding.EncodeToString(sum[:]) {
			t.Errorf("got the body %q with the checksum %q", body, got)
		}
		if r.URL.Path != "/storage/s3/bucket/p/a" {
			t.Errorf("got the path %s", r.URL.Path)
		}
		if requests.Add(1) == 1 {
			http.Error(w, "<Error><Code>SlowDown</Code></Error>", http.StatusServiceUnavailable)
		}
	}))
	defer server.Close()
	certificate := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	setEnv(t, testKey, testSecret, "AWS_ENDPOINT_URL="+server.URL+"/storage/s3/", "AWS_CA_BUNDLE="+writeFile(t, filepath.Join(t.TempDir(), "ca.pem"), string(certificate)))
	if err := open(t, "s3://bucket/p", Options{}).Put(t.Context(), "a", strings.NewReader("content")); err != nil || requests.Load() != 2 {
		t.Errorf("got %v after %d requests, want success after 2", err, requests.Load())
	}
}

// cutWriter interrupts a response after a number of bytes.
type cutWriter struct {
	http.ResponseWriter
	left      int
	interrupt func()
}

func (w *cutWriter) Write(p []byte) (int, error) {
	n, err := w.ResponseWriter.Write(p[:min(len(p), w.left)])
	if w.left -= n; n < len(p) {
		w.ResponseWriter.(http.Flusher).Flush()
		w.interrupt()
		panic(http.ErrAbortHandler)
	}
	return n, err
}

func TestDownloadResumes(t *testing.T) {
	var content []byte
	for i := range 2000 {
		content = fmt.Append(content, i)
	}
	for name, c := range map[string]struct {
		bytesEach       int
		stall, replaced bool
		wantErr         string
	}{
		"cut connections":     {bytesEach: 1000},
		"stalled connections": {bytesEach: 5000, stall: true},
		"no progress":         {wantErr: "the download stopped after 0 of"},
		"replaced object":     {bytesEach: 1000, replaced: true, wantErr: "the object has changed"},
	} {
		t.Run(name, func(t *testing.T) {
			url := serve(t, func(w http.ResponseWriter, r *http.Request) {
				if r.Method != http.MethodGet {
					t.Errorf("got a %s request", r.Method)
				}
				w.Header().Set("ETag", fmt.Sprintf(`"%t"`, c.replaced && r.Header.Get("Range") != ""))
				http.ServeContent(&cutWriter{w, c.bytesEach, func() {
					if c.stall {
						<-r.Context().Done()
					}
				}}, r, "", noon, bytes.NewReader(content))
			})
			setEnv(t, testKey, testSecret, "AWS_ENDPOINT_URL="+url)
			got, err := get(t, open(t, "s3://bucket", Options{Timeout: time.Second}), "a")
			if c.wantErr != "" {
				wantError(t, err, c.wantErr)
			} else if err != nil || !bytes.Equal(got, content) {
				t.Errorf("got %d of %d bytes, %v", len(got), len(content), err)
			}
		})
	}
}

func TestS3SettingsAreChecked(t *testing.T) {
	for want, env := range map[string][]string{
		"needs credentials: set AWS_ACCESS_KEY_ID": nil,
		"set both AWS_ACCESS_KEY_ID":               {testKey},
		"want https://HOST:PORT":                   {"AWS_ENDPOINT_URL=127.0.0.1:1"},
		"want auto, path or virtual":               {"PAWL_S3_ADDRESSING_STYLE=dns"},
		"want true or false":                       {"PAWL_S3_INSTANCE_ROLE=maybe"},
		"AWS_EC2_METADATA_DISABLED is true":        {"PAWL_S3_INSTANCE_ROLE=true", "AWS_EC2_METADATA_DISABLED=true"},
		"contains no certificate":                  {"AWS_CA_BUNDLE=" + writeFile(t, filepath.Join(t.TempDir(), "ca.pem"), "text")},
	} {
		setEnv(t, env...)
		_, err := Open("s3://bucket", Options{})
		wantError(t, err, want)
	}
}

// Presigning builds the URL of a request without sending one.
func TestAddressingStyleSelectsTheURL(t *testing.T) {
	for style, want := range map[string]string{"": "https://s3.invalid/bucket/a?", "virtual": "https://bucket.s3.invalid/a?"} {
		setEnv(t, testKey, testSecret, "AWS_ENDPOINT_URL=https://s3.invalid", "PAWL_S3_ADDRESSING_STYLE="+style)
		u, err := open(t, "s3://bucket", Options{}).(*bucket).client.PresignedGetObject(t.Context(), "bucket", "a", time.Minute, nil)
		if err != nil || !strings.HasPrefix(u.String(), want) {
			t.Errorf("style %q: got %v, %v, want %s", style, u, err, want)
		}
	}
}

func TestRegionIsLeftToAmazonWhenUnset(t *testing.T) {
	for env, want := range map[string]string{
		"AWS_REGION=": "s3.amazonaws.com ", "AWS_REGION=eu-west-1": "s3.eu-west-1.amazonaws.com eu-west-1",
		"AWS_ENDPOINT_URL=http://127.0.0.1:1": "127.0.0.1:1 us-east-1",
	} {
		setEnv(t, env)
		if u, region, err := endpointFromEnv(); err != nil || u.Host+" "+region != want {
			t.Errorf("%s: got %v, %q, %v, want %s", env, u, region, err, want)
		}
	}
}
