//go:build linux

// Command image builds the container image and checks it under runc: the archive, the programs in it, and the node as
// process 1. It needs root, runc, iproute2 and skopeo.
//
//	image GREGOR
//
// With LONG=1 it also builds the image a second time, and runs the image for arm64 with qemu-aarch64-static.
package main

import (
	"context"
	"debug/elf"
	"errors"
	"fmt"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor/conformance/sandbox"
)

// patience limits a check. It is far more than any needs, even on a loaded machine.
const patience = 2 * time.Minute

type suite struct {
	dir, binary string
	image       *sandbox.Image
	failed      bool
}

func main() {
	if len(os.Args) != 2 {
		log.Fatal("usage: image GREGOR")
	}
	s := &suite{binary: os.Args[1]}
	if err := s.run(); err != nil {
		log.Fatal(err)
	}
	if s.failed {
		os.Exit(1)
	}
}

func (s *suite) run() (err error) {
	if s.dir, err = os.MkdirTemp("", "gregor-image-"); err != nil {
		return err
	}
	defer os.RemoveAll(s.dir)
	if hasSymbols(s.binary) { // the size limit is for a release's binary
		if s.binary, err = s.compile(runtime.GOARCH); err != nil {
			return err
		}
	}
	archive := filepath.Join(s.dir, "image.tar")
	if err := sandbox.Build(context.Background(), s.binary, archive); err != nil {
		return err
	}
	if s.image, err = sandbox.Load(archive, runtime.GOARCH); err != nil {
		return err
	}
	defer s.image.Close()
	s.checkArchive()
	s.checkPrograms()
	s.checkNode()
	if os.Getenv("LONG") != "" {
		s.check("a second build is identical", s.secondBuild)
		if _, err := s.compile("arm64"); err != nil {
			return err
		}
		s.check("the image for arm64 serves a record under QEMU", s.arm64)
	}
	return nil
}

func hasSymbols(binary string) bool {
	f, err := elf.Open(binary)
	if err != nil {
		return false // building the image reports it
	}
	defer f.Close()
	return f.Section(".symtab") != nil
}

func (s *suite) compile(arch string) (string, error) {
	binary := filepath.Join(s.dir, "gregor-"+arch)
	checkout, err := sandbox.Checkout(context.Background())
	if err != nil {
		return "", err
	}
	cmd := exec.Command("go", "-C", checkout, "build", "-trimpath", "-ldflags=-s", "-o", binary, "./cmd/gregor")
	cmd.Env, cmd.Stderr = append(os.Environ(), "CGO_ENABLED=0", "GOARCH="+arch), os.Stderr
	return binary, cmd.Run()
}

// A trial is one check. Its helpers end the check at the first failure.
type trial struct {
	context.Context
	image      *sandbox.Image
	containers []*sandbox.Container
	err        error
}

func (s *suite) check(name string, f func(*trial)) {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	t, done := &trial{Context: ctx, image: s.image}, make(chan struct{})
	go func() {
		defer close(done)
		f(t)
	}()
	<-done
	if t.err == nil {
		fmt.Println("ok  ", name)
	} else {
		s.failed = true
		fmt.Println("FAIL", name)
		log.Printf("%s: %v", name, t.err)
	}
	for _, c := range t.containers {
		c.Close()
		if t.err != nil {
			log.Printf("output of %s:\n%s", c.Hostname, c.Output())
		}
	}
}

func (t *trial) must(err error) {
	if err != nil {
		t.err = err
		runtime.Goexit()
	}
}

func (t *trial) require(ok bool, format string, args ...any) {
	if !ok {
		t.must(fmt.Errorf(format, args...))
	}
}

func (t *trial) start(spec sandbox.Spec) *sandbox.Container {
	c, err := t.image.Run(spec)
	t.must(err)
	t.containers = append(t.containers, c)
	return c
}

// node starts a container, and waits for the image's health check.
func (t *trial) node(spec sandbox.Spec) *sandbox.Container {
	c := t.start(spec)
	t.must(c.WaitHealthy(t))
	return c
}

// shell runs a script in which every command must succeed, and returns its standard output.
func (t *trial) shell(c *sandbox.Container, script string) string {
	const fails = `fails() { if "$@"; then echo "succeeded: $*" >&2; exit 1; fi; }` + "\n"
	r, err := c.Exec(t, "sh", "-exo", "pipefail", "-c", fails+script)
	t.must(err)
	t.require(r.Code == 0, "%v", r)
	return strings.TrimSpace(r.Stdout)
}

// exits waits for a container's exit code, and for texts in its output.
func (t *trial) exits(c *sandbox.Container, want int, texts ...string) {
	code, err := c.Wait(t)
	t.must(err)
	t.require(code == want, "exit code %d, want %d", code, want)
	for _, text := range texts {
		t.require(strings.Contains(c.Output(), text), "the output lacks %q", text)
	}
}

// host runs a program of this machine, and returns its standard output.
func (t *trial) host(args ...string) []byte {
	out, err := exec.CommandContext(t, args[0], args[1:]...).Output()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		err = fmt.Errorf("%q: %w: %s", args, err, exit.Stderr)
	}
	t.must(err)
	return out
}
