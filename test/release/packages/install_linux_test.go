package packages

import (
	"errors"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"
)

// machine is a writable overlay of the root file system. Its changes stay in memory.
type machine struct {
	t    *testing.T
	root string
}

// newMachine returns a machine that appears to run systemd. Its systemctl only records its arguments.
func newMachine(t *testing.T) machine {
	dir := scratchDir()
	check(syscall.Mount("tmpfs", dir, "tmpfs", 0, ""))
	t.Cleanup(func() { check(syscall.Unmount(dir, syscall.MNT_DETACH)) })
	m := machine{t, dir + "/root"}
	run(t, "mkdir", m.root, dir+"/upper", dir+"/work")
	check(syscall.Mount("overlay", m.root, "overlay", 0, "lowerdir=/,upperdir="+dir+"/upper,workdir="+dir+"/work"))
	m.run("sh", "-c", `mkdir -p /run/systemd/system && : >/systemctl.log &&
		printf '#!/bin/sh\necho "$*" >>/systemctl.log\n' >"$(command -v systemctl)"`)
	return m
}

func (m machine) command(args ...string) []string {
	return append([]string{"bwrap", "--bind", m.root, "/", "--proc", "/proc", "--dev", "/dev", "--chdir", "/", "--unsetenv", "TMPDIR",
		"--ro-bind", realRelease(), "/mnt/real", "--ro-bind", stubRelease(), "/mnt/stub"}, args...)
}

func (m machine) run(args ...string) string {
	m.t.Helper()
	return run(m.t, m.command(args...)...)
}

// service returns the unit's command with the unit's user, without capabilities, and with the same writable
// directories. It creates the state directory, as systemd does.
func (m machine) service() []string {
	unit := read(m.root + "/lib/systemd/system/pawl.service")
	user, state := setting(unit, "User")[0], "/var/lib/"+setting(unit, "StateDirectory")[0]
	m.run("install", "-d", "-o", user, "-m", setting(unit, "StateDirectoryMode")[0], state)
	return append([]string{"bwrap", "--ro-bind", m.root, "/", "--bind", m.root + state, state, "--perms", "1777", "--tmpfs", "/tmp",
		"--proc", "/proc", "--dev", "/dev", "--chdir", "/", "--clearenv",
		"/usr/bin/setpriv", "--reuid", user, "--regid", user, "--clear-groups", "--bounding-set", "-all", "--no-new-privs"},
		strings.Fields(setting(unit, "ExecStart")[0])...)
}

// expectSystemctl checks the calls of systemctl since the previous check, other than reloads of the unit files.
func (m machine) expectSystemctl(want string) {
	m.t.Helper()
	const reload = "--system daemon-reload\n"
	calls := read(m.root + "/systemctl.log")
	if !strings.Contains(calls, reload) || strings.ReplaceAll(calls, reload, "") != want {
		m.t.Errorf("got the systemctl calls %q, want reloads and %q", calls, want)
	}
	write(m.root+"/systemctl.log", "")
}

func TestNodeSurvivesTheUpgradeAndItsDataSurvivesTheRemoval(t *testing.T) {
	for _, format := range []struct {
		name, prepare, install, remove, purge, savedSettings string
	}{
		{"deb", "true", "dpkg --no-triggers --install", "dpkg --no-triggers --remove pawl", "dpkg --no-triggers --purge pawl", "pawl.yaml"},
		// Without systemd-sysusers, the package uses useradd. The rpm database of Debian is empty, so it satisfies no dependency.
		{"rpm", `rm "$(command -v systemd-sysusers)"`, "rpm --upgrade --nodeps", "rpm --erase pawl", "true", "pawl.yaml.rpmsave"},
	} {
		t.Run(format.name, func(t *testing.T) {
			m := newMachine(t)
			m.run("sh", "-c", format.prepare)
			install := func(dir, version string) {
				m.run(append(strings.Fields(format.install), dir+packageName(version, runtime.GOARCH, format.name))...)
				m.expectSystemctl("")
			}
			install("/mnt/real/", realVersion)
			contains(t, m.run("getent", "passwd", "pawl"), ":/var/lib/pawl:/usr/sbin/nologin")
			for shell, path := range map[string]string{"bash": "bash-completion/completions/pawl", "fish": "fish/vendor_completions.d/pawl.fish"} {
				m.run("sh", "-c", "pawl completion "+shell+" | cmp - /usr/share/"+path)
			}

			// The packaged settings never start a node without keys.
			out, err := try(m.service()...)
			if exit, ok := errors.AsType[*exec.ExitError](err); !ok || exit.ExitCode() != 64 || !strings.Contains(out, "/etc/pawl/keys") {
				t.Fatalf("got %v, want exit code 64 and the path of the keys", err)
			}

			m.run("sh", "-c", "pawl init /etc/pawl/keys && chown -R pawl:pawl /etc/pawl/keys")
			n, settingsPath := newNode(t, m.root+"/etc/pawl/keys"), m.root+"/etc/pawl/pawl.yaml"
			settings := strings.NewReplacer("127.0.0.1:8080", n.Client, "127.0.0.1:7401", n.Peer, "#expect: 3", "expect: 1").Replace(read(settingsPath))
			write(settingsPath, settings)
			n.start(m.service()...)
			first, second := n.startExecution(), n.startExecution()

			// The new binary cannot run scripts, so new script processes must use the binary of the running node.
			install("/mnt/stub/", stubVersion)
			if got := m.run("pawl"); got != stubVersion {
				t.Fatalf("got the version %s, want %s", got, stubVersion)
			}
			children := childrenOf(n.serverPID())
			if len(children) == 0 {
				t.Fatal("the node has no script process")
			}
			for _, pid := range children {
				_ = syscall.Kill(pid, syscall.SIGKILL) // An idle process may have exited.
			}
			n.finishExecution(first)
			if got := read(settingsPath); got != settings {
				t.Errorf("got the settings %s after the upgrade, want %s", got, settings)
			}
			n.stop()

			m.run(strings.Fields(format.remove)...)
			m.expectSystemctl("--system disable --now pawl.service\n")
			if got := read(m.root + "/etc/pawl/" + format.savedSettings); got != settings {
				t.Errorf("got the settings %s after the removal, want %s", got, settings)
			}
			m.run(strings.Fields(format.purge)...)
			if _, err := os.Stat(m.root + "/usr/bin/pawl"); err == nil {
				t.Error("the binary is still installed")
			}

			install("/mnt/real/", realVersion)
			write(settingsPath, settings)
			n.start(m.service()...)
			n.finishExecution(second)
			n.stop()
		})
	}
}

