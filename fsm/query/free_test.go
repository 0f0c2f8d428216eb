package query

import (
	"errors"
	"strings"
	"testing"
	"unicode"
)

// holds tests a text; a field holds when the text has its value.
func (f *Free) holds(text string) bool {
	switch f.Kind {
	case FreeWords:
		return f.Phrase.In(text)
	case FreeField:
		return Match(f.Field.Values[0].Parts, f.Field.Field+"="+text) || strings.Contains(text, f.Field.Field+"="+f.Field.Values[0].Text)
	case FreeNot:
		return !f.Kids[0].holds(text)
	}
	for i := range f.Kids {
		if f.Kids[i].holds(text) == (f.Kind == FreeAny) {
			return f.Kind == FreeAny
		}
	}
	return f.Kind == FreeAll
}

func TestFreeTextHasFieldsAndOperators(t *testing.T) {
	for _, c := range []struct {
		free, text string
		want       bool
	}{
		{"", "x", true}, {"*", "", true}, {"*:*", "x", true}, {"paid shipped", "shipped and paid", true}, {"paid shipped", "paid", false},
		{"paid NOT shipped", "paid", true}, {"paid NOT shipped", "paid shipped", false}, {"paid -shipped", "paid shipped", false}, {"paid !shipped", "paid", true},
		{"+paid +shipped", "paid", false}, {"paid OR shipped", "shipped", true}, {"paid || shipped", "open", false}, {"paid AND shipped", "paid", false},
		{"a && b || c", "c", true}, {"a (b OR c)", "a c", true}, {"a (b OR c)", "b c", false}, {"NOT (a OR b)", "c", true}, {"a OR b c", "b", false},
		{`correlationId:"o-17"`, "correlationId=o-17", true}, {"correlationId:o-17 paid", "correlationId=o-17", false}, {"status:(FAILED OR TIMED_OUT)", "status=TIMED_OUT", true},
		{"http://example.org/a", "see http://example.org/a now", true}, {"12:30", "at 12:30", true}, {`"Error: disk"`, "error, disk full", true}, {"or not and", "and or not", true},
		{`{"k":"v"}`, `{"k": "v"}`, true}, {"ANDROID", "android", true}, {"f(x)", "f x", true},
		{" ", "x", true}, {"a - b", "a b", true}, {"a *", "b", false}, {"NOT *", "x", false},
	} {
		f, err := ParseFree(c.free)
		if err != nil {
			t.Errorf("%s: %v", c.free, err)
			continue
		}
		if got := f.holds(c.text); got != c.want {
			t.Errorf("%s in %s: got %v, want %v", c.free, c.text, got, c.want)
		}
	}
	for _, free := range []string{"(a", "a AND", "a OR", "NOT", "startTime:[1 TO 2]", "version:>3", "wor?d", "word~", "word~2", "word^3", "Error: disk", `"a`,
		strings.Repeat("(", 40) + "a", strings.Repeat("a ", 65), "???", `""`, `" "`, "()", "a OR ()", "a OR $", "OR a", "NOT #", "-", "status:()", "\u00a0"} {
		_, err := ParseFree(free)
		var wrong *Error
		if !errors.As(err, &wrong) || wrong.At < 0 || wrong.At > len(free) || wrong.Want == "" {
			t.Errorf("%s: got %v, want an error that says what to write", free, err)
		}
	}
}

func TestWordsAreFoundInAllScripts(t *testing.T) {
	for _, c := range []struct{ free, text string }{
		{"ödegård", "Ödegård"}, {"ÖDEGÅRD", "o\u0308dega\u030Ard"}, {"łukasz", "ŁUKASZ"}, {"strasse", "Straße"}, {"ΣΊΣΥΦΟΣ", "σίσυφος"}, {"привет", "„Привет“, мир"},
		{"東京", "株式会社東京都"}, {"서울", "\u1109\u1165\u110B\u116E\u11AF"}, {"Việt", "VIE\u0323\u0302T"}, {"café*", "Cafe\u0301haus"}, {"10", "10\u00A0€"},
	} {
		f, err := ParseFree(c.free)
		if err != nil || !f.holds(c.text) || f.holds("other") {
			t.Errorf("%s is not found in %s: %v", c.free, c.text, err)
		}
	}
	for r := rune(0x80); r < 0x20000; r++ {
		for other := unicode.SimpleFold(r); other != r; other = unicode.SimpleFold(other) {
			if Fold(string(r)) != Fold(string(other)) {
				t.Errorf("%c and %c (%U, %U) differ: %q, %q", r, other, r, other, Fold(string(r)), Fold(string(other)))
			}
		}
	}
}
