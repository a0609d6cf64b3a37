//go:build linux

package sandbox

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"
	"syscall"
)

// Larger files are programs. Containers share them through hard links, so not even root may modify them in place.
const maxCopiedSize = 1 << 20

// An entry is a file, directory or link of a layer.
type entry struct {
	*tar.Header
	data []byte // nil for a file that containers share
}

type descriptor struct {
	Digest   string
	Size     int64
	Platform *struct{ Architecture string }
}

// A document is an index, a manifest or a configuration.
type document struct {
	Manifests, Layers []descriptor
	Config            json.RawMessage
}

func readTar(r io.Reader, each func(*tar.Header, []byte) error) error {
	for t := tar.NewReader(r); ; {
		h, err := t.Next()
		if err == io.EOF {
			return nil
		} else if err != nil {
			return err
		}
		data := make([]byte, h.Size)
		if _, err := io.ReadFull(t, data); err != nil {
			return err
		}
		if h.Name = path.Clean(h.Name); !filepath.IsLocal(h.Name) {
			return fmt.Errorf("the path %s is outside the archive", h.Name)
		}
		if err := each(h, data); err != nil {
			return err
		}
	}
}

func (im *Image) unpack(arch string) (err error) {
	defer func() {
		if err != nil {
			err = fmt.Errorf("unpacking %s: %w", im.Archive, err)
		}
	}()
	f, err := os.Open(im.Archive)
	if err != nil {
		return err
	}
	defer f.Close()
	files := map[string][]byte{}
	if err := readTar(f, func(h *tar.Header, data []byte) error { files[h.Name] = data; return nil }); err != nil {
		return err
	}
	blob := func(d descriptor) []byte { return files["blobs/"+strings.Replace(d.Digest, ":", "/", 1)] }
	var manifest, config document
	for next := files["index.json"]; manifest.Layers == nil; {
		manifest = document{}
		if err := json.Unmarshal(next, &manifest); err != nil {
			return fmt.Errorf("no manifest for %s: %w", arch, err)
		}
		next = nil
		for _, d := range manifest.Manifests {
			if d.Platform == nil || d.Platform.Architecture == arch {
				next = blob(d)
			}
		}
	}
	var d descriptor
	if err := errors.Join(json.Unmarshal(manifest.Config, &d), json.Unmarshal(blob(d), &config), json.Unmarshal(config.Config, &im.Config)); err != nil {
		return err
	}
	if err := os.Mkdir(im.RootFS(), 0o755); err != nil {
		return err
	}
	for _, layer := range manifest.Layers {
		im.Size += layer.Size
		r, err := gzip.NewReader(bytes.NewReader(blob(layer)))
		if err != nil {
			return err
		}
		if err := readTar(r, im.addEntry); err != nil {
			return err
		}
	}
	return nil
}

func (im *Image) addEntry(h *tar.Header, data []byte) error {
	e := entry{h, data}
	err := e.create(filepath.Join(im.RootFS(), h.Name))
	if len(data) > maxCopiedSize {
		e.data = nil
	}
	im.entries = append(im.entries, e)
	return err
}

// copyTree copies a directory of the image, or all of it if from is empty, to the new directory to.
func (im *Image) copyTree(from, to string) error {
	if err := errors.Join(os.Mkdir(to, 0o755), os.Chmod(to, 0o755)); err != nil {
		return err
	}
	for _, e := range im.entries {
		rest, ok := strings.CutPrefix(path.Join("/", e.Name)+"/", path.Join("/", from))
		if !ok || from != "" && rest[0] != '/' {
			continue
		}
		var err error
		name := filepath.Join(to, rest)
		if e.Typeflag == tar.TypeReg && e.data == nil {
			err = os.Link(filepath.Join(im.RootFS(), e.Name), name)
		} else {
			err = e.create(name)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (e entry) create(name string) (err error) {
	switch e.Typeflag {
	case tar.TypeSymlink:
		return os.Symlink(e.Linkname, name)
	case tar.TypeDir:
		if err = os.Mkdir(name, 0o755); errors.Is(err, fs.ErrExist) {
			err = nil
		}
	case tar.TypeReg:
		err = withoutForks(func() error { return os.WriteFile(name, e.data, 0o600) })
	default:
		return fmt.Errorf("%s has the unsupported type %q", e.Name, e.Typeflag)
	}
	return errors.Join(err, os.Chown(name, e.Uid, e.Gid), os.Chmod(name, e.FileInfo().Mode()))
}

// withoutForks runs write while no process is started. A child would inherit the open file until its exec, and
// executing the file would fail with ETXTBSY in the meantime.
func withoutForks(write func() error) error {
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	return write()
}
