//go:build linux

package sandbox

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// Config is the part of an image's configuration that describes a container.
type Config struct {
	User, WorkingDir, StopSignal string
	Env, Entrypoint, Cmd         []string
	Volumes, ExposedPorts        map[string]struct{}
	Labels                       map[string]string
	Healthcheck                  struct {
		Test    []string
		Timeout time.Duration
	}
}

// An Image is an unpacked image. Its methods may be called concurrently.
type Image struct {
	Config  Config
	Archive string // the path of the OCI archive
	Size    int64  // of the compressed layers

	dir     string // has all files of the image, its containers and its volumes
	entries []entry
	serial  atomic.Int64

	janitor      *exec.Cmd
	janitorInput io.Closer

	mu         sync.Mutex
	containers []*Container
	networks   []*Network
}

// janitorScript removes the containers and the directory $1 when its input is closed.
const janitorScript = `read -r _
for c in "$1"/runc/*; do [ ! -d "$c" ] || runc --root "$1/runc" delete --force "${c##*/}"; done
rm -rf "$1"`

// Open unpacks the archive that the variable GREGOR_IMAGE names. Without that variable, it builds the image of the
// checkout that contains the working directory, with the binary that the variable GREGOR names.
func Open(ctx context.Context) (*Image, error) {
	if archive := os.Getenv("GREGOR_IMAGE"); archive != "" {
		return Load(archive, runtime.GOARCH)
	}
	if os.Getenv("GREGOR") == "" {
		return nil, errors.New("set GREGOR to a static binary of gregor, or GREGOR_IMAGE to an OCI archive")
	}
	return newImage(func(im *Image) error {
		im.Archive = filepath.Join(im.dir, "image.tar")
		if err := Build(ctx, os.Getenv("GREGOR"), im.Archive, "-fast"); err != nil {
			return err
		}
		return im.unpack(runtime.GOARCH)
	})
}

// Load unpacks the image for a GOARCH from an OCI archive.
func Load(archive, arch string) (*Image, error) {
	return newImage(func(im *Image) error {
		im.Archive = archive
		return im.unpack(arch)
	})
}

// Checkout returns the root of the repository. The working directory must be in the conformance module.
func Checkout(ctx context.Context) (string, error) {
	dir, err := exec.CommandContext(ctx, "go", "list", "-m", "-f", "{{.Dir}}", "github.com/gregor-kafka/gregor").Output()
	if err != nil {
		return "", fmt.Errorf("finding the checkout: %w", err)
	}
	return strings.TrimSpace(string(dir)), nil
}

// Build writes the image of a binary to an archive. The flags are those of tools/release/image/mkimage.
func Build(ctx context.Context, binary, archive string, flags ...string) error {
	checkout, err := Checkout(ctx)
	if err != nil {
		return err
	}
	args := slices.Concat([]string{"run", "./image/mkimage"}, flags)
	for _, name := range []string{binary, archive} {
		if name, err = filepath.Abs(name); err != nil {
			return err
		}
		args = append(args, name)
	}
	cmd := exec.CommandContext(ctx, "go", args...)
	cmd.Dir = filepath.Join(checkout, "tools", "release")
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("building the image: %w\n%s", err, out)
	}
	return nil
}

func newImage(fill func(*Image) error) (_ *Image, err error) {
	if os.Geteuid() != 0 {
		return nil, errors.New("running containers needs root")
	}
	for _, program := range []string{"runc", "ip"} {
		if _, err := exec.LookPath(program); err != nil {
			return nil, fmt.Errorf("install Debian's packages runc and iproute2: %w", err)
		}
	}
	im := new(Image)
	if im.dir, err = os.MkdirTemp("", "gregor-sandbox-"); err != nil {
		return nil, err
	}
	im.janitor = exec.Command("sh", "-c", janitorScript, "sh", im.dir)
	im.janitor.SysProcAttr = &syscall.SysProcAttr{Setsid: true} // survives a signal to the process group
	if im.janitorInput, err = im.janitor.StdinPipe(); err == nil {
		err = im.janitor.Start()
	}
	if err != nil {
		return nil, errors.Join(err, os.Remove(im.dir))
	}
	if err := fill(im); err != nil {
		return nil, errors.Join(err, im.Close())
	}
	return im, nil
}

// Close kills all containers of the image, and removes their networks, volumes and files.
func (im *Image) Close() error {
	im.mu.Lock()
	containers, networks := im.containers, im.networks
	im.containers, im.networks = nil, nil
	im.mu.Unlock()
	for _, c := range containers {
		c.Close()
	}
	for _, n := range networks {
		n.Close()
	}
	return errors.Join(im.janitorInput.Close(), im.janitor.Wait())
}

// RootFS returns the directory with the unpacked layers. It must not be modified.
func (im *Image) RootFS() string { return filepath.Join(im.dir, "rootfs") }

// NewVolume returns a mount of a new named volume. As in Docker, the volume gets the owner and mode of the image's
// directory at target, or belongs to root if there is none. The mount can be used for one container after another.
func (im *Image) NewVolume(target string) (Mount, error) {
	m := Mount{Source: filepath.Join(im.dir, im.newName("volume")), Target: target}
	return m, im.copyTree(strings.Trim(target, "/"), m.Source)
}

// newName returns a name that is unique on this machine, as the name of a container's cgroup must be.
func (im *Image) newName(kind string) string {
	return fmt.Sprintf("%s-%s-%d", filepath.Base(im.dir), kind, im.serial.Add(1))
}

func (im *Image) runc(args ...string) *exec.Cmd {
	return exec.Command("runc", append([]string{"--root", filepath.Join(im.dir, "runc")}, args...)...)
}
