package charset

import (
	"testing"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/japanese"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/encoding/unicode/utf32"
)

func TestTextIsReadInItsOwnCharacters(t *testing.T) {
	in := func(e encoding.Encoding, text string) string {
		t.Helper()
		out, err := e.NewEncoder().String(text)
		if err != nil {
			t.Fatal(err)
		}
		return out
	}
	little, big := unicode.UTF16(unicode.LittleEndian, unicode.IgnoreBOM), unicode.UTF16(unicode.BigEndian, unicode.IgnoreBOM)
	const doc, price = `{"name":"Müller"}`, "10 € – ok"
	for _, x := range []struct{ kind, body, want string }{
		{"application/json", doc, doc},
		{"application/json; charset=ISO-8859-1", in(charmap.ISO8859_1, doc), doc},
		{`application/json; charset="latin1"`, in(charmap.ISO8859_1, doc), doc},
		{"application/json", in(charmap.ISO8859_1, doc), doc}, // undeclared, and not UTF-8
		{"application/json; charset=utf-16", in(big, doc), doc},
		{"application/json; charset=utf-16", in(little, doc), doc},
		{"application/json; charset=utf-16le", in(little, doc), doc},
		{"application/json; charset=utf-16", "\xff\xfe" + in(little, doc), doc},
		{"application/json", "\xfe\xff" + in(big, doc), doc},
		{"application/json", in(little, doc), doc},
		{"application/json; charset=utf-16", doc, doc}, // the declared charset is wrong
		{"application/json", in(utf32.UTF32(utf32.LittleEndian, utf32.UseBOM), doc), doc},
		{"application/json; charset=utf-8", "\xef\xbb\xbf" + doc, doc},
		{"text/plain; charset=windows-1252", in(charmap.Windows1252, price), price},
		{"text/plain; charset=ISO-8859-15", in(charmap.ISO8859_15, "10 €"), "10 €"},
		{"text/plain; charset=Shift_JIS", in(japanese.ShiftJIS, "日本"), "日本"},
		{"text/plain; charset=ibm850", in(charmap.CodePage850, "Größe"), "Größe"},
		{"text/plain; charset=nobody-knows", "Größe", "Größe"},
		{"text/xml", `<?xml version="1.0" encoding="ISO-8859-2"?><a>` + in(charmap.ISO8859_2, "Łódź"), `<?xml version="1.0" encoding="ISO-8859-2"?><a>Łódź`},
		{"text/html", `<meta charset="windows-1251">` + in(charmap.Windows1251, "Привет"), `<meta charset="windows-1251">Привет`},
		{"", "a\x80b", "a€b"},
		{"image/png", "\x89PNG\xff\xfe", "\uFFFDPNG\uFFFD"},
		{"text/plain", "", ""},
	} {
		if got := string(Guess(x.kind, []byte(x.body))); got != x.want {
			t.Errorf("%s: %q is read as %q, want %q", x.kind, x.body, got, x.want)
		}
	}
}
