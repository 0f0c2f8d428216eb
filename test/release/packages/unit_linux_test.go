package packages

import (
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"
)

// setting returns the values of all lines of a unit that set a key.
func setting(unit, key string) (values []string) {
	for line := range strings.Lines(unit) {
		if value, ok := strings.CutPrefix(strings.TrimSpace(line), key+"="); ok {
			values = append(values, value)
		}
	}
	return values
}

func TestInstalledUnitIsValidAndHardened(t *testing.T) {
	const unit = "/lib/systemd/system/pawl.service"
	m := newMachine(t)
	m.run("dpkg", "--no-triggers", "--install", "/mnt/stub/"+packageName(stubVersion, runtime.GOARCH, "deb"))
	if out := m.run("systemd-analyze", "verify", unit); out != "" {
		t.Errorf("got the warnings %s", out)
	}
	// The threshold is ten times the highest accepted exposure.
	report := m.run("systemd-analyze", "security", "--offline=true", "--threshold=20", unit)
	t.Log(report[strings.LastIndex(report, "\n")+1:])
}

// systemCalls expands a system call, or a group such as @privileged.
func systemCalls(t *testing.T, name string) []string {
	if !strings.HasPrefix(name, "@") {
		return []string{name}
	}
	var calls []string
	for _, m := range regexp.MustCompile(`(?m)^ +([@\w-]+)$`).FindAllStringSubmatch(run(t, "systemd-analyze", "syscall-filter", name), -1) {
		calls = append(calls, systemCalls(t, m[1])...)
	}
	return calls
}

func TestUnitAllowsTheSystemCallsOfARealNode(t *testing.T) {
	unit := read(repository + "/deploy/systemd/pawl.service")
	allowed := map[string]bool{}
	for _, filter := range setting(unit, "SystemCallFilter") {
		names, denied := strings.CutPrefix(filter, "~")
		for name := range strings.FieldsSeq(names) {
			for _, call := range systemCalls(t, name) {
				allowed[call] = !denied
			}
		}
	}

	// The wildcard address makes the node list its interfaces. The test's network namespace has only loopback.
	dir := t.TempDir()
	run(t, *pawl, "init", dir+"/keys")
	n := newNode(t, dir+"/keys")
	n.start("strace", "--follow-forks", "--output", dir+"/trace", *pawl, "server",
		"--data", dir+"/data", "--keys", dir+"/keys", "--cluster-key-command", "cat "+dir+"/keys/cluster.key", "--backup", t.TempDir(), "--expect", "1",
		"--listen", strings.Replace(n.Client, "127.0.0.1", "0.0.0.0", 1), "--advertise", n.Client, "--peer-listen", n.Peer)
	n.finishExecution(n.startExecution())
	run(t, n.command("retention", "erase")...) // It writes a snapshot and replaces the log.
	n.stop()

	trace := read(dir + "/trace")
	for _, want := range []string{`execve("/proc/self/exe"`, "RLIMIT_DATA", "socket(AF_NETLINK", "proc/self/cgroup", "fdatasync("} {
		if !strings.Contains(trace, want) {
			t.Errorf("the trace has no %s, so it does not cover the node's work", want)
		}
	}
	calls := matches(`(?m)^\d+ +(\w+)\(`, trace)
	t.Logf("%d system calls: %s", len(calls), calls)
	for _, call := range calls {
		if !allowed[call] {
			t.Errorf("SystemCallFilter denies %s", call)
		}
	}
	for _, family := range matches(`socket(?:pair)?\((\w+)`, trace) {
		if !slices.Contains(strings.Fields(setting(unit, "RestrictAddressFamilies")[0]), family) {
			t.Errorf("RestrictAddressFamilies denies %s", family)
		}
	}
	if found := matches(`(mprotect\(.*PROT_EXEC|mmap\(.*PROT_WRITE\|PROT_EXEC)`, trace); found != nil {
		t.Errorf("MemoryDenyWriteExecute denies %s", found)
	}
}

// matches returns the different values of the pattern's first group.
func matches(pattern, text string) (found []string) {
	for _, m := range regexp.MustCompile(pattern).FindAllStringSubmatch(text, -1) {
		found = append(found, m[1])
	}
	slices.Sort(found)
	return slices.Compact(found)
}
