package bundle

import (
	"archive/zip"
	"bufio"
	"bytes"
	"cmp"
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"reflect"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/gregor-kafka/gregor/internal/support/filemode"
	"github.com/gregor-kafka/gregor/internal/support/human"
)

// ManifestName is the file in the archive that holds the Manifest.
const ManifestName = "manifest.json"

// The limits on one item of a node, after decompression.
const (
	itemBytesMax = 256 << 20
	lineBytesMax = 1 << 20
)

// A Manifest says what an archive has and what it lacks.
type Manifest struct {
	Complete bool      `json:"complete"`
	Missing  []Gap     `json:"missing"` // sorted by path
	Created  time.Time `json:"created"`
	Version  string    `json:"version"` // of the command
	Files    []string  `json:"files"`   // sorted
}

// A Gap is a part that could not be collected, or not in full.
type Gap struct {
	Path    string `json:"path"`              // a file, or a directory that ends with a slash
	Partial bool   `json:"partial,omitempty"` // the archive has a file with some of the contents
	Reason  string `json:"reason"`
}

// An archive is a ZIP file that is being written. It is safe for concurrent use.
type archive struct {
	mu       sync.Mutex
	zip      *zip.Writer
	manifest Manifest
	err      error // the first failure of the output, after which nothing is written
}

// A fileWriter writes the current file of an archive, and records a failure of the output.
type fileWriter struct {
	archive *archive
	file    io.Writer
}

func (w fileWriter) Write(p []byte) (n int, _ error) {
	if w.archive.err == nil {
		n, w.archive.err = w.file.Write(p)
	}
	return n, w.archive.err
}

// add adds a file whose contents come from write. If that fails, the file is a partial one.
func (a *archive) add(path string, write func(io.Writer) error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	var file io.Writer
	if a.err == nil {
		header := &zip.FileHeader{Name: path, Method: zip.Deflate, Modified: a.manifest.Created}
		header.SetMode(filemode.File) // for the files that are extracted
		file, a.err = a.zip.CreateHeader(header)
	}
	a.manifest.Files = append(a.manifest.Files, path)
	if err := write(fileWriter{a, file}); err != nil {
		a.manifest.Missing = append(a.manifest.Missing, Gap{path, true, reasonOf(err)})
	}
}

// lack records that a part is missing.
func (a *archive) lack(path string, why error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.manifest.Missing = append(a.manifest.Missing, Gap{Path: path, Reason: reasonOf(why)})
}

// reasonLinesMax limits the errors in one reason, because there can be one for each topic.
const reasonLinesMax = 5

func reasonOf(err error) string {
	lines := slices.Compact(strings.Split(err.Error(), "\n"))
	if more := len(lines) - reasonLinesMax; more > 0 {
		lines = append(lines[:reasonLinesMax], fmt.Sprintf("and %d more", more))
	}
	text := strings.NewReplacer(context.DeadlineExceeded.Error(), "no response in time", context.Canceled.Error(), "cut off by the timeout or an interrupt").
		Replace(strings.Join(lines, "; "))
	return string(redact([]byte(text)))
}

// addJSON adds a value. incomplete is nil, or says what the value lacks.
func (a *archive) addJSON(path string, value any, incomplete error) {
	a.add(path, func(w io.Writer) error { return errors.Join(incomplete, writeJSON(w, value)) })
}

// writeJSON writes a value as indented JSON. It encodes a list item by item, because the text of all replicas of a large cluster
// needs several times the memory of the list.
func writeJSON(w io.Writer, value any) error {
	write := func(before, indent string, value any) error {
		text, err := json.MarshalIndent(value, indent, "  ")
		if err == nil {
			_, err = w.Write(append([]byte(before+indent), redact(text)...))
		}
		return err
	}
	list := reflect.ValueOf(value)
	if list.Kind() != reflect.Slice || list.Len() == 0 {
		return cmp.Or(write("", "", value), writeString(w, "\n"))
	}
	for i, before := 0, "[\n"; i < list.Len(); i, before = i+1, ",\n" {
		if err := write(before, "  ", list.Index(i).Addr().Interface()); err != nil {
			return err
		}
	}
	return writeString(w, "\n]\n")
}

func writeString(w io.Writer, text string) error {
	_, err := io.WriteString(w, text)
	return err
}

// addCompressed adds an item of a node, which has sent it in gzip format.
func (a *archive) addCompressed(path string, item []byte, copyContents func(io.Writer, io.Reader) error) {
	contents, err := gzip.NewReader(bytes.NewReader(item))
	if err != nil {
		a.lack(path, fmt.Errorf("cannot decompress the node's response: %w", err))
		return
	}
	a.add(path, func(w io.Writer) error {
		limited := &io.LimitedReader{R: contents, N: itemBytesMax}
		if err := copyContents(w, limited); err != nil || limited.N > 0 {
			return err
		}
		return fmt.Errorf("truncated after %s", human.Bytes(itemBytesMax))
	})
}

// copyRedacted copies text line by line.
func copyRedacted(w io.Writer, text io.Reader) error {
	out, lines := bufio.NewWriter(w), bufio.NewScanner(text)
	lines.Buffer(nil, lineBytesMax)
	for lines.Scan() {
		out.Write(redact(lines.Bytes())) // Flush returns the error
		out.WriteByte('\n')
	}
	return cmp.Or(out.Flush(), lines.Err())
}

// copyProfile copies a profile in pprof's format, which has numbers and the names of functions and source files.
func copyProfile(w io.Writer, profile io.Reader) error {
	_, err := io.Copy(w, profile)
	return err
}

// finish writes the manifest and the end of the archive. No other call may be running.
func (a *archive) finish() (*Manifest, error) {
	m := a.manifest
	m.Complete, m.Files = len(m.Missing) == 0, slices.Sorted(slices.Values(append(m.Files, ManifestName)))
	m.Missing = append([]Gap{}, m.Missing...)
	slices.SortStableFunc(m.Missing, func(a, b Gap) int { return cmp.Compare(a.Path, b.Path) })
	a.addJSON(ManifestName, m, nil)
	if a.err != nil {
		return nil, a.err
	}
	return &m, a.zip.Close()
}
