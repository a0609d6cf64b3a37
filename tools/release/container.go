package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"

	"github.com/gregor-kafka/gregor/tools/release/image"
)

const imageSuffix = ".oci.tar"

// writeImage writes an OCI archive with one image for each of the binaries. It gives package image a copy of the files that
// it reads, with the licenses of the Go modules added.
func (r *release) writeImage(ctx context.Context, path string, binaries ...binary) error {
	root, err := os.MkdirTemp(r.work, "image-")
	if err != nil {
		return err
	}
	if err := os.CopyFS(filepath.Join(root, "deploy/image"), os.DirFS(filepath.Join(r.source.dir, "deploy/image"))); err != nil {
		return fmt.Errorf("copying deploy/image: %w", err)
	}
	for _, f := range []file{
		r.sourceFile("LICENSE", "LICENSE"),
		// The text is the same for all architectures, so that an image has one digest in every archive that contains it.
		generatedFile("deploy/image/rootfs"+docDir+thirdPartyName, thirdPartyLicenses(r.modules, r.linuxBinaries()...)),
	} {
		data, err := f.contents()
		if err != nil {
			return err
		}
		if err := writeSourceFile(filepath.Join(root, f.name), data, f.mode); err != nil {
			return err
		}
	}
	o := image.Options{
		Root: root, Binaries: map[string]string{}, CacheDir: r.options.imageCache, Mirrors: r.options.mirrors,
		Version: r.source.version.bare(), Commit: r.source.commit, Time: r.source.time,
	}
	for _, b := range binaries {
		o.Binaries[b.target.arch()] = b.path
	}
	return image.Write(ctx, o, path)
}
