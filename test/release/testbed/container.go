package testbed

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// Container describes a process that runs from the image as PID 1, with a read-only root and no capabilities.
type Container struct {
	// Name is the name of the log, to which the output is appended.
	Name     string
	Hostname string
	Sandbox  *Sandbox
	// Entrypoint, Args and User default to those of the image. User is UID:GID.
	Entrypoint, Args []string
	User             string
	Groups           []string
	Env              []string
	Mounts           []Mount
}

// Mount is a bind mount, or a tmpfs if Source is empty.
type Mount struct {
	Source, Target string
	ReadOnly       bool
}

// Process is a started container.
type Process struct {
	// Done is closed when the container has exited.
	Done <-chan struct{}

	main *os.Process
	code int
}

// Start starts a container.
func (b *Bed) Start(c Container) (*Process, error) {
	args, err := b.commandLine(c)
	if err != nil {
		return nil, err
	}
	log, err := os.OpenFile(b.LogFile(c.Name), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return nil, err
	}
	defer log.Close()
	info, infoWriter, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer info.Close()
	cmd := exec.Command("nsenter", args...)
	cmd.Stdout, cmd.Stderr, cmd.ExtraFiles = log, log, []*os.File{infoWriter}
	err = cmd.Start()
	_ = infoWriter.Close() // The child has its own copy.
	if err != nil {
		return nil, err
	}
	var child struct {
		PID int `json:"child-pid"`
	}
	if err := json.NewDecoder(info).Decode(&child); err != nil {
		return nil, fmt.Errorf("start the container (%v); see %s: %w", cmd.Wait(), log.Name(), err)
	}
	done := make(chan struct{})
	p := &Process{Done: done}
	p.main, err = os.FindProcess(child.PID)
	go func() {
		_ = cmd.Wait() // The exit code is the result.
		p.code = cmd.ProcessState.ExitCode()
		close(done)
	}()
	return p, err
}

// commandLine returns the arguments of nsenter, which runs setpriv, which runs bwrap.
func (b *Bed) commandLine(c Container) ([]string, error) {
	config := b.Image.Config
	if c.User == "" {
		c.User = config.User
	}
	if c.Entrypoint == nil {
		if c.Entrypoint = config.Entrypoint; c.Args == nil {
			c.Args = config.Cmd
		}
	}
	uid, gid, _ := strings.Cut(c.User, ":")
	args := []string{
		"--net=/run/netns/" + c.Sandbox.name,
		"setpriv", "--no-new-privs", "--reuid", uid, "--regid", gid, "--groups", strings.Join(append([]string{gid}, c.Groups...), ","),
		"bwrap", "--info-fd", "3", "--unshare-pid", "--as-pid-1", "--unshare-ipc", "--unshare-uts", "--hostname", c.Hostname,
		"--ro-bind", b.Image.Root, "/", "--proc", "/proc", "--dev", "/dev", "--chdir", "/", "--clearenv",
	}
	for _, variable := range slices.Concat(config.Env, c.Env) {
		name, value, _ := strings.Cut(variable, "=")
		args = append(args, "--setenv", name, value)
	}
	for name := range resolverFiles {
		if err := b.Image.addMountPoint("/etc/"+name, false); err != nil {
			return nil, err
		}
		args = append(args, "--ro-bind", filepath.Join(b.Network.etc, name), "/etc/"+name)
	}
	for _, m := range append([]Mount{{Target: "/proc"}, {Target: "/dev"}}, c.Mounts...) {
		if err := b.Image.addMountPoint(m.Target, true); err != nil {
			return nil, err
		}
	}
	for _, m := range c.Mounts {
		switch {
		case m.Source == "":
			args = append(args, "--perms", "1777", "--tmpfs", m.Target)
		case m.ReadOnly:
			args = append(args, "--ro-bind", m.Source, m.Target)
		default:
			args = append(args, "--bind", m.Source, m.Target)
		}
	}
	return slices.Concat(args, []string{"--"}, c.Entrypoint, c.Args), nil
}

// Run runs a container to its end, and returns its output. It is the equivalent of "kubectl exec" if c has the
// sandbox, environment and mounts of a running container.
func (b *Bed) Run(c Container) (string, error) {
	c.Name += "-" + strconv.FormatInt(time.Now().UnixNano(), 36)
	p, err := b.Start(c)
	if err != nil {
		return "", err
	}
	defer os.Remove(b.LogFile(c.Name))
	code := p.Wait()
	out, err := os.ReadFile(b.LogFile(c.Name))
	if code != 0 {
		err = fmt.Errorf("%v exited with %d: %s", slices.Concat(c.Entrypoint, c.Args), code, out)
	}
	return string(out), err
}

// Wait returns the exit code when the container has exited.
func (p *Process) Wait() int {
	<-p.Done
	return p.code
}

// Stop sends SIGTERM, and SIGKILL after the grace period. It returns the exit code.
func (p *Process) Stop(grace time.Duration) int {
	_ = p.main.Signal(syscall.SIGTERM) // An error means that the process has exited.
	select {
	case <-p.Done:
	case <-time.After(grace):
		p.Kill()
	}
	return p.Wait()
}

// Kill sends SIGKILL, and waits until the container has exited.
func (p *Process) Kill() {
	_ = p.main.Kill() // An error means that the process has exited.
	<-p.Done
}
