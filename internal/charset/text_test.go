package charset

import (
	"encoding/binary"
	"strings"
	"testing"
	"unicode/utf16"
)

// inUTF16 writes a text as Windows does, and inUTF32 as few do.
func inUTF16(text string, order binary.AppendByteOrder) string {
	var out []byte
	for _, unit := range utf16.Encode([]rune(text)) {
		out = order.AppendUint16(out, unit)
	}
	return string(out)
}

func inUTF32(text string, order binary.AppendByteOrder) string {
	var out []byte
	for _, r := range text {
		out = order.AppendUint32(out, uint32(r)) //nolint:gosec // a character
	}
	return string(out)
}

func TestATextIsTheSameHoweverItWasSaved(t *testing.T) {
	const text = "{\"name\": \"Łukasz 🦊\"}\r\n"
	for how, saved := range map[string]string{
		"UTF-8":                         text,
		"UTF-8 with a mark":             byteOrderMark + text,
		"UTF-8 with two marks":          byteOrderMark + byteOrderMark + text,
		"UTF-16 of Windows":             inUTF16(byteOrderMark+text, binary.LittleEndian),
		"UTF-16, big end first":         inUTF16(byteOrderMark+text, binary.BigEndian),
		"UTF-16 without a mark":         inUTF16(text, binary.LittleEndian),
		"big end first without a mark":  inUTF16(text, binary.BigEndian),
		"UTF-32":                        inUTF32(byteOrderMark+text, binary.LittleEndian),
		"UTF-32, big end first":         inUTF32(byteOrderMark+text, binary.BigEndian),
		"UTF-32 without a mark":         inUTF32(text, binary.LittleEndian),
		"UTF-32 from the other end too": inUTF32(text, binary.BigEndian),
	} {
		if got, err := Text([]byte(saved)); err != nil || string(got) != text {
			t.Errorf("%s: got %q, %v", how, got, err)
		}
	}
	for _, short := range []string{"", "1", "é", "{}"} {
		if got, err := Text([]byte(short)); err != nil || string(got) != short {
			t.Errorf("%q: got %q, %v", short, got, err)
		}
	}
}

func TestATextInAnUnknownEncodingIsRefusedWithItsLine(t *testing.T) {
	for saved, want := range map[string]string{
		"{\r\n\"name\": \"J\xFCrgen\"}": "line 2: the byte 0xFC is no UTF-8: save the text as UTF-8",
		"\x80 10":                       "line 1: the byte 0x80",
		"a\n\nb\xE4":                    "line 3",
		inUTF16(byteOrderMark+"ab", binary.LittleEndian)[:5]:        "ends within a character",
		inUTF16(byteOrderMark+"🦊", binary.LittleEndian)[:4]:         "half of one",
		inUTF16(byteOrderMark+"🦊a", binary.BigEndian)[:4] + "\x00a": "half of one",
	} {
		if got, err := Text([]byte(saved)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %q, %v, want %s", saved, got, err, want)
		}
	}
}

func TestABodyMayNameItsEncoding(t *testing.T) {
	for kind, want := range map[string]string{
		"application/json; charset=ISO-8859-1":      "10 \u20ac für",
		"application/json;charset=\"windows-1252\"": "10 \u20ac für",
		"text/plain; charset=cp1250":                "10 \u20ac für",
		"application/json":                          "",
		"application/json; charset=utf-8":           "",
	} {
		if got, err := Sent([]byte("10 \x80 f\xFCr"), kind); string(got) != want || (err == nil) != (want != "") {
			t.Errorf("%s: got %q, %v, want %q", kind, got, err, want)
		}
		if got, err := Sent([]byte("für"), kind); string(got) != "für" || err != nil {
			t.Errorf("%s with UTF-8: got %q, %v", kind, got, err)
		}
	}
}
