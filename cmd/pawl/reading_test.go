package main

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/cmd/pawl/internal/work"
	"github.com/pawlhq/pawl/sdk"
	"github.com/pawlhq/pawl/sdk/sdktest"
)

// saved are the ways in which editors and shells save a text that has no letter beyond ASCII
// but an ö.
var saved = map[string]func(text string) string{
	"UTF-8":                func(text string) string { return text },
	"Notepad, with a mark": func(text string) string { return "\uFEFF" + strings.ReplaceAll(text, "\n", "\r\n") },
	"PowerShell's >, in UTF-16": func(text string) string {
		return inUTF16("\uFEFF"+strings.ReplaceAll(text, "\n", "\r\n"), binary.LittleEndian)
	},
	"UTF-16 with big ends first": func(text string) string { return inUTF16("\uFEFF"+text, binary.BigEndian) },
}

func inUTF16(text string, order binary.AppendByteOrder) string {
	var out []byte
	for _, unit := range utf16.Encode([]rune(text)) {
		out = order.AppendUint16(out, unit)
	}
	return string(out)
}

// typed runs a command in this process and gives what it prints and its exit code.
func typed(t *testing.T, stdin string, args ...string) (out string, code int) {
	t.Helper()
	var b bytes.Buffer
	cmd := newRoot()
	cmd.SetIn(strings.NewReader(stdin))
	cmd.SetOut(&b)
	cmd.SetErr(&b)
	cmd.SetArgs(args)
	if err := cmd.ExecuteContext(t.Context()); err != nil {
		code = fail(cmd, err, args)
	}
	return b.String(), code
}

// reads are commands that read a file, in place of FILE, with a text for it.
var reads = []struct{ command, text string }{
	{"definition apply FILE", "name: jörg\ntasks:\n- {name: w, taskReferenceName: w, type: WAIT}\n"},
	{"definition validate FILE", "{\"name\": \"jörg\",\n\"tasks\": [{\"name\": \"w\", \"taskReferenceName\": \"w\", \"type\": \"WAIT\"}]}\n"},
	{"schema put FILE", "{\"name\": \"jörg\", \"version\": 1, \"type\": \"JSON\",\n\"data\": {\"required\": [\"ö\"]}}\n"},
	{"schema check jörg FILE", "{\"ö\":\n1}\n"},
	{"schedule put FILE", "name: jörg\ncronExpression: 0 0 0 1 1 *\nstartWorkflowRequest: {name: jörg}\n"},
	{"schedule next --file FILE", "{\"name\": \"jörg\",\n\"cronExpression\": \"0 0 0 1 1 *\", \"startWorkflowRequest\": {\"name\": \"jörg\"}}\n"},
	{"handler put FILE", "name: jörg\nevent: shop:orders\nactive: true\nactions: [{action: start_workflow, start_workflow: {name: jörg}}]\n"},
	{"handler webhook put FILE", "name: hub\nverifier: header\nheader: X-Key\nsecret: hub_key\n"},
	{"integration put FILE", "name: hook\ntype: webhook\nconfiguration: {url: 'https://example.com'}\n"},
	{"listener put FILE", "name: jörg\nsink: webhook:hook\n"},
	{"execution start jörg --input @FILE", "{\"name\":\n\"Jörg\"}\n"},
	{"definition test DEFINITION --mocks FILE", "{\"w\":\n{\"name\": \"Jörg\"}}\n"},
}

