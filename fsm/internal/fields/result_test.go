package fields

import "testing"

func TestCheckResult(t *testing.T) {
	const receipt = `{"!id":"string","!cents":"int","?lines":[{"!sku":"string"}]}`
	for _, x := range []struct {
		declaration, result string
		problem, misread    bool
	}{
		{receipt, `{"id":"r","cents":1}`, false, false},
		{receipt, `{"ID":"r","Cents":1,"lines":[]}`, true, true},
		{`{"!ID":"string","!cents":"int","~":true}`, `{"id":"r","Cents":1}`, false, false},
		{receipt, `{"id":"r","cents":1,"livemode":true}`, true, false},
		{receipt, `{"id":"r"}`, true, false},
		{receipt, `{"result":null}`, true, false},
		{receipt, `{"result":"r"}`, true, true},
		{receipt, `{"id":"r","amount":1}`, true, true},
		{receipt, `{"id":"r","cents":1,"lines":[{"code":"a"}]}`, true, true},
		{`{"?id":"str"}`, `{"receipt":"r"}`, true, true},
		{`{"!id":"str","*":"*"}`, `{"receipt":"r"}`, false, false},
		{`{"!result":"str"}`, `{"result":"r"}`, false, false},
		{`"str"`, `{"result":"r"}`, false, false},
		{`"str"`, `{"receipt":"r"}`, true, true},
		{`"int"`, `{}`, false, false},
		{`"Any"`, `{"receipt":"r"}`, false, false},
		{`{}`, `{"result":1}`, false, false},
		{``, `{"result":1}`, false, false},
	} {
		if fit := CheckResult([]byte(x.result), x.declaration, false); fit.Problem != "" != x.problem || fit.Misread != x.misread {
			t.Errorf("%s for %s: got %+v, want a problem %v and a refusal %v", x.result, x.declaration, fit, x.problem, x.misread)
		}
	}
}

func TestWithoutDefaultsLooksThroughListsMapsAndWrappers(t *testing.T) {
	paths, defaults := Flatten(`{"?note":"str","=note":"","?tags":["str"],"?lines":[{"?tax":"float","=tax":0.0}]}`)
	got := WithoutDefaults([]byte(`{"payload":{"note":"","tags":{"note":""},"lines":{"a":{"tax":0},"b":{"tax":1}}}}`), paths, defaults)
	if want := `{"payload":{"tags":{"note":""},"lines":{"a":{},"b":{"tax":1}}}}`; string(got) != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestMisspelledOptionalFieldIsMisread(t *testing.T) {
	for name, want := range map[string]bool{"cent": true, "Cents": true, "cnets": true, "centss": true, "cen_ts": true, "cents2": false, "costs": false, "fee": false} {
		if got := CheckResult([]byte(`{"ref":"x","`+name+`":5}`), `{"!ref":"str","?cents":"int"}`, false); got.Misread != want || got.Problem == "" {
			t.Errorf("%s: got %+v, want a problem with misread = %t", name, got, want)
		}
	}
}

func TestRemoteCallerMayLackARequiredField(t *testing.T) {
	for result, want := range map[string]bool{`{"id":"r","note":"by hand"}`: false, `{"id":"r","cnets":1}`: true, `{"note":"by hand"}`: true} {
		if got := CheckResult([]byte(result), `{"!id":"str","!cents":"int"}`, true); got.Misread != want || got.Problem == "" {
			t.Errorf("%s: got %+v, want a problem with misread = %t", result, got, want)
		}
	}
}
