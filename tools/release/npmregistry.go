package main

import (
	"encoding/json"
	"strings"
)

// As with esbuild, the package for npm's registry has no binary. It has an optional dependency for each platform, of which a
// package manager installs only the one that matches.
const npmRegistryName = "gregor-kafka"

func npmPlatformPackage(t target) string {
	return "@" + npmRegistryName + "/" + nodeName(t.os()) + "-" + nodeName(t.arch())
}

// npmVersion leaves out "+dirty", because npm ignores build metadata.
func (r *release) npmVersion() string {
	return strings.TrimSuffix(r.source.version.bare(), dirtySuffix)
}

// npmFileName returns the name that npm pack would choose.
func (r *release) npmFileName(name string) string {
	return strings.NewReplacer("@", "", "/", "-").Replace(name) + "-" + r.npmVersion() + ".tgz"
}

func npmRepository() map[string]string {
	return map[string]string{"type": "git", "url": "git+https://" + modulePath + ".git"}
}

func (r *release) writeNPMMain(tarball string) error {
	platforms := map[string]string{}
	for _, t := range r.options.targets {
		platforms[npmPlatformPackage(t)] = r.npmVersion()
	}
	files, err := r.npmLibrary(map[string]any{
		"name":                 npmRegistryName,
		"version":              r.npmVersion(),
		"private":              false,
		"repository":           npmRepository(),
		"bin":                  map[string]string{"gregor": npmCommand},
		"optionalDependencies": platforms,
	})
	if err != nil {
		return err
	}
	files = append(files, r.sourceFile(npmRoot+"README.md", npmSource+"README.md"))
	return r.writeNPMTarball(tarball, files)
}

func (r *release) writeNPMPlatform(tarball string, b binary) error {
	manifest, err := json.MarshalIndent(map[string]any{
		"name":            npmPlatformPackage(b.target),
		"version":         r.npmVersion(),
		"description":     "The binary of " + npmRegistryName + " for " + string(b.target),
		"license":         "Apache-2.0",
		"repository":      npmRepository(),
		"os":              []string{nodeName(b.target.os())},
		"cpu":             []string{nodeName(b.target.arch())},
		"preferUnplugged": true,
	}, "", "  ")
	if err != nil {
		return err
	}
	files := append(r.npmBinary(b), generatedFile(npmRoot+"package.json", manifest), r.sourceFile(npmRoot+"LICENSE", "LICENSE"))
	return r.writeNPMTarball(tarball, files)
}
