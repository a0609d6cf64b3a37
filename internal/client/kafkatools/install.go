package kafkatools

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"unicode"

	"github.com/gregor-kafka/gregor/internal/support/filemode"
	"github.com/gregor-kafka/gregor/internal/support/human"
)

// An Action is what an installation does to one file.
type Action string

const (
	Create  Action = "create"
	Keep    Action = "keep"    // the file already runs this binary
	Update  Action = "update"  // the file was installed for a gregor binary in another place
	Replace Action = "replace" // the file is not gregor's
)

// A File is one name in the directory of an installation.
type File struct {
	Name   string `json:"name"`
	Action Action `json:"action"`
	tool   string
}

// An Installation puts the names of the tools into a directory. They are symbolic links to the binary, or small scripts
// where links are not available. Unlike hard links and copies, both still work after the binary has been upgraded.
type Installation struct {
	Directory string `json:"directory"`
	Binary    string `json:"binary"`
	Files     []File `json:"files"`

	windows bool
	symlink func(target, path string) error
}

// scriptMarker identifies the scripts that an installation has written.
const scriptMarker = "Written by gregor install-tools."

// PlanInstallation determines what installing the tools in dir would do, and changes nothing. goos is the operating
// system: Windows gets NAME.bat, and every other one NAME and NAME.sh.
func PlanInstallation(dir, binary, goos string) (_ *Installation, err error) {
	in := &Installation{windows: goos == "windows", symlink: os.Symlink}
	if in.Directory, err = filepath.Abs(dir); err != nil {
		return nil, err
	}
	if in.Binary, err = filepath.Abs(binary); err != nil {
		return nil, err
	}
	if info, err := os.Stat(in.Directory); err == nil && !info.IsDir() {
		return nil, fmt.Errorf("%s is not a directory", dir)
	}
	suffixes := []string{"", ".sh"}
	if in.windows {
		suffixes = []string{".bat"}
	}
	for _, t := range All() {
		for _, suffix := range suffixes {
			f := File{Name: t.Name + suffix, tool: t.Name}
			if f.Action, err = in.actionFor(f); err != nil {
				return nil, err
			}
			in.Files = append(in.Files, f)
		}
	}
	return in, nil
}

// Names returns the files that have an action.
func (in *Installation) Names(action Action) (names []string) {
	for _, f := range in.Files {
		if f.Action == action {
			names = append(names, f.Name)
		}
	}
	return names
}

func (in *Installation) actionFor(f File) (Action, error) {
	const scriptSizeMax = 8 << 10
	path := filepath.Join(in.Directory, f.Name)
	info, err := os.Lstat(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return Create, nil
	case err != nil:
		return "", err
	case info.IsDir():
		return "", fmt.Errorf("%s is a directory: move it away, or choose another place", path)
	case sameFile(path, in.Binary):
		return Keep, nil
	case info.Mode()&fs.ModeSymlink != 0:
		if target, _ := os.Readlink(path); filepath.Base(target) == "gregor" {
			return Update, nil
		}
	case info.Mode().IsRegular() && info.Size() <= scriptSizeMax:
		text, _ := os.ReadFile(path) // a file that cannot be read is not gregor's
		if string(text) == in.script(f) {
			return Keep, nil
		} else if strings.Contains(string(text), scriptMarker) {
			return Update, nil
		}
	}
	return Replace, nil
}

func sameFile(a, b string) bool {
	first, err := os.Stat(a)
	if err != nil {
		return false
	}
	second, err := os.Stat(b)
	return err == nil && os.SameFile(first, second)
}

// Apply carries out every action, including Replace. Each file changes atomically, so a health check that runs at the
// same time finds either the old tool or the new one.
func (in *Installation) Apply() error {
	if len(in.Names(Keep)) == len(in.Files) {
		return nil // the directory may be read-only
	}
	if err := os.MkdirAll(in.Directory, filemode.Installed); err != nil {
		return err
	}
	staging, err := os.MkdirTemp(in.Directory, ".gregor-tools-")
	if err != nil {
		return fmt.Errorf("cannot write to %s: %w", in.Directory, errors.Unwrap(err))
	}
	defer os.RemoveAll(staging)
	target := in.Binary
	if sameFile(in.Directory, filepath.Dir(in.Binary)) {
		target = filepath.Base(in.Binary) // the directory can then be moved, or copied into an image
	}
	for _, f := range in.Files {
		if f.Action == Keep {
			continue
		}
		staged := filepath.Join(staging, f.Name)
		if in.windows || in.symlink(target, staged) != nil {
			if err := os.WriteFile(staged, []byte(in.script(f)), filemode.Installed); err != nil {
				return err
			}
		}
		if err := os.Rename(staged, filepath.Join(in.Directory, f.Name)); err != nil {
			return err
		}
	}
	return nil
}

func (in *Installation) script(f File) string {
	if in.windows {
		return fmt.Sprintf("@rem %s\r\n@\"%s\" %s %%*\r\n", scriptMarker, in.batchPath(), f.tool)
	}
	return fmt.Sprintf("#!/bin/sh\n# %s\nexec %s %s \"$@\"\n", scriptMarker, human.ShellQuote(in.Binary), f.tool)
}

// batchPath returns the path of the binary for a batch file. cmd.exe reads the file in the console's code page, which
// garbles characters outside ASCII, as in a user's name. Such a path is written relative to the file if that avoids them.
func (in *Installation) batchPath() string {
	escape := func(path string) string { return strings.ReplaceAll(path, "%", "%%") }
	isASCII := func(path string) bool {
		return !strings.ContainsFunc(path, func(r rune) bool { return r > unicode.MaxASCII })
	}
	if relative, err := filepath.Rel(in.Directory, in.Binary); err == nil && !isASCII(in.Binary) && isASCII(relative) {
		return "%~dp0" + escape(relative)
	}
	return escape(in.Binary)
}
