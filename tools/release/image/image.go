package image

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/types"
	"github.com/klauspost/compress/gzip"
)

// Options describe an image.
type Options struct {
	Root     string            // the checkout
	Binaries map[string]string // the path of a static Linux binary of gregor, by GOARCH
	Version  string
	Commit   string
	Time     time.Time // of the image and of every file in it
	CacheDir string    // for Debian's packages; the default is in the user's cache directory
	Mirrors  Mirrors   // where those packages are downloaded from, in order; the default is apt's sources
	Fast     bool      // compress less, for tests
}

// Tag returns the name and tag of the image of a version. A tag cannot contain a plus sign.
func Tag(version string) string { return "gregor:" + strings.ReplaceAll(version, "+", "-") }

// Write writes the image for all architectures in o.Binaries to the archive outFile.
func Write(ctx context.Context, o Options, outFile string) error {
	if len(o.Binaries) == 0 {
		return errors.New("the image needs at least one binary")
	}
	if err := checkVersion(o.Version); err != nil {
		return err
	}
	a := newArchive(o)
	for _, arch := range slices.Sorted(maps.Keys(o.Binaries)) {
		if err := addPlatform(ctx, a, o, arch); err != nil {
			return fmt.Errorf("image for %s: %w", arch, err)
		}
	}
	return writeFile(outFile, a.write)
}

// WriteRootFS writes the file system of the image for one architecture to the tar file outFile.
func WriteRootFS(ctx context.Context, o Options, arch, outFile string) error {
	layers, err := buildLayers(ctx, o, arch)
	if err != nil {
		return err
	}
	all := tree{}
	for _, l := range layers {
		maps.Copy(all, l.files)
	}
	return writeFile(outFile, func(w io.Writer) error { return all.write(w, o.Time) })
}

func checkVersion(version string) error {
	const alphanumeric = "0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ_"
	if version == "" || len(version) > 120 || !strings.Contains(alphanumeric, version[:1]) || strings.Trim(version, alphanumeric+".-+") != "" {
		return fmt.Errorf("version %q cannot be an image tag: use up to 120 letters, digits, dots and dashes", version)
	}
	return nil
}

func addPlatform(ctx context.Context, a *archive, o Options, arch string) error {
	layers, err := buildLayers(ctx, o, arch)
	if err != nil {
		return err
	}
	created := v1.Time{Time: o.Time.UTC().Truncate(time.Second)}
	config := configFile{v1.ConfigFile{OS: "linux", Architecture: arch, Created: created, RootFS: v1.RootFS{Type: "layers"}}, runtimeConfig(o)}
	manifest := v1.Manifest{SchemaVersion: 2, MediaType: types.OCIManifestSchema1}
	for _, l := range layers {
		modified := o.Time
		if l.timeless {
			modified = time.Unix(0, 0)
		}
		compressed, diffID, err := compress(l.files, modified, o.Fast)
		if err != nil {
			return err
		}
		manifest.Layers = append(manifest.Layers, a.addBlob(types.OCILayer, compressed))
		config.RootFS.DiffIDs = append(config.RootFS.DiffIDs, diffID)
		config.History = append(config.History, v1.History{Created: created, CreatedBy: l.description})
	}
	return a.addImage(manifest, config)
}

// compress returns a tree as a compressed tar file, and the digest of the uncompressed file.
func compress(files tree, modified time.Time, fast bool) ([]byte, v1.Hash, error) {
	var plain, compressed bytes.Buffer
	if err := files.write(&plain, modified); err != nil {
		return nil, v1.Hash{}, err
	}
	level := gzip.BestCompression
	if fast {
		level = gzip.BestSpeed
	}
	w, err := gzip.NewWriterLevel(&compressed, level)
	if err != nil {
		return nil, v1.Hash{}, err
	}
	_, err = w.Write(plain.Bytes())
	err = errors.Join(err, w.Close())
	return compressed.Bytes(), digest(plain.Bytes()), err
}
