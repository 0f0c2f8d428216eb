package compose

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/pawlhq/pawl/internal/testwait"
	"github.com/pawlhq/pawl/test/release/testbed"
)

// project is the output of "docker-compose config".
type project struct {
	Services map[string]service
	Configs  map[string]struct{ Content string }
}

type service struct {
	Image, User         string
	Entrypoint, Command []string
	Environment         map[string]string
	Tmpfs               []string
	ReadOnly            bool                                  `json:"read_only"`
	CapDrop             []string                              `json:"cap_drop"`
	StopGracePeriod     string                                `json:"stop_grace_period"`
	DependsOn           map[string]struct{ Condition string } `json:"depends_on"`
	Healthcheck         struct{ Test []string }
	Ports               []struct {
		HostIP    string `json:"host_ip"`
		Published string
		Target    uint16
	}
	Volumes []struct {
		Type, Source, Target string
		ReadOnly             bool `json:"read_only"`
	}
}

// readProject resolves a copy of the deploy directory's files, so that a local pawl.env has no effect.
func readProject(t *testing.T, args ...string) (p project) {
	t.Helper()
	dir := t.TempDir()
	testbed.MustRun(t, "cp", "-r", deploy+"/compose.yaml", deploy+"/monitoring.env", deploy+"/monitoring", dir)
	out := testbed.MustRun(t, "env", slices.Concat([]string{"--chdir", dir, "docker-compose"}, args, []string{"config", "--format", "json"})...)
	if err := json.Unmarshal([]byte(out), &p); err != nil {
		t.Fatal(err)
	}
	return p
}

// engine stands in for a container engine.
type engine struct {
	project project

	mu      sync.Mutex
	running map[string]*instance
}

type instance struct {
	container testbed.Container
	process   *testbed.Process
	listeners []net.Listener
}

// up stands in for "docker compose up --detach --wait". It starts the given services if they do not run.
func (e *engine) up(t *testing.T, names ...string) {
	t.Helper()
	jobs := map[string]bool{}
	for _, name := range names {
		for job, dependency := range e.project.Services[name].DependsOn {
			if dependency.Condition != "service_completed_successfully" {
				t.Fatalf("the stand-in does not support the condition %s", dependency.Condition)
			}
			jobs[job] = true
		}
	}
	for job := range jobs {
		if code := e.start(t, job).process.Wait(); code != 0 {
			t.Fatalf("%s exited with %d", job, code)
		}
		e.remove(t, job)
	}
	for _, name := range names {
		if e.instance(name) == nil {
			e.start(t, name)
		}
	}
	for _, name := range names {
		testwait.NoError(t, name+" to become healthy", func() error { return e.checkHealth(name) })
	}
}

func (e *engine) start(t *testing.T, name string) *instance {
	t.Helper()
	s := e.project.Services[name]
	sandbox, err := bed.Network.NewSandbox(netip.Addr{})
	if err != nil {
		t.Fatal(err)
	}
	c := testbed.Container{Name: name, Hostname: "container", Sandbox: sandbox, User: s.User, Entrypoint: s.Entrypoint, Args: s.Command}
	for variable, value := range s.Environment {
		c.Env = append(c.Env, variable+"="+value)
	}
	for _, target := range s.Tmpfs {
		c.Mounts = append(c.Mounts, testbed.Mount{Target: target})
	}
	for _, v := range s.Volumes {
		c.Mounts = append(c.Mounts, testbed.Mount{Source: createVolume(t, v.Source, v.Target), Target: v.Target, ReadOnly: v.ReadOnly})
	}
	i := &instance{container: c}
	for _, port := range s.Ports {
		l, err := net.Listen("tcp", net.JoinHostPort(port.HostIP, port.Published))
		if err != nil {
			t.Fatal(err)
		}
		i.listeners = append(i.listeners, l)
		go forward(l, netip.AddrPortFrom(sandbox.Address, port.Target))
	}
	if i.process, err = bed.Start(c); err != nil {
		t.Fatal(err)
	}
	e.change(t, func() { e.running[name] = i })
	return i
}

// remove stops and deletes a container, and keeps its volumes. The process must exit with 0.
func (e *engine) remove(t *testing.T, name string) {
	t.Helper()
	i := e.instance(name)
	grace, _ := time.ParseDuration(e.project.Services[name].StopGracePeriod) // A job has none, and has exited.
	if code := i.process.Stop(grace); code != 0 {
		t.Errorf("%s exited with %d, want 0", name, code)
	}
	err := i.container.Sandbox.Close()
	for _, l := range i.listeners {
		err = errors.Join(err, l.Close())
	}
	if err != nil {
		t.Fatal(err)
	}
	e.change(t, func() { delete(e.running, name) })
}

// change edits the running containers, and publishes their names.
func (e *engine) change(t *testing.T, edit func()) {
	e.mu.Lock()
	defer e.mu.Unlock()
	edit()
	hosts := map[string][]string{}
	for name, i := range e.running {
		hosts[name] = []string{i.container.Sandbox.Address.String()}
	}
	if err := bed.Network.SetHosts(hosts); err != nil {
		t.Fatal(err)
	}
}

func (e *engine) instance(name string) *instance {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.running[name]
}

func (e *engine) names() []string {
	e.mu.Lock()
	defer e.mu.Unlock()
	return slices.Sorted(maps.Keys(e.running))
}

// exec stands in for "docker compose exec".
func (e *engine) exec(name string, command ...string) (string, error) {
	c := e.instance(name).container
	c.Entrypoint, c.Args = command, nil
	return bed.Run(c)
}

func (e *engine) checkHealth(name string) error {
	test := e.project.Services[name].Healthcheck.Test
	if len(test) < 2 || test[0] != "CMD" {
		return fmt.Errorf("%s has the health check %q, but the image has no shell", name, test)
	}
	_, err := e.exec(name, test[1:]...)
	return err
}

func volumeDir(name string) string { return filepath.Join(bed.Dir, "volume-"+name) }

// createVolume creates a missing volume as Docker does: it is a copy of the image's directory, including the
// owner. Without such a directory, it belongs to root.
func createVolume(t *testing.T, name, target string) string {
	dir := volumeDir(name)
	if _, err := os.Stat(dir); err == nil {
		return dir
	}
	source := filepath.Join(bed.Image.Root, target)
	if _, err := os.Stat(source); err == nil {
		testbed.MustRun(t, "cp", "-a", source, dir)
	} else if err := os.Mkdir(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	return dir
}

// forward publishes a container's port until the listener is closed.
func forward(l net.Listener, target netip.AddrPort) {
	for {
		client, err := l.Accept()
		if err != nil {
			return
		}
		go func() {
			defer client.Close()
			server, err := net.DialTimeout("tcp", target.String(), 5*time.Second)
			if err != nil {
				return
			}
			go func() {
				_, _ = io.Copy(server, client) // Any end of the copy ends the connection.
				server.Close()
			}()
			_, _ = io.Copy(client, server)
		}()
	}
}
