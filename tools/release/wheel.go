package main

import (
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strings"
)

const (
	wheelSuffix  = ".whl"
	pythonPrefix = "gregor_kafka-" // of the wheels and the sdist
	pythonSource = "packages/python"
	pythonModule = pythonSource + "/gregor"
)

// pythonMetadata returns the core metadata of the wheels and the sdist.
func (r *release) pythonMetadata() (string, error) {
	text, err := os.ReadFile(filepath.Join(r.source.dir, pythonSource, "METADATA.in"))
	return strings.ReplaceAll(string(text), "@VERSION@", r.source.version.forPython()), err
}

// wheelPlatforms returns the sorted platform tags of a binary. The Linux binary is static, so it runs with any C library.
func wheelPlatforms(b binary) []string {
	macOS := fmt.Sprintf("macosx_%d_0", b.macOS)
	return map[target][]string{
		"linux/amd64":   {"manylinux2014_x86_64", "manylinux_2_17_x86_64", "musllinux_1_1_x86_64"},
		"linux/arm64":   {"manylinux2014_aarch64", "manylinux_2_17_aarch64", "musllinux_1_1_aarch64"},
		"darwin/amd64":  {macOS + "_x86_64"},
		"darwin/arm64":  {macOS + "_arm64"},
		"windows/amd64": {"win_amd64"},
		"windows/arm64": {"win_arm64"},
	}[b.target]
}

func (r *release) wheelPrefix() string { return pythonPrefix + r.source.version.forPython() }

// wheelName returns the file name, from which installers read the version and the platforms.
func (r *release) wheelName(b binary) string {
	return r.wheelPrefix() + "-py3-none-" + strings.Join(wheelPlatforms(b), ".") + wheelSuffix
}

// writeWheel writes the Python package. The binary is one of its scripts, so the gregor command starts no interpreter.
func (r *release) writeWheel(wheel string, b binary) error {
	entries, err := os.ReadDir(filepath.Join(r.source.dir, pythonModule))
	if err != nil {
		return err
	}
	var files []file
	for _, e := range entries {
		if path.Ext(e.Name()) == ".py" || e.Name() == "py.typed" {
			files = append(files, r.sourceFile("gregor/"+e.Name(), pythonModule+"/"+e.Name()))
		}
	}
	format := []byte("Wheel-Version: 1.0\nGenerator: gregor-release\nRoot-Is-Purelib: false\n")
	for _, platform := range wheelPlatforms(b) {
		format = fmt.Appendf(format, "Tag: py3-none-%s\n", platform)
	}
	metadata, err := r.pythonMetadata()
	if err != nil {
		return err
	}
	const license = "License-File: LICENSE\n"
	metadata = strings.Replace(metadata, license, license+"License-File: "+thirdPartyName+"\n", 1)
	info := r.wheelPrefix() + ".dist-info/"
	files = append(files,
		file{name: r.wheelPrefix() + ".data/scripts/" + b.target.executable(), mode: 0o755, from: b.path},
		r.sourceFile(info+"licenses/LICENSE", "LICENSE"),
		generatedFile(info+"licenses/"+thirdPartyName, thirdPartyLicenses(r.modules, b)),
		generatedFile(info+"METADATA", []byte(metadata)),
		generatedFile(info+"entry_points.txt", []byte("[pytest11]\ngregor = gregor.pytest_plugin\n")),
		generatedFile(info+"WHEEL", format))
	record, err := wheelRecord(info+"RECORD", files)
	if err != nil {
		return err
	}
	return createFile(wheel, func(w io.Writer) error { return writeZip(w, append(files, record), r.source.time) })
}

// wheelRecord returns the file that lists the hashes and sizes of all others.
func wheelRecord(name string, files []file) (file, error) {
	var text []byte
	for _, f := range files {
		data, err := f.contents()
		if err != nil {
			return file{}, err
		}
		sum := sha256.Sum256(data)
		text = fmt.Appendf(text, "%s,sha256=%s,%d\n", f.name, base64.RawURLEncoding.EncodeToString(sum[:]), len(data))
	}
	return generatedFile(name, fmt.Appendf(text, "%s,,\n", name)), nil
}

// forPython returns the version in the normal form of PEP 440. Its only prereleases are alpha, beta and rc, so any other
// becomes a development release. The name of such a prerelease, the commit and "dirty" make up the local version.
func (v version) forPython() string {
	tag, local, _ := strings.Cut(strings.ToLower(v.forPackages()), "+")
	text, prerelease, _ := strings.Cut(tag, "~")
	if m := regexp.MustCompile(`^(?:(a)lpha|(b)eta|(rc))\.?0*(\d+)$`).FindStringSubmatch(prerelease); m != nil {
		text += strings.Join(m[1:], "")
	} else if prerelease != "" {
		text, local = text+".dev0", prerelease+"."+local
	}
	local = strings.Join(strings.FieldsFunc(local, func(c rune) bool { return c == '.' || c == '+' }), ".")
	if local == "" {
		return text
	}
	return text + "+" + regexp.MustCompile(`\b0+(\d+)\b`).ReplaceAllString(local, "$1") // numbers have no leading zeros
}
