package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"slices"

	"golang.org/x/sync/errgroup"
)

// A release has everything that the artifacts are made from.
type release struct {
	options  options
	source   source
	work     string   // a temporary directory
	binaries []binary // in the order of options.targets
	extras   extras   // only for archives and packages
	classes  []file   // only for jars
	javadoc  []file   // only for the Maven bundle
	modules  []linkedModule
}

// run builds the artifacts and reports its progress to log. If it fails, the output directory has no artifacts.
func run(ctx context.Context, o options, log io.Writer) error {
	out, err := clearOutput(o)
	if err != nil {
		return err
	}
	defer out.close()
	warning, err := o.skipJarsWithoutTools(ctx)
	if err != nil {
		return err
	}
	r := &release{options: o}
	if r.work, err = os.MkdirTemp("", "gregor-release-"); err != nil {
		return err
	}
	defer os.RemoveAll(r.work)
	if r.source, err = exportSource(ctx, o, filepath.Join(r.work, "source"), log); err != nil {
		return err
	}
	if err := os.MkdirAll(out.staging(), 0o755); err != nil {
		return err
	}
	if err := r.prepare(ctx, log); err != nil {
		return err
	}
	fmt.Fprintln(log, "packaging:", join(o.kinds))
	if err := r.writeArtifacts(ctx, out.staging()); err != nil {
		return err
	}
	if err := r.checkLimits(out.staging(), log); err != nil {
		return err
	}
	names, err := out.commit()
	if err != nil {
		return err
	}
	fmt.Fprintf(log, "gregor %s is in %s:\n", r.source.version, out)
	for _, name := range names {
		fmt.Fprintln(log, " ", name)
	}
	fmt.Fprint(log, warning)
	return nil
}

func (r *release) wants(kinds ...kind) bool { return len(inOrderOf(kinds, r.options.kinds)) > 0 }

// prepare compiles the binaries, and collects the other inputs that the chosen kinds of artifact need.
func (r *release) prepare(ctx context.Context, log io.Writer) error {
	if !r.wants(kindArchive, kindDeb, kindRPM, kindImage, kindWheel, kindNPM, kindJar, kindNPMRegistry, kindMaven, kindSBOM) {
		return nil
	}
	tc, err := newToolchain(ctx, r.source.dir)
	if err != nil {
		return err
	}
	if r.wants(kindJar, kindMaven) {
		fmt.Fprintln(log, "compiling", javaSource)
		r.classes, err = r.compileJava(ctx)
		if err != nil {
			return err
		}
	}
	if r.wants(kindMaven) {
		if r.javadoc, err = r.writeJavadoc(ctx); err != nil {
			return err
		}
	}
	binaryFor := func(t target) (binary, error) {
		if b, ok := r.options.prebuilt[t]; ok {
			return b, nil
		}
		fmt.Fprintln(log, "compiling for", t)
		return tc.build(ctx, r.source, t, r.work)
	}
	for _, t := range r.options.targets {
		b, err := binaryFor(t)
		if err != nil {
			return err
		}
		r.binaries = append(r.binaries, b)
	}
	if r.modules, err = linkedModules(ctx, tc, r.binaries); err != nil {
		return err
	}
	if !r.wants(kindArchive, kindDeb, kindRPM) {
		return nil
	}
	var native binary
	host := target(runtime.GOOS + "/" + runtime.GOARCH)
	if i := slices.Index(r.options.targets, host); i >= 0 {
		native = r.binaries[i]
	} else if native, err = binaryFor(host); err != nil {
		return err
	}
	r.extras, err = generateExtras(ctx, native, r.work)
	return err
}

// writeArtifacts writes the artifacts to dir, concurrently because compression takes most of the time.
func (r *release) writeArtifacts(ctx context.Context, dir string) error {
	group, groupCtx := errgroup.WithContext(ctx)
	group.SetLimit(runtime.GOMAXPROCS(0))
	addNamed := func(k kind, name string, write func(path string) error) {
		group.Go(func() error {
			if groupCtx.Err() != nil || !r.wants(k) {
				return nil
			}
			if err := write(filepath.Join(dir, name)); err != nil {
				return fmt.Errorf("writing %s: %w", name, err)
			}
			return nil
		})
	}
	add := func(k kind, suffix string, write func(path string) error) {
		addNamed(k, "gregor_"+r.source.version.bare()+suffix, write)
	}
	for _, b := range r.binaries {
		platform := "_" + b.target.os() + "_" + b.target.arch()
		add(kindArchive, platform+archiveSuffix(b.target), func(path string) error { return r.writeArchive(path, b) })
		addNamed(kindWheel, r.wheelName(b), func(path string) error { return r.writeWheel(path, b) })
		add(kindNPM, platform+npmSuffix, func(path string) error { return r.writeNPM(path, b) })
		addNamed(kindNPMRegistry, r.npmFileName(npmPlatformPackage(b.target)), func(path string) error { return r.writeNPMPlatform(path, b) })
		add(kindJar, platform+jarSuffix, func(path string) error { return r.writeJar(path, b) })
		if b.target.os() == "linux" {
			add(kindDeb, platform+".deb", func(path string) error { return r.writePackage(path, b, kindDeb) })
			add(kindRPM, platform+".rpm", func(path string) error { return r.writePackage(path, b, kindRPM) })
			add(kindImage, platform+imageSuffix, func(path string) error { return r.writeImage(groupCtx, path, b) })
		}
	}
	if linux := r.linuxBinaries(); len(linux) > 1 { // for registries; Docker's classic image store can load only one platform under a tag
		add(kindImage, "_linux"+imageSuffix, func(path string) error { return r.writeImage(groupCtx, path, linux...) })
	}
	addNamed(kindSdist, r.wheelPrefix()+".tar.gz", r.writeSdist)
	addNamed(kindNPMRegistry, r.npmFileName(npmRegistryName), r.writeNPMMain)
	add(kindMaven, mavenSuffix, func(path string) error { return r.writeMavenBundle(groupCtx, path) })
	add(kindSBOM, sbomSuffix, r.writeSBOM)
	add(kindChart, chartSuffix, r.writeChart)
	add(kindMonitoring, alertsSuffix, r.copier("deploy/monitoring/alerts.yaml"))
	add(kindMonitoring, dashboardSuffix, r.copier("deploy/monitoring/dashboard.json"))
	if err := group.Wait(); err != nil {
		return err
	}
	return ctx.Err()
}

func (r *release) linuxBinaries() []binary {
	return slices.DeleteFunc(slices.Clone(r.binaries), func(b binary) bool { return b.target.os() != "linux" })
}