func TestEachCommandReadsFilesHoweverTheyWereSaved(t *testing.T) {
	c := sdktest.Start(t, 1)
	t.Setenv("PAWL_ADDR", c.Address(0))
	definition := write(t, "w.yaml", "name: try\ntasks: [{name: w, taskReferenceName: w, type: SIMPLE}]\n")
	fill := func(command, file string) []string {
		return strings.Fields(strings.NewReplacer("FILE", file, "DEFINITION", definition).Replace(command))
	}
	for _, r := range reads {
		for how, save := range saved {
			if out, code := typed(t, "", fill(r.command, write(t, "saved", save(r.text)))...); code != 0 {
				t.Errorf("%s, saved by %s: exit code %d, %s", r.command, how, code, out)
			}
		}
		for what, text := range map[string]string{
			"is empty":                "",
			"has a blank line only":   "\r\n",
			"is in Windows-1252":      "{\"a\": 1,\n\"b\": \"J\xF6rg\"}",
			"has a comment":           "// first\n{}",
			"is half there":           "{\"a\": [1,\n",
			"is half there in UTF-16": inUTF16("\uFEFF{\"a\"", binary.LittleEndian)[:7],
		} {
			file := write(t, "broken.json", text)
			out, code := typed(t, "", fill(r.command, file)...)
			if code == 0 || code == cli.ExitUnknown || !strings.Contains(out, "broken.json") || strings.Contains(out, "marshal") {
				t.Errorf("%s of a file that %s: exit code %d, %s, want a refusal that names the file", r.command, what, code, out)
			}
			if what == "is in Windows-1252" && !strings.Contains(out, "line 2: the byte 0xF6 is no UTF-8: save the text as UTF-8") {
				t.Errorf("%s of a file that %s: got %s", r.command, what, out)
			}
		}
	}
	if out, code := typed(t, "", "execution", "list", "--text", "Jörg", "-q"); code != 0 || len(strings.Fields(out)) != len(saved) {
		t.Errorf("got %s, want the %d executions whose input was read", out, len(saved))
	}
}

func TestStandardInputIsReadWhereAFileIs(t *testing.T) {
	c := sdktest.Start(t, 1)
	t.Setenv("PAWL_ADDR", c.Address(0))
	const definition = "name: piped\ntasks: [{name: w, taskReferenceName: w, type: WAIT}]\n"
	for _, command := range []string{"definition validate -", "definition apply -"} {
		for how, save := range saved {
			if out, code := typed(t, save(definition), strings.Fields(command)...); code != 0 {
				t.Errorf("%s, from %s: exit code %d, %s", command, how, code, out)
			}
		}
		if out, code := typed(t, "", strings.Fields(command)...); code == 0 || !strings.Contains(out, "standard input: is empty") {
			t.Errorf("%s of nothing: exit code %d, %s", command, code, out)
		}
	}
	for how, save := range saved {
		if _, code := typed(t, save("für alle\n"), "env", "put", "GREETING"); code != 0 {
			t.Errorf("env put from %s: exit code %d", how, code)
		}
		if out, _ := typed(t, "", "env", "list", "-o", "json"); !strings.Contains(out, `"value":"für alle"`) {
			t.Errorf("env put from %s: got %q", how, out)
		}
	}
	if out, code := typed(t, "f\xFCr alle", "env", "put", "GREETING"); code != cli.ExitRefused || !strings.Contains(out, "standard input: line 1: the byte 0xFC") {
		t.Errorf("a value in Windows-1252: exit code %d, %s", code, out)
	}
}

func TestAnEmptyInputIsNotAnObject(t *testing.T) {
	c := sdktest.Start(t, 1, `{"name":"w","tasks":[{"name":"w","taskReferenceName":"w","type":"WAIT"}]}`)
	t.Setenv("PAWL_ADDR", c.Address(0))
	id, _ := typed(t, "", "execution", "start", "w")
	id = strings.TrimSpace(id)
	for _, args := range [][]string{
		{"execution", "start", "w", "--input", ""}, {"execution", "start", "w", "--input", " "}, {"execution", "start", "w", "--input", "-"},
		{"execution", "signal", id, "--payload", ""}, {"execution", "message", id, "--body", ""}, {"execution", "rerun", id, "--input", ""},
		{"task", "complete", id, "--result", ""},
	} {
		if out, code := typed(t, "", args...); code != cli.ExitRefused || !strings.Contains(out, "is empty") {
			t.Errorf("%q: exit code %d, %s, want it refused", args, code, out)
		}
	}
}

