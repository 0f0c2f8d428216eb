package expr

import "testing"

func TestEqualNumbersHaveOneCanonicalText(t *testing.T) {
	for text, want := range map[string]string{
		`[100,100.0,1e2,1E+2,0.1e3]`:         `[1e2,1e2,1e2,1e2,1e2]`,
		`[1e-05,0.00001,-1.50,5.0]`:          `[1e-5,1e-5,-15e-1,5]`,
		`[0,-0.0,0e7,true,false]`:            `[0,0,0,true,false]`,
		`[9007199254740993,1.0e99999999999]`: `[9007199254740993,1.0e99999999999]`,
		`{"10":"a\"1.0\\","b":2.0}`:          `{"10":"a\"1.0\\","b":2}`,
	} {
		if got := string(CanonicalNumbers([]byte(text))); got != want {
			t.Errorf("%s: got %s, want %s", text, got, want)
		}
	}
}
