package expr

import "testing"

func TestFindPlaceholderNamesOnlyHiddenFields(t *testing.T) {
	secret := string(AppendNamed(nil, "Bearer "+Reference("enc:k:v")))
	source := []byte(`{"auth":` + secret + `,"args":[{"n":1},` + secret + `],"note":"***"}`)
	for raw, want := range map[string]string{
		`{"pin":"***"}`:                           "pin",
		`{"a":[{"b":"}"},{ "pin" : "***" }]}`:     "pin",
		`{"p\u0069n":"***"}`:                      "pin",
		`{"auth":"Bearer ***"}`:                   "auth",
		`{"args":[{"other":2},"Bearer ***"]}`:     "args",
		`{"pin":"1***","note":"***"}`:             "",
		`{"a":[{"pin":1},"***"]}`:                 "",
		`{"a":"\"pin\":\"***\""}`:                 "",
		`{"auth":"Bearer real","a":"Bearer ***"}`: "",
	} {
		if got, found := FindPlaceholder([]byte(raw), []string{"pin"}, source); got != want || found != (want != "") {
			t.Errorf("%s: got %q, %t, want %q", raw, got, found, want)
		}
	}
}
