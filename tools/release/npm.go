package main

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"
	"strings"
)

const (
	npmSuffix = "_npm.tgz"
	npmSource = "packages/node/"
)

// writeNPM writes the package for Node.js. Its gregor command is the binary itself, so that no script stands between
// the caller and the binary's signals and exit status.
func (r *release) writeNPM(tarball string, b binary) error {
	const root = "package/"
	executable := "bin/" + b.target.executable()
	manifest, err := r.npmManifest(b.target, executable)
	if err != nil {
		return err
	}
	files := []file{
		generatedFile(root+"package.json", manifest),
		r.sourceFile(root+"LICENSE", "LICENSE"),
		generatedFile(root+thirdPartyName, thirdPartyLicenses(r.modules, b)),
		{name: root + executable, mode: 0o755, from: b.path},
	}
	for _, dir := range []string{"lib", "types"} {
		entries, err := os.ReadDir(filepath.Join(r.source.dir, npmSource, dir))
		if err != nil {
			return err
		}
		for _, e := range entries {
			name := path.Join(dir, e.Name())
			files = append(files, r.sourceFile(root+name, npmSource+name))
		}
	}
	return createFile(tarball, func(w io.Writer) error { return writeTarGz(w, files, r.source.time) })
}

// npmManifest returns the package.json of the source with the version, the platform and the command added.
func (r *release) npmManifest(t target, executable string) ([]byte, error) {
	text, err := os.ReadFile(filepath.Join(r.source.dir, npmSource, "package.json"))
	if err != nil {
		return nil, err
	}
	var common map[string]json.RawMessage // keeps the order of the conditions in "exports", which has a meaning
	if err := json.Unmarshal(text, &common); err != nil {
		return nil, fmt.Errorf("%spackage.json: %w", npmSource, err)
	}
	nodeName := strings.NewReplacer("windows", "win32", "amd64", "x64").Replace
	manifest := map[string]any{
		"version": r.source.version.bare(),
		"os":      []string{nodeName(t.os())},
		"cpu":     []string{nodeName(t.arch())},
		"bin":     map[string]string{"gregor": executable},
	}
	for key, value := range common {
		manifest[key] = value
	}
	return json.MarshalIndent(manifest, "", "  ")
}
