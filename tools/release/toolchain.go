package main

import (
	"context"
	"debug/buildinfo"
	"debug/macho"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// A toolchain runs the go command in a source tree, without the user's settings that would change a binary.
type toolchain struct {
	dir string
	env []string
}

// newToolchain drops all of Go's variables and the file that go env -w writes, except for the settings that say where
// modules, caches and the toolchain are.
func newToolchain(ctx context.Context, dir string) (toolchain, error) {
	query := exec.CommandContext(ctx, "go", "env", "-json", "GOAUTH", "GOCACHE", "GOCACHEPROG", "GOINSECURE", "GOMODCACHE", "GONOPROXY",
		"GONOSUMDB", "GOPATH", "GOPRIVATE", "GOPROXY", "GOSUMDB", "GOTMPDIR", "GOTOOLCHAIN", "GOVCS")
	query.Dir, query.Env = dir, append(os.Environ(), "GOWORK=off", "GOFLAGS=-mod=readonly")
	out, err := outputOf(query)
	if err != nil {
		return toolchain{}, err
	}
	var kept map[string]string
	if err := json.Unmarshal([]byte(out), &kept); err != nil {
		return toolchain{}, fmt.Errorf("reading the output of go env: %w", err)
	}
	env := slices.DeleteFunc(os.Environ(), func(variable string) bool {
		name, _, _ := strings.Cut(variable, "=")
		return strings.HasPrefix(name, "GO") && !slices.Contains([]string{"GOROOT", "GOGC", "GOMAXPROCS", "GOMEMLIMIT"}, name)
	})
	for name, value := range kept {
		env = append(env, name+"="+value)
	}
	return toolchain{dir, append(env, "GOENV=off", "GOWORK=off", "GOFLAGS=-mod=readonly", "CGO_ENABLED=0")}, nil
}

func (tc toolchain) command(ctx context.Context, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, "go", args...)
	cmd.Dir, cmd.Env = tc.dir, slices.Clone(tc.env)
	return cmd
}

// build compiles gregor for a target, into a new subdirectory of dir.
func (tc toolchain) build(ctx context.Context, s source, t target, dir string) (binary, error) {
	const stamp = " -X " + modulePath + "/internal/buildinfo."
	path := filepath.Join(dir, t.os()+"-"+t.arch(), t.executable())
	cmd := tc.command(ctx, "build", "-trimpath", "-buildvcs=false", "-o", path,
		"-ldflags=-s"+stamp+"version="+string(s.version)+stamp+"commit="+s.commit, "./cmd/gregor")
	cmd.Env = append(cmd.Env, "GOOS="+t.os(), "GOARCH="+t.arch(), "GOTMPDIR="+dir) // an interrupted go command leaves files behind
	if _, err := outputOf(cmd); err != nil {
		return binary{}, fmt.Errorf("compiling for %s: %w", t, err)
	}
	return readBinary(path)
}

// A binary is a static executable of gregor.
type binary struct {
	path   string
	target target
	info   *buildinfo.BuildInfo
	macOS  int // the oldest major version that runs it; 0 for other systems
}

func readBinary(path string) (binary, error) {
	info, err := buildinfo.ReadFile(path)
	if err != nil {
		return binary{}, err
	}
	settings := map[string]string{}
	for _, s := range info.Settings {
		settings[s.Key] = s.Value
	}
	b := binary{path: path, target: target(settings["GOOS"] + "/" + settings["GOARCH"]), info: info}
	switch {
	case info.Path != modulePath+"/cmd/gregor":
		return binary{}, fmt.Errorf("%s is not gregor, but %s", path, info.Path)
	case !slices.Contains(allTargets(), b.target):
		return binary{}, fmt.Errorf("%s is for %s, which is not one of %s", path, b.target, join(allTargets()))
	case settings["CGO_ENABLED"] != "0":
		return binary{}, fmt.Errorf("%s is not static; build it with CGO_ENABLED=0", path)
	}
	if b.target.os() == "darwin" {
		b.macOS, err = oldestMacOS(path)
	}
	return b, err
}

// oldestMacOS returns the major version of macOS that the linker has recorded as an executable's minimum.
func oldestMacOS(path string) (int, error) {
	const buildVersion = 0x32 // LC_BUILD_VERSION, whose 32-bit fields are the command, its size, the platform and the minimum
	executable, err := macho.Open(path)
	if err != nil {
		return 0, err
	}
	defer executable.Close()
	for _, load := range executable.Loads {
		command := load.Raw()
		if len(command) < 16 || executable.ByteOrder.Uint32(command) != buildVersion {
			continue
		}
		minimum := executable.ByteOrder.Uint32(command[12:])
		major, minorAndPatch := minimum>>16, minimum&0xffff
		if minorAndPatch != 0 {
			return 0, fmt.Errorf("%s needs an update of macOS %d, which a wheel's tag cannot express; link it for a major version", path, major)
		}
		return int(major), nil
	}
	return 0, fmt.Errorf("%s does not name the version of macOS that it needs", path)
}

// run returns the standard output of the binary, which must be for this machine.
func (b binary) run(ctx context.Context, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, b.path, args...)
	cmd.Env = slices.DeleteFunc(os.Environ(), func(variable string) bool { return strings.HasPrefix(variable, "GREGOR_") })
	return outputOf(cmd)
}
