package advice_test

import (
	"math/rand/v2"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm/advice"
	"github.com/pawlhq/pawl/jepsen/seed"
)

// copyable has fragments that a shell would expand or split, or that look like a command. escaped has those that also
// need the escapes of $'…'.
var (
	copyable = []string{"a", "Ltd", " ", "  ", "'", `"`, `\`, `\'`, "$HOME", "$(echo X)", "${x}", "*", "?", "[a]", "~", "#", "!", "!!", ";", "&", "|", ">", "(",
		"{a,b}", "=", "-", "--", " --namespace other ", "pawl build list", "ü", "株", "%s"}
	escaped = []string{"`", "`echo X`", "\n", "\r", "\t", "\x1b[2J", "\x7f", "\u0085", "\u202e", "\u2028", "\xff", "\x01f"}
)

func awkwardName(r *rand.Rand, fragments []string) (name string) {
	for range 1 + r.IntN(5) {
		name += fragments[r.IntN(len(fragments))]
	}
	return name
}

// split returns the arguments that a shell passes to pawl for each line.
func split(t *testing.T, shell string, lines []string) (all [][]string) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), shell)
	cmd.Dir, cmd.Env = t.TempDir(), []string{"LC_ALL=C"}
	cmd.Stdin = strings.NewReader(`pawl() { printf '%s\0' "$@" END; }` + "\n" + strings.Join(lines, "\n") + "\n")
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v: %q", shell, err, out)
	}
	for line := range strings.SplitSeq(strings.TrimSuffix(string(out), "\x00END\x00"), "\x00END\x00") {
		all = append(all, strings.Split(line, "\x00"))
	}
	return all
}

func TestShellReceivesTheArgumentsOfACommand(t *testing.T) {
	for shell, fragments := range map[string][]string{"sh": copyable, "bash": slices.Concat(copyable, escaped)} {
		t.Run(shell, func(t *testing.T) {
			if _, err := exec.LookPath(shell); err != nil {
				t.Skip("the shell is not installed")
			}
			r := rand.New(rand.NewPCG(seed.Of(t), 0))
			var lines []string
			var want [][]string
			for range 500 {
				target, key := awkwardName(r, fragments), awkwardName(r, append(fragments, ""))
				c := advice.To("policy close", target).With("key", key).WithSwitch("force").WithPlaceholder("reason", "TEXT")
				c.Namespace = "blue"
				if lines = append(lines, c.Line()); strings.ContainsAny(c.Line(), "`\n\x1b") {
					t.Fatalf("got %q, want one line without a backtick or an escape character", c.Line())
				}
				flags := []string{"--key", key, "--force", "--reason", "TEXT"}
				arguments := append([]string{target}, flags...)
				if strings.HasPrefix(target, "-") {
					arguments = append(flags, "--", target)
				}
				want = append(want, append([]string{"--namespace", "blue", "policy", "close"}, arguments...))
			}
			got := split(t, shell, lines)
			for i := range want {
				if i >= len(got) || !slices.Equal(got[i], want[i]) {
					t.Fatalf("%s: got %q, want %q", lines[i], got[min(i, len(got)-1)], want[i])
				}
			}
		})
	}
}

func TestTextMovesOnlyItsCommandsToANamespace(t *testing.T) {
	text := advice.Join("Run ", advice.To("policy close", "tenants").With("key", "a --namespace b"), ", ", advice.To("execution retry", "7"),
		" or ", advice.To("build promote", "").WithPlaceholder("", "BUILD").Briefly(), ".")
	scoped := text.In("red", strings.ToUpper).In("blue", strings.ToUpper)
	const want = "RUN `pawl --namespace blue policy close tenants --key 'a --namespace b'`, `pawl execution retry 7` OR `pawl --namespace blue build promote`."
	if scoped.Words != want {
		t.Errorf("got %q, want %q", scoped.Words, want)
	}
	got := []string{scoped.Commands[1].Line(), scoped.Commands[2].Line(), text.Commands[2].Line()}
	if want := []string{"pawl --namespace blue execution retry 7", "pawl --namespace blue build promote BUILD", "pawl build promote BUILD"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// State stores sentences that name a build, and an application's name may start with a hyphen.
func TestExcerptKeepsItsTargetInPlace(t *testing.T) {
	c := advice.To("build promote", "-shop/1").WithSwitch("take")
	if got, want := c.Excerpt(), "`pawl build promote -shop/1 --take`"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
