//go:build linux

package sandbox

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"
)

// A Container is a running or exited container. Its methods may be called concurrently.
type Container struct {
	Hostname string
	IP       string
	Network  *Network

	image     *Image
	spec      Spec
	id, dir   string
	namespace namespace
	process   *os.Process // process 1; nil if it exited before Run returned

	stdout, stderr, both output
	done                 chan struct{}
	code                 int // valid after done is closed
	closeOnce            sync.Once
}

// Run starts a container. It returns when process 1 runs, or has already exited.
func (im *Image) Run(s Spec) (_ *Container, err error) {
	c := &Container{image: im, spec: s, id: im.newName("container"), Network: s.Network}
	c.dir = filepath.Join(im.dir, c.id)
	c.Hostname = cmp.Or(s.Hostname, s.Name, fmt.Sprintf("c0ffee%06x", im.serial.Add(1)))
	defer func() {
		if err != nil {
			c.Close()
			err = fmt.Errorf("starting container %s: %w", c.Hostname, err)
		}
	}()
	if c.Network == nil {
		if c.Network, err = im.NewNetwork(); err != nil {
			return nil, err
		}
	}
	if err := c.Network.connect(c); err != nil {
		return nil, err
	}
	if err := c.writeBundle(); err != nil {
		return nil, err
	}
	if err := c.start(); err != nil {
		return nil, err
	}
	im.mu.Lock()
	defer im.mu.Unlock()
	im.containers = append(im.containers, c)
	return c, nil
}

// writeBundle writes the root file system and config.json.
func (c *Container) writeBundle() error {
	rootfs := filepath.Join(c.dir, "rootfs")
	if err := errors.Join(os.Mkdir(c.dir, 0o755), c.image.copyTree("", rootfs)); err != nil {
		return err
	}
	names := c.Hostname
	if short, _, ok := strings.Cut(names, "."); ok {
		names += " " + short
	}
	hosts := slices.Concat([]string{"127.0.0.1\tlocalhost", "::1\tlocalhost ip6-localhost ip6-loopback", c.IP + "\t" + names}, c.spec.Hosts)
	resolver := "nameserver " + gateway + "\n"
	for _, f := range append([]File{
		{Path: "/etc/hosts", Data: []byte(strings.Join(hosts, "\n") + "\n")},
		{Path: "/etc/hostname", Data: []byte(c.Hostname + "\n")},
		{Path: "/etc/resolv.conf", Data: []byte(resolver)},
	}, c.spec.Files...) {
		if err := f.write(rootfs); err != nil {
			return err
		}
	}
	mounts := slices.Clone(c.spec.Mounts)
	for target := range c.image.Config.Volumes {
		if !slices.ContainsFunc(mounts, func(m Mount) bool { return path.Clean(m.Target) == target }) {
			// Docker names an anonymous volume with 64 hexadecimal digits, by which gregor recognizes it.
			m := Mount{Source: filepath.Join(c.dir, fmt.Sprintf("%064x", len(mounts))), Target: target}
			if err := c.image.copyTree(strings.Trim(target, "/"), m.Source); err != nil {
				return err
			}
			mounts = append(mounts, m)
		}
	}
	spec, err := c.runtimeSpec(mounts)
	if err != nil {
		return err
	}
	data, err := json.Marshal(spec)
	return errors.Join(err, os.WriteFile(filepath.Join(c.dir, "config.json"), data, 0o644))
}

func (c *Container) start() error {
	pidFile, logFile := filepath.Join(c.dir, "pid"), filepath.Join(c.dir, "runc.log")
	cmd := c.image.runc("--log", logFile, "run", "--no-new-keyring", "--bundle", c.dir, "--pid-file", pidFile, c.id)
	cmd.Stdin, cmd.WaitDelay = c.spec.Stdin, time.Minute
	cmd.Stdout, cmd.Stderr = io.MultiWriter(&c.both, &c.stdout), io.MultiWriter(&c.both, &c.stderr)
	if err := cmd.Start(); err != nil {
		return err
	}
	c.done = make(chan struct{})
	go func() {
		_ = cmd.Wait() // runc exits with the code of process 1
		c.code = cmd.ProcessState.ExitCode()
		c.Network.disconnect(c)
		close(c.done)
	}()
	for {
		exited := c.exited()
		if text, err := os.ReadFile(pidFile); err == nil {
			pid, err := strconv.Atoi(string(text))
			if err == nil && !exited {
				c.process, err = os.FindProcess(pid)
			}
			return err
		}
		if exited {
			return fmt.Errorf("runc failed: %s", c.Output())
		}
		time.Sleep(2 * time.Millisecond)
	}
}

func (c *Container) exited() bool {
	select {
	case <-c.done:
		return true
	default:
		return false
	}
}

// Done returns a channel that is closed when the container has exited and its output is complete.
func (c *Container) Done() <-chan struct{} { return c.done }

// Signal sends a signal to process 1.
func (c *Container) Signal(signal syscall.Signal) error {
	if c.process == nil {
		return os.ErrProcessDone
	}
	return c.process.Signal(signal)
}

// Wait returns the exit code of process 1, which is 128 plus the signal's number if a signal killed it.
func (c *Container) Wait(ctx context.Context) (int, error) {
	select {
	case <-c.done:
		return c.code, nil
	case <-ctx.Done():
		return 0, fmt.Errorf("container %s did not exit: %w\n%s", c.Hostname, ctx.Err(), c.Output())
	}
}

