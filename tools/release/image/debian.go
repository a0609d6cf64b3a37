package image

import (
	"archive/tar"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/ulikunitz/xz"
)

const (
	maxPackageSize  = 16 << 20
	downloadTimeout = 2 * time.Minute
)

// debianFiles returns the files of the image that come from Debian's packages.
func debianFiles(ctx context.Context, o Options, arch string) (tree, error) {
	cacheDir, mirrors, root := o.CacheDir, o.Mirrors, os.DirFS("/")
	if len(mirrors) == 0 {
		mirrors = aptMirrors(root)
	}
	client := &http.Client{Transport: &http.Transport{Proxy: aptProxy(root)}}
	defer client.CloseIdleConnections()
	if cacheDir == "" {
		dir, err := os.UserCacheDir()
		if err != nil {
			return nil, err
		}
		cacheDir = filepath.Join(dir, "gregor-release")
	}
	t, all := tree{}, map[string][]byte{}
	wanted := map[string]string{"usr/bin/bash": "usr/bin/bash-static", "usr/bin/busybox": "usr/bin/busybox"}
	var sources strings.Builder
	sources.WriteString("These files are unmodified copies from Debian packages. Their copyright files are in /usr/share/doc, and\n" +
		"their licenses are in /usr/share/common-licenses. The complete source code is in the source packages that are\n" +
		"named below. \"apt-get source NAME=VERSION\" downloads one, and Debian's snapshot archive keeps superseded versions.\n")
	for _, p := range Packages(arch) {
		deb, err := fetch(ctx, client, cacheDir, p, mirrors...)
		if err != nil {
			return nil, err
		}
		if err := unpackDeb(deb, all); err != nil {
			return nil, fmt.Errorf("%s: %w", p.fileName(), err)
		}
		copyright := "usr/share/doc/" + p.Name + "/copyright"
		wanted[copyright] = copyright
		fmt.Fprintf(&sources, "\n%s %s (%s)\n  source package: %s\n", p.Name, p.Version, p.License, sourceName(p.Source, p.SourceVersion))
		if p.BuiltUsing != "" {
			sources.WriteString("  statically linked with the GNU C Library: " + sourceName("glibc", p.BuiltUsing) + "\n")
		}
	}
	for _, license := range []string{"GPL-2", "GPL-3", "LGPL-2.1", "MPL-2.0"} {
		wanted["usr/share/common-licenses/"+license] = "usr/share/common-licenses/" + license
	}
	for name, from := range wanted {
		mode := int64(0o644)
		if path.Dir(name) == "usr/bin" {
			mode = 0o755
		}
		if all[from] == nil {
			return nil, fmt.Errorf("no Debian package of the image has /%s", from)
		}
		t.addFile(name, mode, all[from])
	}
	var bundle []byte
	for _, name := range slices.Sorted(maps.Keys(all)) {
		if path.Dir(name) == "usr/share/ca-certificates/mozilla" {
			bundle = append(append(bundle, bytes.TrimSpace(all[name])...), '\n')
		}
	}
	if bundle == nil {
		return nil, errors.New("no Debian package of the image has CA certificates")
	}
	t.addFile("etc/ssl/certs/ca-certificates.crt", 0o644, bundle)
	t.addFile("usr/share/doc/SOURCES", 0o644, []byte(sources.String()))
	return t, nil
}

// fetch returns a package from the cache, or from the first server that has it with the right checksum.
func fetch(ctx context.Context, client *http.Client, cacheDir string, p Package, servers ...string) ([]byte, error) {
	cached := filepath.Join(cacheDir, p.fileName())
	if data, err := os.ReadFile(cached); err == nil && digest(data).Hex == p.SHA256 {
		return data, nil
	}
	var failures []error
	if len(servers) == 0 {
		failures = append(failures, errors.New("apt's sources list no mirror on this machine"))
	}
	for _, server := range servers {
		data, err := download(ctx, client, server+p.poolPath(), p.SHA256)
		if err == nil {
			return data, writeFile(cached, func(w io.Writer) error { _, err := w.Write(data); return err })
		}
		failures = append(failures, err)
	}
	return nil, fmt.Errorf("cannot download %s: pass -%s URL with a Debian mirror, or with a snapshot archive if the version "+
		"is superseded; to build offline, put that file into %s:\n%w", p.fileName(), MirrorsFlag, cacheDir, errors.Join(failures...))
}

func download(ctx context.Context, client *http.Client, url, sha256 string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, downloadTimeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return nil, err
	}
	response, err := client.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%s: %s", request.URL.Redacted(), response.Status)
	}
	data, err := io.ReadAll(io.LimitReader(response.Body, maxPackageSize))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", request.URL.Redacted(), err)
	}
	if got := digest(data).Hex; got != sha256 {
		return nil, fmt.Errorf("%s: SHA-256 is %s, want %s", request.URL.Redacted(), got, sha256)
	}
	return data, nil
}

// unpackDeb adds the regular files of a package to files.
func unpackDeb(deb []byte, files map[string][]byte) error {
	member, err := arMember(deb, "data.tar.xz")
	if err != nil {
		return err
	}
	plain, err := xz.NewReader(bytes.NewReader(member))
	if err != nil {
		return err
	}
	for r := tar.NewReader(plain); ; {
		h, err := r.Next()
		if err == io.EOF {
			return nil
		}
		if err == nil && h.Typeflag == tar.TypeReg {
			files[path.Clean(h.Name)], err = io.ReadAll(r)
		}
		if err != nil {
			return err
		}
	}
}

// arMember returns a member of an ar archive. Each member has a header of 60 bytes and is padded to an even length.
func arMember(archive []byte, name string) ([]byte, error) {
	const headerSize = 60
	rest, ok := bytes.CutPrefix(archive, []byte("!<arch>\n"))
	for ok && len(rest) >= headerSize {
		header, body := string(rest[:headerSize]), rest[headerSize:]
		size, err := strconv.Atoi(strings.TrimSpace(header[48:58]))
		if err != nil || size < 0 || size > len(body) {
			break
		}
		if strings.TrimRight(header[:16], " /") == name {
			return body[:size], nil
		}
		rest = body[min(size+size%2, len(body)):]
	}
	return nil, fmt.Errorf("the package has no %s", name)
}
