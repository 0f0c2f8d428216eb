package main

import (
	"bufio"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/pawlhq/pawl/builtin"
	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/cmd/pawl/internal/run"
	"github.com/pawlhq/pawl/internal/keyring"
	"github.com/pawlhq/pawl/jepsen/seed"
)

func TestInitTakesOverKeysAndKeysRotatesThem(t *testing.T) {
	t.Chdir(t.TempDir())
	key := builtin.RandomKey()
	ring, _ := keyring.Parse(key)
	d := &desk{reader{t: t, vars: map[string]string{"old": write(t, "secret.key", key), "id": ring.Primary().String()}}}
	d.want(cli.ExitUsage, "keys list", "--keys DIR")
	d.want(cli.ExitUsage, "keys add --keys k", "pawl init")
	d.want(cli.ExitUsage, "init k --secret-key-file missing", "missing")
	out := d.want(0, "init k --secret-key-file $old", "created cluster key $id", "pawl server --keys k").out
	d.want(cli.ExitFailed, "init k", "never overwrites")
	d.want(0, "init several --secret-key-file "+write(t, "several.key", key+"\n"+builtin.RandomKey()), "created cluster key $id", "each of the 2 keys")
	t.Setenv("PAWL_KEYS", "k")
	d.want(cli.ExitRefused, "keys retire $id", "is primary")
	for _, flag := range []string{"", " --ca"} {
		out += d.want(0, "keys add"+flag).out + d.want(0, "keys promote"+flag).out + d.want(0, "keys list -o json").out
	}
	d.want(0, "keys retire", "retired cluster key $id", "backups", "secrets", "retired-$id.key")
	if saved, err := keyring.ReadFile("k/retired-" + d.vars["id"] + ".key"); err != nil || !saved.Equal(ring) {
		t.Errorf("got %v, want a copy of the retired key", err)
	}
	d.want(0, "keys retire --ca", "every client")
	if list := d.want(0, "keys list").out; strings.Count(list, "\n") != 3 || strings.Contains(list, d.vars["id"]) || strings.Contains(out, key) {
		t.Errorf("got\n%s%swant one new key, one CA, and no secret", out, list)
	}
}

func TestInitIfMissingKeepsValidKeysAndRefusesIncompleteOnes(t *testing.T) {
	t.Chdir(t.TempDir())
	d := &desk{reader{t: t, vars: map[string]string{}}}
	d.want(0, "init k --if-missing", "created cluster key")
	ring, err := keyring.ReadDirectory("k")
	if err != nil {
		t.Fatal(err)
	}
	d.want(0, "init k --if-missing", "already has cluster key "+ring.Primary().String())
	if err := os.Remove("k/" + keyring.RingFile); err != nil {
		t.Fatal(err)
	}
	d.want(cli.ExitFailed, "init k --if-missing", "incomplete", keyring.RingFile)
}

// runUntilLine runs the program and returns its output up to a line that contains last. stop ends it.
func runUntilLine(t *testing.T, last string, args ...string) (output string, stop func()) {
	t.Helper()
	c := exec.CommandContext(t.Context(), program(t), args...)
	pipe, err := c.StdoutPipe()
	c.Stderr = c.Stdout
	if err == nil {
		err = c.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	stop = func() {
		_ = c.Process.Signal(syscall.SIGTERM)
		_ = c.Wait()
	}
	t.Cleanup(stop)
	for lines := bufio.NewScanner(pipe); lines.Scan(); {
		if output += lines.Text() + "\n"; strings.Contains(lines.Text(), last) {
			return output, stop
		}
	}
	t.Fatalf("pawl %v exited:\n%s", args, output)
	return "", nil
}

func TestServerWithoutKeysWarnsOnce(t *testing.T) {
	seed.SkipIfShort(t)
	keys := filepath.Join(t.TempDir(), "keys")
	runPawl(t, nil, "", "init", keys)
	t.Setenv("PAWL_TOKEN", "pawl_1_2") // A client's token must not make the node wait for a cluster to join.
	for flag, want := range map[string]int{"--keys=": 1, "--keys=" + keys: 0} {
		log, stop := runUntilLine(t, "msg=serving", "server", flag, "--data", t.TempDir(), "--expect", "1", "--gossip=false", "--listen", "127.0.0.1:0", "--peer-listen", "127.0.0.1:0")
		if stop(); strings.Count(log, `WARN msg="no --keys`) != want || strings.Count(log, "pawl init") != want {
			t.Errorf("%s: got\n%swant %d warnings", flag, log, want)
		}
	}
}

func TestSecureDevClusterPrintsAllThatAClientNeeds(t *testing.T) {
	seed.SkipIfShort(t)
	data := t.TempDir()
	dev := func(args ...string) (variables []string, stop func()) {
		output, stop := runUntilLine(t, "Ctrl-C", append([]string{"dev", "--listen", "127.0.0.1:0", "--profile", "lan", "--data", data}, args...)...)
		for word := range strings.FieldsSeq(output) {
			if strings.HasPrefix(word, "PAWL_") {
				variables = append(variables, word)
			}
		}
		return variables, stop
	}
	want := func(code int, variables []string, args ...string) {
		t.Helper()
		if r := runPawl(t, variables, "", args...); r.code != code {
			t.Errorf("pawl %v: got %+v, want the exit code %d", args, r, code)
		}
	}
	open, stop := dev()
	want(0, open, "secret", "put", "KEY", "value")
	stop()

	variables, stop := dev("--secure", "--example")
	if len(variables) != 3 || !strings.HasPrefix(variables[0], "PAWL_ADDR=https://") {
		t.Fatalf("got %v, want the address, the token and the CA file", variables)
	}
	want(0, variables, "definition", "get", "example_order")
	want(cli.ExitUnauthenticated, []string{variables[0], variables[2]}, "queue", "list")
	stop()

	again, stop := dev("--secure")
	if stop(); again[1] != variables[1] || again[2] != variables[2] {
		t.Error("the token or the CA file changed with the restart")
	}
	want(cli.ExitUsage, nil, "dev", "--listen", "127.0.0.1:0", "--data", data)
}

func TestSecureSandboxGivesItsCommandCredentials(t *testing.T) {
	seed.SkipIfShort(t)
	const script = `"$0" account list && test "$PAWL_TOKEN" = "pawl_${CONDUCTOR_AUTH_KEY}_$CONDUCTOR_AUTH_SECRET" &&
		cmp "$SSL_CERT_FILE" "$NODE_EXTRA_CA_CERTS" && echo "$CONDUCTOR_SERVER_URL" && PAWL_TOKEN= "$0" queue list`
	r := runPawl(t, []string{"TMPDIR=" + t.TempDir(), "PAWL_KEYS=" + os.DevNull}, "", "sandbox", "--secure", "--nodes", "1", "--", "sh", "-c", script, program(t))
	if r.code != cli.ExitUnauthenticated || !strings.Contains(r.out, run.SandboxAccount) || !strings.Contains(r.out, "https://127.0.0.1:") {
		t.Errorf("got %+v, want an administrator's access over TLS, and a refusal without the token", r)
	}
}
