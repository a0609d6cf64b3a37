// Package buildinfo reports which version of gregor is running. The command line, the log and the metrics all take it
// from here.
//
// The file release.txt names the release that this source belongs to, as MAJOR.MINOR; tools/release reads it too. Only a
// tagged commit is that release. Until its first tag, a build is the prerelease vMAJOR.MINOR.0-dev, followed by the time
// and the commit if the Go toolchain has recorded them. A build from a source archive can set its version instead:
//
//	go build -ldflags "-X github.com/gregor-kafka/gregor/internal/buildinfo.version=v1.2.3
//	                   -X github.com/gregor-kafka/gregor/internal/buildinfo.commit=0123abc" ./cmd/gregor
package buildinfo

import (
	"cmp"
	_ "embed"
	"fmt"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
)

// The linker sets these in a release build.
var version, commit string

const modulePath = "github.com/gregor-kafka/gregor"

//go:embed release.txt
var release string

// Info describes the running binary.
type Info struct {
	Version   string `json:"version"`          // a module version, such as v1.2.3 or v1.3.0-dev
	Commit    string `json:"commit,omitempty"` // empty if the toolchain did not record it
	Modified  bool   `json:"modified"`         // the clone had uncommitted changes
	GoVersion string `json:"goVersion"`
	Platform  string `json:"platform"` // GOOS/GOARCH
}

// Read returns the Info of the running binary. In a program that embeds gregor, it describes the gregor module.
func Read() Info {
	recorded, _ := debug.ReadBuildInfo()
	return of(strings.TrimSpace(release), recorded, version, commit)
}

// of combines the toolchain's record, which may be nil, with the linker's values, which take precedence.
func of(release string, recorded *debug.BuildInfo, linkedVersion, linkedCommit string) Info {
	var i Info
	if recorded != nil {
		i = recordedIn(recorded)
	}
	_, pseudoCommit := splitPseudo(i.Version)
	i.Commit = cmp.Or(linkedCommit, i.Commit, pseudoCommit)
	i.Version = cmp.Or(linkedVersion, i.versionIn(release))
	i.Modified = i.Modified || strings.HasSuffix(linkedVersion, "+dirty")
	i.GoVersion, i.Platform = runtime.Version(), runtime.GOOS+"/"+runtime.GOARCH
	return i
}

func recordedIn(recorded *debug.BuildInfo) (i Info) {
	for _, dep := range recorded.Deps {
		if dep.Path == modulePath { // the VCS settings describe the embedding program
			return Info{Version: cmp.Or(dep.Replace, dep).Version}
		}
	}
	i.Version = recorded.Main.Version
	for _, s := range recorded.Settings {
		switch s.Key {
		case "vcs.revision":
			i.Commit = s.Value
		case "vcs.modified":
			i.Modified = s.Value == "true"
		}
	}
	return i
}

// versionIn returns the version of a build of the given release. The toolchain derives the version of an untagged commit
// from the preceding tag, so that version is replaced if it names an earlier release.
func (i Info) versionIn(release string) string {
	dev := "v" + release + ".0-dev"
	time, commit := splitPseudo(i.Version)
	switch {
	case i.Version == "" || i.Version == "(devel)":
	case commit != "" && slices.Compare(majorMinor(i.Version), majorMinor(dev)) < 0:
		dev += ".0." + time + "-" + commit
	default:
		return i.Version
	}
	if i.Modified {
		return dev + "+dirty"
	}
	return dev
}

// majorMinor returns the first two numbers of a version, or nil if it has none.
func majorMinor(version string) []int {
	var major, minor int
	if _, err := fmt.Sscanf(version, "v%d.%d", &major, &minor); err != nil {
		return nil
	}
	return []int{major, minor}
}

// splitPseudo returns the parts of a pseudo-version, such as v0.0.0-20060102150405-0123456789ab, or "" for other versions.
func splitPseudo(version string) (time, commit string) {
	version, _, _ = strings.Cut(version, "+")
	parts := strings.FieldsFunc(version, func(r rune) bool { return r == '-' || r == '.' })
	if n := len(parts); n >= 5 && len(parts[n-2]) == len("20060102150405") && len(parts[n-1]) == 12 {
		return parts[n-2], parts[n-1]
	}
	return "", ""
}