// The arguments are those of chapter 6 of the Debian policy, and the version counts of rpm.
func TestScriptsAcceptEveryArgumentAndStopTheNodeOnlyOnRemoval(t *testing.T) {
	m := newMachine(t)
	m.run("dpkg", "--no-triggers", "--install", "/mnt/stub/"+packageName(stubVersion, runtime.GOARCH, "deb"))
	stopping := []string{"prerm remove", "prerm remove in-favour other 2", "prerm 0"}
	for script, calls := range map[string][]string{
		"postinst": {"configure", "configure 1", "abort-upgrade 2", "abort-remove", "abort-remove in-favour other 2",
			"abort-deconfigure in-favour other 2", "triggered name", "1", "2"},
		"prerm":  {"remove", "remove in-favour other 2", "upgrade 2", "failed-upgrade 1 2", "deconfigure in-favour other 2", "0", "1"},
		"postrm": {"remove", "purge", "upgrade 2", "failed-upgrade 1 2", "disappear other 2", "abort-install", "abort-upgrade 1 2", "0", "1"},
	} {
		for _, arguments := range calls {
			call := script + " " + arguments
			write(m.root+"/systemctl.log", "")
			m.run(strings.Fields("/var/lib/dpkg/info/pawl." + call)...)
			got, want := strings.ReplaceAll(read(m.root+"/systemctl.log"), "--system daemon-reload\n", ""), ""
			if slices.Contains(stopping, call) {
				want = "--system disable --now pawl.service\n"
			}
			if got != want {
				t.Errorf("%s: got the systemctl calls %q, want %q", call, got, want)
			}
		}
	}
}

func TestPackagesFollowThePoliciesOfTheirFormats(t *testing.T) {
	for arch, rpmArch := range map[string]string{"amd64": "x86_64", "arm64": "aarch64"} {
		deb, rpm := stubRelease()+"/"+packageName(stubVersion, arch, "deb"), stubRelease()+"/"+packageName(stubVersion, arch, "rpm")
		run(t, "lintian", "--allow-root", "--fail-on", "error,warning", deb)
		contains(t, run(t, "dpkg-deb", "--field", deb), "Architecture: "+arch, "Version: 1.0.0-1")
		query := []string{"rpm", "--dbpath", t.TempDir(), "--query", "--package", rpm}
		contains(t, run(t, append(query, "--queryformat", `%{NEVRA} %{LICENSE}\n[%{FILEMODES:perms} %{FILEUSERNAME} %{FILENAMES} %{FILEFLAGS:fflags}\n]`)...),
			"pawl-1.0.0-1."+rpmArch+" Apache-2.0", "-rwxr-xr-x root /usr/bin/pawl", "-rw-r--r-- root /etc/pawl/pawl.yaml cn",
			"/usr/lib/systemd/system/pawl.service", "/usr/share/doc/pawl/LICENSE l")
		contains(t, run(t, "rpm", "--dbpath", t.TempDir(), "--checksig", rpm), "digests OK")
	}
}
