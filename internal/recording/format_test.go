package recording

import "testing"

func FuzzRecording(f *testing.F) {
	for _, seed := range []string{`{"format":"pawl.recording","formatVersion":1,"children":[{}]}`, `{"format":"pawl.recording","formatVersion":3}`, `[]`, `null`} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		if r, err := Parse(text); err == nil && (r.Format != Format || r.FormatVersion < BaseVersion || r.FormatVersion > Version) {
			t.Errorf("accepted the format %q in version %d", r.Format, r.FormatVersion)
		}
	})
}
