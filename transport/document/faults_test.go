package document

import (
	"strings"
	"testing"
)

func TestFaultsOfJSONAreToldWithTheirPlace(t *testing.T) {
	for src, want := range map[string]string{
		"// greeting\n{}":              "not JSON: line 1, column 1: JSON has no comments",
		"/* greeting */ {}":            "not JSON: line 1, column 1: JSON has no comments",
		"{\r\n  \"a\": 1, // one\r\n}": "not JSON: line 2, column 11: JSON has no comments",
		"{\"é\": “a”}":                 "not JSON: line 1, column 7: the quotation mark “",
		"{'a': 1}":                     "not JSON: line 1, column 2: the quotation mark '",
		"{\"a\": 1,\n}":                `not JSON: line 2, column 1: unexpected character "}"`,
		"{\"a\": 1\n\n":                "not JSON: line 1: unexpected end of input",
		"{\"a\": \u00A01}":             `not JSON: line 1, column 7: unexpected character "\u00a0"`,
		"[1] [2]":                      `not JSON: line 1, column 5: unexpected character "["`,
		"\n```json\n{}\n```\n":         "a Markdown code block",
	} {
		if got, err := JSON([]byte(src)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %s, %v, want %s", src, got, err, want)
		}
	}
}

func TestFlowStyleYAMLIsRecognizedByItsUnquotedKey(t *testing.T) {
	for src, want := range map[string]string{
		"{policy: x, taskTypes: [a], concurrency: 5}": `{"policy":"x","taskTypes":["a"],"concurrency":5}`,
		"\n[ # two\n  {name: a},\n  {name: b},\n]":    `[{"name":"a"},{"name":"b"}]`,
		"{name: a}\n---\n{name: b}":                   `[{"name":"a"},{"name":"b"}]`,
	} {
		if got, err := JSON([]byte(src)); err != nil || string(got) != want {
			t.Errorf("%q: got %s, %v, want %s", src, got, err, want)
		}
	}
	for src, want := range map[string]string{
		"{name: a":            "not YAML",
		"{name: a, name: b}":  `duplicate key "name"`,
		"{name:a}":            "not JSON: line 1, column 2",
		`{"name": "a", b: 1}`: "not JSON: line 1, column 15",
	} {
		if got, err := JSON([]byte(src)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %s, %v, want %s", src, got, err, want)
		}
	}
}

func TestYAMLThatCouldMeanTwoThingsIsRefused(t *testing.T) {
	for value, want := range map[string]string{
		"01234": "leading zero", "007": "leading zero", "08": "leading zero", "-012": "leading zero", "00.5": "leading zero", "1_000": "its _", "+491701234567": "its +", "0b101": "0b",
		"!include other.yaml": "the tag !include", "!Ref [a, b]": "the tag !Ref", "!Sub {a: b}": "the tag !Sub",
	} {
		got, err := JSON([]byte("name: x\nplz: " + value + "\n"))
		if err == nil || !strings.Contains(err.Error(), "line 2") || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %s, %v, want line 2 and %s", value, got, err, want)
		}
	}
	for value, want := range map[string]string{
		"NO": `"NO"`, "yes": `"yes"`, "off": `"off"`, "y": `"y"`, "12:30": `"12:30"`, "190:20:30": `"190:20:30"`, "2026-01-02": `"2026-01-02"`, "2026-01-02T03:04:05Z": `"2026-01-02T03:04:05Z"`,
		"1e3": "1e3", "0": "0", "0.10": "0.10", "0x1F": "31", "0o17": "15", "123456789012345678901234567890": "123456789012345678901234567890", "1.2.3": `"1.2.3"`, "1,5": `"1,5"`,
		"'01234'": `"01234"`, `"1_000"`: `"1_000"`, "!!str 01234": `"01234"`, "'+49170'": `"+49170"`, "=": `"="`, "Null": "null",
	} {
		if got, err := JSON([]byte("v: " + value + "\n")); err != nil || string(got) != `{"v":`+want+`}` {
			t.Errorf("%s: got %s, %v, want %s", value, got, err, want)
		}
	}
}
