package buildinfo

import (
	"os"
	"runtime/debug"
	"strings"
	"testing"
)

func TestOf(t *testing.T) {
	const pseudo, revision = "v0.0.0-20060102150405-0123456789ab", "0123456789ab0123456789abcdef0123456789ab"
	const dev = "v1.2.0-dev.0.20060102150405-0123456789ab"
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
	f("go install of a commit", of("1.2", built(pseudo), "", ""), Info{Version: dev, Commit: "0123456789ab"})
	f("commit after a tag", of("1.2", built("v1.2.4-0.20060102150405-0123456789ab"), "", ""), Info{Version: "v1.2.4-0.20060102150405-0123456789ab", Commit: "0123456789ab"})
	f("go install of a tag", of("1.2", built("v1.2.3-rc.1"), "", ""), Info{Version: "v1.2.3-rc.1"})
	f("clone", of("1.2", built(pseudo+"+dirty", vcs...), "", ""), Info{Version: dev + "+dirty", Commit: revision, Modified: true})
	f("commit after a tag of an earlier release", of("1.10", built("v1.9.1-0.20060102150405-0123456789ab"), "", ""), Info{Version: "v1.10.0-dev.0.20060102150405-0123456789ab", Commit: "0123456789ab"})
	f("modified tag", of("1.2", built("v1.2.0+dirty", vcs...), "", ""), Info{Version: "v1.2.0+dirty", Commit: revision, Modified: true})
	f("clone without a version", of("1.2", built("(devel)", vcs...), "", ""), Info{Version: "v1.2.0-dev+dirty", Commit: revision, Modified: true})
	f("no VCS", of("1.2", built("(devel)"), "", ""), Info{Version: "v1.2.0-dev"})
	f("no record", of("1.2", nil, "", ""), Info{Version: "v1.2.0-dev"})
	f("release", of("1.2", built(pseudo), "v1.0.0", "abc"), Info{Version: "v1.0.0", Commit: "abc"})
	f("release of a modified clone", of("1.2", built("(devel)"), "v1.0.0+dirty", "abc"), Info{Version: "v1.0.0+dirty", Commit: "abc", Modified: true})
	f("embedded", of("1.2", embedded(debug.Module{Path: modulePath, Version: "v1.2.3"}), "", ""), Info{Version: "v1.2.3"})
	f("replaced", of("1.2", embedded(debug.Module{Path: modulePath, Version: "v1.2.3", Replace: &debug.Module{Path: "../gregor"}}), "", ""), Info{Version: "v1.2.0-dev"})
}

func TestFilesNameTheRelease(t *testing.T) {
	f := func(path, want string) {
		t.Helper()
		want = strings.Replace(want, "RELEASE", strings.TrimSpace(release), 1)
		text, err := os.ReadFile("../../" + path)
		if err != nil || !strings.Contains(string(text), "\n"+want) {
			t.Errorf("%s has no line that starts with %q (%v)", path, want, err)
		}
	}
	f("CHANGELOG.md", "## RELEASE")
	f("docs/upgrading.md", "| RELEASE |")
	f("deploy/helm/gregor/Chart.yaml", "version: RELEASE.")
	f("deploy/helm/gregor/Chart.yaml", `appVersion: "RELEASE.`)
}
