package main

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/mod/modfile"

	"github.com/gregor-kafka/gregor/tools/release/image"
)

const modulePath = "github.com/gregor-kafka/gregor"

// A target is a platform, as GOOS/GOARCH.
type target string

func (t target) os() string   { return strings.Split(string(t), "/")[0] }
func (t target) arch() string { return strings.Split(string(t), "/")[1] }

// executable returns the file name of gregor on the target.
func (t target) executable() string {
	if t.os() == "windows" {
		return "gregor.exe"
	}
	return "gregor"
}

func allTargets() []target {
	return []target{"linux/amd64", "linux/arm64", "darwin/amd64", "darwin/arm64", "windows/amd64", "windows/arm64"}
}

// A kind is a kind of artifact.
type kind string

const (
	kindArchive kind = "archive"
	kindDeb     kind = "deb"
	kindRPM     kind = "rpm"
	kindImage   kind = "image"
	kindSBOM    kind = "sbom"
	kindWheel   kind = "wheel"
	kindNPM     kind = "npm"
	kindJar     kind = "jar"

	// For the registries of PyPI, npm and Maven Central. PyPI also takes the wheels.
	kindSdist       kind = "sdist"
	kindNPMRegistry kind = "npm-registry"
	kindMaven       kind = "maven"

	kindChart      kind = "chart"
	kindMonitoring kind = "monitoring" // the alert rules and the dashboard
)

func allKinds() []kind {
	return []kind{kindArchive, kindDeb, kindRPM, kindImage, kindWheel, kindNPM, kindJar, kindSdist, kindNPMRegistry, kindMaven, kindSBOM, kindChart, kindMonitoring}
}

func (k kind) existsFor(t target) bool {
	return t.os() == "linux" || k != kindDeb && k != kindRPM && k != kindImage
}

// options is a validated command line. Its paths are absolute.
type options struct {
	root       string
	out        string
	imageCache string
	mirrors    image.Mirrors
	version    version  // empty: from git
	targets    []target // each has at least one of the kinds
	kinds      []kind   // each exists for at least one of the targets
	prebuilt   map[target]binary
	published  string // the list of earlier releases' files; empty: the registries' limits do not apply
	limits     limits

	defaultKinds bool // -only is not given
}

const usage = `Usage: make release [RELEASE_FLAGS='FLAG...']
       go -C tools/release run . [FLAG...]

Builds gregor's release artifacts. Relative paths start at the root of the clone. All files get the time of the commit,
or SOURCE_DATE_EPOCH if that is set.

`

// parseOptions validates the command line. For -h, it prints the usage to help and returns flag.ErrHelp.
func parseOptions(args []string, help io.Writer) (o options, err error) {
	var binaries []string
	flags := flag.NewFlagSet("release", flag.ContinueOnError)
	flags.SetOutput(io.Discard)
	flags.Func("targets", "build for this comma-separated `list` of "+join(allTargets())+" (default: all)", choice(&o.targets, allTargets()))
	flags.Func("only", "build this comma-separated `list` of "+join(allKinds())+" (default: all)", choice(&o.kinds, allKinds()))
	flags.Func("version", "use this `version`, such as v1.2.3 (default: from git)", func(s string) (err error) {
		o.version, err = parseVersion(s)
		return err
	})
	flags.Func("binary", "package this `file` as it is instead of compiling; repeat it for each target", func(s string) error {
		binaries = append(binaries, s)
		return nil
	})
	flags.StringVar(&o.out, "out", defaultOutput, "replace the artifacts in this `directory`")
	flags.Var(&o.mirrors, image.MirrorsFlag, image.MirrorsUsage)
	flags.StringVar(&o.imageCache, "image-cache", "", "keep the image's Debian packages in this `directory` (default: in the user's cache)")
	flags.StringVar(&o.published, "published", "", "fail unless the public registries have room for this release after the files that this `list` names")
	flags.Int64Var(&o.limits.centralMB, "central-mb", freeCentralMB, "with -published, Maven Central's limit in `MB` a month")
	flags.Int64Var(&o.limits.pypiGiB, "pypi-gib", freePyPIGiB, "with -published, PyPI's limit for the project in `GiB`")
	flags.StringVar(&o.root, "root", "", "build the clone in this `directory` (default: the clone that contains the current directory)")
	if err := flags.Parse(args); err != nil {
		if errors.Is(err, flag.ErrHelp) {
			fmt.Fprint(help, usage)
			flags.SetOutput(help)
			flags.PrintDefaults()
		}
		return o, err
	}
	if flags.NArg() > 0 {
		return o, fmt.Errorf("unexpected argument %q", flags.Arg(0))
	}
	if o.root, err = findRoot(o.root); err != nil {
		return o, err
	}
	o.out = o.resolve(o.out)
	if o.imageCache != "" {
		o.imageCache = o.resolve(o.imageCache)
	}
	if o.published != "" {
		o.published = o.resolve(o.published)
	}
	if err := o.readPrebuilt(binaries); err != nil {
		return o, err
	}
	return o, o.matchKindsAndTargets()
}

