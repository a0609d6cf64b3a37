//go:build linux

package main

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"
)

const (
	diskSize  = 2 << 30 // the image is sparse
	loopMajor = 7

	// The shutdown ioctl of ext4 and XFS, and its flag that writes neither dirty pages nor the journal.
	ioctlShutdown      = 0x8004587d
	shutdownNoLogFlush = 2
)

// A disk is a file system in an image, which is mounted at dir through a loop device.
type disk struct{ image, dir string }

func command(name string, args ...string) error {
	if out, err := exec.Command(name, args...).CombinedOutput(); err != nil {
		return fmt.Errorf("%s %s: %w: %s", filepath.Base(name), args[0], err, out)
	}
	return nil
}

func newDisk(dir, filesystem string) (disk, error) {
	d := disk{dir + ".img", dir}
	if err := errors.Join(os.MkdirAll(dir, 0o755), os.WriteFile(d.image, nil, 0o600), os.Truncate(d.image, diskSize)); err != nil {
		return d, err
	}
	if err := command("mkfs."+filesystem, "-q", d.image); err != nil {
		return d, err
	}
	return d, d.mount()
}

func (d disk) mount() error { return command("mount", "-o", "loop", d.image, d.dir) }

// unmount also frees the loop device. It retries, because a child process that another cell is starting holds copies
// of this process's descriptors for a moment.
func (d disk) unmount() error {
	return await(10*time.Second, func() error { return unix.Unmount(d.dir, 0) })
}

// control calls f with a descriptor of the disk's file system. If the image is not mounted, dir belongs to another file
// system, which f must never get.
func (d disk) control(f func(fd int) error) error {
	fd, err := unix.Open(d.dir, unix.O_RDONLY|unix.O_DIRECTORY|unix.O_CLOEXEC, 0)
	if err != nil {
		return err
	}
	defer unix.Close(fd)
	var own, parent unix.Stat_t
	if err := errors.Join(unix.Fstat(fd, &own), unix.Stat(filepath.Dir(d.dir), &parent)); err != nil {
		return err
	}
	if own.Dev == parent.Dev || unix.Major(uint64(own.Dev)) != loopMajor {
		return fmt.Errorf("%s is not the mount point of a loop device", d.dir)
	}
	return f(fd)
}

func (d disk) writeBackAll() error { return d.control(unix.Syncfs) }

// cutPower leaves in the image only what the kernel has written so far.
func (d disk) cutPower() error {
	return d.control(func(fd int) error { return unix.IoctlSetPointerInt(fd, ioctlShutdown, shutdownNoLogFlush) })
}

// segments returns the .log files of the partitions whose directories match the pattern.
func (d disk) segments(pattern string) []string {
	paths, _ := filepath.Glob(filepath.Join(d.dir, "data", pattern, "*.log"))
	return paths
}

// writeBack writes the segments of the matching partitions to the image.
func (d disk) writeBack(pattern string) error {
	for _, path := range d.segments(pattern) {
		file, err := os.Open(path)
		if err == nil {
			err = errors.Join(file.Sync(), file.Close())
		}
		if err != nil && !errors.Is(err, os.ErrNotExist) { // compaction removes segments
			return err
		}
	}
	return nil
}

// logSize counts the bytes in the segments of the topic plain. It leaves zeros out, because a file can keep its size
// without its data.
func (d disk) logSize() (size int64) {
	for _, path := range d.segments(plain + "-*") {
		data, _ := os.ReadFile(path)
		size += int64(len(data) - bytes.Count(data, []byte{0}))
	}
	return size
}
