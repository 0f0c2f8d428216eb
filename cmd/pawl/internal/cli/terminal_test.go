package cli

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/iotest"
)

// letters are texts that have to stay as they are.
const letters = "Grüße, Ελλάδα, Привет, שלום, سلام\u200cها, नमस्ते, 你好, 한국어, 👩\u200d💻, e\u0301, \ufeff, a\tb\r\n"

func TestControlCharactersAreShownAndLettersStay(t *testing.T) {
	var all strings.Builder
	for r := range rune(0x2100) {
		if r == '\n' || r == '\t' {
			continue
		}
		all.WriteRune(r)
	}
	for _, c := range []struct{ in, want string }{
		{letters, letters},
		{"\x1b[31m\x1b]0;pwn\a", `\u001b[31m\u001b]0;pwn\u0007`},
		{"\x00\x7f\u009b\u0085", `\u0000\u007f\u009b\u0085`},
		{"\u202e\u2066\u061c\u200f\u2028", `\u202e\u2066\u061c\u200f\u2028`},
		{"a\x9b31mb\xff", "a\ufffd31mb\ufffd"},
		{"over\rwritten", `over\u000dwritten`},
	} {
		var out bytes.Buffer
		s := &Screen{To: &out}
		if _, err := io.Copy(s, iotest.OneByteReader(strings.NewReader(c.in))); err != nil {
			t.Fatal(err)
		}
		if out.String() != c.want || Visible(c.in) != c.want {
			t.Errorf("%q: got %q in pieces and %q at once, want %q", c.in, out.String(), Visible(c.in), c.want)
		}
	}
	for _, r := range Visible(all.String()) {
		if steers(r) {
			t.Errorf("%U is printed", r)
		}
	}
	if got := Visible("cut \xe2\x82"); got != "cut \ufffd\ufffd" {
		t.Errorf("got %q", got)
	}
}

func TestEscapesOfJSONKeepItsMeaning(t *testing.T) {
	const meant = "\x1b]0;x\a \u009b31m \u202e \x7f ü"
	raw, err := json.Marshal(map[string]string{"reason": meant})
	if err != nil {
		t.Fatal(err)
	}
	var out bytes.Buffer
	fmt.Fprintln(&Screen{To: &out}, string(raw))
	var got map[string]string
	if err := json.Unmarshal(out.Bytes(), &got); err != nil || got["reason"] != meant {
		t.Errorf("got %q (%v) from %s", got["reason"], err, out.String())
	}
	if strings.ContainsFunc(strings.TrimSpace(out.String()), steers) {
		t.Errorf("a control character is printed: %q", out.String())
	}
}