// Stop sends SIGTERM to process 1, and returns its exit code.
func (c *Container) Stop(ctx context.Context) (int, error) {
	if err := c.Signal(syscall.SIGTERM); err != nil && !errors.Is(err, os.ErrProcessDone) {
		return 0, err
	}
	return c.Wait(ctx)
}

// Close kills the container if it is running, and removes its root file system. Its output stays available.
func (c *Container) Close() {
	c.closeOnce.Do(func() {
		if c.done != nil {
			_ = c.Signal(syscall.SIGKILL) // fails if the container has exited
			<-c.done
		}
		if c.Network != nil {
			c.Network.disconnect(c)
			if c.spec.Network == nil {
				c.Network.Close()
			}
		}
		c.namespace.close()
		_ = os.RemoveAll(c.dir) // closing the image removes what is left
	})
}

// Dial connects from inside the container's network namespace, so "localhost" is the container, and the names of the
// network resolve. To connect as through a published port, use Network.Dial with the container's IP.
func (c *Container) Dial(ctx context.Context, network, address string) (net.Conn, error) {
	return c.Network.dial(ctx, c.namespace, network, address)
}

// Enter calls f on a thread in the container's network namespace. The sockets that f opens and the processes that it
// starts stay in that namespace.
func (c *Container) Enter(f func() error) error { return c.namespace.enter(f) }

// CopyFile copies a file into the running container. The file appears atomically.
func (c *Container) CopyFile(f File) error {
	if c.process == nil || c.exited() {
		return fmt.Errorf("container %s has exited\n%s", c.Hostname, c.Output())
	}
	return f.write(fmt.Sprintf("/proc/%d/root", c.process.Pid))
}

func (f File) write(rootfs string) error {
	root, err := os.OpenRoot(rootfs)
	if err != nil {
		return err
	}
	defer root.Close()
	name := path.Join(".", f.Path)
	temporary := name + ".copying"
	if err := root.MkdirAll(path.Dir(name), 0o755); err != nil {
		return err
	}
	if err := withoutForks(func() error { return root.WriteFile(temporary, f.Data, 0o600) }); err != nil {
		return err
	}
	return errors.Join(root.Chown(temporary, f.UID, f.GID), root.Chmod(temporary, cmp.Or(f.Mode, 0o644)), root.Rename(temporary, name))
}

// A Result is the outcome of a command in a container.
type Result struct {
	Code           int
	Stdout, Stderr string
}

func (r Result) String() string {
	return fmt.Sprintf("exit code %d\n%s%s", r.Code, r.Stdout, r.Stderr)
}

// Exec runs a command in the container, with the user and environment of its Spec. An exit code other than 0 is not an
// error. It is 255 if the command cannot be started.
func (c *Container) Exec(ctx context.Context, args ...string) (Result, error) {
	return c.ExecInput(ctx, "", args...)
}

// ExecInput is Exec with a standard input.
func (c *Container) ExecInput(ctx context.Context, input string, args ...string) (Result, error) {
	var stdout, stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, "runc", c.image.runc(append([]string{"exec", c.id}, args...)...).Args[1:]...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = strings.NewReader(input), &stdout, &stderr
	cmd.Cancel, cmd.WaitDelay = func() error { return cmd.Process.Signal(syscall.SIGTERM) }, 10*time.Second // runc forwards it
	err := cmd.Run()
	r := Result{cmd.ProcessState.ExitCode(), stdout.String(), stderr.String()}
	if _, exited := errors.AsType[*exec.ExitError](err); exited {
		err = ctx.Err()
	}
	if err != nil {
		return r, fmt.Errorf("running %q in container %s: %w\n%s%s", args, c.Hostname, err, r.Stdout, r.Stderr)
	}
	return r, nil
}

// Health runs a health check once. The check is written as in a compose file: "CMD" and the arguments, or "CMD-SHELL"
// and a script. Without one, it is the image's.
func (c *Container) Health(ctx context.Context, test ...string) (Result, error) {
	if len(test) == 0 {
		test = c.image.Config.Healthcheck.Test
	}
	switch {
	case len(test) > 1 && test[0] == "CMD":
		return c.Exec(ctx, test[1:]...)
	case len(test) == 2 && test[0] == "CMD-SHELL":
		return c.Exec(ctx, "/bin/sh", "-c", test[1])
	}
	return Result{}, fmt.Errorf("health check %q: want CMD or CMD-SHELL, and a command", test)
}

// WaitHealthy repeats Health until it succeeds. It fails if the container exits or ctx ends.
func (c *Container) WaitHealthy(ctx context.Context, test ...string) error {
	for delay := 50 * time.Millisecond; ; delay = min(2*delay, time.Second) {
		r, err := c.Health(ctx, test...)
		if err == nil && r.Code == 0 {
			return nil
		}
		if err == nil {
			select {
			case <-time.After(delay):
				continue
			case <-c.done:
				err = fmt.Errorf("it exited with code %d", c.code)
			case <-ctx.Done():
				err = ctx.Err()
			}
		}
		return fmt.Errorf("container %s is not healthy: %w\nlast check: %v\noutput:\n%s", c.Hostname, err, r, c.Output())
	}
}
