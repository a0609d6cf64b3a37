package main

import (
	"archive/tar"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/mod/module"
	"golang.org/x/mod/semver"
)

// A source is the tree that a release is built from.
type source struct {
	dir     string
	version version
	commit  string // empty without git
	time    time.Time
}

// exportSource copies the commit and the uncommitted changes of the clone to dir. The copy has no ignored files, has the
// commit's line endings and modes, and does not change if the clone is edited during the build. A tree without git is
// built in place.
func exportSource(ctx context.Context, o options, dir string, log io.Writer) (s source, err error) {
	epoch, err := sourceDateEpoch()
	if err != nil {
		return s, err
	}
	if _, err := os.Stat(filepath.Join(o.root, ".git")); errors.Is(err, fs.ErrNotExist) {
		if o.version == "" || epoch.IsZero() {
			return s, fmt.Errorf("%s is not a git clone, so set both -version and SOURCE_DATE_EPOCH", o.root)
		}
		return source{dir: o.root, version: o.version, time: epoch}, nil
	}
	repo := repository(o.root)
	if s, err = repo.head(ctx, log); err != nil {
		return s, err
	}
	changed, err := repo.changedFiles(ctx)
	if err != nil {
		return s, err
	}
	if o.version != "" {
		s.version = o.version
	}
	if len(changed) > 0 {
		s.version = version(strings.TrimSuffix(string(s.version), dirtySuffix) + dirtySuffix)
		fmt.Fprintf(log, "warning: the clone has uncommitted changes, such as %q\n", changed[0])
	}
	if !epoch.IsZero() {
		s.time = epoch
	}
	s.dir = dir
	if err := repo.export(ctx, s.commit, dir); err != nil {
		return s, err
	}
	return s, copyChanges(o.root, dir, changed)
}

// sourceDateEpoch returns the time in SOURCE_DATE_EPOCH, or the zero time if the variable is not set.
func sourceDateEpoch() (time.Time, error) {
	text := os.Getenv("SOURCE_DATE_EPOCH")
	if text == "" {
		return time.Time{}, nil
	}
	seconds, err := strconv.ParseUint(text, 10, 32) // rpm and zip store 32 bits
	if err != nil {
		return time.Time{}, fmt.Errorf("SOURCE_DATE_EPOCH is %q; want the seconds since 1970, at most %d", text, uint32(math.MaxUint32))
	}
	return time.Unix(int64(seconds), 0).UTC(), nil
}

// A repository is the root of a git work tree.
type repository string

func (r repository) git(ctx context.Context, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, "git", args...)
	cmd.Dir = string(r)
	return outputOf(cmd)
}

// head returns the commit, time and version of HEAD.
func (r repository) head(ctx context.Context, log io.Writer) (s source, err error) {
	out, err := r.git(ctx, "log", "-1", "--no-show-signature", "--format=%H %ct")
	if err != nil {
		return s, err
	}
	var seconds int64
	if _, err := fmt.Sscan(out, &s.commit, &seconds); err != nil {
		return s, fmt.Errorf("git log printed %q: %w", out, err)
	}
	s.time = time.Unix(seconds, 0).UTC()

	if out, err = r.git(ctx, "tag", "--no-column", "--points-at", s.commit); err != nil {
		return s, err
	}
	if s.version = version(highestVersion(strings.Fields(out))); s.version != "" {
		return s, nil
	}
	base, err := developmentVersion(string(r))
	if err != nil {
		return s, err
	}
	if out, err = r.git(ctx, "tag", "--no-column", "--merged", s.commit); err != nil {
		return s, err
	}
	previous := highestVersion(strings.Fields(out))
	if semver.Compare(semver.MajorMinor(previous), semver.MajorMinor(base)) >= 0 {
		base = previous
	}
	s.version = version(module.PseudoVersion(semver.Major(base), base, s.time, s.commit[:12]))
	if out, err = r.git(ctx, "rev-parse", "--is-shallow-repository"); previous == "" && strings.TrimSpace(out) == "true" {
		fmt.Fprintln(log, "warning: a shallow clone may lack the tag that the version is derived from; run git fetch --unshallow --tags")
	}
	return s, err
}

// changedFiles returns the paths that differ from HEAD, including untracked files that are not ignored.
func (r repository) changedFiles(ctx context.Context) (paths []string, err error) {
	out, err := r.git(ctx, "--no-optional-locks", "status", "--porcelain", "-z", "--untracked-files=all", "--no-renames")
	for entry := range strings.SplitSeq(out, "\x00") {
		if entry != "" {
			paths = append(paths, entry[len("XY "):])
		}
	}
	return paths, err
}

// export writes the files of a commit to dir, without any conversion of line endings.
func (r repository) export(ctx context.Context, commit, dir string) error {
	archive, err := r.git(ctx, "-c", "core.autocrlf=false", "-c", "core.eol=lf", "-c", "core.attributesFile=", "-c", "tar.umask=022",
		"archive", "--format=tar", commit)
	if err != nil {
		return err
	}
	for files := tar.NewReader(strings.NewReader(archive)); ; {
		h, err := files.Next()
		if err == io.EOF {
			return nil
		} else if err != nil {
			return fmt.Errorf("reading the output of git archive: %w", err)
		}
		data := []byte(h.Linkname)
		if h.Typeflag == tar.TypeReg {
			if data, err = io.ReadAll(files); err != nil {
				return err
			}
		} else if h.Typeflag != tar.TypeSymlink {
			continue
		}
		if err := writeSourceFile(filepath.Join(dir, h.Name), data, h.FileInfo().Mode()); err != nil {
			return err
		}
	}
}

// copyChanges makes the paths in the export equal to those in the clone.
func copyChanges(clone, export string, paths []string) error {
	for _, path := range paths { // first, because a file may have become a directory, or the reverse
		if err := os.RemoveAll(filepath.Join(export, path)); err != nil {
			return err
		}
	}
	for _, path := range slices.Compact(slices.Sorted(slices.Values(paths))) {
		from := filepath.Join(clone, path)
		info, err := os.Lstat(from)
		var data []byte
		switch {
		case errors.Is(err, fs.ErrPermission):
		case err != nil, info.IsDir(): // deleted, or another repository
			continue
		case info.Mode()&fs.ModeSymlink != 0:
			var link string
			link, err = os.Readlink(from)
			data = []byte(link)
		default:
			data, err = os.ReadFile(from)
		}
		if err != nil {
			return err
		}
		if err := writeSourceFile(filepath.Join(export, path), data, info.Mode()); err != nil {
			return err
		}
	}
	return nil
}

// writeSourceFile creates a symbolic link to data, or a file with one of git's two modes regardless of the umask.
func writeSourceFile(path string, data []byte, mode fs.FileMode) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	if mode&fs.ModeSymlink != 0 {
		return os.Symlink(string(data), path)
	}
	if err := os.WriteFile(path, data, 0o644); err != nil {
		return err
	}
	if mode&0o100 != 0 {
		return os.Chmod(path, 0o755)
	}
	return os.Chmod(path, 0o644)
}

// outputOf runs a command and returns its standard output. An error includes the command's standard error.
func outputOf(cmd *exec.Cmd) (string, error) {
	var stdout, stderr strings.Builder
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	if err := cmd.Run(); err != nil {
		return stdout.String(), fmt.Errorf("%s: %w%s", strings.Join(cmd.Args, " "), err, strings.TrimRight("\n"+stderr.String(), "\n"))
	}
	return stdout.String(), nil
}
