package image

import (
	"archive/tar"
	"bytes"
	"context"
	"debug/elf"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
)

// userID is the user of a container.
const userID = 1000

type layer struct {
	description string
	files       tree
	timeless    bool // its files have a fixed time, so that releases share the layer
}

func buildLayers(ctx context.Context, o Options, arch string) ([]layer, error) {
	binary, err := readBinary(o.Binaries[arch], arch)
	if err != nil {
		return nil, err
	}
	own, err := ownFiles(o.Root)
	if err != nil {
		return nil, err
	}
	own.addFile("usr/bin/gregor", 0o755, binary)
	base, err := debianFiles(ctx, o, arch)
	if err != nil {
		return nil, err
	}
	return []layer{{"bash, busybox and CA certificates from Debian", base, true}, {"gregor and deploy/image", own, false}}, nil
}

// readBinary reads a program, and verifies that it can run in the image.
func readBinary(name, arch string) ([]byte, error) {
	machine, ok := map[string]elf.Machine{"amd64": elf.EM_X86_64, "arm64": elf.EM_AARCH64}[arch]
	if !ok {
		return nil, fmt.Errorf("there is no image for the architecture %q: use amd64 or arm64", arch)
	}
	data, err := os.ReadFile(name)
	if err != nil {
		return nil, err
	}
	f, err := elf.NewFile(bytes.NewReader(data))
	switch {
	case err != nil:
		return nil, fmt.Errorf("%s is not a Linux program; build it with GOOS=linux: %w", name, err)
	case f.Machine != machine:
		return nil, fmt.Errorf("%s is a program for %v; build it with GOARCH=%s", name, f.Machine, arch)
	case slices.ContainsFunc(f.Progs, func(p *elf.Prog) bool { return p.Type == elf.PT_INTERP }):
		return nil, fmt.Errorf("%s is dynamically linked, and the image has no C library; build it with CGO_ENABLED=0", name)
	}
	return data, nil
}

// ownFiles returns the files that come from the checkout. Their modes and line ends do not depend on how Git checked
// them out.
func ownFiles(root string) (tree, error) {
	read := func(name string) ([]byte, error) {
		data, err := os.ReadFile(filepath.Join(root, name))
		return bytes.ReplaceAll(data, []byte("\r\n"), []byte("\n")), err
	}
	const rootfs, layoutFile = "deploy/image/rootfs", "deploy/image/layout.txt"
	t := tree{"tmp": {kind: tar.TypeDir, mode: 0o1777}}
	err := fs.WalkDir(os.DirFS(root), rootfs, func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() || d.Name() == ".DS_Store" {
			return err
		}
		if !d.Type().IsRegular() {
			return fmt.Errorf("%s is not a regular file; put links into %s", name, layoutFile)
		}
		data, err := read(name)
		mode := int64(0o644)
		if bytes.HasPrefix(data, []byte("#!")) {
			mode = 0o755
		}
		t.addFile(strings.TrimPrefix(name, rootfs+"/"), mode, data)
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("reading the checkout in %s: %w", root, err)
	}
	license, err := read("LICENSE")
	if err != nil {
		return nil, err
	}
	t.addFile("usr/share/doc/gregor/LICENSE", 0o644, license)
	layout, err := read(layoutFile)
	if err != nil {
		return nil, err
	}
	if err := t.applyLayout(string(layout)); err != nil {
		return nil, fmt.Errorf("%s: %w", layoutFile, err)
	}
	return t, nil
}

// applyLayout adds the links and directories of deploy/image/layout.txt, which describes its format.
func (t tree) applyLayout(text string) error {
	var writable []string
	links := map[string]string{}
	for i, line := range strings.Split(text, "\n") {
		words := strings.Fields(line)
		if len(words) == 0 || words[0][0] == '#' {
			continue
		}
		var err error
		link := func(name, target string) {
			if _, isFile := t[name]; isFile || links[name] != "" {
				err = fmt.Errorf("/%s exists already", name)
			}
			links[name] = target
		}
		for j, word := range words {
			words[j] = strings.TrimPrefix(path.Clean(word), "/")
		}
		switch directive, args := words[0], words[1:]; {
		case directive == "link" && len(args) == 2:
			link(args[0], args[1])
		case directive == "writable":
			writable = append(writable, args...)
		case directive == "directory":
			for _, name := range args {
				t.addDir(name)
			}
		case directive == "applet":
			for _, name := range args {
				link("usr/bin/"+name, "usr/bin/busybox")
			}
		case directive == "tool":
			for _, name := range args {
				for _, dir := range []string{"usr/bin/", "opt/kafka/bin/"} {
					link(dir+name, "usr/bin/gregor")
					link(dir+name+".sh", "usr/bin/gregor")
				}
			}
		default:
			err = errors.New(`want "link NAME TARGET", or writable, directory, applet or tool with a list of names`)
		}
		if err != nil {
			return fmt.Errorf("line %d: %w", i+1, err)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(links)) {
		t.addLink(name, links[name])
	}
	for name := range t {
		if parent := path.Dir(name); links[parent] != "" {
			return fmt.Errorf("/%s is below the link /%s; put it into /%s", name, parent, links[parent])
		}
	}
	for _, dir := range writable {
		t.addDir(dir)
	}
	for name, e := range t {
		if slices.ContainsFunc(writable, func(dir string) bool { return name == dir || strings.HasPrefix(name, dir+"/") }) {
			e.uid, e.mode = userID, e.mode|0o020
			t[name] = e
		}
	}
	return nil
}
