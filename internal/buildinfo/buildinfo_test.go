package buildinfo

import (
	"runtime/debug"
	"testing"
)

func TestOf(t *testing.T) {
	const pseudo, revision = "v0.0.0-20060102150405-83f9575aa7cf", "83f9575aa7cf0123456789abcdef0123456789ab"
	built := func(version string, settings ...debug.BuildSetting) *debug.BuildInfo {
		return &debug.BuildInfo{Main: debug.Module{Path: modulePath, Version: version}, Settings: settings}
	}
	vcs := []debug.BuildSetting{{Key: "vcs.revision", Value: revision}, {Key: "vcs.modified", Value: "true"}}
	embedded := func(dep debug.Module) *debug.BuildInfo {
		return &debug.BuildInfo{Main: debug.Module{Path: "example.org/app", Version: "v9.0.0"}, Deps: []*debug.Module{&dep}, Settings: vcs}
	}
	f := func(name string, got, want Info) {
		t.Helper()
		got.GoVersion, got.Platform = "", ""
		if got != want {
			t.Errorf("%s: got %+v, want %+v", name, got, want)
		}
	}
	f("go install of a commit", of(built(pseudo), "", ""), Info{Version: pseudo, Commit: "83f9575aa7cf"})
	f("commit after a tag", of(built("v1.2.4-0.20060102150405-83f9575aa7cf"), "", ""), Info{Version: "v1.2.4-0.20060102150405-83f9575aa7cf", Commit: "83f9575aa7cf"})
	f("go install of a tag", of(built("v1.2.3-rc.1"), "", ""), Info{Version: "v1.2.3-rc.1"})
	f("clone", of(built(pseudo+"+dirty", vcs...), "", ""), Info{Version: pseudo + "+dirty", Commit: revision, Modified: true})
	f("no VCS", of(built("(devel)"), "", ""), Info{Version: Devel})
	f("no record", of(nil, "", ""), Info{Version: Devel})
	f("release", of(built(pseudo), "v1.0.0", "abc"), Info{Version: "v1.0.0", Commit: "abc"})
	f("release of a modified clone", of(built("(devel)"), "v1.0.0+dirty", "abc"), Info{Version: "v1.0.0+dirty", Commit: "abc", Modified: true})
	f("embedded", of(embedded(debug.Module{Path: modulePath, Version: "v1.2.3"}), "", ""), Info{Version: "v1.2.3"})
	f("replaced", of(embedded(debug.Module{Path: modulePath, Version: "v1.2.3", Replace: &debug.Module{Path: "../gregor"}}), "", ""), Info{Version: Devel})
}
