//go:build linux

package loopdisk

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"
)

const (
	loopMajor = 7

	// The shutdown ioctl of ext4 and XFS, and its flag that writes neither dirty pages nor the journal.
	ioctlShutdown      = 0x8004587d
	shutdownNoLogFlush = 2
	// FIFREEZE and FITHAW
	ioctlFreeze = 0xc0045877
	ioctlThaw   = 0xc0045878
)

// A Disk is a file system in a sparse image, which is mounted at Dir through a loop device.
type Disk struct{ Image, Dir string }

// New creates and mounts a disk. The file system is ext4 or xfs.
func New(dir, filesystem string, size int64) (Disk, error) {
	d := Disk{dir + ".img", dir}
	if err := errors.Join(os.MkdirAll(dir, 0o755), os.WriteFile(d.Image, nil, 0o600), os.Truncate(d.Image, size)); err != nil {
		return d, err
	}
	if out, err := exec.Command("mkfs."+filesystem, "-q", d.Image).CombinedOutput(); err != nil {
		return d, fmt.Errorf("formatting %s: %w: %s", d.Image, err, out)
	}
	return d, d.mount()
}

// mount uses the option discard, so that deleted files take no space in the image.
func (d Disk) mount() error {
	if out, err := exec.Command("mount", "-o", "loop,discard", d.Image, d.Dir).CombinedOutput(); err != nil {
		return fmt.Errorf("mounting %s: %w: %s", d.Image, err, out)
	}
	return nil
}

// Unmount also frees the loop device. It retries, because any child process that is starting holds copies of this
// process's descriptors for a moment.
func (d Disk) Unmount() error {
	for end := time.Now().Add(10 * time.Second); ; time.Sleep(100 * time.Millisecond) {
		err := unix.Unmount(d.Dir, 0)
		if !errors.Is(err, unix.EBUSY) || time.Now().After(end) {
			return os.NewSyscallError("unmounting "+d.Dir, err)
		}
	}
}

// control calls f with a descriptor of the disk's file system. If the image is not mounted, dir belongs to another file
// system, which f must never get.
func (d Disk) control(f func(fd int) error) error {
	fd, err := unix.Open(d.Dir, unix.O_RDONLY|unix.O_DIRECTORY|unix.O_CLOEXEC, 0)
	if err != nil {
		return err
	}
	defer unix.Close(fd)
	var own, parent unix.Stat_t
	if err := errors.Join(unix.Fstat(fd, &own), unix.Stat(filepath.Dir(d.Dir), &parent)); err != nil {
		return err
	}
	if own.Dev == parent.Dev || unix.Major(uint64(own.Dev)) != loopMajor {
		return fmt.Errorf("%s is not the mount point of a loop device", d.Dir)
	}
	return f(fd)
}

// LogDir returns the directory for the broker's log.dirs.
func (d Disk) LogDir() string { return filepath.Join(d.Dir, "data") }

// Segments returns the sorted .log files of the partitions whose directories match the pattern.
func (d Disk) Segments(pattern string) []string {
	paths, _ := filepath.Glob(filepath.Join(d.LogDir(), pattern, "*.log"))
	return paths
}

// WriteBack writes the segments of the matching partitions to the image.
func (d Disk) WriteBack(pattern string) error {
	for _, path := range d.Segments(pattern) {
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

// WriteBackAll writes all files to the image.
func (d Disk) WriteBackAll() error { return d.control(unix.Syncfs) }

// Freeze stops child processes at once, and waits until they have stopped.
func Freeze(processes ...*os.Process) error {
	for _, p := range processes {
		p.Signal(unix.SIGSTOP)
	}
	for _, p := range processes {
		var status unix.WaitStatus
		if _, err := unix.Wait4(p.Pid, &status, unix.WUNTRACED, nil); err != nil || !status.Stopped() {
			return errors.Join(fmt.Errorf("process %d has exited before it was frozen", p.Pid), err)
		}
	}
	return nil
}

// CutPower leaves in the image only what the kernel has written so far. The caller first freezes the broker, so that it
// sees no I/O error. It kills the broker only before RestorePower, because a machine without power does not close its
// connections.
func (d Disk) CutPower() error {
	return d.control(func(fd int) error { return unix.IoctlSetPointerInt(fd, ioctlShutdown, shutdownNoLogFlush) })
}

// RestorePower mounts the image again. No process may have a file open on the disk.
func (d Disk) RestorePower() error {
	if err := d.Unmount(); err != nil {
		return err
	}
	return d.mount()
}

// Stall makes every write to the disk wait for a time.
func (d Disk) Stall(duration time.Duration) error {
	return d.control(func(fd int) error {
		if err := unix.IoctlSetInt(fd, ioctlFreeze, 0); err != nil {
			return err
		}
		time.Sleep(duration)
		return unix.IoctlSetInt(fd, ioctlThaw, 0)
	})
}

// Fill creates a file on the disk that takes all its free space. The file survives a power loss.
func (d Disk) Fill(name string) error {
	return d.control(func(dir int) error {
		fd, err := unix.Openat(dir, name, unix.O_WRONLY|unix.O_CREAT|unix.O_EXCL|unix.O_CLOEXEC, 0o644)
		if err != nil {
			return err
		}
		defer unix.Close(fd)
		var size int64
		for step := int64(64 << 20); step >= 1024; {
			switch err := unix.Fallocate(fd, 0, size, step); err {
			case nil:
				size += step
			case unix.ENOSPC:
				step /= 2
			default:
				return err
			}
		}
		return errors.Join(unix.Fsync(fd), unix.Fsync(dir))
	})
}

// SyncRoot writes the disk's top directory to the image, so that a file that was deleted there does not return.
func (d Disk) SyncRoot() error { return d.control(unix.Fsync) }
