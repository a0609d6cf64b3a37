package main

import (
	"archive/tar"
	"archive/zip"
	"bytes"
	"errors"
	"io"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/klauspost/compress/flate"
	"github.com/klauspost/compress/gzip"
)

// compressionLevel is the highest level that is still fast.
const compressionLevel = 7

func archiveSuffix(t target) string {
	if t.os() == "windows" {
		return ".zip"
	}
	return ".tar.gz"
}

// writeArchive writes a tar.gz or zip file. Its contents are in one directory, which has the name of the archive.
func (r *release) writeArchive(archive string, b binary) error {
	dir := strings.TrimSuffix(filepath.Base(archive), archiveSuffix(b.target)) + "/"
	files, err := r.documents(dir, b)
	if err != nil {
		return err
	}
	files = append(files,
		file{name: dir + b.target.executable(), mode: 0o755, from: b.path},
		generatedFile(dir+"completions/gregor.bash", r.extras.completions["bash"]),
		generatedFile(dir+"completions/_gregor", r.extras.completions["zsh"]),
		generatedFile(dir+"completions/gregor.fish", r.extras.completions["fish"]),
		generatedFile(dir+"completions/gregor.ps1", r.extras.completions["powershell"]))
	slices.SortFunc(files, func(a, b file) int { return strings.Compare(a.name, b.name) })
	write := writeTarGz
	if b.target.os() == "windows" {
		write = writeZip
	}
	return createFile(archive, func(w io.Writer) error { return write(w, files, r.source.time) })
}

func writeTarGz(w io.Writer, files []file, at time.Time) error {
	return writeTarGzEntries(w, directoriesOf(files), files, at)
}

func writeTarGzEntries(w io.Writer, dirs []string, files []file, at time.Time) error {
	compressed, err := gzip.NewWriterLevel(w, compressionLevel)
	if err != nil {
		return err
	}
	compressed.ModTime = at
	archive := tar.NewWriter(compressed)
	for _, dir := range dirs {
		if err := archive.WriteHeader(&tar.Header{Typeflag: tar.TypeDir, Name: dir + "/", Mode: 0o755, ModTime: at}); err != nil {
			return err
		}
	}
	for _, f := range files {
		data, err := f.contents()
		if err != nil {
			return err
		}
		if err := archive.WriteHeader(&tar.Header{Name: f.name, Mode: int64(f.mode), Size: int64(len(data)), ModTime: at}); err != nil {
			return err
		}
		if _, err := archive.Write(data); err != nil {
			return err
		}
	}
	return errors.Join(archive.Close(), compressed.Close())
}

// zipDataDescriptor is the flag of a zip entry whose sizes follow its data instead of being in its header.
const zipDataDescriptor = 1 << 3

// writeZip writes a zip file without data descriptors, because PyPI rejects a wheel that has one. Package zip omits
// them only for entries that are already compressed, so the entries are copied from a first version.
func writeZip(w io.Writer, files []file, at time.Time) error {
	var streamed bytes.Buffer
	if err := streamZip(&streamed, files, at); err != nil {
		return err
	}
	compressed, err := zip.NewReader(bytes.NewReader(streamed.Bytes()), int64(streamed.Len()))
	if err != nil {
		return err
	}
	archive := zip.NewWriter(w)
	for _, entry := range compressed.File {
		entry.Flags &^= zipDataDescriptor
		if err := archive.Copy(entry); err != nil {
			return err
		}
	}
	return archive.Close()
}

func streamZip(w io.Writer, files []file, at time.Time) error {
	if earliest := time.Date(1980, 1, 1, 0, 0, 0, 0, time.UTC); at.Before(earliest) { // of the zip format
		at = earliest
	}
	archive := zip.NewWriter(w)
	archive.RegisterCompressor(zip.Deflate, func(w io.Writer) (io.WriteCloser, error) { return flate.NewWriter(w, compressionLevel) })
	for _, f := range files {
		data, err := f.contents()
		if err != nil {
			return err
		}
		header := &zip.FileHeader{Name: f.name, Method: zip.Deflate, Modified: at}
		header.SetMode(f.mode)
		entry, err := archive.CreateHeader(header)
		if err != nil {
			return err
		}
		if _, err := entry.Write(data); err != nil {
			return err
		}
	}
	return archive.Close()
}

// directoriesOf returns all directories above the files, parents first.
func directoriesOf(files []file) (dirs []string) {
	for _, f := range files {
		for dir := path.Dir(f.name); dir != "." && dir != "/"; dir = path.Dir(dir) {
			dirs = append(dirs, dir)
		}
	}
	slices.Sort(dirs)
	return slices.Compact(dirs)
}
