// Package testbed runs containers from Pawl's image without a container engine, for the tests of the Helm
// chart and the Compose file.
//
// A test binary calls Main, which moves it into new network, mount and PID namespaces. The network has no
// route out and no resolver, and every process ends with the test binary. The package needs Linux, root,
// unshare, nsenter, setpriv, ip, bwrap and umoci.
package testbed

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/pawlhq/pawl/internal/testwait"
)

var (
	imageFile = flag.String("image", "", "the image archive from cmd/dist; the tests are skipped without it")
	keep      = flag.Bool("keep", false, "keep the directory with the logs and volumes, even if the tests pass")
)

const (
	// isolatedVariable is set in the process that runs inside the namespaces.
	isolatedVariable = "SHIP_TESTBED_ISOLATED"
	// Timeout limits an operation that can span several restarts, such as a Helm upgrade or an order during an outage.
	Timeout = 4 * time.Minute
)

// Bed is the isolated environment of a test binary.
type Bed struct {
	// Dir holds the logs and volumes. Every user can traverse it.
	Dir     string
	Network *Network
	Image   *Image
}

// Main runs the tests inside the namespaces, and returns their exit code. It calls setup before the tests.
// Without the flag -image, it runs no test.
func Main(m *testing.M, setup func(*Bed) error) int {
	flag.Parse()
	if *imageFile == "" {
		fmt.Println("skipped without -image; see test/release/release.mk")
		return 0
	}
	if os.Getenv(isolatedVariable) == "" {
		return runIsolated()
	}
	bed, err := newBed()
	if err == nil {
		err = setup(bed)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "set up the test bed:", err)
		return 1
	}
	return m.Run()
}

// runIsolated runs this binary again in new namespaces, and deletes its directory if it succeeds.
func runIsolated() int {
	dir, err := os.MkdirTemp("", "pawl-testbed-")
	if err == nil {
		args := append([]string{"--pdeathsig", "KILL", "unshare", "--net", "--mount", "--pid", "--mount-proc", "--kill-child"}, os.Args...)
		cmd := exec.Command("setpriv", args...)
		// The environment is minimal, so that no proxy, kubeconfig or PAWL_ variable of the caller applies.
		cmd.Env = []string{isolatedVariable + "=" + dir, "PATH=" + os.Getenv("PATH") + ":/usr/sbin:/sbin", "HOME=" + dir}
		cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
		err = cmd.Run()
	}
	if err != nil {
		fmt.Fprintf(os.Stderr, "%v; the logs and volumes are in %s\n", err, dir)
		return 1
	}
	if *keep {
		fmt.Println("the logs and volumes are in", dir)
	} else if err := os.RemoveAll(dir); err != nil {
		fmt.Fprintln(os.Stderr, err)
	}
	return 0
}

func newBed() (b *Bed, err error) {
	if os.Getpid() != 1 {
		return nil, errors.New(isolatedVariable + " is set, but the process is not in its own namespaces")
	}
	b = &Bed{Dir: os.Getenv(isolatedVariable)}
	if err := errors.Join(os.Chmod(b.Dir, 0o755), os.Mkdir(filepath.Join(b.Dir, "logs"), 0o755)); err != nil {
		return nil, err
	}
	if b.Network, err = newNetwork(b.Dir); err != nil {
		return nil, err
	}
	b.Image, err = unpack(*imageFile, b.Dir)
	return b, err
}

// LogFile returns the path of the log with the given name.
func (b *Bed) LogFile(name string) string { return filepath.Join(b.Dir, "logs", name+".log") }

// StartServer starts a program that runs until the test binary exits. Its output goes to the log with its name.
func (b *Bed) StartServer(name string, args ...string) error {
	log, err := os.Create(b.LogFile(name))
	if err != nil {
		return err
	}
	defer log.Close()
	cmd := exec.Command(name, args...)
	cmd.Stdout, cmd.Stderr = log, log
	return cmd.Start()
}

// Run runs a program to its end, and returns its standard output. The error includes its error output.
func Run(name string, args ...string) (string, error) {
	var stderr strings.Builder
	cmd := exec.Command(name, args...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%s %s: %w: %s", name, strings.Join(args, " "), err, strings.TrimSpace(stderr.String()))
	}
	return string(out), err
}

// MustRun is Run for a command that must succeed.
func MustRun(t *testing.T, name string, args ...string) string {
	t.Helper()
	out, err := Run(name, args...)
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	return out
}

// Get returns the body of a plain HTTP request, whatever its status.
func Get(url string) (string, error) {
	client := &http.Client{Timeout: statusTimeout, Transport: &http.Transport{DisableKeepAlives: true}}
	resp, err := client.Get(url)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	return string(body), err
}

// WaitForBody waits until the response from a URL contains the given text.
func WaitForBody(t *testing.T, url, want string) {
	t.Helper()
	testwait.NoError(t, "an HTTP response", func() error {
		if body, err := Get(url); !strings.Contains(body, want) {
			return fmt.Errorf("%s: got %.500q, %v, want %q", url, body, err, want)
		}
		return nil
	})
}
