package main

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"

	"github.com/gregor-kafka/gregor/tools/release/image"
)

// The artifacts that are the same for all platforms, besides the SBOM.
const (
	chartSuffix     = "_chart.tgz"
	alertsSuffix    = "_alerts.yaml"
	dashboardSuffix = "_dashboard.json"
)

// writeChart writes the Helm chart as "helm package" does. The chart gets the release's version, and uses its image.
func (r *release) writeChart(path string) error {
	const parent, metadata = "deploy/helm", "gregor/Chart.yaml"
	source := os.DirFS(filepath.Join(r.source.dir, parent))
	text, err := fs.ReadFile(source, metadata)
	if err != nil {
		return err
	}
	_, tag, _ := strings.Cut(image.Tag(r.source.version.bare()), ":")
	for key, value := range map[string]string{"version": r.source.version.bare(), "appVersion": tag} {
		line := regexp.MustCompile(`(?m)^` + key + `:.*$`)
		if !line.Match(text) {
			return errors.New(metadata + " has no " + key)
		}
		text = line.ReplaceAllLiteral(text, []byte(key+": "+strconv.Quote(value)))
	}
	files := []file{generatedFile(metadata, text)}
	err = fs.WalkDir(source, "gregor", func(name string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() && name != metadata {
			files = append(files, r.sourceFile(name, filepath.Join(parent, name)))
		}
		return err
	})
	if err != nil {
		return err
	}
	return createFile(path, func(w io.Writer) error { return writeTarGz(w, files, r.source.time) })
}

// copier returns a function that copies a file of the source tree to a path.
func (r *release) copier(from string) func(path string) error {
	return func(path string) error {
		data, err := os.ReadFile(filepath.Join(r.source.dir, from))
		if err != nil {
			return err
		}
		return os.WriteFile(path, data, 0o644)
	}
}