func TestWorkersMayAnswerInUTF16(t *testing.T) {
	for how, save := range saved {
		file := write(t, "answer", save("{\"name\": \"Jörg\"}\n"))
		got, err := work.RunCommand(t.Context(), "cat "+file, cli.EnvironmentWithoutCredentials(), &pawl.Task[json.RawMessage]{})
		if err != nil || string(got) != `{"name": "Jörg"}` {
			t.Errorf("an answer saved by %s: got %s, %v", how, got, err)
		}
	}
	for answer, want := range map[string]string{"{\"name\": \"J\xF6rg\"}": "line 1: the byte 0xF6", "[1]": "must start with {", "{'a': 1}": "quotation mark", strings.Repeat(" ", cli.MaxPayload) + "{}": "has 10485762 bytes; at most 10485760 are allowed"} {
		if _, err := work.RunCommand(t.Context(), "cat "+write(t, "answer", answer), cli.EnvironmentWithoutCredentials(), &pawl.Task[json.RawMessage]{}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.20q: got %v, want %s", answer, err, want)
		}
	}
}

func TestMocksAreReadAsTheyAreWritten(t *testing.T) {
	file := write(t, "order.yaml", "name: order\ntasks:\n- {name: a, taskReferenceName: reserve}\n- {name: b, taskReferenceName: charge}\noutputParameters: {paid: '${charge.output.paid}', ok: '${reserve.output.ok}'}\n")
	c := sdktest.Start(t, 1, `{"name":"b","retryCount":1,"retryDelaySeconds":0}`)
	t.Setenv("PAWL_ADDR", c.Address(0))
	for _, mocks := range []string{
		`{"reserve": {"ok": true}, "charge": {"paid": 7}}`,
		`{"reserve": [{"ok": true}], "charge": [{"status": "FAILED", "reason": "no answer"}, {"output": {"paid": 7}}]}`,
		`{"reserve": {"output": {"ok": true}}, "charge": {"status": "COMPLETED", "outputData": {"paid": 7}}}`,
		`{"taskRefToMockOutput": {"reserve": {"ok": true}, "charge": [{"status": "COMPLETED", "output": {"paid": 7}}]}}`,
		"reserve: {ok: true}\ncharge:\n- status: FAILED\n- paid: 7\n",
	} {
		if out, code := typed(t, mocks, "definition", "test", file, "--mocks", "-"); code != 0 || !strings.Contains(strings.ReplaceAll(out, " ", ""), `{"paid":7,"ok":true}`) {
			t.Errorf("%s: exit code %d, %s", mocks, code, out)
		}
	}
	for mocks, want := range map[string]string{
		`{"reserve": "yes"}`:                            "mocks.json: reserve: want an object with the task's output, found a string",
		`{"reserve": [{"ok": true}, 3]}`:                "mocks.json: reserve[1]: want an object with the task's output, found a number",
		`[{"reserve": {}}]`:                             "mocks.json: want an object that maps reference names to task outputs, found a list",
		`{"reserve": {"status": "ok"}}`:                 `mocks.json: reserve: status: "ok" is not valid; use COMPLETED, FAILED or FAILED_WITH_TERMINAL_ERROR; if the whole object is the output, write {"output": {"status":"ok"}}`,
		`{"reserve": {"status": "FAILED", "ok": true}}`: "it has ok in addition to the fields of a result",
		`{"reserve": {"output": 3}}`:                    "mocks.json: reserve: output: want an object, found a number",
		`{"taskRefToMockOutput": [1]}`:                  "mocks.json: taskRefToMockOutput: want an object by reference name, found a list",
		`{"resreve": {"ok": true}, "charge": {}}`:       "no task has the reference name resreve; the reference names are charge, reserve",
	} {
		if out, code := typed(t, "", "definition", "test", file, "--mocks", write(t, "mocks.json", mocks)); code == 0 || !strings.Contains(out, want) || strings.Contains(out, "main.") {
			t.Errorf("%s: exit code %d, %s, want %s", mocks, code, out, want)
		}
	}
}
