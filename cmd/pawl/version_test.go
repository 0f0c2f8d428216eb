package main

import (
	"runtime/debug"
	"testing"
)

func TestBuildKnowsItsVersionAndCommit(t *testing.T) {
	changed := []debug.BuildSetting{{Key: "vcs.revision", Value: "0123456789abcdef"}, {Key: "vcs.modified", Value: "true"}}
	for _, x := range []struct {
		version, commit, module string
		settings                []debug.BuildSetting
		want                    string
	}{
		{"dev", "", "(devel)", nil, "dev "},
		{"dev", "", "v1.2.3", nil, "1.2.3 "},
		{"dev", "", "v0.0.0-20261224100000-0123456789ab", nil, "0.0.0-20261224100000-0123456789ab 0123456789ab"},
		{"dev", "", "v1.2.3+dirty", changed, "1.2.3+dirty 0123456789ab-dirty"},
		{"2.0.0", "abc", "v1.2.3", changed, "2.0.0 abc"},
	} {
		v, c := identify(x.version, x.commit, &debug.BuildInfo{Main: debug.Module{Version: x.module}, Settings: x.settings})
		if got := v + " " + c; got != x.want {
			t.Errorf("got %q, want %q", got, x.want)
		}
	}
}