func (o *options) resolve(path string) string {
	if filepath.IsAbs(path) {
		return filepath.Clean(path)
	}
	return filepath.Join(o.root, path)
}

// readPrebuilt reads the files given with -binary, and makes their platforms the default of -targets.
func (o *options) readPrebuilt(paths []string) error {
	o.prebuilt = map[target]binary{}
	var given []target
	for _, path := range paths {
		b, err := readBinary(o.resolve(path))
		_, duplicate := o.prebuilt[b.target]
		switch {
		case err != nil:
			return fmt.Errorf("-binary: %w", err)
		case duplicate:
			return fmt.Errorf("-binary is given twice for %s", b.target)
		case o.targets != nil && !slices.Contains(o.targets, b.target):
			return fmt.Errorf("-binary %s is for %s, which -targets does not list", path, b.target)
		case strings.HasPrefix(b.path, o.out+string(filepath.Separator)):
			return fmt.Errorf("-binary %s is in the output directory, which will be emptied", path)
		}
		o.prebuilt[b.target] = b
		given = append(given, b.target)
	}
	if o.targets == nil && given != nil {
		o.targets = inOrderOf(allTargets(), given)
	}
	return nil
}

// matchKindsAndTargets fills in the defaults of -only and -targets, and rejects a value that would have no effect.
func (o *options) matchKindsAndTargets() error {
	if o.targets == nil {
		o.targets = slices.DeleteFunc(allTargets(), func(t target) bool { return o.kinds != nil && !o.hasKindFor(t) })
	}
	if o.kinds == nil {
		o.defaultKinds = true
		o.kinds = slices.DeleteFunc(allKinds(), func(k kind) bool { return !slices.ContainsFunc(o.targets, k.existsFor) })
	}
	for _, k := range o.kinds {
		if !slices.ContainsFunc(o.targets, k.existsFor) {
			return fmt.Errorf("-only %s needs a Linux target", k)
		}
	}
	for _, t := range o.targets {
		if !o.hasKindFor(t) {
			return fmt.Errorf("%s has no artifact of the kinds in -only (%s)", t, join(o.kinds))
		}
	}
	return nil
}

func (o *options) hasKindFor(t target) bool {
	return slices.ContainsFunc(o.kinds, func(k kind) bool { return k.existsFor(t) })
}

// choice returns a flag parser that adds the values of a comma-separated list to chosen.
func choice[T ~string](chosen *[]T, all []T) func(string) error {
	return func(list string) error {
		for name := range strings.SplitSeq(list, ",") {
			value := T(strings.TrimSpace(name))
			if !slices.Contains(all, value) {
				return fmt.Errorf("%q is not one of %s", value, join(all))
			}
			*chosen = inOrderOf(all, append(*chosen, value))
		}
		return nil
	}
}

// inOrderOf returns the elements of all that are in some, so that the order of flags does not affect the artifacts.
func inOrderOf[T comparable](all, some []T) []T {
	return slices.DeleteFunc(slices.Clone(all), func(v T) bool { return !slices.Contains(some, v) })
}

func join[T ~string](values []T) string {
	names := make([]string, len(values))
	for i, v := range values {
		names[i] = string(v)
	}
	return strings.Join(names, ", ")
}

// findRoot returns the root of gregor's module: the given directory, or by default the one around the current directory.
func findRoot(given string) (string, error) {
	dir, err := filepath.Abs(given)
	if err != nil {
		return "", err
	}
	for {
		if text, err := os.ReadFile(filepath.Join(dir, "go.mod")); err == nil && modfile.ModulePath(text) == modulePath {
			return dir, nil
		}
		if given != "" {
			return "", fmt.Errorf("-root: %s has no go.mod of %s", dir, modulePath)
		}
		if dir == filepath.Dir(dir) {
			return "", errors.New("the current directory is not in a clone of gregor; use -root")
		}
		dir = filepath.Dir(dir)
	}
}
