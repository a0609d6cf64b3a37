package main

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

const (
	defaultOutput = "dist"
	checksumsName = "SHA256SUMS"
	stagingName   = ".partial"
)

// An output is the directory of the artifacts. They are written to a hidden subdirectory, and appear only when all are
// complete. That also works if the directory is a mount point, which could not be renamed.
type output string

// clearOutput deletes the previous artifacts, so that they cannot be mistaken for the result of a run that fails. The
// default directory belongs to this tool. Any other is rejected if it has files that the tool would not have written.
func clearOutput(o options) (output, error) {
	entries, err := os.ReadDir(o.out)
	if errors.Is(err, fs.ErrNotExist) {
		return output(o.out), nil
	} else if err != nil {
		return "", err
	}
	info, err := os.Lstat(o.out)
	if err != nil {
		return "", err
	}
	if owned := info.IsDir() && o.out == filepath.Join(o.root, defaultOutput); !owned {
		for _, e := range entries {
			if !isArtifact(e.Name()) {
				return "", fmt.Errorf("%s contains %q, which is not a release artifact; choose an empty directory with -out", o.out, e.Name())
			}
		}
	}
	for _, e := range entries {
		if err := os.RemoveAll(filepath.Join(o.out, e.Name())); err != nil {
			return "", err
		}
	}
	return output(o.out), nil
}

func isArtifact(name string) bool {
	if strings.HasPrefix(name, npmRegistryName+"-") && strings.HasSuffix(name, ".tgz") {
		return true
	}
	return name == checksumsName || name == stagingName || strings.HasPrefix(name, "gregor_") &&
		slices.ContainsFunc([]string{".tar.gz", ".zip", ".deb", ".rpm", wheelSuffix, npmSuffix, jarSuffix, imageSuffix, sbomSuffix, chartSuffix, alertsSuffix, dashboardSuffix},
			func(s string) bool { return strings.HasSuffix(name, s) })
}

func (out output) staging() string { return filepath.Join(string(out), stagingName) }

// commit adds the checksums and moves the artifacts into place. It returns their names.
func (out output) commit() (names []string, err error) {
	entries, err := os.ReadDir(out.staging())
	if err != nil {
		return nil, err
	}
	var sums []byte
	for _, e := range entries {
		sum, err := sha256Of(filepath.Join(out.staging(), e.Name()))
		if err != nil {
			return nil, err
		}
		sums = fmt.Appendf(sums, "%s  %s\n", sum, e.Name())
		names = append(names, e.Name())
	}
	if err := os.WriteFile(filepath.Join(out.staging(), checksumsName), sums, 0o644); err != nil {
		return nil, err
	}
	names = append(names, checksumsName)
	for i, name := range names {
		if err := os.Rename(filepath.Join(out.staging(), name), filepath.Join(string(out), name)); err != nil {
			for _, moved := range names[:i] {
				os.Remove(filepath.Join(string(out), moved))
			}
			return nil, err
		}
	}
	return names, nil
}

// close removes the unfinished artifacts, and the directory itself if that leaves it empty.
func (out output) close() {
	os.RemoveAll(out.staging())
	if info, err := os.Lstat(string(out)); err == nil && info.IsDir() {
		os.Remove(string(out))
	}
}

func sha256Of(path string) (string, error) {
	f, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer f.Close()
	hash := sha256.New()
	if _, err := io.Copy(hash, f); err != nil {
		return "", err
	}
	return hex.EncodeToString(hash.Sum(nil)), nil
}

// createFile creates a file with the contents that write produces.
func createFile(path string, write func(io.Writer) error) error {
	f, err := os.Create(path)
	if err != nil {
		return err
	}
	return errors.Join(write(f), f.Close())
}
