package main

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"os"
	"path"
	"path/filepath"
	"strings"
)

const (
	npmSuffix  = "_npm.tgz"
	npmSource  = "packages/node/"
	npmRoot    = "package/"
	npmCommand = "lib/cli.js"
)

// nodeName returns Node.js's name of an operating system or architecture.
func nodeName(name string) string {
	return strings.NewReplacer("windows", "win32", "amd64", "x64").Replace(name)
}

// writeNPM writes the self-contained package for one platform. Its gregor command is the binary itself, so that no script
// stands between the caller and the binary's signals and exit status.
func (r *release) writeNPM(tarball string, b binary) error {
	files, err := r.npmLibrary(map[string]any{
		"version": r.source.version.bare(),
		"os":      []string{nodeName(b.target.os())},
		"cpu":     []string{nodeName(b.target.arch())},
		"bin":     map[string]string{"gregor": "bin/" + b.target.executable()},
	})
	if err != nil {
		return err
	}
	files = append(files, r.npmBinary(b)...)
	return r.writeNPMTarball(tarball, files)
}

// writeNPMTarball writes no entries for directories, like npm pack, because npm's registry rejects them.
func (r *release) writeNPMTarball(tarball string, files []file) error {
	return createFile(tarball, func(w io.Writer) error { return writeTarGzEntries(w, nil, files, r.source.time) })
}

func (r *release) npmBinary(b binary) []file {
	return []file{
		generatedFile(npmRoot+thirdPartyName, thirdPartyLicenses(r.modules, b)),
		{name: npmRoot + "bin/" + b.target.executable(), mode: 0o755, from: b.path},
	}
}

// npmLibrary returns the JavaScript, its types, the license, and the source's package.json with some fields set.
func (r *release) npmLibrary(fields map[string]any) ([]file, error) {
	manifest, err := r.npmManifest(fields)
	if err != nil {
		return nil, err
	}
	files := []file{generatedFile(npmRoot+"package.json", manifest), r.sourceFile(npmRoot+"LICENSE", "LICENSE")}
	for _, dir := range []string{"lib", "types"} {
		entries, err := os.ReadDir(filepath.Join(r.source.dir, npmSource, dir))
		if err != nil {
			return nil, err
		}
		for _, e := range entries {
			name := path.Join(dir, e.Name())
			f := r.sourceFile(npmRoot+name, npmSource+name)
			if name == npmCommand {
				f.mode = 0o755
			}
			files = append(files, f)
		}
	}
	return files, nil
}

func (r *release) npmManifest(fields map[string]any) ([]byte, error) {
	text, err := os.ReadFile(filepath.Join(r.source.dir, npmSource, "package.json"))
	if err != nil {
		return nil, err
	}
	var common map[string]json.RawMessage // keeps the order of the conditions in "exports", which has a meaning
	if err := json.Unmarshal(text, &common); err != nil {
		return nil, fmt.Errorf("%spackage.json: %w", npmSource, err)
	}
	manifest := map[string]any{}
	for key, value := range common {
		manifest[key] = value
	}
	maps.Copy(manifest, fields)
	return json.MarshalIndent(manifest, "", "  ")
}
