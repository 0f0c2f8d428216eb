package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"syscall"

	"golang.org/x/sys/unix"
)

// isolatedVariable is set in the process that runIsolated starts.
const isolatedVariable = "PAWL_PEERS_ISOLATED"

// runIsolated runs this program again in a new network namespace, which has only a loopback interface, and
// returns its exit code. Restate asks GitHub for its latest release at every start, and has no setting
// that turns this off. In the namespace, that request cannot leave the machine.
func runIsolated(ctx context.Context) (int, error) {
	cmd := exec.CommandContext(ctx, "/proc/self/exe", os.Args[1:]...)
	// All servers and programs inherit this minimal environment, so no variable of the caller can enable telemetry,
	// select a proxy or point a client at another server.
	cmd.Env = []string{isolatedVariable + "=1", "PATH=" + os.Getenv("PATH"), "TMPDIR=" + os.TempDir(),
		"LC_ALL=C", "DO_NOT_TRACK=true", "NODE_ENV=production", "RESTATE_LOGGING=WARN"}
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	attr := &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET, Pdeathsig: syscall.SIGTERM}
	if uid, gid := os.Geteuid(), os.Getegid(); uid != 0 {
		attr.Cloneflags |= syscall.CLONE_NEWUSER
		attr.UidMappings = []syscall.SysProcIDMap{{ContainerID: uid, HostID: uid, Size: 1}}
		attr.GidMappings = []syscall.SysProcIDMap{{ContainerID: gid, HostID: gid, Size: 1}}
		attr.AmbientCaps = []uintptr{unix.CAP_NET_ADMIN}
	}
	cmd.SysProcAttr = attr
	if err := cmd.Start(); err != nil {
		return 0, fmt.Errorf("create a network namespace, which needs root or unprivileged user namespaces: %w", err)
	}
	err := cmd.Wait()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok && exit.Exited() {
		return exit.ExitCode(), nil
	}
	return 0, err
}

// checkIsolated returns an error if an interface other than loopback is up. It ignores interfaces that are down,
// because some kernels add tunnel devices to every namespace.
func checkIsolated(interfaces []net.Interface) error {
	for _, i := range interfaces {
		if i.Flags&net.FlagUp != 0 && i.Flags&net.FlagLoopback == 0 {
			return fmt.Errorf("the network is not isolated, because interface %s is up; unset %s", i.Name, isolatedVariable)
		}
	}
	return nil
}

// enableLoopback brings the loopback interface up. It is down in a new network namespace.
func enableLoopback() error {
	socket, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM, 0)
	if err != nil {
		return err
	}
	defer unix.Close(socket)
	request, err := unix.NewIfreq("lo")
	if err != nil {
		return err
	}
	request.SetUint16(unix.IFF_UP | unix.IFF_LOOPBACK)
	return unix.IoctlIfreq(socket, unix.SIOCSIFFLAGS, request)
}
